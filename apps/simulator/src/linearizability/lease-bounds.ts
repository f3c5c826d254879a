import {
  type QueueResult,
  type Settlement,
  type TopicSettings,
  defaultTopicSettings,
} from '@rrmq/queue';
import type { Settled } from '@rrmq/queue/internal';
import type { Call, SeenMessages } from './lease-history.ts';
import type { LogTimes } from './lease-state.ts';

/** Topic settings that a client requested, and when the request started. */
interface RequestedSettings {
  readonly settings: TopicSettings;
  readonly beganAt: number;
}

/**
 * Derives bounds on a topic's lease durations, TTLs, backoffs and message removals from the requests sent to that
 * topic. Clients may have requested several different settings, and the bounds are valid for all of those settings.
 */
export class TopicBounds {
  readonly #requested: RequestedSettings[];
  readonly #purges: readonly Call[];
  /** Start times of the pop requests that got no response. */
  readonly #unansweredPops: readonly number[];
  /** Start times of the receive requests that got no response. */
  readonly #unansweredReceives: readonly number[];

  /** @param settings The topic's initial settings. */
  constructor(settings: TopicSettings, calls: readonly Call[]) {
    const ofKind = (...kinds: Call['command']['kind'][]): Call[] =>
      calls.filter(({ command }) => kinds.includes(command.kind));
    const unanswered = (kind: 'pop' | 'receive'): number[] =>
      ofKind(kind).flatMap(({ result, beganAt }) => (result === undefined ? beganAt : []));
    this.#purges = ofKind('purge', 'remove', 'delete-topic').filter(
      ({ result }) => result?.ok !== false,
    );
    this.#unansweredPops = unanswered('pop');
    this.#unansweredReceives = unanswered('receive');
    this.#requested = [{ settings, beganAt: 0 }];
    for (const { command, beganAt } of calls) {
      if (command.kind !== 'create-topic' && command.kind !== 'update-topic') continue;
      this.#requested.push({ settings: command.settings ?? defaultTopicSettings, beganAt });
    }
  }

  /** Returns the minimum and maximum possible lease duration. */
  leaseMs(given: number | undefined): readonly [number, number] {
    const all = this.#requested.map(({ settings }) => given ?? settings.leaseMs);
    return [Math.min(...all), Math.max(...all)];
  }

  get failuresMin(): number {
    return Math.min(...this.#requested.map(({ settings }) => settings.maxFailures));
  }

  /** The shortest default TTL that the topic may have had, or `Infinity` if the topic never had a default TTL. */
  get ttlMs(): number {
    return Math.min(...this.#requested.map(({ settings }) => settings.ttlMs ?? Infinity));
  }

  /** Returns the shortest possible backoff after the given number of failures. */
  backoffMs(failures: number): number {
    const all = this.#requested.map(({ settings: { backoff } }) =>
      Math.min(backoff.initialMs * 2 ** (failures - 1), backoff.maxMs),
    );
    return Math.min(...all);
  }

  /** Returns the earliest time at which a purge or deletion may have removed a message added after `addedAt`. */
  purgedFrom(addedAt: number): number {
    const purges = this.#purges.filter(({ endedAt }) => endedAt >= addedAt);
    return Math.min(Infinity, ...purges.map(({ beganAt }) => beganAt));
  }

  /** The earliest time at which a topic overflow or an unanswered pop may have removed a ready message. */
  get droppedFrom(): number {
    const drops = this.#requested.filter(({ settings: { limits } }) => {
      const isLimited = limits.maxMessages !== undefined || limits.maxBytes !== undefined;
      return isLimited && limits.overflow !== 'reject';
    });
    return Math.min(Infinity, ...this.#unansweredPops, ...drops.map(({ beganAt }) => beganAt));
  }

  /** Counts the receive requests that started at or before the given time and got no response. */
  unseenBy(at: number): number {
    return this.#unansweredReceives.filter((beganAt) => beganAt <= at).length;
  }
}

/**
 * Computes lower and upper bounds on the log time at which each request took effect. Log time never decreases, so if
 * request A ended before request B started, B inherits A's lower bound and A inherits B's upper bound.
 */
