import { randomUUID } from 'node:crypto';
import { setImmediate } from 'node:timers/promises';
import { PROBLEM_KINDS } from '@rrmq/contract/internal';
import { NotInLog } from '@rrmq/raft';
import type { Grant } from '../access/tokens.ts';
import type { ServingNode } from '../node/serving-node.ts';
import { schedulesAfter } from '../observations/scheduled-jobs.ts';
import { type Scan, topicsFrom } from '../selecting/scanning.ts';
import { findNodeFaults, findScheduleFault } from './cluster-faults.ts';
import type { DeathLog } from './death-log.ts';
import { findDyingJobs } from './dying-jobs.ts';
import { findFailingJobs } from './failing-jobs.ts';
import { DEPLOY_MS, type Finding } from './finding.ts';
import { OutageDeaths } from './outage-deaths.ts';
import { OutageStarts } from './outage-starts.ts';
import { findStalls } from './stalled-topics.ts';
import { findUnfinishedRestore } from './unfinished-restore.ts';

/** Interval between checks while no client asks. The checks date the problems that the state has no time for. */
const CHECK_MS = 10_000;

/** No client asks a follower. During a grace period, it checks again this long after its list has become outdated. */
const RECHECK_MS = 100;

/** How long one check reads dead letters. The next check continues. */
const DEATHS_READ_MS = 1000;

/** A list is reused for at least this long, and longer if it took many reads. That bounds the cost of frequent requests. */
const REUSE_MS_MIN = 1000;
const REUSE_MS_MAX = 30_000;
const REUSE_MS_PER_FINDING = 10;
const REUSE_MS_PER_TOPIC = 5;
const REUSE_MS_PER_SCHEDULE = 0.5;
const REUSE_MS_PER_LOOKUP = 0.2;

/** After this time without a change or a lease, a topic's findings are stable, and it is read only this often. */
const DORMANT_MS = 65_000;

/** How long a check runs before requests get their turn. */
const SLICE_MS = 2;

/** While the disks hold up writes, these kinds would blame the handlers. Only those that were listed before stay. */
const SYMPTOMS = new Set<Finding['fields']['kind']>([
  'workers-crashing',
  'jobs-failing',
  'dead-hook-failing',
  'jobs-dying',
  'job-stuck',
  'key-blocked',
  'backlog-growing',
]);

/** A finding with its identity, and the log time at which it began. */
export interface Problem extends Finding {
  readonly id: string;
  readonly since: number;
}

/** The result of one check for problems. `term` is 0 on a node that is not the leader. */
export interface Check {
  readonly term: number;
  readonly now: number;
  readonly problems: readonly Problem[];
  /** On a follower, the problems of failing and dying jobs that it would list as the leader. */
  readonly outages?: readonly Problem[];
  /** Whether the state has been replaced since the previous check, as by a snapshot. */
  readonly hasLostCounts?: boolean;
  /** Returns the latest time at which a worker is known to have served a topic, or 0. */
  readonly findAttendance?: (topic: string) => number;
  /** Returns the deaths of a topic that has had an outage in the last day. */
  readonly findDeaths?: (topicNumber: number) => DeathLog | undefined;
}

type CheckListener = (check: Check) => void;

/** What the latest check has left of a topic. */
interface Watched {
  readonly name: string;
  hasChanged: boolean;
  findings: readonly Finding[];
  /** Log times of the check that saw the latest change or lease, and of the latest check that read the topic. */
  changedAt: number;
  readAt: number;
  /** The topic's count of deliveries at that check. */
  delivered?: number;
  attendedAt: number;
}

const UNSEEN = {
  hasChanged: true,
  findings: [],
  changedAt: 0,
  readAt: 0,
  attendedAt: 0,
};

/**
 * Decides what is wrong in the cluster. A check reads only the topics that have changed, and those in which something can
 * go wrong without a change. See `docs/decisions/0043-monitoring.md`.
 */
