// The stored form of the fields that only the steps of a durable job have.
import {
  type Layout,
  REST,
  U32,
  U64,
  U64_OR_NONE,
  additions,
  flagged,
  listOf,
  maybe,
  oneOf,
  optional,
  struct,
  textWithin,
  u32Within,
  u64From,
  where,
} from '../../bytes/layout.ts';
import {
  ATTEMPT_REASON_BYTES_MAX,
  JOB_STEPS_MAX,
  SIGNAL_QUEUES_MAX,
  SPARE_SIGNALS_MAX,
  STEP_ATTEMPTS_MAX,
  STEP_ERROR_BYTES_MAX,
  THROWN_AFTER_BYTES_MAX,
  WAIT_DESCRIPTION_BYTES_MAX,
} from '../../limits.ts';
import { JOB_ID, STEP_NAME, STEP_POSITION } from '../../message/job-fields.ts';
import { TOPIC_NAME } from '../../settings/topic-settings.ts';
import {
  type DurableStep,
  STEP_DIFFERENCES,
  STEP_GUARDS,
  STEP_KINDS,
  STEP_PHASES,
  type StepAttempt,
  type StepFailure,
  type StepPhase,
  type StepRank,
} from '../../views/job-view.ts';
import { RESULT } from './attempts.ts';

/** A `forgotten` step only fills its position until a new step takes it. */
export type StoredPhase = StepPhase | 'forgotten';

export interface DurableRow extends Omit<DurableStep, 'phase' | 'closed'> {
  readonly phase: StoredPhase;
  /** The revision at which the step was first recorded, or at which a kept signal was claimed. */
  readonly firstRevision?: number;
  /** Set if a signal has a `StepPart.spares` row. */
  readonly hasSpares?: true | undefined;
  /** Set for a closed wait. It is the job's last revision before the wait was closed. */
  readonly closedAfter?: number;
}

export const STEP_ERROR = textWithin(1, STEP_ERROR_BYTES_MAX);
export const THROWN_AFTER = textWithin(1, THROWN_AFTER_BYTES_MAX);
export const WAIT_DESCRIPTION = textWithin(1, WAIT_DESCRIPTION_BYTES_MAX);
export const STEP_RANK = flagged<StepRank>({ call: U64, result: optional(1, U64) });
export const SPARES = listOf(u32Within(1, SPARE_SIGNALS_MAX), RESULT);

export interface SignalQueue {
  readonly name: string;
  /** The position of the latest step that has waited on the queue, or 0. */
  readonly wait: number;
  /** The numbers of the signals that no wait has taken, oldest first. Each has a `StepPart.unread` row. */
  readonly unread: readonly number[];
}

/** The signal queues of a job. */
export interface Inbox {
  /** Number of signals ever appended. */
  readonly appended: number;
  readonly queues: readonly SignalQueue[];
  /** The digests of the latest `JOB_STEPS_MAX` dedup IDs. */
  readonly dedupIds: Buffer;
}

export const INBOX: Layout<Inbox> = struct<Inbox>({
  appended: U64,
  queues: listOf(
    u32Within(1, SIGNAL_QUEUES_MAX),
    struct<SignalQueue>({
      name: STEP_NAME,
      wait: STEP_POSITION,
      unread: listOf(u32Within(0, JOB_STEPS_MAX), u64From(1)),
    }),
  ),
  dedupIds: REST,
});

export const countUnread = (inbox: Inbox | undefined): number =>
  inbox?.queues.reduce((sum, { unread }) => sum + unread.length, 0) ?? 0;

type Basics = Pick<DurableRow, 'kind' | 'startedAt' | 'finishedAt' | 'order' | 'until' | 'error'>;

const BASICS = struct<Basics>({
  kind: oneOf(STEP_KINDS),
  startedAt: U64,
  finishedAt: U64_OR_NONE,
  order: U64,
  until: U64_OR_NONE,
  error: maybe(STEP_ERROR),
});

const ATTEMPT = struct<StepAttempt>({
  startedAt: U64,
  finishedAt: U64,
  reason: textWithin(0, ATTEMPT_REASON_BYTES_MAX),
});

