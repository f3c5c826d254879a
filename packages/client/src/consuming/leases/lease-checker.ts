import { MESSAGES_PER_CALL_MAX } from '@rrmq/contract';
import { RrmqError } from '../../common/error.ts';
import type { JobParts } from '../../handlers/job.ts';
import { type Timer, clearTimeout, setTimeout } from '../../platform/timers.ts';
import type { JobRecord } from '../jobs/job-record.ts';
import type { LeaseExtender } from './lease-extender.ts';

/** The pause between checks, and the age at which a job is first checked. Twice this time is well under a second. */
const CHECK_MS = 300;

/** The pause after a proxy has refused the request. Extensions still detect a cancellation. */
const REFUSED_PAUSE_MS = 60_000;

interface LeaseCheckerOptions extends Pick<JobParts, 'api' | 'topic'> {
  readonly extender: LeaseExtender;
  readonly jobTimeoutMs?: number | undefined;
  readonly onTopicLease: (leaseMs: number) => void;
}

/** Asks the leader whether running jobs are still leased, so that a cancellation reaches its handler promptly. */
export class LeaseChecker {
  readonly #options: LeaseCheckerOptions;
  readonly #stopping = new AbortController();
  #timer: Timer | undefined;

  constructor(options: LeaseCheckerOptions) {
    this.#options = options;
  }

  start(pauseMs = CHECK_MS): void {
    if (this.#stopping.signal.aborted) return;
    this.#timer = setTimeout(() => void this.#checkAll(), pauseMs).unref();
  }

  stop(): void {
    this.#stopping.abort();
    clearTimeout(this.#timer);
  }

  async #checkAll(): Promise<void> {
    const { extender } = this.#options;
    const running = extender.listHandled(CHECK_MS);
    let pauseMs = CHECK_MS;
    try {
      for (let first = 0; first < running.length; first += MESSAGES_PER_CALL_MAX)
        await this.#check(running.slice(first, first + MESSAGES_PER_CALL_MAX));
    } catch (error) {
      const known = error instanceof RrmqError ? error : undefined;
      if (known?.code === 'unknown-topic')
        for (const record of running) extender.lose(record, 'cancelled');
      else if (known?.retryable !== true) pauseMs = REFUSED_PAUSE_MS;
    }
    this.start(pauseMs);
  }

  async #check(records: readonly JobRecord[]): Promise<void> {
    const { api, topic, extender, onTopicLease, jobTimeoutMs } = this.#options;
    const headers = api.withWorker(jobTimeoutMs ? { prefer: `job-timeout=${jobTimeoutMs}` } : {});
    const tokens = records.map(({ token }) => token);
    const { body } = await api.pending.runUncounted({ signal: this.#stopping.signal }, (scope) =>
      api.call({ name: 'checkLeases', params: { topic }, headers, body: { tokens } }, scope),
    );
    onTopicLease(body.leaseMs);
    const ended = new Set(body.ended);
    // A new leader's state can be out of date, so only a failed extension stops a handler.
    extender.extendNow(records.filter(({ token }) => ended.has(token)));
  }
}
