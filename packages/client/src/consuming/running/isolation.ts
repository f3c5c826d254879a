/**
 * Keeps a job that crashes the process from making other jobs dead letters. The leader states each
 * job's `crashRisk`.
 *
 * A *suspect* runs alone. A job that waits for its turn still counts as prefetched, so a crash
 * counts only for the suspect.
 *
 * A job *at risk* keeps running concurrently. While it shares the process, the jobs that a crash
 * would kill are *spared*, which means that their leases stay marked as prefetched. A second crash
 * then makes suspects instead of dead letters. Jobs that must run only *once* cannot be spared, so
 * they do not run beside a job that is at risk.
 *
 * - `off`: No job waits. → `exclusive` when a suspect arrives, or `guarding` for a job at risk
 * - `exclusive`: Every job waits for its turn. → `guarding` or `off` after 30 seconds or the last suspect
 * - `guarding`: Jobs with a `crashRisk` wait, as does any job until the others are spared.
 *   → `exclusive` for the first suspect, or `off` when no suspect, job at risk or turn is left
 */
import { type Timer, clearInterval, performance, setInterval } from '../../platform/timers.ts';
import type { HandlerCall } from '../jobs/handler-context.ts';
import { type JobRecord, isLeased } from '../jobs/job-record.ts';

/** How long suspects get the process to themselves. After that, jobs that can afford a failure run beside them. */
const EXCLUSIVE_MS = 30_000;

/** The longest wait for a turn. It ends a deadlock between jobs that wait for each other outside the SDK. */
const WAIT_MS_MAX = 3_600_000;

/** How often waiting jobs are reviewed. Polling keeps this rare state off the path of healthy jobs. */
const REVIEW_MS = 10;

/** How long a suspect waits for the acks of earlier jobs, which its crash would lose. */
const SETTLING_MS_MAX = 1000;

interface RunningJob {
  readonly record: JobRecord;
  readonly call?: HandlerCall | undefined;
}

/** A consumer with a handler. */
export interface IsolationMember {
  readonly topic: string;
  /** Returns the jobs whose handlers are running or about to start. */
  listJobs(): readonly RunningJob[];
  isSettling(): boolean;
  isStopping(): boolean;
  /** Keeps a crash from counting against a job. Never rejects. */
  spare(record: JobRecord): Promise<void>;
}

interface Turn {
  readonly member: IsolationMember;
  readonly record: JobRecord;
  readonly sinceMs: number;
  readonly onEnd: (mayStart: boolean) => void;
}

export class Isolation {
  readonly #members = new Set<IsolationMember>();
  readonly #waiting = new Set<Turn>();
  readonly #spared = new WeakSet<JobRecord>();
  /** Number of jobs that are being spared. No job starts until the cluster knows about them. */
  #sparing = 0;
  /** Set while a suspect or a job at risk is waiting or running. */
  #timer: Timer | undefined;
  /** When the first of the current suspects arrived. */
  #suspectedMs: number | undefined;
  #isExclusive = false;
  /** Whether a job at risk runs alone, so that it must be spared before another job starts. */
  #isExposed = false;
  /** The last time at which a protected job was known to be working. */
  #workedMs = 0;

  join(member: IsolationMember): void {
    this.#members.add(member);
  }

  leave(member: IsolationMember): void {
    this.#members.delete(member);
  }

  /** Returns whether a job must call `enqueue` before it starts. */
  applies(record: JobRecord): boolean {
    if (this.#timer === undefined) return isSuspect(record) || isAtRisk(record);
    return this.#isExposed || this.#isProtected(record);
  }

  /** Waits for a job's turn. If the job may start, `onEnd` must add it to the member's jobs before returning. */
  enqueue(member: IsolationMember, record: JobRecord, onEnd: Turn['onEnd']): void {
    const sinceMs = performance.now();
    this.#waiting.add({ member, record, sinceMs, onEnd });
    if (this.#suspectedMs === undefined && isSuspect(record)) {
      this.#isExclusive = true;
      this.#suspectedMs = this.#workedMs = sinceMs;
    }
    this.#timer ??= setInterval(() => this.#review(), REVIEW_MS);
  }

  #isProtected(record: JobRecord): boolean {
    return this.#isExclusive || record.crashRisk !== undefined;
  }

