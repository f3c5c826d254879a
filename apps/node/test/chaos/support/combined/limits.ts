// Finds the highest use of each limit in the workers' journal. No measurement depends on the speed of the
// machine, so none needs a tolerance. A delivery that has reached no handler is missing, which can only lower a peak.
import {
  LEASE_MS,
  LIMITS,
  PERIOD_MS,
  QUOTA,
  SDKS,
  SLOTS,
  TOPICS,
  type TopicName,
} from './plans.ts';
import type { Lease, Line, Start } from './workers.ts';

export interface Peak {
  readonly name: string;
  readonly limit: number;
  readonly used: number;
  /** The runs that were counted at the peak. */
  readonly runs: readonly Start[];
}

export interface Evidence {
  readonly lines: readonly Line[];
  /** The tokens that each job really costs, by label. */
  readonly tokens: ReadonlyMap<string, number>;
  /** The runs of step functions whose results the cluster has recorded. */
  readonly recorded: ReadonlySet<string>;
}

type Weigh = (run: Start) => number;

function findTopic({ part, sdk }: Start): TopicName {
  if (part === 'batch') return 'embeddings';
  return part === 'summary' ? 'summaries' : `reports-${sdk}`;
}

export const listStarts = (lines: readonly Line[]): Start[] =>
  lines.filter((line) => line.event === 'start');

export const isStep = ({ part }: Start): boolean => !['batch', 'summary', 'handler'].includes(part);

/** Rates apply to the time at which the leader has granted a lease. A handler can start much later. */
export const findDeliveryTime = ({ leaseExpiresAt }: Lease): number =>
  Date.parse(leaseExpiresAt) - LEASE_MS;

const findTime = ({ leases }: Start): number => findDeliveryTime(leases[0]);

function groupBy(runs: readonly Start[], name: (run: Start) => string): Start[][] {
  const groups = new Map<string, Start[]>();
  for (const run of runs) groups.set(name(run), [...(groups.get(name(run)) ?? []), run]);
  return [...groups.values()];
}

const splitByKey = (runs: readonly Start[]): Start[][] =>
  groupBy(runs, ({ leases }) => leases[0].key);

function findPeak(name: string, limit: number, groups: readonly Start[][], weigh: Weigh): Peak {
  let peak: Peak = { name, limit, used: 0, runs: [] };
  for (const runs of groups) {
    const used = runs.reduce((sum, run) => sum + weigh(run), 0);
    if (used > peak.used) peak = { name, limit, used, runs };
  }
  return peak;
}

/** Lists the runs whose delivery was within one period, for each period that begins with a delivery. */
function listWindows(runs: readonly Start[]): Start[][] {
  const timed = runs.map((run) => ({ run, time: findTime(run) }));
  return timed.map((first) =>
    timed
      .filter(({ time }) => time >= first.time && time < first.time + PERIOD_MS)
      .map(({ run }) => run),
  );
}

/** Lists the runs that had started and not ended, at each start. The runs of a killed process never end. */
function listOverlaps(lines: readonly Line[], includes: (run: Start) => boolean): Start[][] {
  const open = new Map<string, Start>();
  const overlaps: Start[][] = [];
  for (const line of lines) {
    if (line.event === 'end') open.delete(line.run);
    if (line.event === 'start' && includes(line))
      overlaps.push([...open.set(line.run, line).values()]);
  }
  return overlaps;
}

const countOne: Weigh = () => 1;
const countJobs: Weigh = ({ leases }) => leases.length;

function measureRates({ lines, tokens }: Evidence): Peak[] {
  // A handler can start again within one delivery.
  const deliveries = groupBy(
    listStarts(lines).filter((run) => !isStep(run)),
    ({ leases: [first] }) => `${first.id} ${first.leaseExpiresAt}`,
  ).flatMap((group) => group.slice(0, 1));
  // The resume of a report can be free. A redrive restarts `deliveries`.
  const paid = deliveries.filter(
    ({ part, leases }) => part !== 'handler' || leases[0].deliveries === 1,
  );
  const countTokens: Weigh = ({ leases }) =>
    leases.reduce((sum, { label }) => sum + (tokens.get(label) ?? Infinity), 0);
  const keyRates = TOPICS.flatMap((topic) => {
    const { keyRate } = LIMITS[topic];
    const windows = splitByKey(paid.filter((run) => findTopic(run) === topic)).flatMap(listWindows);
    return keyRate === undefined
      ? []
      : findPeak(`key rate of ${topic}`, keyRate, windows, countJobs);
  });
  return [
    findPeak('shared calls', QUOTA.calls, listWindows(paid), countOne),
    findPeak('shared tokens', QUOTA.tokens, listWindows(paid), countTokens),
    ...keyRates,
  ];
}

/**
 * Concurrency limits count leases, and a run can outlive its lease in a stall. A step has held a lease
 * throughout if its result was recorded. Any other run has held one until its initial lease expired.
 */
function listLeased({ lines, recorded }: Evidence, topic: TopicName): Start[][] {
  const isInTopic = (run: Start) => findTopic(run) === topic;
  if (topic.startsWith('reports'))
    return listOverlaps(lines, (run) => isInTopic(run) && recorded.has(run.run));
  return listOverlaps(lines, isInTopic).map((runs) => {
    const latest = Math.max(...runs.map(findTime));
    return runs.filter((run) => findTime(run) + LEASE_MS > latest);
  });
}

function measureConcurrency(evidence: Evidence): Peak[] {
  return TOPICS.flatMap((topic) => {
    const { concurrency, keyConcurrency } = LIMITS[topic];
    const leased = listLeased(evidence, topic);
    // A batch by key counts once for its key, and with all of its jobs for its topic.
    return [
      findPeak(`key concurrency of ${topic}`, keyConcurrency, leased.flatMap(splitByKey), countOne),
      findPeak(`concurrency of ${topic}`, concurrency, leased, countJobs),
    ];
  });
}

function measureSlots({ lines }: Evidence): Peak[] {
  return SDKS.map((sdk) => {
    // The tool `index` only waits for its children, so it gives up its slot.
    const overlaps = listOverlaps(lines, (run) => run.sdk === sdk && run.part !== 'index');
    const inProcess = overlaps.flatMap((runs) => groupBy(runs, ({ pid }) => String(pid)));
    return findPeak(`slots in ${sdk}`, SLOTS, inProcess, countOne);
  });
}

export const measureLimits = (evidence: Evidence): Peak[] => [
  ...measureRates(evidence),
  ...measureConcurrency(evidence),
  ...measureSlots(evidence),
];
