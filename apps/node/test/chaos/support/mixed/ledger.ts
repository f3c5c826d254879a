import type { FlowBody, PeekedBody, TopicBody } from '@rrmq/contract/internal';
import { type Content, resultOf, tagOf } from './bodies.ts';
import { type History, brief } from './history.ts';
import { OutputLedger } from './output-ledger.ts';
import { SignalLedger } from './signal-ledger.ts';
import { StepLedger } from './step-ledger.ts';

interface MessageIds {
  readonly id: string;
  readonly originalId?: string | undefined;
  /** Tells a later message of a job from its others, because all of them have the job's ID. */
  readonly place?: string | undefined;
}

/** Returns the `place` of a message in a response. */
export const placeOf = ({
  originalId,
  sequence,
  redrives = 0,
  origin,
}: Partial<Pick<PeekedBody, 'originalId' | 'sequence' | 'redrives' | 'origin'>>):
  | string
  | undefined =>
  originalId === undefined ? undefined : [redrives, origin?.topic, sequence].join('/');

const keyOf = ({ id, place }: MessageIds): string => (place === undefined ? id : `${id}@${place}`);

/** Returns the number of the topic that has issued a lease token. */
export const topicNumberOf = (token: string): number =>
  Number(Buffer.from(token.slice(0, 12), 'base64url').readBigUInt64LE());

/** Returns the ID that a job was published with. */
export const jobIdOf = ({ id, originalId = id }: MessageIds): string => originalId;

/** A message that a response has mentioned. */
export interface KnownMessage extends MessageIds {
  readonly topic: string;
  readonly tag: string;
}

/** A message that a consumer has received. */
export interface Delivery extends KnownMessage {
  readonly token: string;
  readonly deliveries: number;
  readonly flow: { readonly id: string; readonly step: string } | undefined;
}

/** Something that a response has confirmed, with the logical time at which the response had arrived. */
interface Fact {
  readonly at: number;
}

/** How a message has ended. A redrive continues its job in another message. */
type Ending = Fact &
  (
    | { readonly kind: 'acked'; readonly delivery: Delivery; readonly hasResult: boolean }
    | { readonly kind: 'cancelled' | 'rejected' }
  );

const NEVER_RETURNS = 'acked jobs never return';
const NEVER_UNDONE = 'a confirmed ack is never undone';
export const KEEPS_IDENTITY = 'a job keeps its identity';
const ACCOUNTED_FOR = 'acknowledged publishes are accounted for';

/**
 * Records what the cluster has confirmed, and checks later responses against it. A fact applies only to requests that
 * were sent after it was known, so concurrent requests and slow responses cause no false alarms.
 */
export class Ledger {
  readonly steps: StepLedger;
  readonly output: OutputLedger;
  readonly signals: SignalLedger;
  readonly #history: History;
  /** The tag of each message ID. */
  readonly #tags = new Map<string, Fact & { readonly tag: string }>();
  readonly #endings = new Map<string, Ending>();
  /** The highest delivery count of each message ID. */
  readonly #lastDeliveries = new Map<string, Fact & { readonly deliveries: number }>();
  readonly #deliveries = new Map<string, Fact>();
  /** The remaining collections are keyed by tag. */
  readonly #published = new Map<string, Fact>();
  readonly #jobIds = new Map<string, Fact & { readonly id: string }>();
  readonly #acked = new Map<string, Fact & { readonly id: string }>();
  /** The earliest request that may have acked or canceled each job. */
  readonly #removable = new Map<string, Fact>();
  readonly #refused = new Set<string>();
  readonly #copied = new Set<string>();
  /** The acked steps of flows, keyed by flow ID and step name. */
  readonly #steps = new Map<string, Fact>();
  readonly #cancelledFlows = new Map<string, Fact>();

  constructor(history: History) {
    this.#history = history;
    this.steps = new StepLedger(history);
    this.output = new OutputLedger(history);
    this.signals = new SignalLedger(history);
  }

  /** Declares that a job may exist several times, because of a subscription, a schedule or a replay. */
  allowCopies(tag: string): void {
    this.#copied.add(tag);
  }

  published(tag: string, id?: string): void {
    this.#published.set(tag, this.#now());
    if (id !== undefined) this.#bindJob({ id }, tag);
  }

  /** Records that the cluster has definitely not added a job. */
  refused(tag: string): void {
    this.#refused.add(tag);
  }

