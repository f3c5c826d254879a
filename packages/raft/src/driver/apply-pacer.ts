// Decides when a follower applies its committed entries. See `Settings.applyDelayMs`.
import type { Term } from '../core/numbers.ts';
import type { Raft } from '../core/raft.ts';
import { NOTICES_AFTER_READ_MS } from '../core/settings.ts';

/** A batch of either size is applied without delay, which bounds the work that a new leader must catch up on. */
export const DEFERRED_ENTRIES_MAX = 32;
export const DEFERRED_BYTES_MAX = 65_536;

type Core = Pick<Raft, 'role' | 'term' | 'serving' | 'applied' | 'committed' | 'last'>;

/**
 * Lets a follower collect committed entries while no client needs its state. A lone entry runs on cold CPU caches, and
 * costs more than twice as much to apply as an entry in a batch.
 */
export class ApplyPacer {
  readonly #core: Core;
  readonly #delayMs: number;
  #holds = 0;
  /** When the oldest unapplied entry was first deferred. */
  #sinceMs: number | undefined;
  #bytes = 0;
  #lastRead: { readonly term: Term; readonly atMs: number } | undefined;

  constructor(core: Core, delayMs = 0) {
    this.#core = core;
    this.#delayMs = delayMs;
  }

  /** Whether this node is a follower that may defer entries. A follower without a leader may soon be elected. */
  get isActive(): boolean {
    return this.#delayMs > 0 && this.#core.role === 'follower' && this.#core.serving;
  }

  /** Stops deferring entries until the returned function is called. */
  hold(): () => void {
    let isHeld = true;
    this.#holds += 1;
    return () => {
      if (isHeld) this.#holds -= 1;
      isHeld = false;
    };
  }

  /** Records that `bytes` were appended to the log. */
  wrote(bytes: number): void {
    this.#bytes += bytes;
  }

  /** Records that the applier has run. A batch stays due until all of it has been applied. */
  applied(): void {
    if (this.#core.applied < this.#core.committed) return;
    this.#sinceMs = undefined;
    this.#bytes = 0;
  }

  /** Returns whether the committed entries should wait for a larger batch. */
  defers(nowMs: number): boolean {
    const entries = this.#core.committed - this.#core.applied;
    if (entries === 0 || !this.isActive || this.#holds > 0) return false;
    this.#sinceMs ??= nowMs;
    const isSmall = entries < DEFERRED_ENTRIES_MAX && this.#bytes < DEFERRED_BYTES_MAX;
    return isSmall && nowMs - this.#sinceMs < this.#delayMs;
  }

  /** Returns whether a held follower must start a read now, so that the leader keeps sending it commit notices. */
  takeRead(nowMs: number): boolean {
    if (this.#holds === 0 || !this.isActive) return false;
    const { term, committed, last } = this.#core;
    const isRecent =
      this.#lastRead?.term === term && nowMs - this.#lastRead.atMs < NOTICES_AFTER_READ_MS / 2;
    if (isRecent || committed === last) return false;
    this.#lastRead = { term, atMs: nowMs };
    return true;
  }
}
