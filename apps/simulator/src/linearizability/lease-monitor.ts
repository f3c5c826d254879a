import type { Delivery, QueueResult, Settlement, TopicSettings } from '@rrmq/queue';
import type { Settled } from '@rrmq/queue/internal';
import type { Searched } from '../report.ts';
import { TopicBounds, logTimesOf, ownTimesOf } from './lease-bounds.ts';
import {
  type Added,
  type Call,
  SeenMessages,
  additionsOf,
  possibleDuplicates,
} from './lease-history.ts';
import { specificationOf } from './lease-specification.ts';
import type { Group, GroupOperation, Lifetime, LogTimes, Part, Settling } from './lease-state.ts';
import { type Findings, searchHistory } from './search.ts';

/** Maximum number of search steps per window (a group of overlapping requests). A typical window needs a few dozen steps. */
const STEPS_MAX = 20_000;

/** Maximum number of earlier operations to print as context for a violation. */
const BEFORE_MAX = 20;

type Violation = NonNullable<Findings<GroupOperation>['violation']>;

interface SearchOptions {
  /** Total time added to the log's clock by clock adjustments. Leases may expire late by up to this amount. */
  readonly steppedMs?: number;
  readonly stepsMax?: number | undefined;
}

export interface LeaseFindings {
  readonly searched: Searched;
  /** Description of the violation, or `undefined` if none was found. */
  readonly violation: string | undefined;
}

/**
 * Checks that the history of the topics that use leases is linearizable. The messages of each key are checked as one
 * group, and each message without a key is checked on its own.
 */
export function searchLeases(
  requests: readonly Call[],
  topics: ReadonlyMap<string, TopicSettings>,
  { steppedMs = 0, stepsMax = STEPS_MAX }: SearchOptions = {},
): LeaseFindings {
  const searched = { windows: 0, ok: 0, unknown: 0 };
  const groups = new LeaseGroups([...requests, ...possibleDuplicates(requests)], topics, steppedMs);
  const invented = groups.messages.findInvented();
  if (invented !== undefined) return { searched, violation: invented };
  for (const group of groups.groups()) {
    const found = searchHistory(specificationOf(group), group.operations, stepsMax);
    searched.windows += found.windows;
    searched.ok += found.ok;
    searched.unknown += found.unknown;
    if (found.violation !== undefined) {
      return { searched, violation: formatViolation(group.name, found.violation) };
    }
  }
  return { searched, violation: undefined };
}

/** Formats the operations that are not linearizable, one per line. */
function formatViolation(name: string, { window, before }: Violation): string {
  return [
    `${name}: no sequential order explains these operations`,
    ...formatOperations(window),
    'earlier operations:',
    ...formatOperations(before.toSorted((a, b) => a.beganAt - b.beganAt).slice(-BEFORE_MAX)),
  ].join('\n');
}

const formatOperations = (operations: readonly GroupOperation[]): string[] =>
  operations.map(
    ({ who, beganAt, endedAt, at, parts }) =>
      `  ${beganAt.toFixed(1)}…${endedAt.toFixed(1)} ${who}: ${parts.map(formatPart).join(', ')} (log time ${at.from}…${at.to})`,
  );

function formatPart(part: Part): string {
  const { kind, sequence } = part;
  switch (kind) {
    case 'add':
      return `publish ${sequence}${part.mayBeDelayed ? ` with delay ${part.delayMs}` : ''}`;
    case 'lease':
      return `lease ${sequence}, delivery ${part.delivery}, ${part.failures} failures, until ${part.expiresAt}`;
    case 'pop':
      return `pop ${sequence}`;
    case 'settle':
      return `${part.action} ${sequence}, delivery ${part.delivery}: ${formatResult(part)}`;
    default:
      return part satisfies never;
  }
}

function formatResult({ result, delayMs }: Settling): string {
  if (result === undefined) return 'no response';
  if (!result.ok) return result.code;
  const until = result.leaseExpiresAt === undefined ? '' : ` until ${result.leaseExpiresAt}`;
  return `${result.already ? 'already' : 'ok'}${until}${delayMs ? `, delay ${delayMs}` : ''}`;
}

