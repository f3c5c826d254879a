import { randomBytes } from 'node:crypto';
import type { Socket } from 'node:net';
import { relayLine } from '../slow-clients/relayed-answers.ts';
import type { ArrivalListener, ResponseTracker } from '../slow-clients/response-tracker.ts';
import { LONG_BYTES_MIN } from '../slow-clients/send-queues.ts';
import type { LeaderLink } from './leader-link.ts';

/** Leaders count an answer as arrived unless they hear otherwise, so slowness is reported early. */
const SLOW_MS = 250;

/** Tells leaders how much of the answers that this node hands on has reached its clients. */
export class Relays {
  readonly responses: ResponseTracker;
  readonly #lines = new Map<LeaderLink, string>();
  /** Leaders of an earlier release, which take no reports. */
  readonly #unsupported = new WeakSet<LeaderLink>();

  constructor(responses: ResponseTracker) {
    this.responses = responses;
  }

  /** Tells a leader a line; one call carries all lines of a turn. */
  tell(link: LeaderLink, line: string): void {
    if (this.#unsupported.has(link)) return;
    if (this.#lines.size === 0) setImmediate(() => this.#send());
    this.#lines.set(link, `${this.#lines.get(link) ?? ''}${line}`);
  }

  #send(): void {
    for (const [link, lines] of this.#lines) void this.#report(link, lines);
    this.#lines.clear();
  }

  async #report(link: LeaderLink, lines: string): Promise<void> {
    const isHeard = await link.report(lines);
    if (!isHeard) this.#unsupported.add(link);
  }
}

/** The answer to one call, on its way from the leader to the client. */
export class Relay implements ArrivalListener {
  readonly id = randomBytes(16).toString('hex');
  readonly slowMs = SLOW_MS;
  /** The leader that was asked last. */
  link: LeaderLink | undefined;
  readonly #relays: Relays;
  readonly #socket: Socket;
  /** Bytes of the body that were written. */
  #bytes = 0;
  #isHandedOn = false;
  /** Nothing is left to be asked of the leader. */
  isWhole = false;
  /** The leader was told last that something was on its way. */
  #isBehind = false;

  constructor(relays: Relays, socket: Socket) {
    this.#relays = relays;
    this.#socket = socket;
  }

  /** The answer was written in one piece. */
  sent(bytes: number): void {
    this.#isHandedOn = true;
    this.isWhole = true;
    this.#bytes = bytes;
    if (bytes >= LONG_BYTES_MIN) this.#relays.responses.sent(this.#socket, bytes, this);
  }

  /**
   * The answer is being written: `passed` is to be called for each piece, and `end` when all of it was. With a length it is whole
   * with its last byte: its client may have it, and be gone, before anything else is heard of that.
   */
  sending(length: number): { readonly passed: (piece: Buffer) => void; readonly end: () => void } {
    this.#isHandedOn = true;
    const sent = this.#relays.responses.sending(this.#socket, this);
    const end = (): void => {
      this.isWhole = true;
      sent(this.#bytes);
    };
    return {
      passed: (piece) => {
        this.#bytes += piece.length;
        if (this.#bytes < length || Number.isNaN(length)) return;
        this.isWhole = true;
        // Whoever writes the piece hears of it after this.
        process.nextTick(end);
      },
      end,
    };
  }

  /** The client has gone, or has its answer. */
  over(): void {
    if (!this.#isHandedOn) this.lost(0);
  }

  /** Its last byte counts as missing for as long as it may be on its way beyond this machine. */
  underWay(leftBytes: number): void {
    const left = this.isWhole ? Math.max(leftBytes, 1) : leftBytes;
    if (left === 0 && !this.#isBehind) return;
    this.#isBehind = left > 0;
    this.#tell(left, false);
  }

  arrived(): void {
    if (this.#isBehind) this.#tell(0, false);
  }

  /** The connection has broken. When all was written the client may have every byte, so its messages stay leased. */
  lost(leftBytes: number): void {
    if (this.isWhole) this.#tell(0, false);
    else this.#tell(leftBytes, true);
  }

  #tell(leftBytes: number, isLost: boolean): void {
    if (this.link === undefined) return;
    const arrivedBytes = Math.max(0, this.#bytes - leftBytes);
    this.#relays.tell(this.link, relayLine(this.id, arrivedBytes, isLost));
  }
}
