// Predicts the jobs that `deadRetention` deletes after an overflow or a rejection, for the CLI and the dashboard.
import { durationText } from '../text/durations.ts';

type Bound = number | null | undefined;

interface Settings {
  readonly limits?: {
    readonly overflow?: string;
    readonly maxMessages?: Bound;
    readonly maxBytes?: Bound;
  };
  readonly deadRetention?: { readonly maxMessages?: Bound; readonly maxAgeMs?: Bound };
}

/** What a topic holds. `live` includes `ready`, and `bodyBytes` is the size of the live bodies. */
type Held = Readonly<Record<'ready' | 'live' | 'dead' | 'bodyBytes', number>>;

/** Returns the limits that decide the loss. With another overflow policy, none of them applies. */
function findBounds(settings: Settings) {
  const { limits, deadRetention } = settings.limits?.overflow === 'dead-letter' ? settings : {};
  return {
    live: limits?.maxMessages ?? Infinity,
    bodyBytes: limits?.maxBytes ?? Infinity,
    dead: deadRetention?.maxMessages ?? Infinity,
    deadAgeMs: deadRetention?.maxAgeMs ?? Infinity,
  };
}

const countText = (count: number, noun: string): string =>
  `${count.toLocaleString('en-US')} ${noun}${count === 1 ? '' : 's'}`;

/**
 * Describes the jobs that new settings dead-letter and then delete, as a sentence without its subject, the topic.
 * Returns `undefined` if they delete none within `withinMs`, or are no stricter than the current settings.
 */
export function describeOverflowLoss(
  held: Held,
  settings: { readonly before: Settings; readonly after: Settings },
  withinMs = Number.MAX_VALUE,
): string | undefined {
  const before = findBounds(settings.before);
  const after = findBounds(settings.after);
  const names = ['live', 'bodyBytes', 'dead', 'deadAgeMs'] as const;
  if (names.every((name) => after[name] >= before[name])) return undefined;
  const exceedsBytes = held.bodyBytes > after.bodyBytes;
  if (!exceedsBytes && held.live <= after.live) return undefined;
  // The next job needs room too. The statistics do not show how many jobs make up the excess bytes.
  const evicted = exceedsBytes ? held.live : held.live + 1 - after.live;
  const upTo = exceedsBytes || held.ready < evicted ? 'up to ' : '';
  const eviction = `exceeds its limit, so the next publish dead-letters ${upTo}${countText(evicted, 'job')}`;
  const deleted = evicted - Math.max(after.dead - held.dead, 0);
  if (deleted > 0)
    return `${eviction}. It keeps only ${countText(after.dead, 'dead letter')}, so that permanently deletes ${upTo}${countText(deleted, 'job')}`;
  return after.deadAgeMs <= withinMs
    ? `${eviction}. It permanently deletes dead letters after ${durationText(after.deadAgeMs)}`
    : undefined;
}

/** Describes the dead letters that `deadRetention` deletes to make room for `rejected` jobs, if there are any. */
export function describeRejectionLoss(
  topic: { readonly name: string; readonly settings: Settings; readonly stats: Pick<Held, 'dead'> },
  rejected: number,
): string | undefined {
  const kept = topic.settings.deadRetention?.maxMessages ?? Infinity;
  const deleted = topic.stats.dead + rejected - kept;
  return deleted > 0
    ? `Topic "${topic.name}" keeps only ${countText(kept, 'dead letter')}, so this permanently deletes ${countText(deleted, 'job')}.`
    : undefined;
}
