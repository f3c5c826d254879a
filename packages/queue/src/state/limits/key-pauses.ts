import {
  type Layout,
  U64,
  U64_OR_NONE,
  listOf,
  struct,
  textWithin,
  u32Within,
  where,
} from '../../bytes/layout.ts';
import { KEY_BYTES_MAX, PAUSED_KEYS_MAX } from '../../limits.ts';
import type { KeyPause } from '../../views/queue-view.ts';

const KEY_PAUSE = struct<KeyPause>({
  key: textWithin(1, KEY_BYTES_MAX),
  since: U64,
  until: U64_OR_NONE,
});

export const KEY_PAUSES: Layout<readonly KeyPause[]> = where(
  listOf(u32Within(1, 2 * PAUSED_KEYS_MAX), KEY_PAUSE),
  (all) => new Set(all.map(({ key }) => key)).size === all.length,
);

/** The paused keys of a topic. They are stored in the topic record, so a key needs no messages to be paused. */
export class KeyPauses {
  /** Most topics never pause a key, and so have no map. */
  #byKey: Map<string, KeyPause> | undefined;
  #timedCount = 0;
  #cached: { readonly list: readonly KeyPause[]; readonly firstEnd: number } | undefined;

  constructor(pauses: readonly KeyPause[] = []) {
    for (const pause of pauses) this.set(pause.key, pause);
  }

  /** The pauses, oldest first, or `undefined` if there are none. */
  get list(): readonly KeyPause[] | undefined {
    return this.#byKey && this.#summarize().list;
  }

  /** The log time at which the next pause ends by itself. */
  get firstEnd(): number | undefined {
    return this.hasTimed ? this.#summarize().firstEnd : undefined;
  }

  get hasTimed(): boolean {
    return this.#timedCount > 0;
  }

  find(key: string): KeyPause | undefined {
    return this.#byKey?.get(key);
  }

  /** Timed pauses have their own limit, so that handlers cannot keep an operator from pausing a key. */
  hasRoom(isTimed: boolean): boolean {
    const count = isTimed ? this.#timedCount : (this.#byKey?.size ?? 0) - this.#timedCount;
    return count < PAUSED_KEYS_MAX;
  }

  /** Sets the pause of a key, or removes it if `pause` is `undefined`. */
  set(key: string, pause: KeyPause | undefined): void {
    const byKey = this.#byKey ?? new Map<string, KeyPause>();
    if (byKey.get(key)?.until !== undefined) this.#timedCount -= 1;
    if (pause?.until !== undefined) this.#timedCount += 1;
    if (pause === undefined) byKey.delete(key);
    else byKey.set(key, pause);
    this.#byKey = byKey.size === 0 ? undefined : byKey;
    this.#cached = undefined;
  }

  #summarize() {
    if (this.#cached !== undefined) return this.#cached;
    const list = [...(this.#byKey?.values() ?? [])];
    const firstEnd = Math.min(...list.map(({ until = Infinity }) => until));
    return (this.#cached = { list, firstEnd });
  }
}
