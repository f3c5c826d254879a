import type { JobId } from '../message/job-fields.ts';
import type { Attributes, MessageState } from '../message/message.ts';

/** How a completed message was processed. Times are log times, in ms since the Unix epoch. */
export interface Completion {
  readonly at: number;
  /** When the successful attempt started. */
  readonly startedAt: number;
  readonly worker: string | undefined;
  /** The result as JSON text. */
  readonly result: Buffer | undefined;
}

/** Why a message was removed without completing. */
export type Removal = 'cancelled' | 'purged' | 'evicted' | 'expired' | 'topic-deleted';

/** A flow with everything that is needed to show it. */
export interface FlowSnapshot {
  readonly flow: Flow;
  readonly steps: readonly FlowStep[];
  /** See `FlowsView.topicsOf`. */
  readonly topics: readonly string[];
}

/** Read-only access to the flows. Finish using an iterable before another entry is applied. */
export interface FlowsView {
  /** Number of flows in each state. */
  readonly counts: Readonly<Record<FlowState, number>>;
  find(flow: number): Flow | undefined;
  snapshot(flow: number): FlowSnapshot | undefined;
  /** Returns a flow that was deleted within the last minute, shortly after it finished, if this node remembers it. */
  recent(flow: number): FlowSnapshot | undefined;
  /** Returns the flows whose number is less than `flow`, newest first. Pass `Infinity` to start at the newest. */
  before(flow: number): Iterable<Flow>;
  /** Returns the published flows below `before` that have a key or a dedup ID, newest first. */
  findBy(field: 'key' | 'dedupId', value: string, before?: number): Iterable<Flow>;
  /** Returns the distinct topics that the flow was published to. */
  topicsOf(flow: number): readonly string[];
  /**
   * Returns the positions of a flow's steps in ascending order. Forgotten steps leave gaps. With `afterRevision`, returns
   * only the durable steps that have changed since. A few recent changes are found without reading the other steps.
   */
  positions(flow: number, afterRevision?: number): number[];
  /**
   * Returns the positions of the steps that a redrive into `topic` would forget, starting with the step called `name`.
   * Returns `undefined` if the job has no such step.
   */
  forgottenBy(flow: number, topic: string, name: string): number[] | undefined;
  /** Returns a step by its zero-based position in the flow. */
  step(flow: number, position: number): FlowStep | undefined;
  /** Returns the position of the `calls` step that the handler of `topic` knows as `name`. */
  findCall(flow: number, topic: string, name: string): number | undefined;
  /** Returns a child of the `calls` step at `position` as the handler gets it. */
  child(flow: number, position: number, index: number): Child | undefined;
  /** Returns the digests of all children of the `calls` step at `position`, in order. */
  childDigests(flow: number, position: number): Buffer | undefined;
  /** Returns the result of a completed step as JSON text. */
  result(flow: number, position: number): Buffer | undefined;
  /** Returns the description of the `signal` step with this name, as JSON text. */
  description(flow: number, name: string): string | undefined;
  /** Returns the signal queues of a job that are not empty. */
  unreadSignals(flow: number): { readonly name: string; readonly count: number }[];
}

/** A flow is `running` until every step has finished. Redriving a step makes a `failed` flow run again. */
export type FlowState = 'running' | 'completed' | 'failed' | 'cancelled';

export interface Flow {
  /** Unique flow number, assigned in publish order starting at 1. */
  readonly number: number;
  /** The name that the flow was given, the topic of its durable job, or else the name of its last step. */
  readonly name: string;
  readonly state: FlowState;
  readonly createdAt: number;
  /** When the last step finished, or `undefined` while the flow is running. */
  readonly finishedAt: number | undefined;
  /** Number of steps, excluding forgotten ones. See `FlowsView.positions`. */
  readonly size: number;
  readonly completed: number;
  /** Number of steps that are dead letters or were removed without completing, except for the cancelled ones. */
  readonly failed: number;
  /** Number of cancelled steps. It is omitted if there are none. */
  readonly cancelled?: number;
  readonly identity?: FlowIdentity;
  /** Set if the flow holds the steps of a durable job. It is the highest `DurableStep.order` so far. */
  readonly lastOrder?: number;
  /** The highest `DurableStep.revision` so far. It is omitted while it is 0. */
  readonly revision?: number;
  /** Set if the flow holds the output of its job. */
  readonly hasOutput?: true;
  /** Number of redrives from a step with `stepGenerations`. It is omitted while it is 0. */
  readonly generation?: number;
  /** The topic in which the job's own steps match. It is set once the job has changed topics with `portableSteps`. */
  readonly homeTopic?: string;
  /** The numbers of up to `OUTPUT_TOPICS_MAX` topics that the job has left as its `homeTopic`, oldest first. */
  readonly formerHomes?: readonly number[];
  /** Set once a durable job has recorded a `call` or a `calls` step with `wideCalls`. */
  readonly children?: ChildCounts & LeftOut;
  /** Set while the job is suspended until one of these topics has room for its children. */
  readonly awaitedTopics?: readonly string[];
}

