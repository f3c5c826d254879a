/**
 * The states of a consumer. An event that `TRANSITIONS` does not list for a state is ignored.
 *
 * - `running`: The consumer receives and starts jobs. → `paused`, or `draining` when it is stopped
 * - `paused`: It does neither. → `running`, or `closed` when it is stopped
 * - `draining`: It waits for its receive requests. If the topic has a limit, it still starts the
 *   jobs that they return, because those have already counted toward the limit. → `closed`
 * - `closed`: It starts no job. It waits for its running jobs and its settlements, and then ends.
 * - `aborted`: It is closed, and has canceled its receive requests. A permanent error or the
 *   timeout of `stop` leads here from every state.
 */
const TRANSITIONS: Readonly<Record<State, Partial<Record<LifecycleEvent, State>>>> = {
  running: { pause: 'paused', stop: 'draining', abort: 'aborted' },
  paused: { resume: 'running', stop: 'closed', abort: 'aborted' },
  draining: { drained: 'closed', abort: 'aborted' },
  closed: { abort: 'aborted' },
  aborted: {},
};

type State = 'running' | 'paused' | 'draining' | 'closed' | 'aborted';

type LifecycleEvent = 'pause' | 'resume' | 'stop' | 'drained' | 'abort';

/** The state that all parts of one consumer share. */
export class Lifecycle {
  /** Resolves when the consumer starts to stop. The shutdown waits for this promise, so it runs once, and never reentrantly. */
  readonly stopping: Promise<void>;
  /** The permanent error that has stopped the consumer, if any. */
  error: unknown;
  #state: State = 'running';
  #onStop = (): void => undefined;
  #running = new AbortController();
  readonly #aborted = new AbortController();

  constructor() {
    this.stopping = new Promise((resolve) => (this.#onStop = resolve));
  }

  get state(): State {
    return this.#state;
  }

  get isStopping(): boolean {
    return this.#state !== 'running' && this.#state !== 'paused';
  }

  /** Aborts when the consumer leaves the state `running`. */
  get whileRunning(): AbortSignal {
    return this.#running.signal;
  }

  /** Aborts when the consumer enters the state `aborted`. */
  get untilAborted(): AbortSignal {
    return this.#aborted.signal;
  }

  send(event: LifecycleEvent): void {
    const next = TRANSITIONS[this.#state][event];
    if (next === undefined) return;
    this.#state = next;
    if (next === 'running') this.#running = new AbortController();
    else this.#running.abort();
    if (next === 'aborted') this.#aborted.abort();
    if (this.isStopping) this.#onStop();
  }

  /** Aborts the consumer. The error is not reported if the consumer was already stopping. */
  fail(error: unknown): void {
    if (!this.isStopping) this.error = error;
    this.send('abort');
  }
}
