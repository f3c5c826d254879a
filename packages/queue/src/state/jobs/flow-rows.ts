// The stored formats of flows. All rows of all flows share one slot, which belongs to no topic.
import type { ByteReader } from '../../bytes/byte-reader.ts';
import { encode } from '../../bytes/byte-writer.ts';
import {
  BOOLEAN,
  type Layout,
  REST,
  TEXT,
  U32,
  U64,
  U64_OR_NONE,
  extended,
  flagged,
  listOf,
  maybe,
  oneOf,
  optional,
  struct,
  u32Within,
  u64From,
  u64Within,
  where,
} from '../../bytes/layout.ts';
import {
  FLOW_RETENTION_MS_MAX,
  JOB_STEPS_MAX,
  KEY_CLAIMS_MAX,
  OUTPUT_TOPICS_MAX,
  RECENT_CHANGES_MAX,
} from '../../limits.ts';
import { ATTRIBUTES } from '../../message/attributes.ts';
import { JOB_ID, SHORT_NAME, STEP_NAME, STEP_POSITION } from '../../message/job-fields.ts';
import { TOPIC_NAME } from '../../settings/topic-settings.ts';
import type {
  CallDigests,
  Flow,
  FlowIdentity,
  FlowState,
  FlowStep,
  StepPhase,
} from '../../views/job-view.ts';
import { LARGE_RESULT, RESULT } from './attempts.ts';
import {
  AWAITED_ROOM,
  type AwaitedRoom,
  CALL_ROW,
  CHILD_COUNTS,
  CHILD_DIGESTS,
  CHILD_PARTS,
  type CallRow,
  type ChildParts,
  STORED_CALL_DIGESTS,
} from './child-rows.ts';
import { DURABLE_ROW, type DurableRow, INBOX, SPARES, WAIT_DESCRIPTION } from './durable-rows.ts';
import { FLOW_SIZE } from './job-data.ts';
import { CHECKED_HEAD, CHECKED_PAGE, STEP_OUTPUT, type StepOutput } from './output-rows.ts';
import { SEARCH_PASS, SEARCH_PATH, SUSPECT } from './search-rows.ts';

/** The counters of all flows, which are part of the meta record. */
export interface FlowsRecord extends Record<FlowState, number> {
  /** The slot of the rows, or 0 before the first flow. */
  slot: number;
  /** Number of flows ever published. */
  created: number;
  /** Number of tasks ever queued. */
  queued: number;
  /** Number of rows in the slot. */
  rows: number;
}

export const NO_FLOWS: Readonly<FlowsRecord> = {
  slot: 0,
  created: 0,
  queued: 0,
  rows: 0,
  running: 0,
  completed: 0,
  failed: 0,
  cancelled: 0,
};

export const FLOWS = struct<Omit<FlowsRecord, 'cancelled'>>({
  slot: U64,
  created: U64,
  queued: U64,
  rows: U64,
  running: U64,
  completed: U64,
  failed: U64,
});

/** A `flow` row is keyed by this value minus the flow number, so that a scan finds the newest flow first. */
export const FLOW_NUMBER_END = 2 ** 52;

interface FlowCounts extends Pick<
  Flow,
  'name' | 'createdAt' | 'finishedAt' | 'size' | 'completed'
> {
  /** Number of steps that are dead letters or were removed without completing, including the cancelled ones. */
  readonly failed: number;
  /** Number of steps whose message is live or dead. All open children of `calls` steps together count as one more. */
  readonly open: number;
  /** How long the flow is kept once no step is open. */
  readonly retentionMs: number;
}

/** What a flow tracks once one of its steps has failed or was cancelled. */
export interface FlowFailures {
  readonly cancelled: number;
  /** Number of steps that failed by themselves, as opposed to being cancelled or failing because of a dependency. */
  readonly faults: number;
  /** Whether a `runAnyway` step waits for indirect dependencies, and whether a `release` task is queued to check them. */
  readonly hold: 'none' | 'held' | 'queued';
}

/** Identifies a queued task, so that it can be deleted before it is due. */
export interface TaskId {
  readonly at: number;
  readonly number: number;
}