/** A group of messages whose operations are still being collected. */
interface Draft extends Group {
  readonly operations: GroupOperation[];
  readonly lifetimes: Map<number, Lifetime>;
}

/**
 * Splits the history of the topics that use leases into independent groups: one per key, and one per message without a
 * key.
 *
 * Linearizability is a local property (Herlihy and Wing, 1990): a history is linearizable if and only if each object's
 * history is. However, a request that affects several groups must take effect in all of them at the same instant.
 * Searching each group separately does not check this, so the search can miss some violations.
 */
class LeaseGroups {
  readonly messages: SeenMessages;
  readonly #bounds: ReadonlyMap<string, TopicBounds>;
  readonly #times: ReadonlyMap<Call, LogTimes>;
  readonly #added: ReadonlyMap<string, Added>;
  readonly #steppedMs: number;
  readonly #drafts = new Map<string, Draft>();

  /** @param topics The initial settings of each topic. */
  constructor(
    requests: readonly Call[],
    topics: ReadonlyMap<string, TopicSettings>,
    steppedMs: number,
  ) {
    this.#steppedMs = steppedMs;
    this.messages = new SeenMessages(requests);
    const to = (name: string): readonly Call[] =>
      requests.filter(({ command }) => 'topic' in command && command.topic === name);
    this.#bounds = new Map(
      [...topics].map(([name, settings]) => [name, new TopicBounds(settings, to(name))]),
    );
    this.#times = logTimesOf(requests, (call) =>
      ownTimesOf(call, this.messages, this.#boundsOf(topicOf(call))),
    );
    this.#added = additionsOf(requests, this.messages);
    this.#addAll();
    for (const call of requests) this.#splitCall(call);
  }

  /** Returns all groups, sorted by number of operations in ascending order. */
  groups(): Group[] {
    return [...this.#drafts.values()].toSorted((a, b) => a.operations.length - b.operations.length);
  }

  #boundsOf(topic: string): TopicBounds {
    const bounds = this.#bounds.get(topic);
    if (bounds === undefined) throw new RangeError(`unknown topic ${topic}`);
    return bounds;
  }

  #timesOf(call: Call): LogTimes {
    return this.#times.get(call) ?? { from: 0, to: Infinity };
  }

  #addAll(): void {
    for (const added of this.#added.values()) {
      const { topicNumber, sequence, beganAt, endedAt, who, message, first, answered } = added;
      const seen = this.messages.seen.get(`${topicNumber}-${sequence}`)?.message;
      const at = {
        from: seen?.publishedAt ?? this.#timesOf(first).from,
        to: seen?.publishedAt ?? (answered === undefined ? Infinity : this.#timesOf(answered).to),
      };
      const delayMs = answered === undefined ? 0 : (message.delayMs ?? 0);
      const mayBeDelayed = (message.delayMs ?? 0) > 0;
      const part: Part = { kind: 'add', sequence, delayMs, mayBeDelayed };
      const operation = { who, beganAt, endedAt, at, parts: [part], unseen: 0 };
      const draft = this.#draftOf(added);
      draft.operations.push(operation);
      draft.lifetimes.set(sequence, this.#lifetimeOf(added, at));
    }
  }

  #lifetimeOf(
    { topicNumber, sequence, topic, message, beganAt }: Added,
    { from }: LogTimes,
  ): Lifetime {
    const bounds = this.#boundsOf(topic);
    const seen = this.messages.seen.get(`${topicNumber}-${sequence}`)?.message;
    const livesUntil = seen === undefined ? from + (message.ttlMs ?? bounds.ttlMs) : seen.expiresAt;
    return {
      livesUntil: livesUntil ?? Infinity,
      expiresAt: seen?.expiresAt,
      purgedFrom: bounds.purgedFrom(beganAt),
      droppedFrom: bounds.droppedFrom,
    };
  }

  #draftOf({ topicNumber, topic, sequence, message: { key } }: Added): Draft {
    const what = key === undefined ? `message ${sequence}` : `key ${key}`;
    const name = `${topic} (topic ${topicNumber}), ${what}`;
    const known = this.#drafts.get(name);
    if (known !== undefined) return known;
    const bounds = this.#boundsOf(topic);
    const draft: Draft = {
      name,
      operations: [],
      lifetimes: new Map(),
      failuresMin: bounds.failuresMin,
      backoffMs: (failures) => bounds.backoffMs(failures),
      steppedMs: this.#steppedMs,
    };
    this.#drafts.set(name, draft);
    return draft;
  }

  /** Splits a request into one operation for each group that it affects. */
  #splitCall(call: Call): void {
    const byDraft = new Map<Draft, Part[]>();
    for (const [topicNumber, part] of this.#partsOf(call)) {
      const added = this.#added.get(`${topicNumber}-${part.sequence}`);
      if (added === undefined) continue;
      const draft = this.#draftOf(added);
      byDraft.set(draft, [...(byDraft.get(draft) ?? []), part]);
    }
    if (byDraft.size === 0) return;
    const { who, beganAt, endedAt } = call;
    const unseen = this.#boundsOf(topicOf(call)).unseenBy(endedAt);
    const at = this.#timesOf(call);
    for (const [draft, parts] of byDraft) {
      draft.operations.push({ who, beganAt, endedAt, at, unseen, parts });
    }
  }

  #partsOf({ command, result }: Call): (readonly [topicNumber: number, part: Part])[] {
    if (result?.ok === false) return [];
    switch (command.kind) {
      case 'receive':
        return [
          ...this.#settlements(command.topic, command.settle, result),
          ...this.#leases(command.leaseMs, command.topic, result),
        ];
      case 'settle':
        return this.#settlements(command.topic, command.settle, result);
      case 'pop':
        if (result?.kind !== 'popped') return [];
        return [[result.topicNumber, { kind: 'pop', sequence: result.message.sequence }]];
      default:
        return [];
    }
  }

  #leases(given: number | undefined, topic: string, result: Success | undefined): [number, Part][] {
    if (result?.kind !== 'received') return [];
    const [, leaseMs] = this.#boundsOf(topic).leaseMs(given);
    return result.deliveries.map((delivery) => [result.topicNumber, leaseOf(delivery, leaseMs)]);
  }

  #settlements(
    topic: string,
    settle: readonly Settlement[],
    result: Success | undefined,
  ): [number, Part][] {
    const hasResult = result?.kind === 'received' || result?.kind === 'settled';
    return settle.flatMap((settlement, index): [number, Part][] => {
      const delivered = this.messages.deliveryOf(settlement.token);
      if (delivered === undefined) return [];
      const { topicNumber, sequence, delivery } = delivered;
      const settled = hasResult ? result.settled[index] : undefined;
      // The token belongs to an earlier topic with the same name.
      const isOther = hasResult && result.topicNumber !== topicNumber;
      if (isOther && settled?.ok === false && settled.code === 'invalid-token') return [];
      const { action } = settlement;
      const delayMs = action === 'nack' ? settlement.delayMs : 0;
      const given = action === 'extend' ? settlement.leaseMs : undefined;
      const leaseMs = this.#boundsOf(topic).leaseMs(given);
      const fields = { sequence, delivery, action, delayMs, leaseMs };
      return [[topicNumber, { kind: 'settle', ...fields, result: isOther ? FORGED : settled }]];
    });
  }
}

type Success = Extract<QueueResult, { ok: true }>;

/**
 * A result that the specification never allows. If the queue accepts a token from a deleted topic, this value replaces
 * the real result so that the check fails.
 */
const FORGED: Settled = { ok: false, code: 'invalid-token' };

const topicOf = ({ command }: Call): string => ('topic' in command ? command.topic : '');

function leaseOf(delivered: Delivery, leaseMs: number): Part {
  const { message, deliveries: delivery, failures, leaseExpiresAt: expiresAt } = delivered;
  return { kind: 'lease', sequence: message.sequence, delivery, failures, expiresAt, leaseMs };
}