  #review(): void {
    const now = performance.now();
    this.#isExclusive = now - (this.#suspectedMs ?? -Infinity) < EXCLUSIVE_MS;
    for (const turn of this.#waiting)
      if (!isLeased(turn.record) || turn.member.isStopping()) this.#end(turn, false);
    const running = [...this.#members]
      .flatMap((member) => member.listJobs().map(({ record, call }) => ({ member, record, call })))
      .filter(({ record }) => isLeased(record));
    const present = [...running, ...this.#waiting].map(({ record }) => record);
    const starting = this.#select(running, now);
    const jobs = [...running, ...starting];
    const hasRisk = jobs.some(({ record }) => isAtRisk(record));
    if (hasRisk && jobs.length > 1) for (const job of jobs) this.#spare(job);
    this.#isExposed =
      hasRisk && (this.#sparing > 0 || jobs.some(({ record }) => this.#canSpare(record)));
    if (this.#sparing === 0) for (const turn of starting) this.#end(turn, true);
    if (jobs.some((job) => this.#isProtected(job.record) && isWorking(job))) this.#workedMs = now;
    if (present.some(isSuspect)) return;
    this.#suspectedMs = undefined;
    this.#isExclusive = false;
    if (this.#waiting.size > 0 || present.some(isAtRisk)) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  /** Returns the waiting jobs that may start beside the running ones. */
  #select(running: readonly RunningJob[], now: number): Turn[] {
    const members = [...this.#members];
    const guarded = running.filter(({ record }) => this.#isProtected(record));
    const byRole: Record<Role, RunningJob[]> = { suspect: [], 'at-risk': [], once: [], other: [] };
    for (const job of guarded) byRole[roleOf(job.record)].push(job);
    const awaitsAcks =
      now - this.#workedMs < SETTLING_MS_MAX && members.some((member) => member.isSettling());
    const awaited = new Set(members.filter((member) => guarded.some((job) => awaits(job, member))));
    const ahead = new Set<Role>();
    return [...this.#waiting].filter((turn) => {
      const { member, record, sinceMs } = turn;
      if (!this.#isProtected(record)) return true;
      const role = roleOf(record);
      // A waiting handler must not block a job that it, or another waiting handler, may need.
      const isAwaited = awaited.has(member);
      const isBlocked =
        (role === 'suspect' ? awaitsAcks : !isAwaited && RIVALS[role].some((r) => ahead.has(r))) ||
        RIVALS[role].some((rival) => byRole[rival].some((job) => !isAwaited || isWorking(job)));
      const mayStart = !isBlocked || now - sinceMs >= WAIT_MS_MAX;
      if (mayStart) byRole[role].push(turn);
      // These jobs are few, so letting them go first starves no other job.
      else if (role === 'suspect' || role === 'at-risk') ahead.add(role);
      return mayStart;
    });
  }

  #canSpare(record: JobRecord): boolean {
    return (isAtRisk(record) || record.crashRisk === 'last-chance') && !this.#spared.has(record);
  }

  #spare({ member, record }: Pick<Turn, 'member' | 'record'>): void {
    if (!this.#canSpare(record)) return;
    this.#spared.add(record);
    this.#sparing++;
    void member.spare(record).then(() => this.#sparing--);
  }

  #end(turn: Turn, mayStart: boolean): void {
    this.#waiting.delete(turn);
    turn.onEnd(mayStart);
  }
}

type Role = 'suspect' | 'at-risk' | 'once' | 'other';

/** The roles that cannot run beside each role. */
const RIVALS: Record<Role, readonly Role[]> = {
  suspect: ['suspect', 'at-risk', 'once', 'other'],
  'at-risk': ['suspect', 'once'],
  once: ['suspect', 'at-risk'],
  other: ['suspect'],
};

const roleOf = ({ crashRisk }: JobRecord): Role =>
  crashRisk === undefined || crashRisk === 'last-chance' ? 'other' : crashRisk;

const isSuspect = ({ crashRisk }: JobRecord): boolean => crashRisk === 'suspect';

const isAtRisk = ({ crashRisk }: JobRecord): boolean => crashRisk === 'at-risk';

const isWorking = ({ call }: RunningJob): boolean => call?.awaited === undefined;

const awaits = ({ call }: RunningJob, { topic }: IsolationMember): boolean =>
  call?.awaited === 'any' || call?.awaited?.has(topic) === true;

/** All clients share this object, because a crash ends the jobs of every consumer in the process. */
export const isolation = new Isolation();