/** The state of the durable job that a flow belongs to. */
export interface FlowJob {
  /** The flow has the state of its job, regardless of the other steps. */
  readonly state: FlowState;
  readonly lastOrder: number;
  /** Number of children that are dead letters, and whose failure the job has not caught. */
  readonly deadChildren: number;
  readonly isSuspended: boolean;
  /** The task that resumes the suspended job. */
  readonly wake: TaskId | undefined;
  /** Whether the job is in the history of its topic. It then counts as open, so its steps last as long as it does. */
  readonly isRetained: boolean;
}

/** Counts the durable steps whose phase does not follow from the other counters of their flow. */
export interface PhaseCounts {
  /** Number of `running` and `due` steps. They are live, but only the job's handler can finish them. */
  readonly runnable: number;
  readonly kept: number;
  /** Number of forgotten steps, which `size` and `failed` include. */
  readonly forgotten: number;
}

export const NO_PHASES: PhaseCounts = { runnable: 0, kept: 0, forgotten: 0 };

/** Identifies the first step that a redrive forgets. `revision` is its `firstRevision`, or 0 if it has none. */
export interface RerunPoint {
  readonly revision: number;
  readonly position: number;
}

/** Returns the number of steps that a live durable job waits for. */
export const pendingStepsOf = ({ size, completed, failed, phases }: FlowRow): number =>
  size - completed - failed - (phases?.runnable ?? 0) - 1;

/** Returns the number of steps that count toward `JOB_STEPS_MAX`. */
export const countJobSteps = (flow: FlowRow | undefined): number =>
  flow === undefined ? 0 : flow.size - (flow.phases?.forgotten ?? 0) - 1;

/** Allows the job that owns `flow` to hold a key. Its descendants inherit the claim, so that the key can recognize them. */
export interface KeyClaim {
  readonly flow: number;
  readonly topicNumber: number;
  readonly key: string;
}

const KEY_CLAIM = struct<KeyClaim>({ flow: u64From(1), topicNumber: u64From(1), key: SHORT_NAME });

/** Says where the steps of a job's own handler match, as opposed to those of a dead-letter topic's handler. */
export interface JobHome {
  /** The latest topic that has held the job as its own. */
  readonly topic: string;
  /** The `recordedIn` with which those steps are stored. It never changes, so a move rewrites no step. */
  readonly storedAs: string;
  /** See `Flow.formerHomes`. */
  readonly former: readonly number[];
}

interface FlowParts extends Pick<Flow, 'generation' | 'children'> {
  /** Set once a durable job has changed topics. Until then, each step matches in the topic that it is stored with. */
  readonly home?: JobHome;
  /** The numbers of the latest topics whose handlers have recorded calls since the job got a `home`. */
  readonly calledIn?: readonly number[];
  /** Set if the flow has a `StepPart.output` row. */
  readonly hasOutput?: true;
  /** Set if the flow has a `StepPart.inbox` row. */
  readonly hasInbox?: true;
  /** Set if the job has counted its children from the start, so that it has none unless `children` is set. */
  readonly countsAllChildren?: true;
  /** Set once the cancellation of the children of a completed job has begun. */
  readonly cancelsChildren?: true;
  /** Number of the job's `deadChildren` that are `isUnrelatedCall`. It is absent while it is 0. */
  readonly unrelatedCalls?: number | undefined;
  /** Number of children that closed `calls` steps have not published. It is omitted while it is 0. */
  readonly leftOutChildren?: number | undefined;
  /** Set while the job is suspended with children that their topics have refused. */
  readonly awaitedRoom?: AwaitedRoom | undefined;
  readonly job?: FlowJob;
  /** Set if the flow has a `StepPart.identity` row. Its dedup ID is reserved at least until this time. */
  readonly reservedUntil?: number;
  readonly failures?: FlowFailures | undefined;
  /** The job's revision, and the position of the step that each of the latest revisions changed, oldest first. */
  readonly revisions?: { readonly last: number; readonly recent: Positions };
  readonly phases?: PhaseCounts;
  /** The delivery that the latest `resume-job` command started for the job's current message. */
  readonly resumedDelivery?: number | undefined;
  /** Set while a `forget` task has yet to visit some steps. */
  readonly rerunFrom?: RerunPoint | undefined;
  /** Total size of the large results of a durable job's steps, if it has any. */
  readonly largeResultBytes?: number | undefined;
  /** The claims of a durable job's ancestors, outermost first, followed by its own claim if it has one. */
  readonly claims?: readonly KeyClaim[] | undefined;
  /** The latest pass of the search for deadlocks that has examined everything that this holder waits for. */
  readonly searchedIn?: number;
  /** The latest pass for which this holder has been queued as a suspect. */
  readonly suspectIn?: number;
  /** Set after a long search. The steps before this position have been searched, or a queued pass will search them. */
  readonly unsearchedFrom?: number | undefined;
}

