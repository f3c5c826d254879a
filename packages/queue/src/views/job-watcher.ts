export interface WatchedTopic {
  readonly name: string;
  readonly number: number;
}

/**
 * Receives the outcomes of jobs for metrics, from the entries that this node has proposed. It is
 * called while an entry is applied, so it may read only the time from the queue. `name` is empty
 * for a job without a name.
 */
export interface JobWatcher {
  /** Returns the name of a leased job if the watcher knows it, which saves reading the job. */
  findName(topic: WatchedTopic, sequence: number): string | undefined;
  /** Reports `count` consecutive jobs that were acked or popped. */
  completed(topic: WatchedTopic, name: string, first: number, count: number): void;
  /** Reports a nack, a rejection or the expiry of a started job's lease. */
  failed(topic: WatchedTopic, name: string, sequence: number): void;
  /** Reports a failed run of a step function. */
  stepFailed(topic: WatchedTopic, name: string, sequence: number): void;
  /** Reports that `count` jobs have finished, and that the runs of each took `runMs` in total. */
  timed(topic: WatchedTopic, name: string, runMs: number, count: number): void;
}
