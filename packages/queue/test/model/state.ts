import type { NewChildren } from '../../src/commands/step-update.ts';
import type { BudgetLimits } from '../../src/limits.ts';
import type { JobId } from '../../src/message/job-fields.ts';
import type { NewMessage } from '../../src/message/message.ts';
import type { QueueResult } from '../../src/results/result.ts';
import type { AwaitedRoom } from '../../src/state/jobs/child-rows.ts';
import type { DurableTask } from '../../src/state/jobs/flow-rows.ts';
import type { DurableStep, FlowIdentity, FlowState } from '../../src/views/job-view.ts';
import type { ClientToken, Subscription } from '../../src/views/queue-view.ts';
import type { Schedule } from '../../src/views/schedule-view.ts';
import type { Claim } from './held-keys.ts';
import type { ModelMessage } from './model-message.ts';
import type { ModelOutput } from './output.ts';
import type { ReferenceTopic } from './topic.ts';

/** The complete state of the reference model. */
export interface ReferenceState {
  /** The current log time. */
  at: number;
  /** The cluster version. It stays at 3 until a `raise-version` command, because versions 3 to 5 have the same rules. */
  version: number;
  /** How far log time is ahead of wall-clock time. */
  aheadMs: number;
  /** How far log time has jumped forward since no leases existed. */
  steppedMs: number;
  limits: BudgetLimits;
  /** The work that the current command has done. */
  spent: Spent;
  /** The topics that have pending evictions, and the time since which the evictions have been pending. */
  readonly evicting: Map<ReferenceTopic, number>;
  /** Total time without a leader. */
  gaps: number;
  topicsCreated: number;
  /** The topics in creation order. */
  topics: ReferenceTopic[];
  /** The producers, least recently active first. */
  producers: KnownProducer[];
  readonly producersMax: number;
  /** The idempotent requests, oldest first. */
  requests: KnownRequest[];
  secret: Buffer | undefined;
  /**
   * The times of timer entries left over from deleted topics. Each entry still triggers an `advance` command, which
   * discards the entry.
   */
  leftovers: Leftover[];
  /** The client tokens in creation order. */
  tokens: ClientToken[];
  /** The `order` of the newest token, or 0 if there are no tokens. */
  lastOrder: number;
  tokensRequired: boolean;
  /** The subscriptions, oldest first. */
  subscriptions: Subscription[];
  readonly schedules: Map<string, KnownSchedule>;
  flowsCreated: number;
  /** The flows by number, oldest first. */
  readonly flows: Map<number, ModelFlow>;
  /** The pending work on flows, in the order in which it runs. */
  flowTasks: QueuedTask[];
  /** The flows with postponed tasks, newest turn first. The turn without a flow is that of the scans. */
  flowTurns: { readonly flow: ModelFlow | undefined; readonly taken: number }[];
  /** The flows of the holders that the `search` task will examine, if one is queued. */
  suspects?: Set<ModelFlow> | undefined;
  /** Set with `countedJobData`. */
  counting?: {
    /** The time at which the feature took effect. */
    readonly after: number;
    /** The flows up to this number have not been measured yet. */
    uncountedThrough: number;
    /** The flows whose jobs were already in a history when they were measured. */
    readonly earlier: Set<ModelFlow>;
  };
}

interface Spent {
  steps: number;
  /** The bytes that count with `chargedCopies`, and the messages that they include, as `<topic number>-<sequence>`. */
  chargedBytes: number;
  readonly charged: Set<string>;
  /** The bytes that count without `chargedCopies`. */
  bytes: number;
  deadBytes: number;
  followUpCopies: number;
  /** The part of `chargedBytes` that went to copies which subscribers could not accept. */
  overflowBytes: number;
  /** The copies of dead letters, which are added when the command ends. */
  readonly deadCopies: { readonly to: ReferenceTopic; readonly message: NewMessage }[];
}

export const nothingSpent = (): Spent => ({
  steps: 0,
  chargedBytes: 0,
  charged: new Set(),
  bytes: 0,
  deadBytes: 0,
  followUpCopies: 0,
  overflowBytes: 0,
  deadCopies: [],
});

export interface ModelFlow {
  readonly number: number;
  readonly createdAt: number;
  finishedAt?: number | undefined;
  retentionMs: number;
  /** The topics that the flow was published to. */
  readonly topics: Set<string>;
  readonly steps: ModelStep[];
  readonly name: string;
  readonly identity: FlowIdentity | undefined;
  readonly reservedUntil: number;
  /** Set once a step has failed with `flowOutcomes`. A fault is a failure that no cancel or dependency has caused. */
  failures?: { cancelled: number; faults: number };
  /** Whether a `runAnyway` step waits for indirect dependencies. */
  holdsSteps?: boolean;
  /** Set once the children of a completed job have been cancelled. */
  cancelsChildren?: boolean;
  readonly job?: ModelJob;
  output?: ModelOutput;
  /** The claims of the job's ancestors, outermost first, and then its own. */
  claims?: readonly Claim[] | undefined;
}

export interface ModelQueue {
  readonly name: string;
  /** The payloads that no wait has taken, oldest first. */
  readonly unread: Buffer[];
  latestWait?: DurableModelStep;
}

export interface ModelHome {
  readonly first: string;
  readonly latest: string;
  /** The number of each topic that has stopped being the latest, in that order. */
  readonly left: readonly number[];
}