export interface FlowRow extends FlowCounts, FlowParts {}

export const failuresOf = ({ failures, failed }: FlowRow): FlowFailures =>
  failures ?? { cancelled: 0, faults: failed, hold: 'none' };

export function flowStateOf({ size, completed, failed, failures, job }: FlowRow): FlowState {
  if (job !== undefined) return job.state;
  if (completed + failed < size) return 'running';
  if (failed === 0) return 'completed';
  return failures?.faults === 0 && failures.cancelled > 0 ? 'cancelled' : 'failed';
}

const COUNT = u32Within(0, JOB_STEPS_MAX + 1);
export const POSITIONS = listOf(COUNT, STEP_POSITION);
export const FLOW_RETENTION_MS = u64Within(0, FLOW_RETENTION_MS_MAX);

const FLOW_COUNTS = struct<FlowCounts>({
  name: STEP_NAME,
  createdAt: U64,
  finishedAt: U64_OR_NONE,
  size: u32Within(1, JOB_STEPS_MAX + 1),
  completed: COUNT,
  failed: COUNT,
  open: u32Within(0, JOB_STEPS_MAX + 2),
  retentionMs: FLOW_RETENTION_MS,
});

const FAILURES = struct<FlowFailures>({
  cancelled: COUNT,
  faults: U32,
  hold: oneOf(['none', 'held', 'queued']),
});

const TASK_ID = struct<TaskId>({ at: U64, number: U64 });
const FLOW_JOB = struct<FlowJob>({
  state: oneOf(['running', 'completed', 'failed', 'cancelled']),
  lastOrder: U64,
  deadChildren: COUNT,
  isSuspended: BOOLEAN,
  wake: maybe(TASK_ID),
  isRetained: BOOLEAN,
});

/** `skipped` is a dead letter that failed only because of a dependency. The index of each status is stored on disk. */
const STATUSES = ['live', 'completed', 'dead', 'skipped', 'removed'] as const;
export type StepStatus = (typeof STATUSES)[number];

/** Returns the phase that follows from the status of a child or of the job itself, unless a failure was caught. */
export function phaseOfStatus(status: StepStatus): StepPhase {
  if (status === 'live') return 'pending';
  return status === 'completed' ? status : 'failed';
}

interface StepParts
  extends ChildParts, Pick<FlowStep, 'original' | 'queue' | 'largeResultBytes' | 'resultDropped'> {
  readonly call?: CallRow | undefined;
  /** Set if a `calls` step has a `StepPart.digests` row. */
  readonly digests?: CallDigests | undefined;
  readonly output?: StepOutput | undefined;
  readonly durable?: DurableRow;
  /** The task that ends a sleep, a backoff or a wait for a signal. An overdue step has none while it is held. */
  readonly timer?: TaskId | undefined;
}

/** Returns whether a step is a message, as opposed to a function, a signal, a sleep or a `calls` step. */
export const hasMessage = ({ durable }: StepRow): boolean =>
  durable === undefined || durable.kind === 'job' || durable.kind === 'call';

export const isOpenStep = ({ status }: StepRow): boolean =>
  status !== 'completed' && status !== 'removed';

