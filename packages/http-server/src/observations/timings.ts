import type { QueueView } from '@rrmq/queue';
import { Durations, counter, histogram } from '../metrics/exposition.ts';
import { LABELS_MAX, OTHERS, canBeLabel } from '../metrics/topic-sums.ts';

/** Upper bounds of the buckets, in seconds. The buckets cover everything from an idle consumer to an hour's backlog. */
export const TIMING_BOUNDS = [0.005, 0.025, 0.1, 0.25, 1, 2.5, 10, 30, 120, 600, 3600];

interface TopicTimings {
  readonly topic: string;
  readonly wait: Durations;
  readonly run: Durations;
  failedSteps: number;
}

const newTimings = (topic: string): TopicTimings => ({
  topic,
  failedSteps: 0,
  wait: new Durations(TIMING_BOUNDS, { topic }),
  run: new Durations(TIMING_BOUNDS, { topic }),
});

/** The wait times, run times and failed steps that the leader measures, under a bounded number of `topic` labels. */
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

  /** Formats the metrics, and frees the labels of deleted topics. `isVisible` selects the labels. */
  metrics(queue: Pick<QueueView, 'has'>, isVisible: (label: string) => boolean): string[] {
    for (const topic of this.#topics.keys()) if (!queue.has(topic)) this.#topics.delete(topic);
    const all = [...this.#topics].flatMap(([topic, timings]) => (isVisible(topic) ? timings : []));
    if (this.#others !== undefined && isVisible(OTHERS)) all.push(this.#others);
    return [
      counter(
        'rrmq_topic_failed_steps_total',
        'Failed runs of step functions while this node was the leader, including those that were retried or caught.',
        all.map(({ topic, failedSteps }) => ({ labels: { topic }, value: failedSteps })),
      ),
      histogram(
        'rrmq_topic_wait_seconds',
        'Time from becoming ready to the first delivery, measured while this node is the leader.',
        all.map(({ wait }) => wait),
      ),
      histogram(
        'rrmq_topic_run_seconds',
        'Total time of all runs of each job that finished while this node was the leader.',
        all.map(({ run }) => run),
      ),
    ];
  }
}
