// Sends one snapshot to one peer.
import type { LogIndex } from '../core/numbers.ts';
import type { Chunk, InstallReply, SnapshotMetadata } from '../core/rpc.ts';
import type { MachineSnapshot, Timers } from '../ports.ts';

/** Default number of chunks in flight. Two chunks of 256 KiB keep a local link busy without overloading a slow one. */
const WINDOW_CHUNKS = 2;

const NO_DATA = Buffer.alloc(0);

interface SnapshotTransferOptions {
  readonly name: SnapshotMetadata;
  /** The snapshot to send. It is closed when the transfer ends. */
  readonly view: MachineSnapshot;
  readonly timers: Timers;
  readonly timeoutMs: number;
  readonly askAgainMs: number;
  /** If set, more than `WINDOW_CHUNKS` chunks may be in flight until they reach this size. */
  readonly windowBytes?: number | undefined;
  /**
   * Returns whether a chunk is still in transit to the peer. If so, a missing reply does not mean that the chunk was
   * lost.
   */
  readonly isArriving: () => boolean;
  /** Sends a chunk. Returns false if the peer no longer needs a snapshot or this node is not the leader. */
  readonly send: (chunk: Chunk) => boolean;
  /** Called once, when the transfer ends. */
  readonly onEnded: (installed: boolean, why: string) => void;
}

/**
 * Sends one snapshot to one peer. Each reply names the next chunk that the peer needs. Unacknowledged chunks are kept,
 * so the transfer can resume after a reconnect. Chunks are read only when the window has space, so a slow peer does not
 * increase memory use.
 */
export class SnapshotTransfer {
  readonly #options: SnapshotTransferOptions;
  readonly #source: AsyncIterator<Buffer>;
  /** Unacknowledged chunks, starting with chunk number `#wanted`. */
  #window: { data: Buffer; last: boolean }[] = [];
  /** Number of the next chunk that the peer needs. */
  #wanted = 0;
  /** The next chunk, read in advance so that the last chunk can be recognized. */
  #ahead: Buffer | undefined;
  #allRead = false;
  #reading = false;
  /**
   * Whether `ask` is waiting for a reply. Chunks are resent only in response to that reply. If every reply triggered a
   * resend, each duplicate chunk would cause two more duplicates.
   */
  #asked = false;
  #cancelAsking: (() => void) | undefined;
  #cancelTimeout: (() => void) | undefined;
  #ended = false;

  constructor(options: SnapshotTransferOptions) {
    this.#options = options;
    this.#source = options.view.chunks()[Symbol.asyncIterator]();
  }

  get id(): number {
    return this.#options.name.id;
  }

  get index(): LogIndex {
    return this.#options.name.index;
  }

  start(): void {
    this.#progressed();
    void this.#fill();
  }

  received({ status, next }: InstallReply): void {
    if (this.#ended) return;
    switch (status) {
      case 'installed':
        return this.#end(true, 'installed');
      case 'refused':
        return this.#end(false, 'the peer rejected the snapshot');
      case 'more':
        return this.#more(next);
      default:
        return status satisfies never;
    }
  }

  /** Asks the peer which chunk it needs next, in case a chunk or a reply was lost. */
  ask(): void {
    if (this.#ended) return;
    this.#asked = true;
    this.#send({ chunk: this.#wanted, last: false, data: NO_DATA });
  }

  abort(why: string): void {
    this.#end(false, why);
  }

  #more(next: number): void {
    const taken = next - this.#wanted;
    if (taken < 0 || taken > this.#window.length) {
      // The peer has lost its partial snapshot, for example in a restart. A new transfer must start from the beginning.
      return this.#end(
        false,
        `the peer requested chunk ${next} when chunk ${this.#wanted} was expected`,
      );
    }
    this.#window.splice(0, taken);
    this.#wanted = next;
    // Any reply counts as progress, because the peer can take a long time to verify a large snapshot.
    this.#progressed();
    if (taken === 0 && this.#asked) this.#sendWindow();
    this.#asked = false;
    void this.#fill();
  }

  /** Resends all unacknowledged chunks. */
  #sendWindow(): void {
    this.#window.forEach(({ data, last }, index) => {
      this.#send({ chunk: this.#wanted + index, last, data });
    });
  }

  async #fill(): Promise<void> {
    if (this.#reading) return;
    this.#reading = true;
    try {
      while (!this.#ended && !this.#allRead && this.#hasRoom()) {
        await this.#readOne();
      }
    } catch (error) {
      this.#end(false, `the snapshot could not be read: ${String(error)}`);
    } finally {
      this.#reading = false;
    }
  }

  #hasRoom(): boolean {
    if (this.#window.length < WINDOW_CHUNKS) return true;
    const { windowBytes = 0 } = this.#options;
    return this.#window.reduce((sum, { data }) => sum + data.length, 0) < windowBytes;
  }

  async #readOne(): Promise<void> {
    this.#ahead ??= await this.#next();
    const data = this.#ahead;
    if (data === undefined) throw new Error('A snapshot must contain at least one chunk.');
    this.#ahead = await this.#next();
    if (this.#ended) return;
    const last = this.#ahead === undefined;
    this.#allRead = last;
    const chunk = this.#wanted + this.#window.length;
    this.#window.push({ data, last });
    this.#send({ chunk, last, data });
  }

  async #next(): Promise<Buffer | undefined> {
    const result = await this.#source.next();
    return result.done === true ? undefined : result.value;
  }

  #send(chunk: Omit<Chunk, 'snapshot'>): void {
    const { send, name } = this.#options;
    if (!send({ snapshot: name, ...chunk })) this.#end(false, 'the snapshot is no longer needed');
  }

  #progressed(): void {
    this.#restartTimeout();
    this.#askLater();
  }

  #restartTimeout(): void {
    const { timers, timeoutMs, isArriving } = this.#options;
    this.#cancelTimeout?.();
    this.#cancelTimeout = timers.after(timeoutMs, () => {
      if (isArriving()) this.#restartTimeout();
      else this.#end(false, 'the transfer timed out');
    });
  }

  #askLater(): void {
    const { timers, askAgainMs, isArriving } = this.#options;
    this.#cancelAsking?.();
    this.#cancelAsking = timers.after(askAgainMs, () => {
      if (!isArriving()) this.ask();
      if (!this.#ended) this.#askLater();
    });
  }

  #end(installed: boolean, why: string): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#cancelAsking?.();
    this.#cancelTimeout?.();
    this.#window = [];
    this.#ahead = undefined;
    this.#options.view.close();
    this.#options.onEnded(installed, why);
  }
}
