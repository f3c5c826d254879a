import type { HandlerCall } from '../jobs/handler-context.ts';

interface ListedRun {
  /** The run's position in the list. Only `ActiveRuns` uses it. */
  listIndex: number;
  readonly call: HandlerCall | undefined;
}

interface Waiter {
  readonly isOver: () => boolean;
  readonly resolve: () => void;
}

/** The runs that a pausing or stopping consumer waits for, in no particular order. */
export class ActiveRuns<Run extends ListedRun> {
  /** A `Set` would cost a tenth of all the work per job. */
  readonly #runs: Run[] = [];
  readonly #waiters = new Set<Waiter>();

  /** The live list. Copy it before you end its runs. */
  get all(): readonly Run[] {
    return this.#runs;
  }

  add(run: Run): void {
    run.listIndex = this.#runs.push(run) - 1;
  }

  remove(run: Run): void {
    const last = this.#runs.pop();
    if (last !== undefined && last !== run) {
      this.#runs[run.listIndex] = last;
      last.listIndex = run.listIndex;
    }
    if (this.#waiters.size > 0) this.#notify();
  }

  /** Resolves when no run is left. */
  waitForAll(): Promise<void> {
    return this.#waitUntil(() => this.#runs.length === 0);
  }

  /** Resolves when only the handlers that have called `stop` are left, so that they can await it. */
  waitForOthers(): Promise<void> {
    return this.#waitUntil(() => this.#runs.every(({ call }) => call?.isStopping === true));
  }

  #waitUntil(isOver: () => boolean): Promise<void> {
    return new Promise((resolve) => {
      this.#waiters.add({ isOver, resolve });
      this.#notify();
    });
  }

  #notify(): void {
    for (const waiter of this.#waiters) {
      if (!waiter.isOver()) continue;
      this.#waiters.delete(waiter);
      waiter.resolve();
    }
  }
}
