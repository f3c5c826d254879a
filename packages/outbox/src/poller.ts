import { TopicRelay, type TopicRelaySettings } from './topic-relay.ts';
import { pause, waitAtMost } from './waiting.ts';

/** The wait between polls doubles while they find nothing. The maximum bounds the latency of a job after a quiet period. */
const WAIT_MS_MIN = 4;
const WAIT_MS_MAX = 50;

/** The relay waits this many times as long as its recent polls took, so that slow polls cannot occupy the database. */
const REST_FACTOR = 4;

const UNDEFINED_TABLE = '42P01';

/** Polls the table, and passes the backlog of each topic to that topic's relay. */
export class Poller {
  readonly #settings: TopicRelaySettings;
  readonly #createTable: () => Promise<void>;
  readonly #topics = new Map<string, TopicRelay>();
  #endWait: (() => void) | undefined;
  #sweepAtMs = 0;
  #lastSurveyMs = 0;
  #restMs = 0;

  constructor(settings: Omit<TopicRelaySettings, 'wake'>, createTable: () => Promise<void>) {
    this.#settings = { ...settings, wake: () => this.wake() };
    this.#createTable = createTable;
  }

  wake(): void {
    this.#endWait?.();
  }

  async run(): Promise<void> {
    const { signal, pollMs, reportDatabase } = this.#settings;
    for (let waitMs = WAIT_MS_MIN; !signal.aborted;) {
      // The wait begins before the poll, so that a batch that ends during the poll is not missed.
      const woken = new Promise<void>((resolve) => (this.#endWait = resolve));
      try {
        const hasFound = await this.#poll();
        waitMs = hasFound ? WAIT_MS_MIN : Math.min(waitMs * 2, WAIT_MS_MAX);
        await waitAtMost(
          woken,
          Math.min(hasFound ? waitMs : Math.max(waitMs, this.#restMs), pollMs),
        );
      } catch (error) {
        reportDatabase(error);
        await pause(pollMs, signal);
        if ((error as { code?: string }).code === UNDEFINED_TABLE && !signal.aborted)
          await this.#createTable().catch(reportDatabase);
      }
    }
    await Promise.all([...this.#topics.values()].map((topic) => topic.drain()));
  }

  /** Returns whether the poll found rows. */
  async #poll(): Promise<boolean> {
    const { store, signal, pollMs } = this.#settings;
    if (performance.now() >= this.#sweepAtMs) {
      const startedMs = performance.now();
      await store.sweep();
      this.#sweepAtMs =
        performance.now() + Math.max(pollMs, (performance.now() - startedMs) * REST_FACTOR);
    }
    const startedMs = performance.now();
    const backlogs = await store.survey();
    const surveyMs = performance.now() - startedMs;
    // One slow poll is more likely a stall of this process than an expensive query.
    this.#restMs = Math.min(surveyMs, this.#lastSurveyMs) * REST_FACTOR;
    this.#lastSurveyMs = surveyMs;
    const names = new Set(backlogs.map(({ topic }) => topic));
    for (const [name, topic] of this.#topics)
      if (topic.isIdle && !names.has(name)) this.#topics.delete(name);
    let hasFound = false;
    for (const backlog of backlogs) {
      if (signal.aborted) break;
      const topic =
        this.#topics.get(backlog.topic) ?? new TopicRelay(backlog.topic, this.#settings);
      this.#topics.set(backlog.topic, topic);
      if (await topic.advance(backlog)) hasFound = true;
    }
    return hasFound;
  }
}