  /** Records that a request, which was sent at `at`, has or may have acked or canceled a job. */
  mayBeRemoved(tag: string, at: number): void {
    if (at < (this.#removable.get(tag)?.at ?? Infinity)) this.#removable.set(tag, { at });
  }

  /** Checks the body of a message against its ID, and returns its tag. */
  identify(message: Content & MessageIds): string {
    const { id } = message;
    const tag = tagOf(message);
    if (tag === undefined) this.#history.violate('bodies are intact', brief(message), [id]);
    else this.#bindJob(message, tag);
    if (tag !== undefined && this.#refused.has(tag))
      this.#history.violate('a refused publish adds nothing', `${tag} exists as ${id}.`, [tag]);
    return tag ?? 'corrupt';
  }

  delivered(delivery: Delivery, sentAt: number): void {
    const { tag, deliveries } = delivery;
    const id = keyOf(delivery);
    const name = `Delivery ${deliveries} of ${id}`;
    if (this.#deliveries.has(name))
      this.#history.violate('a delivery has one consumer', `${name} happened twice.`, [id]);
    this.#deliveries.set(name, this.#now());
    if (deliveries > (this.#lastDeliveries.get(id)?.deliveries ?? 0))
      this.#lastDeliveries.set(id, { ...this.#now(), deliveries });
    this.#checkLastDelivery(id);
    this.#checkState({ id, tag, state: 'leased' }, sentAt);
  }

  acked(delivery: Delivery, hasResult: boolean): void {
    const { tag, flow } = delivery;
    const id = keyOf(delivery);
    this.#end(id, { ...this.#now(), kind: 'acked', delivery, hasResult });
    this.#checkLastDelivery(id);
    if (flow !== undefined && !this.#steps.has(`${flow.id}/${flow.step}`))
      this.#steps.set(`${flow.id}/${flow.step}`, this.#now());
    const first = this.#acked.get(tag);
    if (first === undefined) this.#acked.set(tag, { ...this.#now(), id });
    else if (first.id !== id && !this.#copied.has(tag))
      this.#history.violate(NEVER_RETURNS, `${tag} was acked as ${first.id} and ${id}.`, [tag, id]);
  }

  ended(message: MessageIds, kind: 'cancelled' | 'rejected'): void {
    this.#end(keyOf(message), { ...this.#now(), kind });
  }

  /** Checks a successful request that works only on a message that has not been acked. */
  changed(message: MessageIds, sentAt: number): void {
    const id = keyOf(message);
    const ending = this.#endings.get(id);
    if (ending?.kind === 'acked' && ending.at < sentAt)
      this.#violate(NEVER_UNDONE, `${id} was changed after its ack.`, id);
  }

  /** Checks a message that a read has returned, and returns its tag. Pass 0 as `sentAt` if the read may be stale. */
  listed(message: PeekedBody, sentAt: number): string {
    const { state, result, resultBytes } = message;
    const known = { id: message.id, place: placeOf(message) };
    const id = keyOf(known);
    const tag = this.identify(message);
    this.#checkState({ id, tag, state }, sentAt);
    const isExpected = state === 'completed' && this.hasResult(known);
    if (
      resultBytes === undefined &&
      (isExpected || result !== undefined) &&
      result !== resultOf(tag)
    )
      this.#violate(NEVER_UNDONE, `${id} has the result ${brief(result)}.`, id);
    return tag;
  }

  /** Checks the response to a request that has followed a job to its current message. */
  followed(job: Pick<KnownMessage, 'id' | 'tag'>, found: PeekedBody, sentAt: number): void {
    const { removed, result, topic, origin } = found;
    if (
      jobIdOf(found) !== job.id ||
      (removed && result !== undefined && result !== resultOf(job.tag))
    )
      this.#violate(KEEPS_IDENTITY, `A request for ${job.id} returned ${brief(found)}.`, job.id);
    if (removed) return;
    // A job in a dead-letter topic is reported as dead, whatever the state of its message is.
    if (topic !== undefined && origin !== undefined) this.identify(found);
    else this.listed(found, sentAt);
  }

  /** Returns whether an ack with a result has been confirmed for a message. */
  hasResult(message: MessageIds): boolean {
    const ending = this.#endings.get(keyOf(message));
    return ending?.kind === 'acked' && ending.hasResult;
  }

  mayHaveCopies(tag: string): boolean {
    return this.#copied.has(tag);
  }

  cancelledFlow(id: string): void {
    this.#cancelledFlows.set(id, this.#now());
  }

  checkFlow(flow: FlowBody, sentAt: number): void {
    const { id, steps } = flow;
    const count = (...states: string[]): number =>
      steps.filter(({ state }) => states.includes(state)).length;
    const [completed, failed] = [count('completed'), count('dead', 'removed')];
    const isRunning = completed + failed < steps.length;
    if (
      flow.completed !== completed ||
      flow.failed + (flow.cancelled ?? 0) !== failed ||
      (flow.state === 'running') !== isRunning
    )
      this.#history.violate("a flow's counters equal its steps", brief(flow), [id]);
    const cancelledAt = this.#cancelledFlows.get(id)?.at ?? Infinity;
    if (cancelledAt < sentAt && !isRunning && flow.state !== 'cancelled')
      this.#history.violate('a cancelled flow ends as cancelled', brief(flow), [id]);
    for (const { name, state, id: message } of steps) {
      const ackedAt = this.#steps.get(`${id}/${name}`)?.at ?? Infinity;
      if (ackedAt < sentAt && state !== 'completed')
        this.#violate(NEVER_UNDONE, `The acked step ${name} of ${id} is ${state}.`, message);
    }
  }

  /** Checks the counters of a topic, which must have been read while no write was in flight. */
  checkCounters({ name, number, stats }: TopicBody): void {
    const isOwn = (id: string): boolean => id.startsWith(`${number}-`);
    const known = [...this.#tags.keys()].filter(isOwn).length;
    if (stats.published < known)
      this.#history.violate(
        ACCOUNTED_FOR,
        `"${name}" counts ${stats.published} of ${known} messages.`,
      );
    const acks = [...this.#endings.values()].filter(
      (ending) => ending.kind === 'acked' && topicNumberOf(ending.delivery.token) === number,
    ).length;
    if (stats.acked < acks)
      this.#history.violate(
        NEVER_UNDONE,
        `"${name}" counts ${stats.acked} of ${acks} confirmed acks.`,
      );
  }

  /** Checks that every published job is still present, unless a request has named it in an ack or a cancellation. */
  checkNothingIsLost(present: ReadonlySet<string>): void {
    for (const tag of this.#published.keys())
      if (!present.has(tag) && !this.#removable.has(tag))
        this.#history.violate(ACCOUNTED_FOR, `${tag} has disappeared.`, [tag]);
  }

  /** Forgets what a backup may not contain. The backup was requested at `sentAt` and had arrived at `savedAt`. */
  rollBack(sentAt: number, savedAt: number): void {
    const forget = (facts: Map<string, Fact>, after: number): void => {
      for (const [key, { at }] of facts) if (at > after) facts.delete(key);
    };
    const byMessage = [this.#tags, this.#endings, this.#lastDeliveries, this.#deliveries];
    const byTag = [this.#published, this.#jobIds, this.#acked];
    for (const facts of [...byMessage, ...byTag, this.#steps, this.#cancelledFlows])
      forget(facts, sentAt);
    forget(this.#removable, savedAt);
    for (const ledger of [this.steps, this.output, this.signals]) ledger.rollBack(sentAt);
  }

  #now(): Fact {
    return { at: this.#history.tick() };
  }

  /** A job without copies has the same original ID in all of its messages. */
  #bindJob(message: MessageIds, tag: string): void {
    const id = jobIdOf(message);
    for (const each of [message.id, id]) this.#bind(each, tag);
    this.steps.sawTag(tag);
    const known = this.#jobIds.get(tag);
    if (known === undefined) this.#jobIds.set(tag, { ...this.#now(), id });
    else if (known.id !== id && !this.#copied.has(tag))
      this.#violate(KEEPS_IDENTITY, `${tag} has the original IDs ${known.id} and ${id}.`, id);
  }

  #bind(id: string, tag: string): void {
    const known = this.#tags.get(id);
    if (known === undefined) this.#tags.set(id, { ...this.#now(), tag });
    else if (known.tag !== tag)
      this.#violate(ACCOUNTED_FOR, `${id} is the ID of both ${known.tag} and ${tag}.`, id);
  }

  /** An ack excludes every other ending, whichever request came first. */
  #end(id: string, ending: Ending): void {
    const known = this.#endings.get(id);
    if (known === undefined) this.#endings.set(id, ending);
    else if ((known.kind === 'acked') !== (ending.kind === 'acked'))
      this.#violate(NEVER_UNDONE, `${id} was both ${known.kind} and ${ending.kind}.`, id);
  }

  #checkLastDelivery(id: string): void {
    const ending = this.#endings.get(id);
    const last = this.#lastDeliveries.get(id)?.deliveries ?? 0;
    if (ending?.kind === 'acked' && last > ending.delivery.deliveries)
      this.#violate(NEVER_RETURNS, `${id} had delivery ${last} after its acked delivery.`, id);
  }

  #checkState(
    { id, tag, state }: { id: string; tag: string; state: string },
    sentAt: number,
  ): void {
    const ending = this.#endings.get(id);
    if (ending !== undefined && ending.at < sentAt) {
      const allowed = { acked: 'completed', rejected: 'dead', cancelled: undefined }[ending.kind];
      const check = ending.kind === 'acked' ? NEVER_UNDONE : 'a confirmed outcome is final';
      if (state !== allowed)
        this.#violate(check, `${id} is ${state} after it was ${ending.kind}.`, id);
    }
    const acked = this.#acked.get(tag);
    if (acked !== undefined && acked.at < sentAt && acked.id !== id && !this.#copied.has(tag))
      this.#violate(NEVER_RETURNS, `${tag} was acked as ${acked.id} and is ${state} as ${id}.`, id);
  }

  #violate(check: string, detail: string, id: string): void {
    const ending = this.#endings.get(id);
    const [job = id] = id.split('@');
    const token = ending?.kind === 'acked' ? ending.delivery.token : job;
    this.#history.violate(check, detail, [job, token, this.#tags.get(job)?.tag ?? job]);
  }
}
