import type { JobWatcher } from '@rrmq/queue/internal';
import type { History } from './history.ts';
import type { JobNames } from './job-names.ts';
import type { Timings } from './timings.ts';
import type { Workers } from './workers.ts';

interface JobMetricsParts {
  readonly workers: Workers;
  readonly history: History;
  readonly timings: Timings;
  readonly jobNames: JobNames;
}

/** Returns the watcher that passes the outcomes of jobs to the metrics and to the history. */
export function createJobWatcher(parts: JobMetricsParts): JobWatcher {
  const { workers, history, timings, jobNames } = parts;
  return {
    findName: (topic, sequence) => workers.findName(topic, sequence),
    completed: (topic, name, first, count) => jobNames.complete(topic, name, first, count),
    failed: (topic, name, sequence) => jobNames.fail(topic, name, 'failed', sequence),
    stepFailed(topic, name, sequence) {
      timings.of(topic.name).failedSteps += 1;
      jobNames.fail(topic, name, 'failedSteps', sequence);
    },
    timed(topic, name, runMs, count) {
      timings.of(topic.name).run.add(runMs / 1000, count);
      history.addTime(topic.number, 'run', runMs * count, count);
      jobNames.addTime(topic, name, runMs, count);
    },
  };
}
