/** An attempt counts half as much after this time, so the rates describe the last moments of a topic's activity. */
const HALF_LIFE_MS = 5000;

/** Maximum number of topics and job names, which takes about 3 MB. Applications have a few dozen names per topic. */
const TOPICS_MAX = 10_000;
const NAMES_MAX = 10_000;
const NAMES_PER_TOPIC_MAX = 200;

/** Each success shortens the longest run time by this factor, so that one outlier is eventually forgotten. */
const RUN_DECAY = 0.999;

/** Returns how much an attempt counts after `ageMs`. */
export const weightAfter = (ageMs: number): number => 2 ** (-ageMs / HALF_LIFE_MS);

/** How the attempts of a topic, or of one job name, have ended. Times are log times. */
export interface Attempts {
  /** The time of the latest attempt, for which `acked` and `failed` are weighted. */
  at: number;
  acked: number;
  failed: number;
  ackedAt: number;
  longestRunMs: number;
}

interface TopicAttempts {
  readonly all: Attempts;
  readonly byName: Map<string, Attempts>;
}

/** One settlement, which can cover several messages. */
interface Outcome {
  readonly at: number;
  readonly isAck: boolean;
  readonly count: number;
  /** The `name` attribute, which is empty if the job has none. It is unknown if an earlier leader delivered the job. */
  readonly name: string | undefined;
  readonly runMs: number | undefined;
}

/**
 * Remembers how attempts have ended on this leader. The queue stores failures, but most successes leave no trace, and
 * only they can distinguish an outage from occasional retries.
 */
export class AttemptRates {
  readonly #topics = new Map<number, TopicAttempts>();
  #names = 0;

  /** Returns the attempts of one job name, or of the whole topic. */
  of(topicNumber: number, name?: string): Readonly<Attempts> | undefined {
    const topic = this.#topics.get(topicNumber);
    return name === undefined ? topic?.all : topic?.byName.get(name);
  }

  add(topicNumber: number, outcome: Outcome): void {
    const { all, byName } = this.#topics.get(topicNumber) ?? this.#addTopic(topicNumber);
    record(all, outcome);
    const { name } = outcome;
    if (name === undefined) return;
    let named = byName.get(name);
    if (named === undefined) {
      if (byName.size >= NAMES_PER_TOPIC_MAX || this.#names >= NAMES_MAX) return;
      named = newAttempts();
      byName.set(name, named);
      this.#names += 1;
    }
    record(named, outcome);
  }

  forget(topicNumber: number): void {
    this.#names -= this.#topics.get(topicNumber)?.byName.size ?? 0;
    this.#topics.delete(topicNumber);
  }

  /** Forgets everything, because another leader may have seen later attempts. */
  clear(): void {
    this.#topics.clear();
    this.#names = 0;
  }

  #addTopic(topicNumber: number): TopicAttempts {
    const [oldest = 0] = this.#topics.keys();
    if (this.#topics.size >= TOPICS_MAX) this.forget(oldest);
    const topic = { all: newAttempts(), byName: new Map() };
    this.#topics.set(topicNumber, topic);
    return topic;
  }
}

const newAttempts = (): Attempts => ({ at: 0, acked: 0, failed: 0, ackedAt: 0, longestRunMs: 0 });

function record(attempts: Attempts, { at, isAck, count, runMs = 0 }: Outcome): void {
  if (at > attempts.at) {
    const weight = weightAfter(at - attempts.at);
    attempts.acked *= weight;
    attempts.failed *= weight;
    attempts.at = at;
  }
  if (isAck) {
    attempts.acked += count;
    attempts.ackedAt = at;
    attempts.longestRunMs = Math.max(attempts.longestRunMs * RUN_DECAY, runMs);
  } else attempts.failed += count;
}