export const isCallStep = ({ durable }: StepRow): boolean =>
  durable?.kind === 'call' || durable?.kind === 'calls';

/** Returns whether a step has a dead child whose failure the job has not caught. A `calls` step counts as one child. */
export const isDeadChild = (step: StepRow): boolean =>
  isCallStep(step) && step.status === 'dead' && step.durable?.phase === 'failed';

/** Returns the number of children that a closed `calls` step has not published. */
export const countLeftOut = ({ call, durable }: StepRow): number =>
  call === undefined || durable?.closedAfter === undefined ? 0 : call.total - call.published;

/** Returns whether a step has dead children that a redrive repeats, although its job has failed for another reason. */
export const isUnrelatedCall = (step: StepRow): boolean =>
  step.call?.thrown === 'unrelated' && isDeadChild(step);

export interface StepRow extends StepFields, StepParts {}

interface StepFields extends Omit<
  FlowStep,
  'state' | 'progress' | 'after' | 'children' | keyof StepParts
> {
  readonly status: StepStatus;
  /** Whether the step has ever finished. A redriven step is live again, but its dependents have seen it fail. */
  readonly hasFinished: boolean;
  readonly hasResult: boolean;
  /** Number of dependencies that the step still waits for. */
  readonly waitingFor: number;
  /** The positions of the steps that depend on this one, in ascending order. */
  readonly dependents: Positions;
  readonly after: Positions;
}

/**
 * A list of step positions that stays encoded. The row of a step with 999 dependencies is rewritten 999 times, and
 * decoding the list each time would dominate the cost.
 */
export class Positions {
  /** One `u16` per position. */
  readonly bytes: Buffer;

  constructor(bytes: Buffer) {
    this.bytes = bytes;
  }

  static of(positions: readonly number[]): Positions {
    return new Positions(encode((to) => positions.forEach((position) => to.u16(position))));
  }

  get length(): number {
    return this.bytes.length / POSITION_BYTES;
  }

  at(index: number): number {
    return this.bytes.readUInt16LE(index * POSITION_BYTES);
  }

  /** Returns a copy that ends with `position` and has at most `RECENT_CHANGES_MAX` items. */
  withRecent(position: number): Positions {
    const kept = Math.min(this.length, RECENT_CHANGES_MAX - 1) * POSITION_BYTES;
    const bytes = Buffer.allocUnsafe(kept + POSITION_BYTES);
    this.bytes.copy(bytes, 0, this.bytes.length - kept);
    bytes.writeUInt16LE(position, kept);
    return new Positions(bytes);
  }

  toArray(): number[] {
    const positions: number[] = [];
    for (let index = 0; index < this.length; index += 1) positions.push(this.at(index));
    return positions;
  }
}

const POSITION_BYTES = 2;

const STORED_POSITIONS: Layout<Positions> = {
  write: (to, { length, bytes }) => to.u32(length).bytes(bytes),
  read: (from) => new Positions(from.view(COUNT.read(from) * POSITION_BYTES)),
};