interface LeftOut {
  /** Number of children that were not published, because their step was closed. It is omitted while it is 0. */
  readonly leftOut?: number;
}

/** Counts the children of all steps of a job. */
export interface ChildCounts {
  /** Number of children, including those that are not published yet. */
  readonly total: number;
  readonly completed: number;
  /** Number of children that are dead letters or were removed without completing. */
  readonly failed: number;
  /** Number of the children of `calls` steps that are live or dead. */
  readonly open: number;
}

/** Two digests of all children of a `calls` step. Only workers compute and interpret them. */
export interface CallDigests {
  /** Changes with the order of the children. */
  readonly ordered: string;
  readonly unordered: string;
}

/** Describes the children of one `calls` step. */
export interface CallChildren extends Omit<ChildCounts, 'open'>, LeftOut {
  readonly topic: string;
  readonly published: number;
  readonly settle?: true;
  readonly digests?: CallDigests;
  /** The child that the step has failed with. The step then has the message and the reason of that child. */
  readonly failedIndex?: number;
  /** Set if a child was redriven after the outcome of the step had become final. */
  readonly redrivenLater?: true;
}

export interface Child extends FlowStep {
  /** The result of a completed child as JSON text. */
  readonly result: Buffer | undefined;
  /** The state of a child that has changed since the handler received it as dead. */
  readonly currentState?: FlowStep['state'];
}

/** What a flow can be found by. The flow of a durable job has the values of the job's message. */
export interface FlowIdentity {
  readonly name?: string;
  readonly key?: string;
  readonly dedupId?: string;
  readonly attributes?: Attributes;
}

/** The index of each kind is stored on disk. The step at position 0 is the `job` itself. */
export const STEP_KINDS = ['job', 'run', 'call', 'signal', 'sleep', 'calls'] as const;
export type StepKind = (typeof STEP_KINDS)[number];

/** The states of a durable step. See `docs/internals/queue-rules.md#step-phases`. The index of each is stored on disk. */
export const STEP_PHASES = [
  'pending',
  'running',
  'retrying',
  'due',
  'kept',
  'completed',
  'timed-out',
  'failed',
  'exhausted',
  'caught',
] as const;
export type StepPhase = (typeof STEP_PHASES)[number];

/** How a call differs from an earlier run of its handler. The index of each is stored on disk. */
export const STEP_DIFFERENCES = ['added', 'removed', 'moved'] as const;
export type StepDifference = (typeof STEP_DIFFERENCES)[number];

/** A failed run of a function, or a signal that the handler found invalid. */
export interface StepAttempt {
  readonly startedAt: number;
  readonly finishedAt: number;
  readonly reason: string;
}

/** A place among the calls and results of a handler. Only workers interpret these numbers. */
export interface StepRank {
  readonly call: number;
  /** It lasts only as long as the step's `order`. */
  readonly result?: number;
}

export const STEP_GUARDS = ['added', 'removed'] as const;
export type StepGuard = (typeof STEP_GUARDS)[number];

