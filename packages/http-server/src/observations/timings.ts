import type { QueueView } from '@rrmq/queue';
import { Durations, histogram } from '../metrics/exposition.ts';
import { LABELS_MAX, OTHERS, canBeLabel } from '../metrics/topic-sums.ts';

/** Upper bounds of the buckets, in seconds. The buckets cover everything from an idle consumer to an hour's backlog. */
const BOUNDS = [0.005, 0.025, 0.1, 0.25, 1, 2.5, 10, 30, 120, 600, 3600];

interface TopicTimings {
  readonly wait: Durations;
  readonly run: Durations;
}

const newTimings = (topic: string): TopicTimings => ({
  wait: new Durations(BOUNDS, { topic }),
  run: new Durations(BOUNDS, { topic }),
});

/** Histograms of wait and run times, under a bounded number of `topic` labels. */
export class Timings {
  readonly #topics = new Map<string, TopicTimings>();
  #others: TopicTimings | undefined;

  of(topic: string): TopicTimings {
    const known = this.#topics.get(topic);
    if (known !== undefined) return known;
    if (this.#topics.size >= LABELS_MAX || !canBeLabel(topic)) {
      return (this.#others ??= newTimings(OTHERS));
    }
    const timings = newTimings(topic);
    this.#topics.set(topic, timings);
    return timings;
  }

  /** Formats the histograms, and frees the labels of deleted topics. `isVisible` selects the labels. */
  metrics(queue: Pick<QueueView, 'has'>, isVisible: (label: string) => boolean): string[] {
    for (const topic of this.#topics.keys()) if (!queue.has(topic)) this.#topics.delete(topic);
    const all = [...this.#topics].flatMap(([topic, timings]) => (isVisible(topic) ? timings : []));
    if (this.#others !== undefined && isVisible(OTHERS)) all.push(this.#others);
    return [
      histogram(
        'rrmq_topic_wait_seconds',
        'Time from becoming ready to the first delivery, measured while this node is the leader.',
        all.map(({ wait }) => wait),
      ),
      histogram(
        'rrmq_topic_run_seconds',
        'Time that workers took to process a message, measured while this node is the leader.',
        all.map(({ run }) => run),
      ),
    ];
  }
}
