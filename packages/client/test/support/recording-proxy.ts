import { buffer } from 'node:stream/consumers';
import { type Exchange, TestProxy } from '@rrmq/test-support/test-proxy';
import { problem } from './v1-node.ts';

/** Records the bodies of requests, and can refuse or hold a request or lose its response. */
export class RecordingProxy extends TestProxy {
  readonly requests: { readonly path: string; readonly body: string }[] = [];
  /** The next request whose path ends with this text takes effect, but its response is lost. */
  losesResponseTo: string | undefined;
  /** Requests whose path ends with this suffix wait until the promise resolves. */
  holds: { readonly suffix: string; readonly until: Promise<unknown> } | undefined;
  /** Whether the next response that has messages never arrives. The proxy then resets this field. */
  stallsMessages = false;
  /** Whether to refuse changes to topics and follow-up messages, as a cluster with a full disk does. */
  isDiskFull = false;
  /** Whether to refuse receives and settlements too, as a leader with no space at all does. */
  refusesWrites = false;
  override intercept = (exchange: Exchange) => this.#record(exchange);

  /** Returns the parsed bodies of the requests whose path ends with `suffix`. */
  bodiesOf<Body>(suffix: string): Body[] {
    const matching = this.requests.filter(({ path }) => path.endsWith(suffix));
    return matching.map(({ body }) => JSON.parse(body) as Body);
  }

  async #record({ method, path, body, response, forward, respond }: Exchange): Promise<void> {
    // Hide the member list, because a client that knows the node's own URL could bypass the proxy.
    if (path === '/v1/cluster') return void response.writeHead(404).end();
    this.requests.push({ path, body: body.toString() });
    const grows = method === 'PUT' || method === 'PATCH' || body.includes('"publish":');
    const isRefused = this.refusesWrites && /\/(receive|settle)$/.test(path);
    if ((this.isDiskFull && grows) || isRefused) return problem(response, 'disk-full');
    if (this.holds !== undefined && path.endsWith(this.holds.suffix)) await this.holds.until;
    const isLost = this.losesResponseTo !== undefined && path.endsWith(this.losesResponseTo);
    if (isLost) this.losesResponseTo = undefined;
    const reply = await forward();
    if (isLost) response.destroy();
    else if (this.stallsMessages && path.endsWith('/receive')) {
      const received = await buffer(reply);
      if (received.includes('"token":')) this.stallsMessages = false;
      else response.writeHead(reply.statusCode ?? 502, reply.headers).end(received);
    } else await respond(reply);
  }
}
