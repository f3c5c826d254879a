// A mock of a model provider. It shares no code with the queue, so it checks the limits independently.
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Run } from '../run.ts';

export interface Quota {
  readonly calls: number;
  readonly tokens: number;
  readonly periodMs: number;
}

interface Call {
  readonly atMs: number;
  readonly topic: string;
  readonly tokens: number;
}

/** Serves `GET /?topic=&tokens=`, and refuses a call that would exceed a limit within any period. */
export class Provider {
  readonly accepted: Call[] = [];
  refused = 0;
  readonly #quota: Quota;
  /** The index of the oldest call in the window, and the tokens of the calls since then. */
  #oldest = 0;
  #tokens = 0;

  constructor(quota: Quota) {
    this.#quota = quota;
  }

  /** Listens on loopback until the run ends, and returns the URL. */
  async start(run: Run): Promise<string> {
    const server = createServer((request, response) => {
      if (request.url === '/warm-up') return void response.end();
      const query = new URLSearchParams(request.url?.split('?')[1]);
      const tokens = Number(query.get('tokens'));
      if (!this.#admit({ atMs: performance.now(), topic: query.get('topic') ?? '', tokens })) {
        this.refused += 1;
        return void response.writeHead(429, { 'retry-after': '1' }).end();
      }
      return void setTimeout(() => response.end(JSON.stringify({ tokens })), 100 + (tokens % 201));
    });
    await once(server.listen({ port: 0, host: '127.0.0.1' }), 'listening');
    run.defer(() => server.close().closeAllConnections());
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  }

  #admit(call: Call): boolean {
    const { calls, tokens, periodMs } = this.#quota;
    for (; this.#oldest < this.accepted.length; this.#oldest++) {
      const old = this.accepted[this.#oldest];
      if (old === undefined || call.atMs - old.atMs < periodMs) break;
      this.#tokens -= old.tokens;
    }
    if (this.accepted.length - this.#oldest >= calls || this.#tokens + call.tokens > tokens)
      return false;
    this.accepted.push(call);
    this.#tokens += call.tokens;
    return true;
  }
}
