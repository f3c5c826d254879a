import type { IncomingMessage } from 'node:http';
import { setImmediate } from 'node:timers/promises';
import type { WorkerBody } from '@rrmq/contract/internal';
import type { Delivery, Message, QueueView, Settlement } from '@rrmq/queue';
import {
  type DeliveryRun,
  MESSAGES_PER_COMMAND_MAX,
  type Settled,
  type TokenRange,
  type WatchedTopic,
  rangeOfToken,
} from '@rrmq/queue/internal';
import type { Group } from '@rrmq/raft';
import { findJobId } from '../json/job-ids.ts';
import { timeText } from '../json/message-text.ts';
import { clientAddressOf } from '../wire/hop-headers.ts';
import { preference } from '../wire/preference.ts';
import type { History } from './history.ts';
import type { RunTimes } from './run-times.ts';
import type { Timings } from './timings.ts';
import { workerOf } from './worker-name.ts';

/** How long a worker stays listed after its last request, if it holds no message. */
const IDLE_MS = 60_000;

/** Interval between removals of idle workers and of leases that ended without a settlement. */
const SWEEP_MS = 10_000;

/** Maximum number of pairs of a worker and a topic. This is twice the limit of waiting requests, and takes about 8 MB. */
export const ACTIVITIES_MAX = 20_000;

/** Maximum number of lease tokens that are tracked. Sweeping this many takes about 10 ms. */
const HOLDINGS_MAX = 100_000;

/** Maximum number of message IDs listed for a worker in one topic. */
const IDS_MAX = 100;

/** How long a worker may take to report that a job has timed out. */
const TIMEOUT_SLACK_MS = 10_000;

/** Number of leases checked per event loop iteration while listing. */
const BATCH_LEASES = 20_000;

/** The part of a `Call` that identifies a worker and reports the end of its request. */
interface WorkerCall {
  readonly request: IncomingMessage;
  readonly isDone: boolean;
  onDone(callback: () => void): void;
}

/** What one worker has done in one topic. Times are log times. */
interface Activity {
  readonly name: string;
  readonly address: string;
  readonly firstSeenAt: number;
  lastSeenAt: number;
  /** Number of open receive requests and streams. */
  waiting: number;
  /** The longest job timeout that the worker has reported, or 0. */
  timeoutMs: number;
  acked: number;
  failed: number;
}

/** The deliveries that one lease token covers. */
interface Holding extends TokenRange {
  /** The holder, or `undefined` if there were too many workers to track this one. */
  readonly activity: Activity | undefined;
  /** Log time of the delivery, or `undefined` if an earlier leader made the delivery. */
  readonly deliveredAt: number | undefined;
  /** The `name` attribute, which is empty if the job has none, or `undefined` if this leader has not read it. */
  readonly name?: string;
  /** Log time of the delivery, or of the latest progress, step or output. Extensions do not count as progress. */
  activeAt: number;
  extendedAt?: number;
  unsettled: number;
}

/** When a worker of a topic was last heard from. */
export interface Presence {
  readonly at: number;
  /** Whether that worker is an SDK, which checks the leases of its running jobs several times per second. */
  readonly checksLeases: boolean;
}

/** A leased message that has shown no progress since `activeAt`. */
export interface QuietLease {
  readonly sequence: number;
  readonly activeAt: number;
  readonly worker: string | undefined;
}

interface TopicWork {
  readonly name: string;
  readonly number: number;
  readonly activities: Map<string, Activity>;
  /** The holdings by `keyOf`. The queue decides whether a lease still exists, so a stale entry is harmless. */
  readonly holdings: Map<number, Holding>;
  seenAt: number;
  checksLeases: boolean;
}

/** A batch and a redelivery of its first message can be held at the same time, so they need different keys. */
const keyOf = ({ sequence, count }: TokenRange): number => (count > 1 ? -sequence : sequence);

interface WorkersOptions {
  readonly group: Pick<Group<unknown>, 'logTime'>;
  readonly queue: QueueView;
  readonly history: History;
  readonly timings: Timings;
  readonly runTimes: RunTimes;
}

/**
 * Observes the receive, stream and settle requests that the leader serves. It tracks the workers and their leases, and
 * measures wait times. The cost is one map entry per lease token, however many messages the token covers.
 */