export const FLOW_ROW: Layout<FlowRow> = extended<FlowCounts, FlowParts>(FLOW_COUNTS, [
  { bit: 0, fields: { failures: FAILURES } },
  { bit: 1, fields: { job: FLOW_JOB } },
  { bit: 2, fields: { reservedUntil: U64 } },
  {
    bit: 3,
    fields: {
      revisions: struct({
        last: u64From(1),
        recent: where(STORED_POSITIONS, ({ length }) => length <= RECENT_CHANGES_MAX),
      }),
      phases: struct<PhaseCounts>({ runnable: COUNT, kept: COUNT, forgotten: COUNT }),
    },
  },
  { bit: 4, fields: { resumedDelivery: U32 } },
  { bit: 5, fields: { rerunFrom: struct<RerunPoint>({ revision: U64, position: STEP_POSITION }) } },
  { bit: 6, fields: { largeResultBytes: u64From(1) } },
  { bit: 7, fields: { claims: listOf(u32Within(1, KEY_CLAIMS_MAX), KEY_CLAIM) } },
  { bit: 8, fields: { hasOutput: oneOf([true]) } },
  { bit: 9, fields: { hasInbox: oneOf([true]) } },
  { bit: 10, fields: { generation: u64From(1) } },
  {
    bit: 11,
    fields: {
      home: struct<JobHome>({
        topic: TOPIC_NAME,
        storedAs: TOPIC_NAME,
        former: listOf(u32Within(0, OUTPUT_TOPICS_MAX), u64From(1)),
      }),
    },
  },
  { bit: 12, fields: { children: CHILD_COUNTS } },
  { bit: 13, fields: { countsAllChildren: oneOf([true]) } },
  { bit: 14, fields: { unrelatedCalls: u32Within(1, JOB_STEPS_MAX) } },
  { bit: 15, fields: { calledIn: listOf(u32Within(1, OUTPUT_TOPICS_MAX), u64From(1)) } },
  { bit: 17, fields: { cancelsChildren: oneOf([true]) } },
  { bit: 20, fields: { leftOutChildren: u64From(1) } },
  { bit: 21, fields: { awaitedRoom: AWAITED_ROOM } },
  { bit: 24, fields: { searchedIn: u64From(1) } },
  { bit: 25, fields: { suspectIn: u64From(1) } },
  { bit: 26, fields: { unsearchedFrom: u32Within(1, JOB_STEPS_MAX + 1) } },
]);

const STEP_FIELDS = struct<StepFields>({
  name: STEP_NAME,
  topic: TOPIC_NAME,
  topicNumber: u64From(1),
  sequence: u64From(1),
  status: oneOf(STATUSES),
  hasFinished: BOOLEAN,
  hasResult: BOOLEAN,
  runAnyway: BOOLEAN,
  waitingFor: COUNT,
  reason: maybe(TEXT),
  after: STORED_POSITIONS,
  dependents: STORED_POSITIONS,
});

const STORED_STEP = extended<StepFields, StepParts>(STEP_FIELDS, [
  { bit: 0, fields: { original: struct(JOB_ID) } },
  { bit: 1, fields: { durable: DURABLE_ROW } },
  { bit: 2, fields: { timer: TASK_ID } },
  { bit: 3, fields: { largeResultBytes: u64From(1) } },
  { bit: 4, fields: { resultDropped: oneOf([true]) } },
  { bit: 6, fields: { queue: STEP_NAME } },
  { bit: 7, fields: { output: STEP_OUTPUT } },
  { bit: 8, fields: { call: CALL_ROW } },
  { bit: 9, fields: { awaitsKey: CHILD_PARTS.awaitsKey } },
  { bit: 10, fields: { deadLinks: CHILD_PARTS.deadLinks } },
  { bit: 11, fields: { settledAs: CHILD_PARTS.settledAs } },
  { bit: 12, fields: { digests: STORED_CALL_DIGESTS } },
]);

export const STEP_ROW: Layout<StepRow> = {
  write: (to, step) => STORED_STEP.write(to, step),
  read(from) {
    const step = STORED_STEP.read(from);
    const { durable } = step;
    if (durable?.phase === 'pending' && durable.revision === undefined)
      Object.assign(durable, derivePhase(step, durable));
    return step;
  },
};

/** Derives the phase of an uncaught step that was stored without one. */
function derivePhase(
  { status, hasResult }: StepFields,
  { kind, startedAt, finishedAt, until }: DurableRow,
): Pick<DurableRow, 'phase' | 'optional'> {
  if (kind !== 'signal' || status !== 'completed') return { phase: phaseOfStatus(status) };
  if (!hasResult) return { phase: 'timed-out' };
  // Such a row does not say whether the handler has received a signal that arrived before its wait.
  const wasEarly = until === undefined && startedAt === finishedAt;
  return { phase: 'completed', ...(wasEarly && { optional: true }) };
}

export const FLOW_TOPICS = listOf(COUNT, TOPIC_NAME);

export const FLOW_IDENTITY = flagged<FlowIdentity>({
  name: optional(1, STEP_NAME),
  key: optional(2, SHORT_NAME),
  dedupId: optional(4, SHORT_NAME),
  attributes: optional(8, ATTRIBUTES),
});

