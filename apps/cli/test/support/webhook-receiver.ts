import { once } from 'node:events';
import { type IncomingMessage, type ServerResponse, createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';

export interface Received {
  readonly method: string | undefined;
  readonly url: string | undefined;
  readonly headers: Record<string, string>;
  readonly body: Buffer;
}

type Respond = (response: ServerResponse, request: Received, count: number) => unknown;

/** A loopback HTTP server that records its requests. */
export class WebhookReceiver {
  readonly requests: Received[] = [];
  readonly #server = createServer();

  static async start(respond: Respond = (response) => response.end()): Promise<WebhookReceiver> {
    const receiver = new WebhookReceiver();
    const record = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
      const { method, url, headers } = request;
      const received = { method, url, headers, body: await buffer(request) } as Received;
      respond(response, received, receiver.requests.push(received));
    };
    receiver.#server.on('request', (request, response) => void record(request, response));
    await once(receiver.#server.listen(0, '127.0.0.1'), 'listening');
    return receiver;
  }

  get origin(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.closeAllConnections();
    await once(this.#server.close(), 'close');
  }
}