export function logTimesOf(
  calls: readonly Call[],
  ownTimes: (call: Call) => LogTimes,
): ReadonlyMap<Call, LogTimes> {
  const own = new Map(calls.map((call) => [call, ownTimes(call)]));
  const from = lowerBounds(own, ({ beganAt, endedAt }, at) => [beganAt, endedAt, at.from]);
  // Compute the upper bounds by reversing time and computing lower bounds.
  const to = lowerBounds(own, ({ beganAt, endedAt }, at) => [-endedAt, -beganAt, -at.to]);
  return new Map(
    calls.map((call) => [call, { from: from.get(call) ?? 0, to: -(to.get(call) ?? -Infinity) }]),
  );
}

/**
 * Returns a lower bound for each request. The result is the maximum of the request's own bound and the bounds of all
 * requests that ended before this request started.
 */
function lowerBounds(
  own: ReadonlyMap<Call, LogTimes>,
  spanOf: (call: Call, at: LogTimes) => [begin: number, end: number, bound: number],
): Map<Call, number> {
  const spans = [...own].map(([call, at]) => {
    const [begin, end, bound] = spanOf(call, at);
    return { call, begin, end, bound };
  });
  // Only a request that got a response is known to have taken effect.
  const ended = spans
    .filter(({ call }) => call.endedAt < Infinity)
    .toSorted((a, b) => b.end - a.end);
  const bounds = new Map<Call, number>();
  let highest = -Infinity;
  for (const { call, begin, bound } of spans.toSorted((a, b) => a.begin - b.begin)) {
    while ((ended.at(-1)?.end ?? Infinity) < begin) {
      highest = Math.max(highest, ended.pop()?.bound ?? highest);
    }
    bounds.set(call, Math.max(highest, bound));
  }
  return bounds;
}

/**
 * Computes bounds on the log time at which one request took effect. The bounds come from the lease deadlines and
 * publish times of the request's messages.
 */
export function ownTimesOf(call: Call, messages: SeenMessages, bounds: TopicBounds): LogTimes {
  const { command, result } = call;
  if (result?.ok !== true) return ANY_TIME;
  const times: LogTimes[] = [];
  if (result.kind === 'received' && command.kind === 'receive') {
    const [min, max] = bounds.leaseMs(command.leaseMs);
    for (const { leaseExpiresAt, message } of result.deliveries) {
      times.push({ from: leaseExpiresAt - max, to: leaseExpiresAt - min });
      times.push({ from: message.publishedAt, to: Infinity });
    }
    times.push(...extensions(command.settle, result.settled, bounds));
  }
  if (result.kind === 'settled' && command.kind === 'settle') {
    times.push(...extensions(command.settle, result.settled, bounds));
  }
  if (result.kind === 'published') times.push(...publishedAt(result, messages));
  return times.reduce(
    (a, b) => ({ from: Math.max(a.from, b.from), to: Math.min(a.to, b.to) }),
    ANY_TIME,
  );
}

const ANY_TIME: LogTimes = { from: 0, to: Infinity };

function extensions(
  settle: readonly Settlement[],
  results: readonly Settled[],
  bounds: TopicBounds,
): LogTimes[] {
  return settle.flatMap((settlement, index) => {
    const result = results[index];
    if (settlement.action !== 'extend' || !result?.ok) return [];
    const { leaseExpiresAt } = result;
    if (leaseExpiresAt === undefined) return [];
    const [min, max] = bounds.leaseMs(settlement.leaseMs);
    return [{ from: leaseExpiresAt - max, to: leaseExpiresAt - min }];
  });
}

function publishedAt(
  result: Extract<QueueResult, { kind: 'published' }>,
  messages: SeenMessages,
): LogTimes[] {
  const { topicNumber, firstSequence, count, duplicate } = result;
  return Array.from({ length: count }, (_, index) => {
    const seen = messages.seen.get(`${topicNumber}-${firstSequence + index}`);
    if (seen === undefined) return ANY_TIME;
    const at = seen.message.publishedAt;
    return { from: at, to: duplicate ? Infinity : at };
  });
}
