import type { Group, Outcome, Ports } from '@rrmq/raft';
import { encodeCommand } from '../commands/command.ts';
import { MESSAGES_PER_COMMAND_MAX } from '../limits.ts';
import type { QueueView } from '../queue-view.ts';
import type { QueueResult } from '../results/result.ts';
import { LogTimeAlarm } from './log-time-alarm.ts';

/** No more often than a heartbeat leaves is it looked whether something is due: what is due may be so late. */
const LOOK_MS_MIN = 50;

/** Advances that travel together at most. */
const TOGETHER_MAX = 16;

/** Nobody waits much longer than this, in ms, for advances that are executed before his own command. */
const TOGETHER_MS_MAX = 40;

export interface DueKeeperOptions {
  readonly group: Pick<Group<QueueResult>, 'propose' | 'logTime' | 'watchProgress'>;
  readonly queue: Pick<QueueView, 'nextDue' | 'restoring' | 'timeSetAt'>;
  readonly timers: Pick<Ports['timers'], 'after'>;
}

/**
 * Proposes an `advance` when something is due by the log's time, on whichever node leads. As long as more is due the next
 * follows at once, and while each finds all that it may do, several travel together: else a purge of a million messages
 * would wait a thousand times for other nodes. Nothing is proposed, and no timer runs, while nothing is to come.
 */
export class DueKeeper {
  readonly #options: DueKeeperOptions;
  readonly #command = encodeCommand({ kind: 'advance' });
  /** Advances on their way; of these, those that have not ended. */
  #together = 1;
  #underWay = 0;
  /** What those that have ended did. */
  #didSome = false;
  #firstEndedAt = 0;
  readonly #alarm: LogTimeAlarm;
  #endWatch: (() => void) | undefined;

  constructor(options: DueKeeperOptions) {
    this.#options = options;
    this.#alarm = new LogTimeAlarm(options.timers, LOOK_MS_MIN, () => this.#look());
  }

  start(): void {
    this.#endWatch ??= this.#options.group.watchProgress(() => this.#look());
    this.#look();
  }

  stop(): void {
    this.#endWatch?.();
    this.#endWatch = undefined;
    this.#alarm.callOff();
  }

  #look(): void {
    if (this.#underWay > 0 || this.#alarm.isResting) return;
    const { group, queue } = this.#options;
    const now = group.logTime();
    const due = queue.restoring() === undefined ? queue.nextDue() : undefined;
    if (now === undefined || due === undefined) this.#alarm.callOff();
    else if (due <= now) this.#propose(due);
    else this.#alarm.setFor(due, now, queue.timeSetAt);
  }

  #propose(due: number): void {
    this.#alarm.callOff();
    this.#underWay = this.#together;
    this.#didSome = false;
    for (let count = this.#together; count > 0; count -= 1) {
      this.#options.group.propose(this.#command, (outcome) => this.#ended(outcome, due), 'shrinks');
    }
  }

  /**
   * After one that did something, the group's progress, which comes next, says whether more is due. What was due in a
   * deleted topic is thrown away without a step: then something else is due next.
   */
  #ended(outcome: Outcome<QueueResult>, due: number): void {
    const { group, queue } = this.#options;
    const steps =
      outcome.kind === 'committed' && outcome.result.ok && outcome.result.kind === 'advanced'
        ? outcome.result.steps
        : undefined;
    const now = group.logTime() ?? 0;
    if (this.#underWay === this.#together) this.#firstEndedAt = now;
    this.#underWay -= 1;
    this.#didSome ||= steps !== undefined && (steps > 0 || queue.nextDue() !== due);
    if (this.#underWay > 0) return;
    this.#together = steps === MESSAGES_PER_COMMAND_MAX ? this.#next(now - this.#firstEndedAt) : 1;
    // An advance was refused, or found nothing to do: the next one is not before the alarm.
    if (this.#endWatch !== undefined && !this.#didSome) this.#alarm.rest();
  }

  /** How many travel together next, when executing the last ones took so long, but for the first of them. */
  #next(tookMs: number): number {
    const together = this.#together;
    if (tookMs > TOGETHER_MS_MAX) return Math.ceil(together / 2);
    return tookMs * 2 > TOGETHER_MS_MAX ? together : Math.min(together * 2, TOGETHER_MAX);
  }
}
