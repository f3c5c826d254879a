import { type Message, messageId } from '@rrmq/queue';
import type { DecodedMessage } from '@rrmq/queue/internal';
import type { Coverage } from '../../coverage.ts';
import {
  type JobEntry,
  type SeenMessage,
  type SeenTopic,
  fail,
  isUnfinished,
  lastingTopics,
  messagesIn,
  tookEffect,
  listNewFlows,
} from './job-entry.ts';

interface Content extends Pick<Message, 'job' | 'dedupId'> {
  readonly body: Buffer | Slice;
}

/** The body of a step or a follow-up, which is a part of its command. */
interface Slice {
  readonly bytes: Buffer;
  readonly start: number;
  readonly end: number;
}

/** A message that a command must add to a topic. */
interface Arrival {
  readonly topic: string;
  readonly content: Content;
  /** Whether the message may be a duplicate, because the window of its dedup ID has ended but the ID may be in use. */
  readonly isOptional: boolean;
}

/** Returns a text that differs unless the bodies, dedup IDs, retry overrides and steps are equal. */
function fingerprintOf({ body, dedupId, job = {} }: Content): string {
  const { maxFailures, initialMs, maxMs, jitter, step } = job;
  const fields = [dedupId, maxFailures, initialMs, maxMs, jitter, step?.flow, step?.position];
  const text = Buffer.isBuffer(body) ? body : body.bytes.subarray(body.start, body.end);
  return [text.toString(), ...fields].join();
}

/**
 * Checks that each entry adds exactly the messages that its command explains. In particular, a follow-up is published
 * once, and only by an ack that took effect.
 */
export class ArrivalAudit {
  readonly #coverage: Coverage;
  /** For each topic number and dedup ID, the time until which the ID is certainly in use. A missing ID is free. */
  readonly #usedUntil = new Map<string, number>();
  readonly #freed = new Set<string>();
  #scheduled: { readonly topic: string; readonly message: DecodedMessage } | undefined;
  /** The ID of the message that the schedule published last. */
  #lastRun = '';

  constructor(coverage: Coverage) {
    this.#coverage = coverage;
  }

  applied(entry: JobEntry): void {
    const { before, after } = entry;
    const gone = [...before.messages.values()].filter(({ id }) => !after.messages.has(id));
    this.#endWindows(entry, gone);
    const arrivals = this.#expected(entry);
    this.#checkCount(entry, arrivals);
    const redrivable = gone.map(({ message }) => fingerprintOf({ ...message, dedupId: undefined }));
    const wanted = arrivals.map(({ topic, content }) => topic + fingerprintOf(content));
    for (const { id, topic, message } of after.messages.values()) {
      const was = before.messages.get(id)?.message;
      const fingerprint = fingerprintOf(message);
      if (was !== undefined && fingerprintOf(was) === fingerprint) continue;
      if (take(wanted, topic.name + fingerprint)) this.#use(entry, topic, message);
      else if (!take(redrivable, fingerprint))
        fail(entry, `no command explains message ${id} (${fingerprint})`);
    }
    this.#free(entry, gone);
  }