export class Workers {
  readonly #options: WorkersOptions;
  readonly #topics = new Map<string, TopicWork>();
  #activities = 0;
  #holdings = 0;
  #sweptAt = 0;

  constructor(options: WorkersOptions) {
    this.#options = options;
  }

  /** Records a receive request or stream until it ends. */
  opened(call: WorkerCall, topic: string): void {
    const work = call.isDone ? undefined : this.#workOf(topic);
    const activity = work && this.#seen(call, work, this.#now());
    if (work === undefined || activity === undefined) return;
    work.checksLeases = readFetch(call.request) === 'ahead';
    activity.timeoutMs = Math.max(activity.timeoutMs, jobTimeoutOf(call));
    activity.waiting += 1;
    call.onDone(() => {
      activity.waiting -= 1;
      work.seenAt = activity.lastSeenAt = this.#now();
    });
  }

  /** Records a lease check, which is all that a busy worker sends between the extensions of a long lease. */
  checked(call: WorkerCall, topic: string): void {
    const work = this.#workOf(topic);
    if (work === undefined) return;
    [work.seenAt, work.checksLeases] = [this.#now(), true];
    // A worker may omit its name from this request, and its address would then appear as another worker.
    const activity = workerOf(call) === undefined ? undefined : this.#seen(call, work, work.seenAt);
    if (activity !== undefined)
      activity.timeoutMs = Math.max(activity.timeoutMs, jobTimeoutOf(call));
  }

  /** Records the messages in a response. */
  delivered(call: WorkerCall, topic: string, list: readonly (Delivery | DeliveryRun)[]): void {
    const work = list.length === 0 ? undefined : this.#workOf(topic);
    if (work === undefined) return;
    const { queue, history, timings } = this.#options;
    const deliveredAt = queue.time;
    const activity = this.#seen(call, work, deliveredAt);
    const { wait } = timings.of(topic);
    let [totalMs, timed] = [0, 0];
    for (const each of list) {
      const isRun = 'bodies' in each;
      const { sequence, publishedAt } = isRun ? each : each.message;
      const count = isRun ? each.bodies.length : 1;
      const delivery = isRun ? 1 : each.deliveries;
      this.#hold(work, {
        sequence,
        count,
        delivery,
        activity,
        deliveredAt,
        name: isRun ? '' : nameOf(each.message),
        activeAt: deliveredAt,
        unsettled: count,
      });
      if (delivery > 1) continue;
      const waitMs = Math.max(
        deliveredAt - (isRun ? publishedAt : (each.readyAt ?? publishedAt)),
        0,
      );
      wait.add(waitMs / 1000, count);
      totalMs += waitMs * count;
      timed += count;
    }
    if (timed > 0) history.addTime(work.number, 'wait', totalMs, timed);
  }

  /** Records the wait time of a message that the root API has popped. A redelivery has none. */
  popped(topic: string, topicNumber: number, waitedMs: number | undefined): void {
    if (waitedMs === undefined) return;
    this.#options.timings.of(topic).wait.add(waitedMs / 1000);
    this.#options.history.addTime(topicNumber, 'wait', waitedMs, 1);
  }

  /** Records applied settlements. `results` has one item per delivery. */
  settled(
    call: WorkerCall,
    topic: string,
    settlements: readonly Settlement[],
    results: readonly Settled[],
  ): void {
    const work = settlements.length === 0 ? undefined : this.#workOf(topic);
    if (work === undefined) return;
    const { queue, runTimes } = this.#options;
    const activity = this.#seen(call, work, queue.time);
    let next = 0;
    for (const settlement of settlements) {
      const { action, part } = settlement;
      const size = part === undefined ? 1 : part.last - part.first + 1;
      const count = countApplied(results, next, size);
      next += size;
      if (count === 0) continue;
      const holding = this.#track(work, activity, settlement, count);
      if (!endsRun(action)) continue;
      const deliveredAt = holding?.deliveredAt;
      if (activity !== undefined) activity[action === 'ack' ? 'acked' : 'failed'] += count;
      const reportedMs = settlement.action === 'ack' ? settlement.runMs : undefined;
      const runMs = reportedMs ?? (deliveredAt && queue.time - deliveredAt);
      if (runMs === undefined) continue;
      // Shorter runs make no difference to when a job counts as stuck.
      if (action === 'ack' && runMs > 1000 && holding?.name !== undefined)
        runTimes.add(work.number, holding.name, runMs);
    }
  }

  /** Records a request with durable steps or output. Like a release, a suspension is neither a success nor a failure. */
  progressed(
    call: WorkerCall,
    topic: string,
    token: Settlement['token'],
    isSuspended = false,
  ): void {
    const work = this.#workOf(topic);
    if (work === undefined) return;
    const activity = this.#seen(call, work, this.#options.queue.time);
    // A repeated suspension must not count twice against a batch, so the sweep removes the holding of a batch.
    const action = isSuspended && rangeOfToken(token).count === 1 ? 'release' : 'progress';
    this.#track(work, activity, { action, token }, 1);
  }

  /** Records the new lease of a resumed job. A repeated request keeps the time of the first one. */
  resumed(call: WorkerCall, topic: string, token: Settlement['token']): void {
    const work = this.#workOf(topic);
    if (work === undefined) return;
    const deliveredAt = this.#options.queue.time;
    const activity = this.#seen(call, work, deliveredAt);
    const range = rangeOfToken(token);
    if (work.holdings.get(keyOf(range))?.delivery !== range.delivery)
      this.#hold(work, { ...range, activity, deliveredAt, activeAt: deliveredAt, unsettled: 1 });
  }

  /** Returns the name of a leased job, if this leader has delivered it. This does not read the queue. */
  findName({ name, number }: WatchedTopic, sequence: number): string | undefined {
    const work = this.#topics.get(name);
    return work?.number === number ? work.holdings.get(sequence)?.name : undefined;
  }

  /** Returns whether a worker has recently asked for the messages of a topic. */
  hasWorker(topic: string): boolean {
    return (this.#workOf(topic)?.activities.size ?? 0) > 0;
  }

  /** Returns the name of the worker that holds a delivery, if this node has seen it. */
  holderOf(topic: string, sequence: number, delivery: number): string | undefined {
    const work = this.#topics.get(topic);
    if (work === undefined || work.number !== this.#options.queue.topic(topic)?.number)
      return undefined;
    const own = work.holdings.get(sequence);
    if (own?.delivery === delivery) return own.activity?.name;
    // Only first deliveries are leased in batches.
    if (delivery > 1) return undefined;
    const lowest = Math.max(sequence - MESSAGES_PER_COMMAND_MAX + 1, 1);
    for (let first = sequence; first >= lowest; first -= 1) {
      const batch = work.holdings.get(-first);
      if (batch !== undefined && first + batch.count > sequence) return batch.activity?.name;
    }
    return undefined;
  }

  /** Returns `undefined` if no worker has recently used the topic. */
  presence(topic: string): Presence | undefined {
    const work = this.#workOf(topic);
    if (work === undefined || work.seenAt === 0) return undefined;
    const isWaiting = [...work.activities.values()].some(({ waiting }) => waiting > 0);
    return { at: isWaiting ? this.#now() : work.seenAt, checksLeases: work.checksLeases };
  }

  /** Returns up to `limit` leases that have shown no progress for `quietMs`, and are beyond their worker's timeout. */
  findQuiet(topic: string, quietMs: number, limit: number): QuietLease[] {
    const work = this.#workOf(topic);
    const found: QuietLease[] = [];
    if (work === undefined) return found;
    for (const holding of work.holdings.values()) {
      const { activity, count, deliveredAt, activeAt, extendedAt = 0 } = holding;
      // The job of a worker that has crashed is not running, and its lease is about to expire.
      const heardAt = Math.max(extendedAt, activity?.lastSeenAt ?? 0);
      if (heardAt - activeAt < Math.max(quietMs, (activity?.timeoutMs ?? 0) + TIMEOUT_SLACK_MS))
        continue;
      let { sequence } = holding;
      while (sequence < holding.sequence + count && !this.#isLeased(work, sequence, holding))
        sequence += 1;
      if (sequence === holding.sequence + count) continue;
      const startedAt = this.#options.queue.attemptStart({ topicNumber: work.number, sequence });
      const isPrefetched = startedAt === undefined && deliveredAt !== undefined;
      if (isPrefetched) continue;
      if (found.push({ sequence, activeAt, worker: activity?.name }) === limit) break;
    }
    return found;
  }

  /** Returns the number of workers. */
  count(): number {
    this.#sweep(this.#now());
    const names = new Set<string>();
    for (const { activities } of this.#topics.values()) {
      for (const name of activities.keys()) names.add(name);
    }
    return names.size;
  }

  /** Lists the workers by name, with their activity in the topics that `includes` accepts. */
  async list(includes: (topic: string) => boolean): Promise<WorkerBody[]> {
    const now = this.#now();
    this.#sweep(now);
    const workers = new Map<string, WorkerBody>();
    for (const work of [...this.#topics.values()].filter(({ name }) => includes(name))) {
      const leases = await this.#leasesOf(work);
      for (const activity of work.activities.values()) {
        const { name, address, waiting, acked, failed } = activity;
        const { held = 0, ids = [] } = leases.get(activity) ?? {};
        const topics = [{ topic: work.name, held, ids, waiting }];
        const firstSeenAt = timeText(activity.firstSeenAt, this.#options.queue);
        const lastSeenAt = timeText(waiting > 0 ? now : activity.lastSeenAt, this.#options.queue);
        const worker = { name, address, topics, firstSeenAt, lastSeenAt, acked, failed };
        const known = workers.get(name);
        if (known === undefined) workers.set(name, worker);
        else mergeInto(known, worker);
      }
    }
    return [...workers.values()].toSorted((a, b) => (a.name < b.name ? -1 : 1));
  }

  /** Counts the leases that each worker still holds. */
  async #leasesOf(work: TopicWork): Promise<Map<unknown, { held: number; ids: string[] }>> {
    const leases = new Map<unknown, { held: number; ids: string[] }>();
    let checked = 0;
    // Copy the holdings, because deliveries continue to add to them.
    for (const holding of Array.from(work.holdings.values())) {
      const found = leases.get(holding.activity) ?? { held: 0, ids: [] };
      leases.set(holding.activity, found);
      for (let { sequence } = holding; sequence < holding.sequence + holding.count; sequence += 1) {
        if (!this.#isLeased(work, sequence, holding)) continue;
        found.held += 1;
        if (found.ids.length < IDS_MAX)
          found.ids.push(findJobId(this.#options.queue, work.number, sequence));
      }
      checked += holding.count;
      if (checked >= BATCH_LEASES) checked = await setImmediate(0);
    }
    return leases;
  }

  /** Updates the holding after `count` of its deliveries were settled. Returns the holding, if it was known. */
  #track(
    work: TopicWork,
    activity: Activity | undefined,
    { action, token, prefetch }: Pick<Settlement, 'action' | 'token'> & { prefetch?: true },
    count: number,
  ): Holding | undefined {
    const { queue } = this.#options;
    const range = rangeOfToken(token);
    const key = keyOf(range);
    const found = work.holdings.get(key);
    const holding = found?.delivery === range.delivery ? found : undefined;
    if (action !== 'release' && !endsRun(action)) {
      // After a failover, an extension or a progress report reveals who holds the lease.
      if (holding === undefined) {
        // The job may have reported progress to the earlier leader.
        const [activeAt, unsettled] = [queue.time, range.count];
        this.#hold(work, { ...range, activity, deliveredAt: undefined, activeAt, unsettled });
      } else if (action !== 'extend' || prefetch === true) holding.activeAt = queue.time;
      else holding.extendedAt = queue.time;
    } else if (holding !== undefined) {
      holding.activeAt = queue.time;
      holding.unsettled -= count;
      if (holding.unsettled <= 0 && work.holdings.delete(key)) this.#holdings -= 1;
    }
    return holding;
  }

  #hold({ holdings }: TopicWork, holding: Holding): void {
    if (this.#holdings >= HOLDINGS_MAX) return;
    const { size } = holdings;
    this.#holdings += holdings.set(keyOf(holding), holding).size - size;
  }

  #isLeased({ name }: TopicWork, sequence: number, { delivery }: Holding): boolean {
    const leased = { message: { sequence }, deliveries: delivery };
    return this.#options.queue.leaseEndsAt(name, leased) !== undefined;
  }

  /** Returns the observations of a topic, or `undefined` if the topic does not exist. */
  #workOf(name: string): TopicWork | undefined {
    const { queue } = this.#options;
    if (queue.time - this.#sweptAt >= SWEEP_MS) this.#sweep(queue.time);
    const known = this.#topics.get(name);
    const number = queue.topic(name)?.number;
    if (known?.number === number) return known;
    if (known !== undefined) this.#forget(known);
    if (number === undefined) return undefined;
    const work = {
      name,
      number,
      activities: new Map(),
      holdings: new Map(),
      seenAt: 0,
      checksLeases: false,
    };
    this.#topics.set(name, work);
    return work;
  }

  /** Records a request. Returns `undefined` if the worker is new and `ACTIVITIES_MAX` is reached. */
  #seen(call: WorkerCall, work: TopicWork, now: number): Activity | undefined {
    const { activities } = work;
    work.seenAt = Math.max(work.seenAt, now);
    const name = workerOf(call) ?? clientAddressOf(call.request);
    let activity = activities.get(name);
    if (activity === undefined) {
      if (this.#activities >= ACTIVITIES_MAX || name === '') return undefined;
      activity = {
        name,
        address: clientAddressOf(call.request),
        firstSeenAt: now,
        lastSeenAt: now,
        waiting: 0,
        timeoutMs: 0,
        acked: 0,
        failed: 0,
      };
      activities.set(name, activity);
      this.#activities += 1;
    }
    activity.lastSeenAt = Math.max(activity.lastSeenAt, now);
    return activity;
  }

  #sweep(now: number): void {
    this.#sweptAt = now;
    // If short-lived clients have used up the space, keep only the workers that are busy.
    const idleSince = this.#activities >= ACTIVITIES_MAX ? Infinity : now - IDLE_MS;
    for (const work of this.#topics.values()) {
      if (this.#options.queue.topic(work.name)?.number === work.number) {
        this.#sweepTopic(work, idleSince);
        if (work.activities.size > 0 || this.#options.queue.stats(work.name)?.leased) continue;
      }
      this.#forget(work);
    }
  }

  #sweepTopic(work: TopicWork, idleSince: number): void {
    const holders = new Set<Activity | undefined>();
    for (const [key, holding] of work.holdings) {
      // Workers settle a batch from its start, so search from its end.
      let sequence = holding.sequence + holding.count - 1;
      while (sequence >= holding.sequence && !this.#isLeased(work, sequence, holding))
        sequence -= 1;
      if (sequence >= holding.sequence) holders.add(holding.activity);
      else if (work.holdings.delete(key)) this.#holdings -= 1;
    }
    for (const activity of work.activities.values()) {
      if (activity.waiting > 0 || activity.lastSeenAt > idleSince || holders.has(activity))
        continue;
      work.activities.delete(activity.name);
      this.#activities -= 1;
    }
  }

  #forget({ name, activities, holdings }: TopicWork): void {
    this.#topics.delete(name);
    this.#activities -= activities.size;
    this.#holdings -= holdings.size;
  }

  #now(): number {
    const { group, queue } = this.#options;
    return group.logTime() ?? queue.time;
  }
}

const [readFetch, readJobTimeout] = [preference('fetch'), preference('job-timeout')];

/** Returns how many milliseconds the worker allows a job to run, or 0 if it does not say. */
function jobTimeoutOf({ request }: WorkerCall): number {
  const text = readJobTimeout(request) ?? '';
  return /^\d{1,12}$/.test(text) ? Number(text) : 0;
}

/** Returns the `name` attribute of a job, or an empty string. */
export function nameOf({ attributes }: Pick<Message, 'attributes'>): string {
  for (const [attribute, value] of attributes) if (attribute === 'name') return value;
  return '';
}

/** Returns whether an action reports the outcome of a handler. */
const endsRun = (action: Settlement['action']): boolean =>
  action === 'ack' || action === 'nack' || action === 'reject';

/** Counts the results that changed a message, among the `size` results that start at `first`. */
function countApplied(results: readonly Settled[], first: number, size: number): number {
  let count = 0;
  for (let at = first; at < first + size; at += 1) {
    const result = results[at];
    if (result?.ok === true && !result.already) count += 1;
  }
  return count;
}

/** Adds a worker's activity in another topic. Timestamps have a fixed format, so they compare as text. */
function mergeInto(worker: WorkerBody, other: WorkerBody): void {
  worker.topics.push(...other.topics);
  worker.acked += other.acked;
  worker.failed += other.failed;
  if (other.firstSeenAt < worker.firstSeenAt) worker.firstSeenAt = other.firstSeenAt;
  if (other.lastSeenAt > worker.lastSeenAt) worker.lastSeenAt = other.lastSeenAt;
}