/**
 * The last byte of the key of a `flowStep` row. `step`, `result`, `spares` and `digests` have the position of their step.
 * `outputPage` and `unread` are numbered from 1. The other parts describe the flow, and have the position 0.
 * The last three belong to the search for deadlocks instead of a flow. See `search-rows.ts`.
 */
export const StepPart = {
  step: 0,
  result: 1,
  topics: 2,
  identity: 3,
  names: 4,
  spares: 5,
  output: 6,
  outputPage: 7,
  inbox: 8,
  unread: 9,
  size: 10,
  digests: 11,
  searchPass: 12,
  searchPath: 13,
  suspect: 14,
  description: 15,
} as const;
const PART_LAYOUTS: readonly Layout<unknown>[] = [
  STEP_ROW,
  LARGE_RESULT,
  FLOW_TOPICS,
  FLOW_IDENTITY,
  REST,
  SPARES,
  CHECKED_HEAD,
  CHECKED_PAGE,
  INBOX,
  RESULT,
  FLOW_SIZE,
  CHILD_DIGESTS,
  SEARCH_PASS,
  SEARCH_PATH,
  SUSPECT,
  WAIT_DESCRIPTION,
];

/** Decodes a `flowStep` row. Returns `undefined` for a valid row that does not hold a step. */
export function readStepPart(reader: ByteReader, part: number): StepRow | undefined {
  if (part === StepPart.step) return STEP_ROW.read(reader);
  if (PART_LAYOUTS[part]?.read(reader) === undefined) reader.fail();
  return undefined;
}

/** Work on flows that may take several entries. `next` is the index of the next step or dependent to visit. */
export type FlowTask =
  /** Tells the dependents of a step that it has finished. `failure` is their reason for failing, if the step failed. */
  | {
      readonly kind: 'notify';
      readonly flow: number;
      readonly position: number;
      readonly failure: string | undefined;
      /** Whether the step had failed before it completed. */
      readonly isLate: boolean;
      readonly next: number;
    }
  /** Starts the `runAnyway` steps whose indirect dependencies have finished. */
  | { readonly kind: 'release'; readonly flow: number; readonly next: number }
  | DurableTask
  /** Deletes a flow whose retention has ended. */
  | { readonly kind: 'delete'; readonly flow: number; readonly next: number }
  /** Ends the steps whose topic was deleted and restarts held timers, in `flow` and all older flows. */
  | { readonly kind: 'scan'; readonly flow: number; readonly next: number };

/** Work on the flow of a durable job. See `lifecycle/steps/durable-tasks.ts`. */
export interface DurableTask {
  readonly kind:
    | 'timer'
    | 'wake'
    | 'room'
    | 'close'
    | 'redrive-children'
    | 'redrive-parent'
    | 'forget'
    | 'admit'
    | 'cancel-children'
    /** Continues the search for deadlocks. There is at most one such task, and it outlasts its flow. */
    | 'search';
  readonly flow: number;
  readonly next: number;
}

const TASK_KIND = oneOf([
  'notify',
  'delete',
  'scan',
  'release',
  'timer',
  'wake',
  'close',
  'redrive-children',
  'redrive-parent',
  'forget',
  'admit',
  'cancel-children',
  'search',
  'room',
]);
const TASK = struct({ flow: u64Within(1, FLOW_NUMBER_END - 1), next: U32 });
const NOTICE = struct({ position: STEP_POSITION, failure: maybe(TEXT), isLate: BOOLEAN });

export const FLOW_TASK: Layout<FlowTask> = {
  write(to, task) {
    TASK_KIND.write(to, task.kind);
    TASK.write(to, task);
    if (task.kind === 'notify') NOTICE.write(to, task);
  },
  read(from) {
    const [kind, fields] = [TASK_KIND.read(from), TASK.read(from)];
    return kind === 'notify' ? { kind, ...fields, ...NOTICE.read(from) } : { kind, ...fields };
  },
};
