import type { Delivery, QueueResult, QueueView } from '@rrmq/queue';
import {
  type DecodedMessage,
  type DecodedPlainCommand,
  type DecodedSettlement,
  type PeekedMessage,
  type Settled,
  tokenWords,
} from '@rrmq/queue/internal';
import type { Coverage } from '../coverage.ts';
import { DIVERSION, MOVE_TOPICS, isMoveTopic } from '../move-topics.ts';
import { InvariantViolated } from '../report.ts';
import { type Step, peekAll } from './rules.ts';

const PAGE = 50;

interface Seen extends PeekedMessage {
  readonly topic: string;
}

const readMessages = (view: QueueView): Seen[] =>
  MOVE_TOPICS.flatMap((topic) =>
    peekAll(view, topic, 'all', PAGE).map((peeked) => ({ ...peeked, topic })),
  );

const bodyOf = ({ message }: Pick<Seen, 'message'>): string => message.body.toString();

/**
 * Audits the topics that use the features of cluster version 9. A move gives a message a new ID, so this audit follows
 * messages by their bodies. Each body must exist from its publish until its ack, and only once per publish.
 */
export class MoveAudit {
  readonly #coverage: Coverage;
  /** The bodies that were published and not acked. */
  readonly #expected: string[] = [];
  /** The deliveries by decoded token. */
  readonly #deliveries = new Map<string, Delivery>();
  /** The messages after the previous entry. */
  #before: Seen[] = [];
  #index = 0;
  #diverts = false;

  constructor(coverage: Coverage) {
    this.#coverage = coverage;
  }

  applied(command: DecodedPlainCommand, result: QueueResult, now: Step): void {
    const { view, index } = now;
    this.#diverts ||=
      result.ok && command.kind === 'subscribe' && command.topic === DIVERSION.topic;
    const isOwn = 'topic' in command && isMoveTopic(command.topic);
    if (!isOwn && this.#before.length === 0) return;
    this.#index = index;
    if (isOwn && result.ok) this.#executed(command, result, now);
    const after = readMessages(view);
    this.#checkBodies(after.map(bodyOf));
    for (const seen of after) this.#checkMove(seen, after);
    this.#before = after;
    for (const topic of MOVE_TOPICS) {
      const [task] = view.moves(topic) ?? [];
      if (task && task.moved > task.total) this.#fail(`${topic}: a task moved too many messages`);
      if (task && task.state !== 'running') this.#coverage.add(`move-${task.state}`);
    }
  }

  #executed(command: DecodedPlainCommand, result: QueueResult & { ok: true }, now: Step): void {
    if (command.kind === 'publish' && result.kind === 'published') {
      const isNew = (_: unknown, at: number) => !result.repeated.some((is) => is.position === at);
      this.#expected.push(
        ...command.messages.filter(isNew).map((message) => message.body.toString()),
      );
      if (this.#diverts && command.topic === DIVERSION.source)
        this.#diverted(command.messages.filter(isNew), now);
    }
    if (command.kind === 'receive' && result.kind === 'received') {
      for (const each of result.deliveries)
        this.#deliveries.set(tokenWords(each.token).join(), each);
      this.#checkOrder(command.topic, result.deliveries, command.sameKey === true);
    }
    if (command.kind === 'settle' && result.kind === 'settled') {
      for (const [at, item] of command.settle.entries())
        this.#settled(command, item, result.settled[at], now);
    }
  }

