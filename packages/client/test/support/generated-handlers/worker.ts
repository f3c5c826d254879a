import { once } from 'node:events';
import { type AddressInfo, type Socket, connect as connectSocket, createServer } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import {
  type HandleOptions,
  type Handler,
  type HandlerConsumer,
  type RrmqClient,
  connect,
} from '@rrmq/client';

/** A busy machine must not make a client repeat or give up its requests. */
export const PATIENT_CLIENT = { answerTimeoutMs: 60_000, timeoutMs: 60_000 };

const REFUSAL = 'HTTP/1.1 403 Forbidden\r\ncontent-length: 0\r\nconnection: close\r\n\r\n';

/** Stands in for a worker process. It has its own client, and reaches the queue through a TCP proxy that a crash cuts. */
export class Worker {
  /** Once this is true, the handlers of this worker must do nothing more. */
  hasExited = false;
  readonly #queuePort: number;
  readonly #server = createServer({ noDelay: true }, (socket) => this.#accept(socket));
  /** The connections to the queue, by the connection from the client. */
  readonly #links = new Map<Socket, Socket>();
  /** The connections on which the queue has not answered a receive request yet. */
  readonly #receiving = new Set<Socket>();
  #isCut = false;
  #client: RrmqClient | undefined;
  #consumer: HandlerConsumer<number> | undefined;

  constructor(queueUrl: string) {
    this.#queuePort = Number(new URL(queueUrl).port);
  }

  async start(
    topic: string,
    handler: Handler<number>,
    options: HandleOptions<number>,
  ): Promise<void> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
    const { port } = this.#server.address() as AddressInfo;
    this.#client = connect(`http://127.0.0.1:${port}`, { proxy: false, ...PATIENT_CLIENT });
    this.#consumer = this.#client.topic<number>(topic).consume(handler, options);
    this.#consumer.done.catch(() => undefined);
  }

  /** Stops the handlers and all requests at once. Resolves when the queue has closed the connections. */
  async crash(): Promise<void> {
    this.hasExited = true;
    this.#isCut = true;
    const closed = [...this.#links].map(([socket, upstream]) => {
      socket.destroy();
      upstream.unpipe().resume();
      return new Promise((resolve) => void upstream.once('close', resolve).end());
    });
    void this.#consumer?.stop({ timeoutMs: 0 });
    await Promise.all(closed);
  }

  /** Stops the consumer as a deploy would, and exits when it has stopped. */
  async stop(): Promise<void> {
    await this.#consumer?.stop();
    this.hasExited = true;
  }

  /** Stops the consumer without waiting for its handlers. */
  async abort(): Promise<void> {
    this.hasExited = true;
    await this.#consumer?.stop({ timeoutMs: 0 });
  }

  /**
   * Waits until the queue has ended the receive requests of a stopping worker. A job that went to a canceled long poll
   * would return to its topic only after the clock has advanced, which would change the script's times.
   */
  async awaitReceives(): Promise<void> {
    while (this.#receiving.size > 0) await delay(1);
  }

  async close(): Promise<void> {
    await this.abort();
    await this.#client?.close();
    this.#server.close();
  }

  #accept(socket: Socket): void {
    const upstream = connectSocket({ host: '127.0.0.1', port: this.#queuePort, noDelay: true });
    this.#links.set(socket, upstream);
    upstream.on('error', () => socket.destroy()).on('close', () => this.#links.delete(socket));
    for (const event of ['data', 'close'])
      upstream.on(event, () => this.#receiving.delete(upstream));
    upstream.pipe(socket);
    socket.on('error', () => undefined).on('close', () => upstream.unpipe().resume().end());
    socket.on('data', (chunk) => {
      const start = chunk.toString('latin1', 0, 100);
      // The client of a crashed worker stops retrying only if it finds the node, and then gets a permanent error.
      if (this.#isCut && !start.startsWith('GET /status ')) return void socket.end(REFUSAL);
      if (/^POST \S+\/receive\b/.test(start)) this.#receiving.add(upstream);
      upstream.write(chunk);
    });
  }
}
