import { messageId } from '@rrmq/queue';
import type { DecodedSettlement } from '@rrmq/queue/internal';
import type { Coverage } from '../../coverage.ts';
import {
  type JobEntry,
  type SeenMessage,
  type Settling,
  fail,
  isUnfinished,
  lastingTopics,
  textOf,
  tookEffect,
} from './job-entry.ts';

/** An ack or a pop that took effect. */
export interface Ack extends Partial<Pick<DecodedSettlement, 'result' | 'worker' | 'runMs'>> {
  /** The message just before the ack. */
  readonly seen: SeenMessage;
  readonly at: number;
  readonly leasedAt: number;
}

const FOLLOW_UP_ERRORS = new Set(['unknown-target', 'paused', 'topic-full']);

/** Checks that only acks complete messages, and that results, progress and timings read back as they were sent. */
export class CompletionAudit {
  readonly #coverage: Coverage;
  readonly #acks = new Map<string, Ack>();
  /** The acks of the entry that is being checked. */
  #completions: Ack[] = [];
  readonly #progress = new Map<string, string | undefined>();

  constructor(coverage: Coverage) {
    this.#coverage = coverage;
  }

  /** Returns the acks whose messages completed in this entry. */
  applied(entry: JobEntry): Ack[] {
    const { result, now } = entry;
    this.#completions = [];
    for (const settling of entry.settlings) this.#settled(entry, settling);
    if (result.ok && result.kind === 'popped') {
      const id = messageId(result.topicNumber, result.message.sequence);
      this.#acked(entry, id, { leasedAt: now.at });
    }
    const completions = this.#checkCounters(entry);
    for (const seen of entry.after.messages.values()) this.#checkMessage(entry, seen);
    return completions;
  }

  #settled(entry: JobEntry, settling: Settling): void {
    const { id, item, result, leasedAt } = settling;
    if (!result.ok && FOLLOW_UP_ERRORS.has(result.code)) {
      const isSettled = entry.settlings.some((other) => other.id === id && endsLease(other));
      const wasLeased = entry.before.messages.get(id)?.state === 'leased';
      if (wasLeased && !isSettled && entry.after.messages.get(id)?.state !== 'leased')
        fail(entry, `${id} lost its lease, although its ack failed with ${result.code}`);
      this.#coverage.add('follow-up-refused');
    }
    if (!tookEffect(settling)) return;
    const seen = entry.before.messages.get(id);
    if (item.action === 'progress')
      this.#progress.set(seen ? jobIdOf(seen) : id, textOf(item.progress));
    if (item.action === 'ack') this.#acked(entry, id, { ...item, leasedAt });
  }

  #acked(entry: JobEntry, id: string, details: Omit<Ack, 'seen' | 'at'>): void {
    const seen = entry.before.messages.get(id);
    if (this.#acks.has(id) || !isUnfinished(seen)) fail(entry, `${id} was acked after it finished`);
    const ack = { ...details, seen, at: entry.now.at };
    this.#acks.set(id, ack);
    this.#completions.push(ack);
    if (isUnfinished(entry.after.messages.get(id)))
      fail(entry, `${id} is unfinished, although its ack was confirmed`);
  }

  /** Checks that each topic's `acked` counter matches the acks of the entry, and returns those acks. */
  #checkCounters(entry: JobEntry): Ack[] {
    const acks = this.#completions.toSorted(
      (a, b) => a.seen.message.sequence - b.seen.message.sequence,
    );
    return lastingTopics(entry).flatMap(([was, is]) => {
      const own = acks.filter(({ seen }) => seen.topic.number === is.number);
      const count = is.stats.acked - was.stats.acked;
      if (count !== own.length)
        fail(entry, `${is.name} counted ${count} acks, but ${own.length} acked messages ended`);
      return own;
    });
  }

  #checkMessage(entry: JobEntry, seen: SeenMessage): void {
    const { id, completion, progress, deliveries } = seen;
    const ack = this.#acks.get(id);
    const reported = this.#progress.get(jobIdOf(seen));
    if (textOf(progress) !== reported)
      fail(entry, `${id} has the progress ${textOf(progress)}, not ${reported}`);
    if (ack !== undefined && isUnfinished(seen)) {
      if (seen.state !== 'leased' || deliveries !== ack.seen.deliveries)
        fail(entry, `${id} is ${seen.state} again after its ack`);
    }
    if (completion === undefined) return;
    if (ack === undefined) fail(entry, `${id} completed without an ack`);
    const { at, startedAt, worker, result } = completion;
    if (textOf(result) !== textOf(ack.result) || worker !== ack.worker)
      fail(entry, `${id} has the result ${textOf(result)} from ${worker}, unlike its ack`);
    const isStartRight =
      ack.runMs === undefined
        ? startedAt >= ack.leasedAt && startedAt <= ack.at
        : startedAt === ack.at - ack.runMs;
    const completedAt = entry.before.messages.get(id)?.completion?.at ?? entry.now.at;
    if (!isStartRight || at !== completedAt)
      fail(entry, `${id} ran from ${startedAt} to ${at}, which does not match its ack`);
    if (entry.before.messages.get(id)?.completion !== undefined) return;
    this.#coverage.add('completed');
    if (progress !== undefined && deliveries > 1) this.#coverage.add('completed-with-progress');
  }
}

/** Returns the ID that the job of a message was published with. */
function jobIdOf({ id, message }: SeenMessage): string {
  const { original } = message.job?.links ?? {};
  return original ? messageId(original.topicNumber, original.sequence) : id;
}

const endsLease = (settling: Settling): boolean =>
  tookEffect(settling) && settling.item.action !== 'progress' && settling.item.action !== 'extend';
