// The rules of held keys. See `docs/internals/queue-rules.md#rates-and-held-keys`.
import { HELD_JOBS_MAX, KEY_CLAIMS_MAX } from '../../src/limits.ts';
import type { TopicSettings } from '../../src/settings/topic-settings.ts';
import { type ModelMessage, blocksKey } from './model-message.ts';
import { limitsOf } from './rate-limits.ts';

type Key = string | undefined;

interface Topic {
  readonly settings: TopicSettings;
  readonly held: readonly ModelMessage[];
  updateBlocked(key: Key): void;
}

/** Allows the job that owns `flow` to hold a key. */
export interface Claim {
  readonly flow: Flow;
  readonly topic: Topic;
  readonly key: Key;
}

interface Flow {
  readonly number: number;
  readonly steps: readonly { readonly status: string }[];
  claims?: readonly Claim[] | undefined;
}

export interface Flows {
  readonly flows: ReadonlyMap<number, Flow>;
}

/** Returns the number of jobs that may hold a key, or `null` if the setting does not apply to it. */
const countPlaces = ({ settings }: Topic, key: Key): number | null =>
  key !== undefined && settings.keys?.holdWhileWaiting ? limitsOf(settings, key).concurrency : null;

/** Returns whether a job holds its key only while it waits for a child. */
export function holdsDuringCalls({ settings }: Topic, key: Key): boolean {
  if (key === undefined || settings.keys?.holdWhileWaiting || settings.keys?.byPriority)
    return false;
  return settings.holdsKeysDuringCalls === true && limitsOf(settings, key).concurrency === 1;
}

const listParentClaims = ({ flows }: Flows, { message }: ModelMessage): readonly Claim[] =>
  flows.get(message.job?.step?.flow ?? 0)?.claims ?? [];

/** Returns the claims of a job's new flow. */
export function createClaims(state: Flows, topic: Topic, held: ModelMessage, flow: Flow): Claim[] {
  const { key } = held.message;
  const inherited = listParentClaims(state, held).filter((claim) =>
    ['live', 'dead'].includes(claim.flow.steps[0]?.status ?? ''),
  );
  const own =
    countPlaces(topic, key) !== null || holdsDuringCalls(topic, key) ? [{ flow, topic, key }] : [];
  return [...inherited, ...own].slice(0, KEY_CLAIMS_MAX);
}

/** The live messages of a topic that hold their key, or that descend from a job with a claim on it. */
export class HeldKeys {
  readonly #topic: Topic;
  readonly #holding = new Set<ModelMessage>();
  /** The flows of each descendant's ancestors, outermost first. */
  readonly #ancestors = new Map<ModelMessage, Flow[]>();
  readonly #places = new Map<Key, number>();

  constructor(topic: Topic) {
    this.#topic = topic;
  }

  isHeld(key: Key): boolean {
    return [...this.#holding].some(({ message }) => message.key === key);
  }

  isHeldBy(flow: Flow): boolean {
    return this.#findHolder(flow) !== undefined;
  }

  /** Ends the hold of a job, unless the topic has asked for locks. Returns whether there was such a hold. */
  giveWay({ flow, key }: Claim): boolean {
    if (this.#topic.settings.keys?.holdWhileWaiting || !this.isHeldBy(flow)) return false;
    this.#release(key, [flow]);
    return true;
  }

  tracked(key: Key): ModelMessage[] {
    const all = new Set([...this.#holding, ...this.#ancestors.keys()]);
    return [...all].filter(({ message }) => message.key === key);
  }

  /** Tracks a message that is about to be added, if it is a descendant. */
  add(state: Flows, held: ModelMessage): void {
    if (held.status.state !== 'waiting' || !held.status.isUntracked) this.track(state, held);
  }

  track(state: Flows, held: ModelMessage): void {
    const { key } = held.message;
    const ancestors = listParentClaims(state, held)
      .filter((claim) => claim.topic === this.#topic && claim.key === key)
      .map(({ flow }) => flow);
    if (ancestors.length === 0) return;
    if (this.tracked(key).length < HELD_JOBS_MAX) this.#ancestors.set(held, ancestors);
    else {
      for (const flow of ancestors) flow.claims = flow.claims?.filter((each) => each.flow !== flow);
      this.#release(key, ancestors);
    }
  }

  /** Forgets a message that is no longer live, and returns whether it was tracked. */
  remove(held: ModelMessage): boolean {
    return [this.#holding.delete(held), this.#ancestors.delete(held)].includes(true);
  }

  /** Takes, confirms or ends the hold of a job that records steps. */
  update(held: ModelMessage, flow: Flow): void {
    const { key } = held.message;
    if (!holdsDuringCalls(this.#topic, key)) this.set(held, flow, countPlaces(this.#topic, key));
  }

  /** Returns the holders of a message's key. With `isPassing`, it omits those that do not keep the message waiting. */
  listHolders(held: ModelMessage, isPassing: boolean): ModelMessage[] {
    if (isPassing && this.#holding.has(held)) return [];
    const ancestors = (isPassing && this.#ancestors.get(held)) || [];
    return [...this.#holding].filter(
      ({ message, ownFlow }) =>
        message.key === held.message.key && !ancestors.some(({ number }) => number === ownFlow),
    );
  }

  /** Lets a job hold its key, or ends its hold if `places` is `null`. */
  set(held: ModelMessage, flow: Flow, places: number | null): void {
    const { key } = held.message;
    if (!flow.claims?.some((claim) => claim.flow === flow && claim.topic === this.#topic)) return;
    if (places === null) return this.#release(key, [flow]);
    if (new Set([...this.tracked(key), held]).size > HELD_JOBS_MAX) return;
    this.#holding.add(held);
    this.#places.set(key, places);
    this.#topic.updateBlocked(key);
  }

  /** Returns the message that a key delivers next, given its first ready message. */
  next(first: ModelMessage | undefined): ModelMessage | undefined {
    const { key } = first?.message ?? {};
    if (first === undefined || !this.isHeld(key)) return first;
    const all = this.#topic.held.filter(({ message }) => message.key === key);
    const occupants = all.filter((each) => this.#holding.has(each) || blocksKey(each));
    const hasPlace = (held: ModelMessage): boolean =>
      occupants.filter((each) => this.#findHost(each) === this.#findHost(held)).length <
      (this.#places.get(key) ?? 0);
    const preferred = all
      .filter(({ status }) => status.state === 'ready')
      .find((each) => this.#holding.has(each) || (this.#findHost(each) && hasPlace(each)));
    return preferred ?? (hasPlace(first) ? first : undefined);
  }

  /** Returns the innermost ancestor that holds the key. */
  #findHost(held: ModelMessage): Flow | undefined {
    return this.#ancestors.get(held)?.findLast((flow) => this.#findHolder(flow));
  }

  #findHolder({ number }: Flow): ModelMessage | undefined {
    return [...this.#holding].find(({ ownFlow }) => ownFlow === number);
  }

  #release(key: Key, flows: readonly Flow[]): void {
    const holders = flows.flatMap((flow) => this.#findHolder(flow) ?? []);
    for (const held of holders) this.#holding.delete(held);
    if (holders.length > 0) this.#topic.updateBlocked(key);
  }
}
