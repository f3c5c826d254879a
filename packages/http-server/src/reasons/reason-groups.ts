// Decides which group a failure belongs to. Listing a group and selecting it both use `findCause`, so they agree.
import { createHash } from 'node:crypto';
import { SEARCH_BYTES_MAX } from '@rrmq/contract';
import type { DeadReason } from '@rrmq/contract/internal';
import type { QueueView, TopicView } from '@rrmq/queue';
import type { JobId, PeekedMessage } from '@rrmq/queue/internal';
import { toPattern } from '../failure-text/reason-patterns.ts';
import { summarizeReason } from '../failure-text/reason-summary.ts';
import { explainFatalFailure, explainOrigin } from '../json/death-reason.ts';
import { toJobId } from '../json/job-ids.ts';
import { type Clocks, timeText } from '../json/message-text.ts';

/** Returns the reason for the last failure, or an empty string. */
export const lastReason = (peeked: PeekedMessage): string =>
  explainFatalFailure(peeked) ??
  peeked.history.at(-1)?.reason ??
  (peeked.message.job?.origin && explainOrigin(peeked.message.job)) ??
  '';

/** Returns the word that lists show instead of a consumer's reason, if they show one. */
export function findLabel(peeked: PeekedMessage): string | undefined {
  const { death, history, message, deadChild } = peeked;
  if (deadChild !== undefined) return undefined;
  if (death?.reason === 'expired' || death?.reason === 'overflow') return death.reason;
  if (history.at(-1)?.kind === 'lease-expired') return 'lease-expired';
  const given = history.at(-1)?.reason ?? message.job?.origin?.reason ?? '';
  if (given.trim() !== '') return undefined;
  return history.at(-1)?.kind ?? death?.reason ?? (message.job?.origin ? NO_REASON : '');
}

const NO_REASON = 'no reason given';

/** Both texts are short enough for a filter. They are empty if the message has never failed. */
export interface Cause {
  readonly line: string;
  /** The line without its variable parts, which identifies the group. */
  readonly pattern: string;
}

/** The latest result. In an outage, long runs of dead letters have the same reason. */
let latest = { reason: '', line: '', pattern: '' };

export function findCause(peeked: PeekedMessage, { obstacles }: QueueView): Cause {
  // A parent can fail with the same text as its child, but it is not counted in the child's group.
  const mark = peeked.state === 'dead' && obstacles.isConsequence(peeked) ? ' (blocked)' : '';
  return summarizeCause(findLabel(peeked) ?? lastReason(peeked), mark);
}

export function summarizeCause(reason: string, mark = ''): Cause {
  if (reason !== latest.reason) {
    const line = reason && (summarizeReason(reason) || NO_REASON);
    latest = { reason, line, pattern: toPattern(line) };
  }
  return { line: shorten(latest.line + mark), pattern: shorten(latest.pattern + mark) };
}

/** Replaces the end of a long text with a checksum, so that different texts stay different. */
function shorten(text: string): string {
  if (Buffer.byteLength(text) <= SEARCH_BYTES_MAX) return text;
  const end = `… #${createHash('sha256').update(text).digest('hex').slice(0, 12)}`;
  const start = Buffer.allocUnsafe(SEARCH_BYTES_MAX - Buffer.byteLength(end));
  return start.toString('utf8', 0, start.write(text)) + end;
}

export const NAMES_SHOWN_MAX = 10;

/** Applications have a few dozen names. The limit bounds the memory of a group whose jobs all have different names. */
export const NAMES_COUNTED_MAX = 200;

/** The dead letters or the retrying messages of one topic whose reasons have the same pattern. */
export class ReasonGroup {
  count = 0;
  firstAt = Infinity;
  lastAt = 0;
  /** The line that all of the dead letters share, or else their pattern. */
  #reason: string | undefined;
  #last: JobId = { topicNumber: 0, sequence: 0 };
  #lastOriginal: JobId | undefined;
  /** The number of parked jobs in each dead-letter topic. */
  readonly #parked = new Map<string, number>();
  readonly #names = new Map<string, number>();

  add(peeked: PeekedMessage, holder: TopicView, { line, pattern }: Cause): void {
    const { state, death, history, message } = peeked;
    const isParked = state === 'ready';
    const at = death?.at ?? history.at(-1)?.at ?? message.publishedAt;
    // A line with a `*` of its own could equal the pattern of another group.
    this.#reason = line === (this.#reason ?? line) && !line.includes('*') ? line : pattern;
    this.count += 1;
    this.firstAt = Math.min(this.firstAt, at);
    // The topic that a parked job failed in knows the job by its original ID.
    const original = isParked ? message.job?.links?.original : undefined;
    const { topicNumber = holder.number, sequence = message.sequence } = original ?? {};
    if (at > this.lastAt || (at === this.lastAt && sequence > this.#last.sequence)) {
      this.lastAt = at;
      this.#last = { topicNumber, sequence };
      this.#lastOriginal = message.job?.links?.original;
    }
    if (isParked) this.#parked.set(holder.name, (this.#parked.get(holder.name) ?? 0) + 1);
    this.#countName(message.attributes.find(([attribute]) => attribute === 'name')?.[1]);
  }

  #countName(name = ''): void {
    // A longer name could not be used as a filter, and would bloat the response.
    if (name === '' || Buffer.byteLength(`name=${name}`) > SEARCH_BYTES_MAX) return;
    const count = this.#names.get(name) ?? 0;
    if (count > 0 || this.#names.size < NAMES_COUNTED_MAX) this.#names.set(name, count + 1);
  }

  describe(queue: Clocks): DeadReason {
    const names = Array.from(this.#names, ([name, count]) => ({ name, count }))
      .toSorted((a, b) => b.count - a.count)
      .slice(0, NAMES_SHOWN_MAX);
    return {
      reason: this.#reason ?? '',
      count: this.count,
      lastAt: timeText(this.lastAt, queue),
      exampleId: toJobId(this.#last, this.#lastOriginal),
      ...(names.length > 0 && { names }),
      ...(this.#parked.size > 0 && {
        parked: Array.from(this.#parked, ([topic, count]) => ({ topic, count })),
      }),
    };
  }
}
