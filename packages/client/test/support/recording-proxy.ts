import { once } from 'node:events';
import * as http from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { problem } from './v1-node.ts';

/** An HTTP proxy in front of one node that records request bodies and can lose a response. */
export class RecordingProxy implements AsyncDisposable {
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
  /** Whether to report the cluster's version, which durable steps need. The proxy then poses as the node. */
  showsCluster = false;
  readonly #target: string;
  readonly #server = http.createServer((request, response) => {
    this.#forward(request, response).catch(() => response.destroy());
  });

  private constructor(target: string) {
    this.#target = target;
  }

  static async start(target: string): Promise<RecordingProxy> {
    const proxy = new RecordingProxy(target);
    await once(proxy.#server.listen(0, '127.0.0.1'), 'listening');
    return proxy;
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /** Returns the parsed bodies of the requests whose path ends with `suffix`. */
  bodiesOf<Body>(suffix: string): Body[] {
    const matching = this.requests.filter(({ path }) => path.endsWith(suffix));
    return matching.map(({ body }) => JSON.parse(body) as Body);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.close();
    this.#server.closeAllConnections();
    await once(this.#server, 'close');
  }

  async #forward(request: http.IncomingMessage, response: http.ServerResponse): Promise<void> {
    const { url: path = '', method, headers } = request;
    // Hide the member list, because a client that knows the node's own URL could bypass the proxy.
    if (path === '/v1/cluster' && !this.showsCluster) return void response.writeHead(404).end();
    if (path === '/v1/cluster') {
      const view = await (await fetch(this.#target + path)).text();
      response.setHeader('content-type', 'application/json');
      return void response.end(view.replaceAll(this.#target, this.url));
    }
    const body = await buffer(request);
    this.requests.push({ path, body: body.toString() });
    const grows = method === 'PUT' || method === 'PATCH' || body.includes('"publish":');
    const isRefused = this.refusesWrites && /\/(receive|settle)$/.test(path);
    if ((this.isDiskFull && grows) || isRefused) return problem(response, 'disk-full');
    if (this.holds !== undefined && path.endsWith(this.holds.suffix)) await this.holds.until;
    const isLost = this.losesResponseTo !== undefined && path.endsWith(this.losesResponseTo);
    if (isLost) this.losesResponseTo = undefined;
    const forwarded = http.request(this.#target + path, { method, headers, agent: false });
    response.on('close', () => forwarded.destroy());
    const [reply] = (await once(forwarded.end(body), 'response')) as [http.IncomingMessage];
    if (isLost) response.destroy();
    else if (this.stallsMessages && path.endsWith('/receive')) {
      const text = await buffer(reply);
      if (text.includes('"token":')) this.stallsMessages = false;
      else response.writeHead(reply.statusCode ?? 502, reply.headers).end(text);
    } else await pipeline(reply, response.writeHead(reply.statusCode ?? 502, reply.headers));
  }
}
