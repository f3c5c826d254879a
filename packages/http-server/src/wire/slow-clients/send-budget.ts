import type { Socket } from 'node:net';
import { ErrorReply } from '../../replies/reply.ts';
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
  readonly #bytesMax: number;
  /** The number of pending writes of each buffer. A buffer that many clients share counts once. */
  readonly #writes = new Map<Data, number>();
  readonly #releases = new WeakMap<Socket, Set<() => void>>();
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Reads get only a quarter of the budget, so that slow viewers cannot stop the consumers. */
  get admitsLargeReads(): boolean {
    return this.#bytes < this.#bytesMax / 4;
  }

  /** Half of the budget is kept for the receive requests that are already in progress, whose size is not known yet. */
  get admitsReceives(): boolean {
    return this.#bytes < this.#bytesMax / 2;
  }

  admitsRead(data: Data): boolean {
    return (
      data.length < LARGE_RESPONSE_BYTES_MIN || this.admitsLargeReads || this.#writes.has(data)
    );
  }

  /**
   * Counts data that is being written, until the returned function is called or the connection closes. If the whole
   * budget is already in use, the connection is closed instead.
   */
  hold(socket: Socket, data: Data): (() => void) | undefined {
    if (data.length < LARGE_RESPONSE_BYTES_MIN || socket.destroyed) return undefined;
    if (this.#bytes >= this.#bytesMax && !this.#writes.has(data)) return void socket.destroy();
    const releases = this.#releasesOf(socket);
    const release = (): void => {
      if (releases.delete(release)) this.#count(data, -1);
    };
    releases.add(release);
    this.#count(data, 1);
    return release;
  }

  #count(data: Data, change: 1 | -1): void {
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
