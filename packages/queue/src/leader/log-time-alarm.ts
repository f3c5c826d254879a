import type { Group, LogTime, Ports } from '@rrmq/raft';
import type { QueueResult } from '../results/result.ts';
import type { QueueView } from '../views/queue-view.ts';

/** The longest delay that a Node.js timer supports, about 24 days. */
const TIMER_MS_MAX = 2_147_483_647;

export interface TimedTaskOptions<Reads extends keyof QueueView> {
  readonly group: Pick<Group<QueueResult>, 'propose' | 'logTime' | 'watchProgress'>;
  readonly queue: Pick<QueueView, Reads | 'timeSetAt'>;
  readonly timers: Pick<Ports['timers'], 'after'>;
}

/** A task that the leader performs at specific log times. */
interface TimedTask {
  /** Minimum timer delay, which keeps repeated checks from overloading the node. */
  readonly delayMsMin: number;
  /** Returns a shorter minimum delay while the task needs more precise timing. Retries still use `delayMsMin`. */
  precisionMs?(): number;
  nextAt(): number | undefined;
  /** Performs the task. Must call `LogTimeAlarm.done` when the task finishes. */
  act(now: LogTime, due: number): void;
}

/**
 * Runs a task whenever it is due in log time, as long as this node is the leader. No timer is set while nothing is
 * pending.
 */
export class LogTimeAlarm {
  readonly #options: TimedTaskOptions<never>;
  readonly #task: TimedTask;
  #timer: { readonly at: number; readonly cancel: () => void } | undefined;
  #timeSetAt = 0;
  /** Whether the task is running, or is waiting after an attempt that made no progress. */
  #isBusy = false;
  #endWatch: (() => void) | undefined;

  constructor(options: TimedTaskOptions<never>, task: TimedTask) {
    this.#options = options;
    this.#task = task;
  }

  start(): void {
    this.#endWatch ??= this.#options.group.watchProgress(() => this.#check());
    this.#check();
  }

  stop(): void {
    this.#endWatch?.();
    this.#endWatch = undefined;
    this.#cancel();
  }

  /**
   * Ends the current attempt. If the attempt made progress, `watchProgress` triggers the next check. Otherwise, a timer
   * triggers the check.
   */
  done(madeProgress: boolean): void {
    if (madeProgress || this.#endWatch === undefined) this.#isBusy = false;
    else this.#checkAfter(this.#task.delayMsMin, 0);
  }

  #check(): void {
    if (this.#isBusy) return;
    const { group, queue } = this.#options;
    const now = group.logTime();
    // A follower has no log time, and would otherwise search for due work after every entry.
    const due = now === undefined ? undefined : this.#task.nextAt();
    if (now === undefined || due === undefined) return this.#cancel();
    if (due <= now) {
      this.#cancel();
      this.#isBusy = true;
      return this.#task.act(now, due);
    }
    // Keep the existing timer if it fires early enough, unless log time has jumped since the timer was set.
    const delayMsMin = Math.min(this.#task.delayMsMin, this.#task.precisionMs?.() ?? Infinity);
    const at = Math.max(due, now + delayMsMin);
    if (queue.timeSetAt === this.#timeSetAt && (this.#timer?.at ?? Infinity) <= at) return;
    this.#timeSetAt = queue.timeSetAt;
    this.#checkAfter(Math.min(at - now, TIMER_MS_MAX), at);
  }

  #checkAfter(delayMs: number, at: number): void {
    this.#cancel();
    const cancel = this.#options.timers.after(delayMs, () => {
      this.#timer = undefined;
      this.#isBusy = false;
      this.#check();
    });
    this.#timer = { at, cancel };
  }

  #cancel(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }
}
