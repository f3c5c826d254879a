import type { FlowStep } from './job-view.ts';

interface StepId {
  readonly flow: number;
  readonly position: number;
}

/** A dead letter, with the step that it is in another job or flow, and the flow of its own steps. */
export interface SearchedJob {
  readonly step: StepId | undefined;
  readonly ownFlow: number | undefined;
}

/**
 * A `child` has had its failure answered by an ancestor, and a redrive of a `parent` would repeat
 * such a child. An `unfinished` search continues at its `path`.
 */
export type AnswerVerdict =
  | { readonly kind: 'child' | 'parent' | 'none' }
  | { readonly kind: 'unfinished'; readonly path: readonly StepId[] };

/** The answered calls of a job. */
export interface FlowAnswers {
  /** Changes whenever the other fields can. */
  readonly version: string;
  /** The answered calls and their siblings. */
  readonly positions: ReadonlySet<number>;
  /** Whether an answered failure has escaped from the handler, and its child is still dead. */
  readonly hasEscaped: boolean;
  /** Whether a redrive of the job would repeat a child of one of the `positions`. */
  readonly takesAlong: boolean;
}

/** Lets the children of a job share one read of its steps. The key is the job's flow. */
export type AnswerCache = Map<number, FlowAnswers>;

/** The jobs that a command or a request selects. */
export type JobScope =
  | { readonly kind: 'cluster' }
  /** `removesJobs` says whether the selected jobs leave the topic. */
  | { readonly kind: 'topic'; readonly topic: string; readonly removesJobs: boolean }
  | { readonly kind: 'flow'; readonly flow: number }
  | { readonly kind: 'jobs'; readonly topic: string; readonly sequences: readonly number[] };

/** Shows how jobs depend on each other, so that a caller can predict what a change takes with it. Each read is bounded. */
export interface RelationsView {
  /** Whether some flows have work that continues in the background. */
  readonly hasBacklog: boolean;
  /** Returns whether earlier changes have reached the children and dependents in `scope`. */
  isSettled(scope: JobScope): boolean;
  /** Returns whether the entries from a log time on may have caused cancellations that are unfinished. */
  isCancellingSince(at: number): boolean;
  /** Returns whether a topic has ever held a flow step or a durable job. */
  hasSteps(topic: string): boolean;
  /**
   * Returns whether the job that owns `flow` has changed topics, and the handler of its current
   * topic has recorded none of its calls. `publishedAt` is that of the job's current message.
   */
  hasStepsElsewhere(flow: number, topic: string, publishedAt: number): boolean;
  /** Finds out whether the redrive of a dead letter would undo a handler's answer to a failure. */
  searchAnswers(job: SearchedJob, cache: AnswerCache, path?: readonly StepId[]): AnswerVerdict;
  /** Returns `undefined` after the last step of a flow. */
  step(id: StepId): RelatedStep | undefined;
}

export interface RelatedStep extends StepId, Pick<FlowStep, 'topic' | 'topicNumber' | 'sequence'> {
  /** `skipped` is a dead letter that failed only because of a dependency or a child. */
  readonly status: 'live' | 'completed' | 'dead' | 'skipped' | 'removed';
  /**
   * The position that follows in a walk over the flow, which includes the children of each `calls` step that has open
   * ones. The position after the last child has no step, and the walk then continues after the `calls` step.
   */
  readonly nextPosition: number;
  /** Whether the step has ever finished, even if it has been redriven since. */
  readonly hasFinished: boolean;
  /** Whether the step is a live message or a dead letter. */
  readonly isStored: boolean;
  /** Whether the step is a child of the durable job at position 0. */
  readonly isChild: boolean;
  /** Whether the step is a dead child whose failure the parent has not caught. */
  readonly isDeadChild: boolean;
  /** Whether the step is a call whose children can still change what the handler receives. */
  readonly needsChildren: boolean;
  /** Whether the step is a call that fails in every run, because one of its children was removed. */
  readonly hasLostChild: boolean;
  /** Whether the step waits for a dependency, and becomes a dead letter if that dependency fails. */
  readonly needsDependency: boolean;
  /** Whether the step is waiting, and can become ready if a child or a dependency fails. */
  readonly mayWake: boolean;
  readonly dependents: readonly number[];
  /** The flow with the step's own durable steps. */
  readonly ownFlow: number | undefined;
}
