import { type Timer, clearInterval, performance, setInterval } from '../platform/timers.ts';
import { Delivery } from './delivery.ts';
import type { HandlerCall } from './handler-context.ts';

/** How long suspects get the process to themselves. After that, jobs that can afford a failure run beside them. */
const EXCLUSIVE_MS = 30_000;

/** The longest wait for a turn. It ends a deadlock between jobs that wait for each other outside the SDK. */
const WAIT_MS_MAX = 3_600_000;

/** How often waiting jobs are reviewed. Polling keeps this rare state off the path of healthy jobs. */
const REVIEW_MS = 10;

/** How long a suspect waits for the acks of earlier jobs, which its crash would lose. */
const SETTLING_MS_MAX = 1000;

interface RunningJob {
  readonly delivery: Delivery;
  readonly call?: HandlerCall | undefined;
}

/** A consumer with a handler. */
export interface IsolationMember {
  readonly topic: string;
  /** Returns the jobs whose handlers are running or about to start. */
  listJobs(): readonly RunningJob[];
  isSettling(): boolean;
  isStopping(): boolean;
}

interface Turn {
  readonly member: IsolationMember;
  readonly delivery: Delivery;
  readonly sinceMs: number;
  readonly onEnd: (mayStart: boolean) => void;
}

/**
 * Runs each suspect, which is a job that may be crashing its workers, apart from the other jobs in this process. A job
 * that waits for its turn still counts as prefetched, so a crash counts as a failure only for the suspect.
 */
class Isolation {
  readonly members = new Set<IsolationMember>();
  readonly #waiting = new Set<Turn>();
  /** Set while a suspect is waiting or running. */
  #timer: Timer | undefined;
  #isExclusive = false;
  /** The last time at which a protected job was known to be working. */
  #workedMs = 0;

  /** Returns whether a job must call `enqueue` before it starts. */
  applies(delivery: Delivery): boolean {
    return this.#timer === undefined ? Delivery.isSuspect(delivery) : this.#isProtected(delivery);
  }

  /** Waits for a job's turn. If the job may start, `onEnd` must add it to the member's jobs before returning. */
  enqueue(member: IsolationMember, delivery: Delivery, onEnd: Turn['onEnd']): void {
    const sinceMs = performance.now();
    this.#waiting.add({ member, delivery, sinceMs, onEnd });
    if (this.#timer !== undefined) return;
    this.#isExclusive = true;
    this.#workedMs = sinceMs;
    this.#timer = setInterval(() => this.#review(sinceMs), REVIEW_MS);
  }

  #isProtected(delivery: Delivery): boolean {
    return this.#isExclusive || Delivery.diesOfCrash(delivery) || Delivery.isSuspect(delivery);
  }

  #review(startedMs: number): void {
    const now = performance.now();
    this.#isExclusive = now - startedMs < EXCLUSIVE_MS;
    const members = [...this.members];
    const running = members
      .flatMap((member) => member.listJobs())
      .filter(({ delivery }) => isLeased(delivery) && this.#isProtected(delivery));
    const suspects = running.filter(({ delivery }) => Delivery.isSuspect(delivery));
    const awaitsAcks =
      now - this.#workedMs < SETTLING_MS_MAX && members.some((member) => member.isSettling());
    const awaited = new Set(members.filter((member) => running.some((job) => awaits(job, member))));
    let isSuspectAhead = false;
    for (const turn of this.#waiting) {
      const { member, delivery, sinceMs } = turn;
      const isSuspect = Delivery.isSuspect(delivery);
      // A waiting handler must not block a job that it, or another waiting handler, may need.
      const isBlocked =
        (isSuspect ? awaitsAcks : isSuspectAhead && !awaited.has(member)) ||
        (isSuspect ? running : suspects).some((job) => isWorking(job) || !awaited.has(member));
      const mayStart = isLeased(delivery) && !member.isStopping();
      if (mayStart && isBlocked && this.#isProtected(delivery) && now - sinceMs < WAIT_MS_MAX) {
        isSuspectAhead ||= isSuspect;
        continue;
      }
      this.#waiting.delete(turn);
      if (mayStart) running.push(turn);
      if (mayStart && isSuspect) suspects.push(turn);
      turn.onEnd(mayStart);
    }
    if (running.some(isWorking)) this.#workedMs = now;
    if (this.#waiting.size > 0 || suspects.length > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }
}

const isLeased = (delivery: Delivery): boolean => Delivery.leaseOf(delivery) !== undefined;

const isWorking = ({ call }: RunningJob): boolean => call?.awaited === undefined;

const awaits = ({ call }: RunningJob, { topic }: IsolationMember): boolean =>
  call?.awaited === 'any' || call?.awaited?.has(topic) === true;

/** All clients share this object, because a crash ends the jobs of every consumer in the process. */
export const isolation = new Isolation();
