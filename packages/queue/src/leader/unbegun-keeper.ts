import type { Group, LogTime, Outcome, Ports } from '@rrmq/raft';
import { encodeCommand } from '../commands/command.ts';
import type { Settlement } from '../commands/settle.ts';
import type { QueueView } from '../queue-view.ts';
import type { QueueResult } from '../results/result.ts';
import { LogTimeAlarm } from './log-time-alarm.ts';

/** Between two looks, in ms: among many leases those that count are looked for. */
const LOOK_MS_MIN = 100;

export interface UnbegunKeeperOptions {
  readonly group: Pick<Group<QueueResult>, 'propose' | 'logTime' | 'watchProgress'>;
  readonly queue: Pick<QueueView, 'nextRelease' | 'unbegun' | 'timeSetAt'>;
  readonly timers: Pick<Ports['timers'], 'after'>;
}

/**
 * On whichever node leads: releases messages that were fetched ahead, and that nobody has begun to handle in time, before
 * their leases end and count as failures. See `ahead-lease.ts`.
 */
export class UnbegunKeeper {
  readonly #options: UnbegunKeeperOptions;
  readonly #alarm: LogTimeAlarm;
  #proposed = false;
  #endWatch: (() => void) | undefined;

  constructor(options: UnbegunKeeperOptions) {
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
    if (this.#proposed || this.#alarm.isResting) return;
    const { group, queue } = this.#options;
    const now = group.logTime();
    const next = queue.nextRelease();
    if (now === undefined || next === undefined) this.#alarm.callOff();
    else if (next > now) this.#alarm.setFor(next, now, queue.timeSetAt);
    else this.#release(now);
  }

  #release(now: LogTime): void {
    const { group, queue } = this.#options;
    const unbegun = queue.unbegun(now);
    if (unbegun === undefined) return this.#alarm.rest();
    const { topic, tokens } = unbegun;
    const settle = tokens.map((token): Settlement => ({ action: 'release', token }));
    this.#alarm.callOff();
    this.#proposed = true;
    const command = encodeCommand({ kind: 'settle', topic, settle });
    return group.propose(command, (outcome) => this.#ended(outcome), 'shrinks');
  }

  #ended({ kind }: Outcome<QueueResult>): void {
    this.#proposed = false;
    if (this.#endWatch === undefined) return;
    // After one that was executed comes the group's progress: there may be more.
    if (kind !== 'committed') this.#alarm.rest();
  }
}