export class Problems {
  readonly #node: ServingNode;
  readonly #onCheck: CheckListener | undefined;
  readonly #timer: NodeJS.Timeout;
  readonly #topics = new Map<number, Watched>();
  readonly #outages = new OutageStarts();
  readonly #deaths = new OutageDeaths();
  /** The numbers of the topics that the next check must read. */
  readonly #due = new Set<number>();
  /** The findings of the latest check, including those that are within their grace period. */
  #found = new Map<string, Problem>();
  /** What the latest check has found in topics and their schedules. */
  #topicFindings: readonly Finding[] = [];
  #listed: readonly Problem[] = [];
  #reuse = { term: -1, from: 0, until: 0 };
  #leadsSince = 0;
  #watchesSince = 0;
  #recheck: NodeJS.Timeout | undefined;
  /** Until this log time, jobs may fail or stall because of the disks. */
  #impairedUntil = 0;
  #checking: Promise<void> | undefined;
  #isStopped = false;

  constructor(node: ServingNode, onCheck?: CheckListener) {
    this.#node = node;
    this.#onCheck = onCheck;
    this.#timer = setInterval(() => this.#checkInBackground(), CHECK_MS).unref();
  }

  #checkInBackground(): void {
    this.list().catch((error: unknown) => {
      // A follower cannot read messages while it installs a snapshot.
      if (!(error instanceof NotInLog))
        this.#node.log.warn({ err: error }, 'failed to check for problems');
    });
  }

  stop(): void {
    this.#isStopped = true;
    clearInterval(this.#timer);
    clearTimeout(this.#recheck);
  }

  /** Returns the problems, worst first. Only the leader lists any. */
  async list(): Promise<readonly Problem[]> {
    await this.#checking;
    const { group, queue } = this.#node;
    const { role, ready, term } = group.status();
    const now = group.logTime() ?? Math.max(queue.time, Date.now() + queue.aheadMs);
    const leaderTerm = role === 'leader' && ready ? term : 0;
    const { from, until } = this.#reuse;
    if (leaderTerm !== this.#reuse.term || now < from || now >= until) {
      this.#checking ??= this.#check(leaderTerm, now).finally(() => (this.#checking = undefined));
      await this.#checking;
    }
    return this.#reuse.term > 0 ? this.#listed : [];
  }

  /** `term` is 0 on a node that is not the leader. */
  async #check(term: number, now: number): Promise<void> {
    const { scheduledJobs } = this.#node;
    const isNewTerm = term !== this.#reuse.term;
    if (isNewTerm) {
      this.#found.clear();
      this.#leadsSince = now;
      for (const [number, watched] of this.#topics) {
        watched.hasChanged = true;
        this.#due.add(number);
      }
    }
    const { lookups } = scheduledJobs;
    const findings: Finding[] = [];
    const scan = this.#scan(term > 0, now, findings);
    for (let endsMs = performance.now() + SLICE_MS; scan.next().done !== true;) {
      if (performance.now() < endsMs) continue;
      await setImmediate();
      if (this.#isStopped) return;
      endsMs = performance.now() + SLICE_MS;
    }
    this.#topicFindings = findings.filter(({ fields }) => fields.topic !== undefined);
    this.#record(findings, now, isNewTerm);
    this.#outages.forgetEnded(now, (number) => this.#topics.get(number)?.readAt === now);
    this.#deaths.forgetUnused(now);
    const costMs =
      this.#due.size * REUSE_MS_PER_TOPIC +
      this.#node.queue.schedules.size * REUSE_MS_PER_SCHEDULE +
      findings.length * REUSE_MS_PER_FINDING +
      (scheduledJobs.lookups - lookups) * REUSE_MS_PER_LOOKUP;
    const until = now + Math.min(Math.max(costMs, REUSE_MS_MIN), REUSE_MS_MAX);
    this.#reuse = { term, from: now, until };
    const findAttendance = (topic: string): number => this.#findAttendance(topic, now);
    const findDeaths = (topicNumber: number) => this.#deaths.find(topicNumber);
    const listed = term > 0 ? { problems: this.#listed } : { problems: [], outages: this.#listed };
    const hasLostCounts = this.#watchesSince === now;
    this.#onCheck?.({ term, now, ...listed, hasLostCounts, findAttendance, findDeaths });
    clearTimeout(this.#recheck);
    if (term === 0 && this.#found.size > this.#listed.length)
      this.#recheck = setTimeout(() => this.#checkInBackground(), until - now + RECHECK_MS).unref();
  }

  #findAttendance(name: string, now: number): number {
    const { queue, workers } = this.#node;
    const topic = queue.topic(name);
    // A deleted topic lacks no worker.
    if (topic === undefined) return now;
    return Math.max(
      this.#topics.get(topic.number)?.attendedAt ?? 0,
      workers.presence(name)?.at ?? 0,
    );
  }

  *#scan(isLeader: boolean, now: number, findings: Finding[]): Scan<void> {
    const { queue, info } = this.#node;
    // Reading a damaged job can end the process, and nobody would then be told of the damage.
    const isDamaged = info.data?.().damaged !== undefined;
    // Followers check the schedules too, so that they remember how the jobs ended.
    for (const schedule of isDamaged ? [] : schedulesAfter(queue, '')) {
      const finding = findScheduleFault(this.#node, schedule);
      if (isLeader && finding !== undefined) findings.push(finding);
      yield;
    }
    if (isLeader) {
      const faults = yield* findNodeFaults(this.#node, now);
      findings.push(...faults.findings);
      if (faults.isImpaired) this.#impairedUntil = now + DEPLOY_MS;
      const restore = findUnfinishedRestore(this.#node);
      if (restore !== undefined) findings.push(restore);
    }
    if (isDamaged) for (const finding of this.#topicFindings) findings.push(finding);
    if (isDamaged || queue.restoring() !== undefined) return;
    yield* this.#noteChanges(now);
    const endsMs = performance.now() + DEATHS_READ_MS;
    for (const number of this.#due) {
      findings.push(...(yield* this.#examine(number, { isLeader, now, endsMs })));
      yield;
    }
  }

  *#noteChanges(now: number): Scan<void> {
    const { queue } = this.#node;
    const note = (number: number, name: string): void => {
      const known = this.#topics.get(number);
      if (known?.name === name) known.hasChanged = true;
      else this.#topics.set(number, { ...UNSEEN, name });
      this.#due.add(number);
    };
    const changed = queue.takeChangedTopics(this);
    for (const [number, name] of changed ?? []) note(number, name);
    if (changed !== undefined) return;
    this.#topics.clear();
    this.#watchesSince = now;
    for (const { number, name } of topicsFrom(queue, 1)) {
      note(number, name);
      yield;
    }
  }

  *#examine(
    number: number,
    { isLeader, now, endsMs }: { isLeader: boolean; now: number; endsMs: number },
  ): Scan<readonly Finding[]> {
    const node = this.#node;
    const watched = this.#topics.get(number);
    if (watched !== undefined && isDormant(watched, now)) return watched.findings;
    const topic = watched && node.queue.topic(watched.name);
    const stats = topic?.number === number ? node.queue.stats(topic.name) : undefined;
    if (watched === undefined || topic === undefined || stats === undefined) {
      for (const each of [this.#topics, this.#due]) each.delete(number);
      return [];
    }
    // The list of workers soon forgets one that runs hourly, and omits those of the root API.
    const hasDelivered = stats.delivered > (watched.delivered ?? Infinity);
    const attendedAt = Math.max(
      watched.attendedAt,
      hasDelivered ? watched.readAt : 0,
      node.workers.presence(topic.name)?.at ?? 0,
    );
    Object.assign(watched, { delivered: stats.delivered, attendedAt });
    const examined = {
      node,
      topic,
      stats,
      now,
      isLeader,
      leadsSince: this.#leadsSince,
      watchesSince: this.#watchesSince,
      attendedAt,
      outages: this.#outages,
    };
    if (watched.hasChanged || stats.leased > 0) watched.changedAt = now;
    const found = [...findFailingJobs(examined), ...findDyingJobs(examined)];
    const stalls = isLeader ? findStalls(examined) : [];
    const failing = yield* this.#deaths.select(examined, found, watched.findings, endsMs);
    const findings = [...failing.filter(({ outage }) => isLeader || outage), ...stalls];
    const isReading = this.#deaths.find(number)?.isComplete === false;
    const mayStall = isLeader && stats.ready + stats.leased > 0;
    if (!mayStall && !isReading && findings.length === 0) this.#due.delete(number);
    Object.assign(watched, { hasChanged: isReading, readAt: now, findings });
    return watched.findings;
  }

  #record(findings: readonly Finding[], now: number, isNewTerm: boolean): void {
    const found = new Map<string, Problem>();
    const listed = new Set<string | undefined>(this.#listed.map(({ id }) => id));
    const graceEnds = findSharedGraceEnds(this.#found.values());
    for (const finding of findings) {
      const key = toProblemKey(finding);
      const known = this.#found.get(key);
      const isSymptom =
        SYMPTOMS.has(finding.fields.kind) && (finding.lastAt ?? now) <= this.#impairedUntil;
      if (isSymptom && !listed.has(known?.id)) continue;
      const earliest = Math.min(known?.since ?? now, finding.since ?? now);
      const since = Math.max(earliest, finding.healthyAt ?? 0);
      // A pause or a full topic that a new leader inherits may be days old, so it gets no second grace period.
      const isInherited =
        isNewTerm && finding.since === undefined && finding.fields.topic !== undefined;
      // A longer period is the user's statement that the state is normal, so it always applies.
      const skipsGrace = (isInherited || known?.graceMs === 0) && finding.graceMs <= DEPLOY_MS;
      const ownGraceMs = skipsGrace ? 0 : finding.graceMs;
      const sharedGraceMs = (graceEnds.get(toTopicKey(finding)) ?? Infinity) - since;
      const graceMs = Math.min(ownGraceMs, Math.max(sharedGraceMs, 0));
      const fields = withThreshold(finding, now - since);
      found.set(key, { ...finding, fields, id: known?.id ?? randomUUID(), since, graceMs });
    }
    this.#found = found;
    this.#listed = [...found.values()]
      .filter(({ since, graceMs }) => now - since >= graceMs)
      .toSorted((a, b) => rankOf(a) - rankOf(b) || a.since - b.since);
  }
}

/** Adds the threshold of a finding that has outlasted a period which the user can change. */
function withThreshold(finding: Finding, value: number): Finding['fields'] {
  const { fields, graceSetting: setting, graceMs: limit } = finding;
  if (setting === undefined || value < limit) return fields;
  return { ...fields, threshold: { setting, limit, value } };
}

export const toProblemKey = ({ fields, variant }: Finding): string =>
  JSON.stringify([fields.kind, fields.topic, variant]);

const toTopicKey = ({ fields }: Finding): string => JSON.stringify([fields.kind, fields.topic]);

/**
 * Returns when the grace period of each topic's failures ends. One outage can switch between findings
 * for the topic and for its job names, and would never be listed if each had its own period.
 */
function findSharedGraceEnds(problems: Iterable<Problem>): Map<string, number> {
  const ends = new Map<string, number>();
  for (const problem of problems) {
    const { kind } = problem.fields;
    if (kind !== 'jobs-failing' && kind !== 'dead-hook-failing') continue;
    const key = toTopicKey(problem);
    ends.set(key, Math.min(ends.get(key) ?? Infinity, problem.since + problem.graceMs));
  }
  return ends;
}

const isDormant = ({ hasChanged, changedAt, readAt }: Watched, now: number): boolean =>
  !hasChanged && readAt - changedAt >= DORMANT_MS && now - readAt < DORMANT_MS;

const rankOf = ({ fields: { kind, severity } }: Finding): number =>
  PROBLEM_KINDS.indexOf(kind) + (severity === 'critical' ? 0 : PROBLEM_KINDS.length);

/** Returns the topics that a problem affects, or `undefined` for a problem of the cluster. */
export const listTopics = ({
  fields: { topic },
  affectedTopics,
}: Problem): readonly string[] | undefined => (topic === undefined ? affectedTopics : [topic]);

/** Returns whether a client may know that a problem exists. */
export const isVisibleTo = (grant: Grant, problem: Problem): boolean =>
  listTopics(problem)?.some((topic) => grant.may('any-token', topic)) ?? true;