  #checkCount(entry: JobEntry, arrivals: readonly Arrival[]): void {
    if (entry.command.kind === 'skip-ids') return;
    let added = 0;
    for (const [was, is] of lastingTopics(entry))
      added += is.lastSequence - was.lastSequence - (is.stats.redriven - was.stats.redriven);
    const required = arrivals.filter(({ isOptional }) => !isOptional).length;
    if (added < required || added > arrivals.length)
      fail(entry, `${entry.command.kind} added ${added} messages instead of ${required}`);
  }

  #expected(entry: JobEntry): Arrival[] {
    const { command, result } = entry;
    if (!result.ok) return [];
    switch (command.kind) {
      case 'publish':
        return command.messages.flatMap((message) => this.#publish(entry, command.topic, message));
      case 'settle':
        return this.#followUps(entry);
      case 'publish-flow':
      case 'publish-flow-batch':
        return listNewFlows(entry).flatMap(({ number: flow, steps }) =>
          steps.map(({ name, topic, message }, position) => {
            const job = { ...message.job, step: { flow, position, name } };
            return { topic, content: { ...message, job }, isOptional: false };
          }),
        );
      case 'replay':
        return command.sequences.map((sequence) => {
          const id = messageId(command.topicNumber, sequence);
          return this.#replay(entry, id, command.to ?? command.topic);
        });
      case 'put-schedule':
        this.#scheduled = command;
        return [];
      default:
        return this.#run(entry);
    }
  }

  /** Returns the message and its copies, unless the message is a duplicate. */
  #publish(entry: JobEntry, name: string, content: Content): Arrival[] {
    const topic = entry.before.topics.get(name) ?? fail(entry, `${name} does not exist`);
    const until = this.#usedUntil.get(keyOf(topic, content));
    if (until !== undefined && until > entry.now.at) return [];
    const isRedriven = ({ message }: SeenMessage): boolean =>
      content.dedupId !== undefined && message.job?.links?.original?.dedupId === content.dedupId;
    const isOptional = until !== undefined || messagesIn(entry.before, topic).some(isRedriven);
    if (!isOptional) this.#use(entry, topic, content);
    const copy = { ...content, dedupId: undefined };
    const copies = topic.subscribers.map((each) => ({ topic: each, content: copy, isOptional }));
    return [{ topic: name, content, isOptional }, ...copies];
  }

  #followUps(entry: JobEntry): Arrival[] {
    return entry.settlings.flatMap((settling) => {
      const { item, result } = settling;
      if (item.publish === undefined) return [];
      if (!tookEffect(settling)) {
        if (result.ok) this.#coverage.add('follow-up-repeated');
        else if (result.code === 'lease-lost') this.#coverage.add('follow-up-too-late');
        return [];
      }
      return item.publish.flatMap(({ topic, message }) => {
        const own = entry.before.messages.get(settling.id);
        if (own !== undefined) this.#endWindow(own, message.dedupId);
        const arrivals = this.#publish(entry, topic, message);
        this.#coverage.add(arrivals.length === 0 ? 'follow-up-duplicate' : 'follow-up-published');
        if (arrivals.length > 1) this.#coverage.add('follow-up-copied');
        return arrivals;
      });
    });
  }

  #replay(entry: JobEntry, id: string, topic: string): Arrival {
    const original = entry.before.messages.get(id);
    if (original?.state !== 'completed') fail(entry, `${id} was replayed but is not completed`);
    const { step: _step, ...job } = original.message.job ?? {};
    this.#coverage.add('replayed');
    const content = { body: original.message.body, job, dedupId: undefined };
    return { topic, content, isOptional: false };
  }

  /** Checks the schedule's new run, if there is one, against the jobs that earlier runs have caused. */
  #run(entry: JobEntry): Arrival[] {
    const { before, after } = entry;
    const run = after.schedule?.runs.at(-1);
    const isNew =
      JSON.stringify(before.schedule?.counts) !== JSON.stringify(after.schedule?.counts);
    if (run === undefined || !isNew || this.#scheduled === undefined) return [];
    const unfinished = [...before.messages.values()]
      .filter(
        (seen) =>
          isUnfinished(seen) &&
          (seen.id === this.#lastRun || seen.message.job?.links?.schedule !== undefined),
      )
      .map((seen) => seen.id);
    const overlaps = unfinished.length > 0;
    const mustSkip =
      overlaps && after.schedule?.overlap === 'skip' && run.scheduledAt !== undefined;
    const id = messageId(run.topicNumber, run.sequence);
    if (run.outcome === 'skipped') {
      if (!mustSkip || !unfinished.includes(id)) fail(entry, `a run was wrongly skipped for ${id}`);
      this.#coverage.add('run-skipped');
      return [];
    }
    if (mustSkip) fail(entry, `a run was not skipped although ${unfinished[0]} is unfinished`);
    if (run.outcome !== 'published') return [];
    if (overlaps) this.#coverage.add('run-overlapped');
    this.#lastRun = id;
    return this.#publish(entry, this.#scheduled.topic, this.#scheduled.message);
  }

  #use({ now }: JobEntry, topic: SeenTopic, content: Content): void {
    if (content.dedupId === undefined) return;
    const key = keyOf(topic, content);
    this.#usedUntil.set(key, now.at + topic.settings.dedupMs);
    if (this.#freed.delete(key)) this.#coverage.add('freed-id-reused');
  }

  /** Lets the dedup IDs of the jobs that an entry has removed without an ack be used again. */
  #endWindows(entry: JobEntry, gone: readonly SeenMessage[]): void {
    const { command, settlings } = entry;
    if (command.kind === 'pop') return;
    if (command.kind === 'remove' && command.freeDedupId === false) return;
    for (const seen of gone) {
      const isAcked = settlings.some(
        (each) => each.id === seen.id && each.item.action === 'ack' && tookEffect(each),
      );
      const { dedupId } = seen.message.job?.links?.original ?? seen.message;
      if (seen.state !== 'completed' && !isAcked) this.#endWindow(seen, dedupId);
    }
  }

  /** Ends the window of a dedup ID, if the job was published with that ID. */
  #endWindow({ topic, message }: SeenMessage, dedupId: string | undefined): void {
    const own = message.job?.links?.original ?? { ...message, topicNumber: topic.number };
    if (dedupId !== undefined && dedupId === own.dedupId)
      this.#usedUntil.set(keyOf({ number: own.topicNumber }, own), 0);
  }

  #free({ command }: JobEntry, gone: readonly SeenMessage[]): void {
    if (command.kind !== 'remove' || command.freeDedupId !== true) return;
    for (const { topic, message } of gone) {
      this.#usedUntil.delete(keyOf(topic, message));
      this.#freed.add(keyOf(topic, message));
      // A newer job may have taken the dedup ID while this one was in another topic.
      const { original } = message.job?.links ?? {};
      if (original?.dedupId !== undefined)
        this.#usedUntil.set(keyOf({ number: original.topicNumber }, original), 0);
    }
  }
}

const keyOf = (
  { number }: Pick<SeenTopic, 'number'>,
  { dedupId = '' }: Pick<Content, 'dedupId'>,
): string => `${number}/${dedupId}`;

/** Removes one occurrence of an item, and returns whether there was one. */
function take(items: string[], item: string): boolean {
  const position = items.indexOf(item);
  if (position >= 0) items.splice(position, 1);
  return position >= 0;
}
