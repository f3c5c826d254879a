// Runs in the caller's thread. The SDK's side is `ResumeTest` in `packages/client/src/steps/execution-host.ts`.
import { EmbeddedError } from './protocol.ts';

const TESTS = Symbol.for('rrmq.resume-tests.v1');

const shared = globalThis as { [TESTS]?: Map<string, ResumeTest> };

const ADVICE =
  "A resumed handler must repeat its recorded calls. Compute anything that decides a step's name or a branch inside a step, and end a job early with job.ack().";

/** The option `resume` of one queue. Its consumers report the handlers that do not repeat their calls. */
export class ResumeTest {
  /** How long a handler gets to make a missing call. It is well below the timeouts of `idle` and of a test. */
  readonly patienceMs = 1000;
  readonly #url: string;
  /** The jobs whose handlers have returned once. */
  readonly #returned = new Set<string>();
  /** The first failure that the test has not been told of. */
  #failure: string | undefined;

  constructor(url: string) {
    this.#url = url;
    (shared[TESTS] ??= new Map()).set(url, this);
  }

  /** Returns whether a job whose handler has returned must run again, as it would after a lost ack. */
  losesAck(id: string): boolean {
    const isFirst = !this.#returned.has(id);
    this.#returned.add(id);
    return isFirst;
  }

  /** Fails the test, and returns the reason for the job's dead letter. */
  fail(topic: string, id: string, conflict: string): string {
    const reason = `${conflict}\n${ADVICE}`;
    this.#failure ??= `Job ${id} in topic "${topic}" cannot resume. ${reason}`;
    return reason;
  }

  /** Waits for a method of the queue. A failure replaces its outcome, which may be a mere consequence. */
  async check(request: Promise<unknown>): Promise<void> {
    await request.finally(() => {
      const message = this.#failure;
      this.#failure = undefined;
      if (message !== undefined) throw new EmbeddedError({ code: 'step-conflict', message });
    });
  }

  close(): void {
    // A newer queue may have taken over the port.
    if (shared[TESTS]?.get(this.#url) === this) shared[TESTS].delete(this.#url);
  }
}
