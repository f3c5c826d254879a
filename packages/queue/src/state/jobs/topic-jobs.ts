import { BOOLEAN, U64, struct } from '../../bytes/layout.ts';

/**
 * The job counters of a topic. A topic gets them when it first uses a job feature, and the job rules run only for topics
 * that have them.
 */
export interface TopicJobs {
  /** Number of messages that wait for their dependencies. They are stored among the delayed messages. */
  waiting: number;
  /** Whether the topic has ever held a step of a flow. */
  hasSteps: boolean;
  /** Number of `attempt` rows. */
  attempts: number;
  /** Number of completed messages that are retained. */
  completed: number;
  /** Total size of their bodies and results. */
  completedBytes: number;
  /** Completion time of the oldest retained message, or 0 if there is none. */
  oldestAt: number;
  /** The numbers of the oldest page of completed messages, and of the page that receives the next one. */
  firstPage: number;
  lastPage: number;
  /** Number of `completed` rows. */
  pages: number;
  /** Number of `completedIndex` rows. */
  blocks: number;
  /** Number of completed messages that purges have removed. */
  purged: number;
}

export const TOPIC_JOBS = struct<TopicJobs>({
  waiting: U64,
  hasSteps: BOOLEAN,
  attempts: U64,
  completed: U64,
  completedBytes: U64,
  oldestAt: U64,
  firstPage: U64,
  lastPage: U64,
  pages: U64,
  blocks: U64,
  purged: U64,
});

/** The parts of a topic that the job tables use. */
export interface JobsOwner {
  readonly slot: number;
  jobs: TopicJobs | undefined;
}

/** Returns the job counters of a topic, and creates them on first use. The caller must mark the topic as dirty. */
export const ensureJobCounters = (topic: JobsOwner): TopicJobs =>
  (topic.jobs ??= {
    waiting: 0,
    hasSteps: false,
    attempts: 0,
    completed: 0,
    completedBytes: 0,
    oldestAt: 0,
    firstPage: 1,
    lastPage: 1,
    pages: 0,
    blocks: 0,
    purged: 0,
  });
