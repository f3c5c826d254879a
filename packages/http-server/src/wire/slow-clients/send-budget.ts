import type { Socket } from 'node:net';
import { ErrorReply } from '../../replies/reply.ts';
import { ByteTotals } from './byte-totals.ts';
import { LARGE_RESPONSE_BYTES_MIN } from './send-queues.ts';

export const SEND_BUDGET_EXCEEDED = new ErrorReply(
  'overloaded',
  'This node holds too many large responses that its clients have not read yet. Retry shortly.',
);

interface Data {
  readonly length: number;
}

/** Counts the large responses and events that stay in memory until their clients read them. */
export class SendBudget {
  readonly bytesMax: number;
  /** The part of `bytes` that delivers leased messages. */
  readonly deliveries = new ByteTotals();
  /** The number of pending writes of each buffer. A buffer that many clients share counts once. */
  readonly #writes = new Map<Data, number>();
  readonly #releases = new WeakMap<Socket, Set<() => void>>();
  #bytes = 0;

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Reads have their own quarter of the budget, so that viewers and consumers cannot stop each other. */
  get admitsLargeReads(): boolean {
    return this.#bytes - this.deliveries.total < this.bytesMax / 4 && this.#bytes < this.bytesMax;
  }

  admitsRead(data: Data): boolean {
    return (
      data.length < LARGE_RESPONSE_BYTES_MIN || this.admitsLargeReads || this.#writes.has(data)
    );
  }

  canHold(data: Data): boolean {
    return this.#bytes < this.bytesMax || this.#writes.has(data);
  }

  /**
   * Counts data that is being written, until the returned function is called or the connection closes. If the whole
   * budget is already in use, the connection is closed instead. `topic` is given if the data is a delivery.
   */
  hold(socket: Socket, data: Data, topic?: string): (() => void) | undefined {
    if (data.length < LARGE_RESPONSE_BYTES_MIN || socket.destroyed) return undefined;
    if (!this.canHold(data)) return void socket.destroy();
    const releases = this.#releasesOf(socket);
    const release = (): void => {
      if (releases.delete(release)) this.#count(data, -1, topic);
    };
    releases.add(release);
    this.#count(data, 1, topic);
    return release;
  }

  #count(data: Data, change: 1 | -1, topic: string | undefined): void {
    if (topic !== undefined) this.deliveries.add(topic, change * data.length);
    const before = this.#writes.get(data) ?? 0;
    const after = before + change;
    if (before === 0 || after === 0) this.#bytes += change * data.length;
    if (after === 0) this.#writes.delete(data);
    else this.#writes.set(data, after);
  }

  #releasesOf(socket: Socket): Set<() => void> {
    const known = this.#releases.get(socket);
    if (known !== undefined) return known;
    const releases = new Set<() => void>();
    this.#releases.set(socket, releases);
    socket.once('close', () => releases.forEach((release) => release()));
    return releases;
  }
}