type Extras = Pick<
  DurableRow,
  | 'behind'
  | 'difference'
  | 'generation'
  | 'usagePercent'
  | 'rank'
  | 'closedAfter'
  | 'strict'
  | 'guarded'
>;

export const hasExtras = ({
  behind,
  difference,
  generation,
  usagePercent,
  rank,
  closedAfter,
  strict,
  guarded,
}: Extras): boolean =>
  (behind ??
    difference ??
    generation ??
    usagePercent ??
    rank ??
    closedAfter ??
    strict ??
    guarded) !== undefined;

/** The fields whose flags do not fit in those of `DETAILS`. */
const EXTRAS = flagged<Extras>({
  behind: optional(1, oneOf([true])),
  difference: optional(2, oneOf(STEP_DIFFERENCES)),
  generation: optional(4, u64From(1)),
  usagePercent: optional(8, u32Within(1, 100)),
  rank: optional(16, STEP_RANK),
  closedAfter: optional(32, U64),
  strict: optional(64, oneOf([true])),
  guarded: optional(128, oneOf(STEP_GUARDS)),
});
const USED_EXTRAS = where(EXTRAS, hasExtras);

type RowAdditions = Pick<DurableRow, 'thrownAfter' | 'descriptionBytes' | 'answered'>;

/** The fields of cluster version 28 and later. A new field takes the next flag. */
export const ROW_ADDITIONS = additions<RowAdditions>({
  thrownAfter: optional(1, THROWN_AFTER),
  descriptionBytes: optional(2, u32Within(1, WAIT_DESCRIPTION_BYTES_MAX)),
  answered: optional(64, oneOf([true])),
});

const DETAILS = flagged<Omit<DurableRow, keyof Basics | keyof Extras | keyof RowAdditions>>({
  phase: oneOf([...STEP_PHASES, 'forgotten']),
  revision: u64From(1),
  firstRevision: optional(1, u64From(1)),
  after: optional(2, U64),
  within: optional(4, STEP_NAME),
  optional: optional(8, oneOf([true])),
  recordedIn: optional(16, TOPIC_NAME),
  failedIn: optional(32, struct<StepFailure>({ ...JOB_ID, attempt: U32, failures: u64From(1) })),
  attempts: optional(64, listOf(u32Within(1, STEP_ATTEMPTS_MAX), ATTEMPT)),
  hasSpares: optional(128, oneOf([true])),
});

const FORM = oneOf(['uncaught', 'caught', 'detailed', 'extended', 'with-additions']);

/**
 * Encoded as `| BASICS | u8 FORM | [DETAILS] | [EXTRAS] | [ROW_ADDITIONS] |`. A step without a
 * revision keeps the form that nodes without `stepProtocol` can read. Decoding such a step gives
 * `pending` unless it is caught, and `STEP_ROW` derives its phase.
 */
export const DURABLE_ROW: Layout<DurableRow> = {
  write(to, row) {
    BASICS.write(to, row);
    if (row.revision === undefined)
      return FORM.write(to, row.phase === 'caught' ? 'caught' : 'uncaught');
    if (ROW_ADDITIONS.isUsedBy(row)) {
      FORM.write(to, 'with-additions');
      DETAILS.write(to, row);
      EXTRAS.write(to, row);
      return ROW_ADDITIONS.write(to, row);
    }
    const isExtended = hasExtras(row);
    FORM.write(to, isExtended ? 'extended' : 'detailed');
    DETAILS.write(to, row);
    return isExtended ? EXTRAS.write(to, row) : undefined;
  },
  read(from) {
    const [basics, form] = [BASICS.read(from), FORM.read(from)];
    if (form === 'detailed') return Object.assign(basics, DETAILS.read(from));
    if (form === 'extended')
      return Object.assign(basics, DETAILS.read(from), USED_EXTRAS.read(from));
    if (form === 'with-additions')
      return Object.assign(basics, DETAILS.read(from), EXTRAS.read(from), ROW_ADDITIONS.read(from));
    return Object.assign(basics, { phase: form === 'caught' ? form : 'pending' } as const);
  },
};
