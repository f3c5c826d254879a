import type { V1ReplyOf } from '@rrmq/contract';
import { type History, brief } from './history.ts';

interface Appended {
  readonly payload: string;
  readonly sentAt: number;
  /** The logical time at which a response had confirmed the signal. */
  acceptedAt: number;
}

/** Records the signals that were appended to the one queue of each job. Jobs are named by their original IDs. */
export class SignalLedger {
  readonly #history: History;
  /** The signals that the cluster has or may have accepted. */
  readonly #jobs = new Map<string, Set<Appended>>();

  constructor(history: History) {
    this.#history = history;
  }

  has(job: string): boolean {
    return this.#jobs.has(job);
  }

  /** Records a signal before it is sent. Returns a function to call if its outcome becomes known. */
  sending(job: string, payload: string): (isAccepted: boolean) => void {
    const signal = { payload, sentAt: this.#history.tick(), acceptedAt: Infinity };
    const signals = (this.#jobs.get(job) ?? new Set<Appended>()).add(signal);
    this.#jobs.set(job, signals);
    return (isAccepted) => {
      if (isAccepted) signal.acceptedAt = this.#history.tick();
      else signals.delete(signal);
    };
  }

  /** Checks that the waits have taken the signals once and in order, and that the other signals are unread. */
  listed(job: string, { steps, unreadSignals }: V1ReplyOf<'listSteps'>, sentAt: number): void {
    const violate = (detail: string): void =>
      this.#history.violate(
        'appended signals are received once and in order',
        `${job} ${detail}.`,
        [job],
      );
    let rest = [...(this.#jobs.get(job) ?? [])];
    for (const { queue, phase, result } of steps) {
      if (queue === undefined || phase !== 'completed') continue;
      const taken = rest.find(({ payload }) => payload === result);
      if (taken === undefined) return violate(`has an extra ${brief(result)}`);
      if (rest.some(({ acceptedAt }) => acceptedAt < taken.sentAt))
        return violate(`has skipped a signal before ${taken.payload}`);
      rest = rest.filter((each) => each !== taken);
    }
    const unread = unreadSignals?.[0]?.count ?? 0;
    if (
      unread > rest.length ||
      unread < rest.filter(({ acceptedAt }) => acceptedAt < sentAt).length
    )
      violate(`has ${unread} unread signals of ${brief(rest)}`);
  }

  /** Forgets the confirmations that a backup that was requested at `sentAt` may not contain. */
  rollBack(sentAt: number): void {
    for (const signals of this.#jobs.values())
      for (const signal of signals) if (signal.acceptedAt > sentAt) signal.acceptedAt = Infinity;
  }
}