  /** Expects a copy of each matching message in the subscription's dead-letter topic, until that topic is full. */
  #diverted(messages: readonly DecodedMessage[], { view }: Step): void {
    const { deadLetterTo } = DIVERSION;
    const live = this.#before.filter(
      ({ topic, state }) => topic === deadLetterTo && state !== 'dead',
    );
    const room = (view.topic(deadLetterTo)?.settings.limits.maxMessages ?? 0) - live.length;
    const matching = messages.filter(({ job }) => job?.typedAttributes !== undefined);
    for (const { body } of matching.slice(0, Math.max(room, 0))) {
      this.#expected.push(body.toString());
      this.#coverage.add('copy-diverted');
    }
  }

  /** Returns whether a job must run again to keep its key in order, because an earlier job of that key did. */
  #followsRepeat(topic: string, { message: { key, sequence } }: PeekedMessage): boolean {
    const isEarlier = ({ message }: Pick<Seen, 'message'>): boolean =>
      key !== undefined && message.key === key && message.sequence < sequence;
    return (
      this.#before.some((each) => each.topic === topic && isEarlier(each) && each.deliveries > 0) ||
      [...this.#deliveries.values()].some((each) => isEarlier(each) && each.deliveries > 1)
    );
  }

  /** Checks that only the latest delivery or an ack with `late` settles a message, and that an ack completes it only once. */
  #settled(
    { topic, late }: { readonly topic: string; readonly late?: true },
    item: DecodedSettlement,
    result: Settled | undefined,
    now: Step,
  ): void {
    const delivery = this.#deliveries.get(item.token.join());
    // Renewing the secret revokes all earlier tokens.
    if (result?.ok === false && result.code === 'invalid-token') return;
    const isFinal = late === true && item.action === 'ack';
    const left =
      isFinal && result && delivery
        ? now.view.message(topic, delivery.message.sequence)
        : undefined;
    if (left !== undefined && left.state !== 'dead' && !this.#followsRepeat(topic, left))
      this.#fail(`${bodyOf(left)} survived a late ack`);
    if (delivery === undefined || result?.ok !== true || result.already) return;
    const [body, { action }] = [bodyOf(delivery), item];
    const held = this.#before.find(
      (each) => each.topic === topic && each.message.sequence === delivery.message.sequence,
    );
    if (
      held === undefined ||
      (!isFinal && held.deliveries !== delivery.deliveries) ||
      !this.#expected.includes(body)
    )
      this.#fail(`the ${action} of ${body} took effect, but its delivery is not the latest`);
    if (action === 'ack') this.#expected.splice(this.#expected.indexOf(body), 1);
    if (held.state === 'leased' && (held.until ?? 0) > now.at) return;
    const hasLateAcks = late ?? now.view.topic(topic)?.settings.lateAcks;
    const mayBeLate = action === 'ack' || (action === 'extend' && hasLateAcks);
    if (!mayBeLate) this.#fail(`the ${action} of ${body} took effect after its lease had ended`);
    this.#coverage.add(action === 'ack' ? 'late-ack' : 'late-extension');
  }

  /** Checks that a receive takes the first ready messages of unblocked keys, and with `sameKey` as many as it can. */
  #checkOrder(topic: string, deliveries: readonly Delivery[], sameKey: boolean): void {
    for (const key of new Set(deliveries.flatMap(({ message }) => message.key ?? []))) {
      const all = this.#before.filter((each) => each.topic === topic && each.message.key === key);
      // A retry may precede the rest of its batch, but no message may overtake a holder.
      const end = all.findIndex(isHolder);
      const ready = (end === -1 ? all : all.slice(0, end))
        .filter(({ state }) => state === 'ready')
        .map(bodyOf);
      if (ready.length === 0) this.#fail(`the blocked key ${key} delivered a message`);
      const taken = deliveries.filter(({ message }) => message.key === key).map(bodyOf);
      const isLast = deliveries.at(-1)?.message.key === key;
      const countOfSameKey = isLast ? taken.length : ready.length;
      const wanted = ready.slice(0, sameKey ? countOfSameKey : 1);
      if (taken.join() !== wanted.join())
        this.#fail(`the key ${key} delivered ${taken.join()} instead of ${wanted.join()}`);
      if (taken.length > 1) this.#coverage.add('same-key-batch');
    }
  }

  #checkBodies(bodies: readonly string[]): void {
    const extra = [...bodies];
    for (const body of this.#expected) {
      if (!extra.includes(body)) this.#fail(`${body} was lost`);
      extra.splice(extra.indexOf(body), 1);
    }
    if (extra.length > 0) this.#fail(`${extra.join()} was duplicated or survived its ack`);
  }

  /** Checks that a message that has changed topics is complete, and that its origin counts all of its deliveries. */
  #checkMove(seen: Seen, after: readonly Seen[]): void {
    const body = bodyOf(seen);
    const isSame = (each: Seen): boolean => bodyOf(each) === body;
    const [was, twin] = this.#before.filter(isSame);
    // A retried publish repeats its bodies if a clock step has expired its idempotency key.
    if (was === undefined || twin !== undefined || after.filter(isSame).length > 1) return;
    if (was.state !== 'dead' && seen.state === 'dead') this.#coverage.add('dead-letter-topic-full');
    if (was.topic === seen.topic) return;
    const [{ job, key }, { job: jobBefore, key: keyBefore }] = [seen.message, was.message];
    if (key !== keyBefore || job?.typedAttributes?.length !== jobBefore?.typedAttributes?.length)
      this.#fail(`${body} lost its key or its typed attributes in a move`);
    this.#coverage.add(job?.origin ? 'moved-to-dead-letter-topic' : 'moved-by-task');
    const deliveries = was.deliveries + (jobBefore?.origin?.deliveries ?? 0);
    if (job?.origin && (job.origin.topic !== was.topic || job.origin.deliveries < deliveries))
      this.#fail(`${body} has the wrong origin`);
  }

  #fail(what: string): never {
    throw new InvariantViolated(`entry ${this.#index}: ${what}`);
  }
}

/** Returns whether a message is leased or waits for a retry, which blocks its key. */
const isHolder = ({ state, deliveries }: Seen): boolean =>
  state === 'leased' || (state === 'delayed' && deliveries > 0);
