/*
 * The cluster version selects the rules of the state machine. An entry must have the same effect in every later
 * release, so `apply` branches on the version wherever a rule has changed. See `docs/decisions/0030-cluster-version.md`.
 *
 * Versions 3 to 5 have the same rules and differ only in the commands that exist. Their releases cannot apply a
 * `raise-version` command, so the state reaches version 5 when a command of that version first takes effect.
 */
import { StoreCorrupt } from './store/store-map.ts';

/** The oldest supported version, and the version of an empty state. */
export const VERSION_3 = 3;
/** Adds the `remove` command, which cancels or rejects messages without a lease. */
export const VERSION_4 = 4;
/** Adds message changes, key and rate limits, schedules and subscriptions. */
export const VERSION_5 = 5;
/** The first version that a `raise-version` command records. */
export const VERSION_6 = 6;
/** Adds packed rows for keys and dedup IDs, and delivers messages while changed per-key limits are rechecked. */
export const VERSION_7 = 7;
/** Adds jobs: retention, results, progress, retry control, follow-up messages, flows and schedules that skip runs. */
export const VERSION_8 = 8;
/** Adds dead-letter topics, move tasks, late acks, strict deduplication, default delays, typed attributes and tags. */
export const VERSION_9 = 9;
/** Adds conditional changes to schedules and subscriptions, and paused restores. */
export const VERSION_10 = 10;
/** Never defers a settlement, charges an entry for every message that it reads or copies, and repeats whole responses. */
export const VERSION_11 = 11;

/** The newest version that this release supports. */
export const VERSION_MAX: number = 11;

/** Thrown when the log or the store needs a newer release. The node must exit, because it cannot apply the rules. */
export class VersionUnsupported extends StoreCorrupt {
  override readonly name = 'VersionUnsupported';
}

/** Throws `VersionUnsupported` if `version` is newer than the `supported` version. */
export function ensureSupported(version: number, supported: number = VERSION_MAX): void {
  if (version <= supported) return;
  throw new VersionUnsupported(
    `the cluster is at version ${version}, but this release supports versions up to ${supported}`,
  );
}

/** Records that the state contains data that needs version 5. */
export function useVersion5(state: { version: number }): void {
  state.version = Math.max(state.version, VERSION_5);
}