/** The durable job that owns a flow. */
interface ModelJob {
  state: FlowState;
  lastOrder: number;
  isSuspended: boolean;
  /** Set while the job is suspended until a topic has room. */
  room?: AwaitedRoom | undefined;
  isRetained: boolean;
  generation?: number;
  /** Whether the job has called a child with `wideCalls`. */
  countsChildren?: true;
  /** The first and the latest topic that have held the job as their own, once it has changed topics. */
  home?: ModelHome;
  /** The steps in the order in which they were first recorded. A claim counts as the first record of a signal. */
  calls: DurableModelStep[];
  readonly queues: ModelQueue[];
  /** Number of signals ever appended. */
  appended?: number;
  /** The dedup IDs of the appended signals, oldest first. */
  readonly signalIds: { readonly name: string; readonly dedupId: string }[];
  /** The steps that a redrive with `fromStep` has yet to forget. */
  forgetting?: ReadonlySet<ModelStep> | undefined;
  /** The message that a `resume-job` command has leased last, and the number of that delivery. */
  resumed?: { readonly held: ModelMessage; readonly delivery: number };
}

export interface ModelStep {
  readonly flow: ModelFlow;
  readonly name: string;
  readonly after: readonly number[];
  readonly runAnyway: boolean;
  /** The positions of the dependencies that the step still waits for. */
  readonly awaited: Set<number>;
  /** The step's latest message and its topic, which may have been deleted. A step without a message has its job's. */
  held: ModelMessage;
  topic: ReferenceTopic;
  status: 'live' | 'completed' | 'dead' | 'removed';
  /** Whether the step has ever failed. */
  hasFailed: boolean;
  /** Whether the step is dead only because a dependency failed. */
  isSkipped: boolean;
  reason?: string | undefined;
  result?: Buffer | undefined;
  resultDropped?: true;
  /** For a closed wait, the steps that were recorded before it was closed. */
  closedAfter?: Set<ModelStep> | undefined;
  /** The signal queue that the step waits on. */
  queue?: string | undefined;
  original?: JobId | undefined;
  /** For a call that published nothing, the sequence of the message that has its dedup ID. */
  duplicateOf?: number;
  /** Whether the step was cancelled while it was live. */
  wasCancelled?: boolean;
  /** Set if the step only fills its position. */
  isForgotten?: true;
  /** The later payloads of a signal, oldest first. */
  spares?: Buffer[];
  /** What a wait for a signal asks for. */
  description?: string;
  durable?: DurableModelStep['durable'];
  call?: ModelCall | undefined;
  /** The `calls` step that the step is a child of. */
  readonly parent?: CallStep;
  /** Whether the child waits until its key admits it. */
  awaitsKey?: boolean;
}

/** The children of a `calls` step. */
export interface ModelCall {
  readonly topic: string;
  readonly total: number;
  readonly settle: boolean;
  digests: NewChildren['digests'];
  readonly children: ModelStep[];
  /** The dead children, in the order in which they died. */
  dead: ModelStep[];
  /** The reasons of the children that were dead when a step with `settle` last finished. */
  settled: Map<ModelStep, string>;
  /** The reason that each child had when it last left such a `settled`, which counts toward the size of the job. */
  readonly keptReasons: Map<ModelStep, string>;
  /** When a child was last redriven, or 0. */
  redrivenAt: number;
  hasEscaped: boolean;
  /** Whether the handler's latest report was about an error of its own. */
  isExcused?: boolean;
  /** Whether the step has children to publish, and none that are unfinished. */
  needsHandler: boolean;
  isAdmitting: boolean;
  /** The index at which the search for a child that waits for its key continues. */
  awaitingFrom: number;
  firstRemoved?: ModelStep | undefined;
}

export interface CallStep extends DurableModelStep {
  call: ModelCall;
}

/** A step of a durable job. The model has no revisions, because only their order is specified. */
export interface DurableModelStep extends ModelStep {
  durable: { -readonly [Name in keyof Omit<DurableStep, 'revision'>]: DurableStep[Name] };
}

/** Work on flows that costs one step of the budget. */
export type FlowTask = { readonly at: number } & (
  | {
      /** Notifies a step that the dependency at `position` has completed or, with `failure`, has failed. */
      readonly kind: 'notify';
      readonly dependent: ModelStep;
      readonly position: number;
      readonly failure: string | undefined;
    }
  /** Deletes one step of a flow. The first of these tasks hides the flow. */
  | { readonly kind: 'delete'; readonly flow: ModelFlow }
  /** Starts the held steps of a flow. Unlike the other tasks, it costs one step for each step of the flow. */
  | { readonly kind: 'release'; readonly flow: ModelFlow }
  | { readonly kind: DurableTask['kind']; readonly step: ModelStep }
  /** Continues the search for the steps of deleted topics. */
  | { readonly kind: 'scan'; readonly flow: number; readonly position: number }
);

/** The tasks that share their `work` are postponed together, if they do not all finish in their first turn. */
export type QueuedTask = FlowTask & { readonly work: { isPostponed: boolean } };

export interface KnownSchedule {
  schedule: Schedule;
  message: NewMessage;
}

export interface Leftover {
  readonly topicNumber: number;
  readonly at: number;
  /** Whether `at` is a wall-clock time instead of a log time. */
  readonly byClock: boolean;
}

export interface KnownProducer {
  readonly topicNumber: number;
  readonly id: string;
  readonly epoch: number;
  readonly sequence: number;
  /** The results of the most recent publishes, oldest first. */
  readonly results: readonly PublishResult[];
}

export interface PublishResult {
  readonly firstSequence: number;
  readonly count: number;
}

/** A command that was applied under an idempotency key, and its result. */
interface KnownRequest {
  readonly key: string;
  readonly command: string;
  readonly request: string | undefined;
  /** Whether the key competes with those of publishes and workers instead of those of other calls. */
  readonly isTraffic: boolean;
  /** The result, or `undefined` if it was dropped to free space. */
  result: QueueResult | undefined;
  /** The size that counts toward `BudgetLimits.resultBytes`. */
  bytes: number;
  readonly at: number;
}