/** The fields that only the steps of a durable job have. Times are log times. */
export interface DurableStep {
  readonly kind: StepKind;
  readonly phase: StepPhase;
  readonly startedAt: number;
  readonly finishedAt: number | undefined;
  /** The position of the step in the order of finishing, starting at 1. It is 0 while the step is unfinished. */
  readonly order: number;
  /** When a sleep or a backoff ends, or a wait for a signal times out. */
  readonly until: number | undefined;
  /** The error that the handler has reported, as JSON text. */
  readonly error: string | undefined;
  /** The job's revision at the last change of the step. It is omitted if the step last changed without `stepProtocol`. */
  readonly revision?: number;
  /** The highest `order` that the handler had received when it first made this call. */
  readonly after?: number;
  /** The name of the step whose function made this call. */
  readonly within?: string;
  /** Set if the handler first made this call while it had yet to repeat calls of an earlier run. */
  readonly behind?: true;
  /** A mark that releases up to 0.2.0 have stored. No rule and no SDK reads it. */
  readonly strict?: true;
  /** Set if the handler has guarded this call as added, or has skipped it as removed. */
  readonly guarded?: StepGuard;
  /** The latest place that a worker has given the step. */
  readonly rank?: StepRank;
  /** The latest error that the handler has thrown outside a step after it had made this call. */
  readonly thrownAfter?: string;
  /** The size of a wait's description, which has its own row so that reading all steps stays cheap. */
  readonly descriptionBytes?: number;
  /** Set once the handler has made another call or completed after a child's failure that is not `caught`. */
  readonly answered?: true;
  /** The latest difference that a worker has reported. */
  readonly difference?: StepDifference;
  /** The `Flow.generation` at which the step was first recorded. */
  readonly generation?: number;
  /** The largest share of a limit that the job had used when the step got its order, from 1 to 100. */
  readonly usagePercent?: number | undefined;
  /** Set if a worker has ended a sleep or a wait for a signal early. */
  readonly closed?: true;
  /** Set if a resumed handler may never ask for this step. */
  readonly optional?: true;
  /** The topic in which the step matches. */
  readonly recordedIn?: string;
  /** The latest failure of a function. */
  readonly failedIn?: StepFailure;
  /** The latest `STEP_ATTEMPTS_MAX` failed runs or invalid signals, oldest first. */
  readonly attempts?: readonly StepAttempt[];
}

/** Identifies the message that the job had when a function failed. A redrive or a move gives the job a new message. */
export interface StepFailure extends JobId {
  /** The job's failure count plus 1. */
  readonly attempt: number;
  /** Number of failed runs of the function in this message. */
  readonly failures: number;
}

export interface FlowStep {
  readonly name: string;
  /** The topic, topic number and sequence of the step's message. They change when the step is redriven. */
  readonly topic: string;
  readonly topicNumber: number;
  readonly sequence: number;
  /** The ID that the step was published with, if it has been redriven or moved since. */
  readonly original?: JobId;
  readonly durable?: DurableStep;
  /** Set for a `calls` step. It changes without a new revision. */
  readonly children?: CallChildren;
  /** The queue from which a wait takes its signal. */
  readonly queue?: string | undefined;
  /** A durable step without a message is `waiting`, `completed` or, if it failed, `removed`. It has the job's topic. See also `CallChildren.failedIndex`. */
  readonly state: MessageState | 'removed';
  /** The positions of the step's dependencies. */
  readonly after: readonly number[];
  readonly runAnyway: boolean;
  /** Why the step is dead or removed. */
  readonly reason: string | undefined;
  /** The size of the step's result, if it exceeds `RESULT_BYTES_MAX`. */
  readonly largeResultBytes?: number | undefined;
  /** Set if a child has completed with a result that exceeded `JOB_RESULTS_BYTES_MAX` or `CHILD_RESULTS_BYTES_MAX`. */
  readonly resultDropped?: true | undefined;
  /** The progress of a live or dead step as JSON text. */
  readonly progress: Buffer | undefined;
}

/**
 * Receives the events that end a wait for a job. The methods are called while a command is being applied, so they must
 * only record the event.
 */
export interface OutcomeWatcher {
  /** Called when a message is acked, dead-lettered, moved or removed. */
  message(topicNumber: number, sequence: number): void;
  /** Called when a watched message changes in any other way. A flow has the topic number 0 and its number as the sequence. */
  changed?(topicNumber: number, sequence: number): void;
  /** Returns whether a request watches a message or a flow. Without `sequence`, any message of the topic counts. */
  isWatched?(topicNumber: number, sequence?: number): boolean;
  /** Called when the output in a flow may have grown. */
  output?(flow: number): void;
  /** Called when a flow stops running. */
  flow(flow: number): void;
  /** Called when any message or flow may have changed, because a topic was deleted or a snapshot was installed. */
  all(): void;
}
