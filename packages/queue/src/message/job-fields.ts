import { type Feature, newerFeature } from '@rrmq/contract/features';
import type { ByteReader } from '../bytes/byte-reader.ts';
import { ByteCounter, type ByteSink } from '../bytes/byte-writer.ts';
import {
  FIELD,
  type Layout,
  U32,
  U64,
  U64_OR_NONE,
  flagged,
  listOf,
  maybe,
  oneOf,
  optional,
  struct,
  textWithin,
  u32Within,
  u64From,
  u64Within,
  where,
} from '../bytes/layout.ts';
import {
  ATTRIBUTES_MAX,
  ATTRIBUTE_OVERHEAD_BYTES,
  CHILDREN_MAX,
  DELAY_MS_MAX,
  FAILURES_MAX,
  JOB_STEPS_MAX,
  KEY_BYTES_MAX,
  REASON_BYTES_MAX,
  STACK_BYTES_MAX,
  STEP_NAME_BYTES_MAX,
  TYPED_ATTRIBUTES_BYTES_MAX,
} from '../limits.ts';
import { isChildPosition, toCallPosition, toChildIndex } from './child-positions.ts';
import { COST, type Cost } from './cost.ts';

/** Replaces parts of the topic's retry policy for one message. Omitted fields come from the topic. */
export interface RetryOverrides {
  /** From 1 to `FAILURES_MAX`, or `Infinity` to retry forever. */
  readonly maxFailures?: number;
  /** From 1 to `FAILURES_MAX`. */
  readonly maxCrashes?: number;
  /** Replaces `backoff.initialMs`. It must not exceed `maxMs` if both are set. */
  readonly initialMs?: number;
  /** Replaces `backoff.maxMs`. */
  readonly maxMs?: number;
  /** Replaces `backoff.jitter`. */
  readonly jitter?: number;
}

/** Identifies the step of a flow that a message belongs to. */
export interface StepRef {
  readonly flow: number;
  /** Zero-based position of the step in the flow. See also `child-positions.ts`. */
  readonly position: number;
  readonly name: string;
}

/** An attribute with a type and a binary value. Only the patterns of subscriptions interpret them. */
export interface TypedAttribute {
  readonly name: string;
  readonly type: string;
  readonly value: Buffer;
}

/** The job fields that a producer can set. */
export interface NewJobFields extends RetryOverrides {
  /** 1 to `ATTRIBUTES_MAX` attributes of at most `TYPED_ATTRIBUTES_BYTES_MAX` in total. */
  readonly typedAttributes?: readonly TypedAttribute[];
  /** Makes the job unique: its dedup ID is taken until the job has finished or started, regardless of `dedupMs`. */
  readonly dedupUntil?: 'finished' | 'started';
  /** Replaces the job that has the dedup ID. It needs `dedupUntil: 'started'`, and is never stored. */
  readonly onDuplicate?: 'replace';
  /** What each start of the job pays to the `rates` of its topic. The topic ignores the units that it has no rate for. */
  readonly cost?: Cost;
}

/** Describes a message that was moved to a dead-letter topic. Times are log times. */
export interface Origin {
  /** The topic that the message came from last. */
  readonly topic: string;
  /** The topic number, sequence and publish time that the message had before its first move. */
  readonly topicNumber: number;
  readonly sequence: number;
  readonly publishedAt: number;
  /** Number of deliveries in all earlier topics. */
  readonly deliveries: number;
  readonly firstDeliveredAt: number | undefined;
  /** The reason for the last failure, or only its start without `longOriginReasons`. May be empty. */
  readonly reason: string;
}

/** The parts of a message ID. */
export interface JobId {
  readonly topicNumber: number;
  readonly sequence: number;
}

/** The ID and the dedup ID that a job was published with. */
export interface JobIdentity extends JobId {
  readonly dedupId: string | undefined;
}

/** Describes the dead job that a message is a copy of. The identity is the one that the job was published with. */
interface DeadCopy extends JobIdentity {
  /** The topic in which the job died. */
  readonly topic: string;
  /** The log time at which the job entered that topic, and its number of deliveries there. */
  readonly publishedAt: number;
  readonly deliveries: number;
  readonly death: 'failures' | 'rejected' | 'expired' | 'overflow';
  /** The reason for the last failure. May be empty. */
  readonly reason: string;
}

/** Connects a message to the job that it continues and to what caused it. */
export interface JobLinks {
  /** Set once the job has been redriven or moved, which gives its message a new sequence. */
  readonly original?: JobIdentity;
  /** The log time at which the job was published. It accompanies `original`, from the first move with `portableSteps`. */
  readonly publishedAt?: number;
  /** Number of redrives and moves, without those by `deadLetterTo`. It accompanies `original`, from the first move with `stableIds`. */
  readonly redrives?: number;
  /** The ID that the job was last shown with before `stableIds`, if that was neither `original` nor the ID of this message. */
  readonly formerId?: JobId;
  /** The name of the schedule that caused the job, directly or through other jobs. */
  readonly schedule?: string;
  /** The flow step that this message is a replay of. */
  readonly replayOf?: StepRef;
  /** The flow with the durable steps of a completed job. Until the job completes, its `Attempt` holds this number. */
  readonly ownFlow?: number;
}

/** The optional fields that a job's handler or retry policy uses. At least one of them is set. */
export interface JobFields extends NewJobFields {
  readonly step?: StepRef;
  readonly origin?: Origin;
  readonly links?: JobLinks;
  readonly deadCopy?: DeadCopy;
}

const JITTER_STEPS = 1000;

/** A fraction from 0 to 1, encoded as a `u32` number of thousandths. */
export const JITTER: Layout<number> = {
  write: (to, jitter) => to.u32(Math.round(jitter * JITTER_STEPS)),
  read: (from) => from.u32Within(0, JITTER_STEPS) / JITTER_STEPS,
};

/** A `u32` in which 0 represents `Infinity`. */
const MAX_FAILURES: Layout<number> = {
  write: (to, max) => to.u32(max === Infinity ? 0 : max),
  read: (from) => from.u32Within(0, FAILURES_MAX) || Infinity,
};

export const STEP_NAME = textWithin(1, STEP_NAME_BYTES_MAX);
export const STEP_POSITION = u32Within(0, JOB_STEPS_MAX);

export const typedBytesOf = (attributes: readonly TypedAttribute[]): number =>
  attributes.reduce(
    (sum, { name, type, value }) => sum + Buffer.byteLength(name + type) + value.length,
    0,
  );

const TYPED_ATTRIBUTES = where(
  listOf(
    u32Within(1, ATTRIBUTES_MAX),
    struct<TypedAttribute>({ name: textWithin(1), type: textWithin(1), value: FIELD }),
  ),
  (attributes) => typedBytesOf(attributes) <= TYPED_ATTRIBUTES_BYTES_MAX,
);

export const ORIGIN = struct<Origin>({
  topic: textWithin(1),
  topicNumber: u64From(1),
  sequence: u64From(1),
  publishedAt: U64,
  deliveries: U64,
  firstDeliveredAt: U64_OR_NONE,
  reason: textWithin(0, STACK_BYTES_MAX),
});

const MESSAGE_POSITION = where(U32, (position) =>
  isChildPosition(position)
    ? toCallPosition(position) <= JOB_STEPS_MAX && toChildIndex(position) < CHILDREN_MAX
    : position <= JOB_STEPS_MAX,
);

const STEP_REF = struct<StepRef>({ flow: u64From(1), position: MESSAGE_POSITION, name: STEP_NAME });
export const JOB_ID = { topicNumber: u64From(1), sequence: u64From(1) };
export const SHORT_NAME = textWithin(1, KEY_BYTES_MAX);

const LINKS = flagged<JobLinks>({
  original: optional(1, struct<JobIdentity>({ ...JOB_ID, dedupId: maybe(SHORT_NAME) })),
  schedule: optional(2, SHORT_NAME),
  replayOf: optional(4, STEP_REF),
  ownFlow: optional(8, u64From(1)),
  publishedAt: optional(16, U64),
  redrives: optional(32, U64),
  formerId: optional(64, struct<JobId>(JOB_ID)),
});

export const DEAD_COPY = struct<DeadCopy>({
  ...JOB_ID,
  dedupId: maybe(SHORT_NAME),
  topic: textWithin(1),
  publishedAt: U64,
  deliveries: U64,
  death: oneOf(['failures', 'rejected', 'expired', 'overflow']),
  reason: textWithin(0, STACK_BYTES_MAX),
});

type ExtraName = 'dedupUntil' | 'onDuplicate' | 'maxCrashes' | 'deadCopy' | 'cost';

/** The fields whose flags do not fit in the first byte. */
const EXTRA_FIELDS = struct<Pick<JobFields, ExtraName>>({
  dedupUntil: optional(1, oneOf(['finished', 'started'])),
  onDuplicate: optional(2, oneOf(['replace'])),
  maxCrashes: optional(4, u32Within(1, FAILURES_MAX)),
  deadCopy: optional(8, DEAD_COPY),
  cost: optional(16, COST),
});

const FIELDS = struct<Omit<JobFields, ExtraName>>({
  maxFailures: optional(1, MAX_FAILURES),
  initialMs: optional(2, u64Within(0, DELAY_MS_MAX)),
  maxMs: optional(4, u64Within(0, DELAY_MS_MAX)),
  jitter: optional(8, JITTER),
  step: optional(16, STEP_REF),
  typedAttributes: optional(32, TYPED_ATTRIBUTES),
  origin: optional(64, ORIGIN),
  links: optional(128, LINKS),
});

/** Returns the encoded size of job fields. */
export function jobBytesOf(job: JobFields | undefined): number {
  if (job === undefined) return 0;
  const counter = new ByteCounter();
  writeJobFields(counter, job);
  return counter.size;
}

/** Returns the size that typed attributes add to their message in a budget, in bytes. */
export function typedCostOf(job: JobFields | undefined): number {
  const attributes = job?.typedAttributes;
  if (attributes === undefined) return 0;
  return typedBytesOf(attributes) + attributes.length * ATTRIBUTE_OVERHEAD_BYTES;
}

export type Messages = readonly { readonly job?: JobFields | undefined }[];

const FIELD_FEATURES = Object.entries({
  maxFailures: 'retryControl',
  initialMs: 'retryControl',
  maxMs: 'retryControl',
  jitter: 'retryControl',
  step: 'flows',
  typedAttributes: 'typedAttributes',
  origin: 'deadLetterTopics',
  links: 'jobIdentity',
  dedupUntil: 'uniqueJobs',
  onDuplicate: 'uniqueJobs',
  maxCrashes: 'crashLimits',
  deadCopy: 'deadCopies',
  cost: 'sharedRates',
} satisfies Record<keyof JobFields, Feature>) as [keyof JobFields, Feature][];

/** Returns the newest feature that these messages need. */
export function messagesFeature(messages: Messages): Feature {
  let newest: Feature = 'base';
  for (const { job } of messages) {
    if (job === undefined) continue;
    if (job.origin && Buffer.byteLength(job.origin.reason) > REASON_BYTES_MAX)
      newest = newerFeature(newest, 'longOriginReasons');
    if (isChildPosition((job.step ?? job.links?.replayOf)?.position ?? 0))
      newest = newerFeature(newest, 'wideCalls');
    if (job.links?.publishedAt !== undefined) newest = newerFeature(newest, 'portableSteps');
    if (job.links?.redrives !== undefined) newest = newerFeature(newest, 'stableIds');
    for (const [name, feature] of FIELD_FEATURES) {
      if (job[name] !== undefined) newest = newerFeature(newest, feature);
    }
  }
  return newest;
}

export const hasJobFields = (job: JobFields | undefined): job is JobFields =>
  job !== undefined && (FIELDS.flagsOf(job) !== 0 || EXTRA_FIELDS.flagsOf(job) !== 0);

/** Returns whether a message needs the job rules of its topic. Links and costs do not, so they keep a plain topic fast. */
export const needsJobRules = (job: JobFields | undefined): boolean =>
  job !== undefined && Object.keys(job).some((name) => name !== 'links' && name !== 'cost');

export const withLinks = (job: JobFields | undefined, links: JobLinks): JobFields => ({
  ...job,
  links: { ...job?.links, ...links },
});

/** Returns whether `deadLetterTo` has put a message into a topic, as a failed job or as a copy that was never delivered. */
export const isParked = (topicNumber: number, job: JobFields | undefined): boolean =>
  job?.origin !== undefined &&
  (job.origin.topicNumber !== topicNumber || job.origin.deliveries === 0);

/** Returns how often a job has been redriven or moved. Without a stored count, it returns the lowest number that is certain. */
export function countRedrives(job: JobFields | undefined): number {
  const { original, redrives } = job?.links ?? {};
  if (original === undefined || redrives !== undefined) return redrives ?? 0;
  const { origin } = job ?? {};
  const isFirstMove =
    origin?.topicNumber === original.topicNumber && origin.sequence === original.sequence;
  return isFirstMove ? 0 : 1;
}

/** Returns the job fields of a new job that is made from a unique one, and does not have its dedup ID. */
export function withoutUniqueness(job: JobFields | undefined): JobFields | undefined {
  if (job?.dedupUntil === undefined) return job;
  const { dedupUntil: _dedupUntil, ...others } = job;
  return hasJobFields(others) ? others : undefined;
}

/** Encodes `| [u8 0 | u8 extra flags | the extra fields that are set] | u8 flags | the other fields that are set |`. */
export function writeJobFields(to: ByteSink, job: JobFields): void {
  const extraFlags = EXTRA_FIELDS.flagsOf(job);
  if (extraFlags !== 0) EXTRA_FIELDS.write(to.u8(0).u8(extraFlags), job);
  FIELDS.write(to.u8(FIELDS.flagsOf(job)), job);
}

export function readJobFields(from: ByteReader): JobFields {
  const first = from.u8();
  const extra = first === 0 ? readExtraFields(from) : undefined;
  const flags = extra === undefined ? first : from.u8();
  const job: JobFields = Object.assign(FIELDS.read(from, flags), extra);
  const { initialMs = 0, maxMs = Infinity } = job;
  if (FIELDS.flagsOf(job) !== flags || initialMs > maxMs) from.fail();
  return job;
}

function readExtraFields(from: ByteReader): Pick<JobFields, ExtraName> {
  const flags = from.u8();
  const extra = EXTRA_FIELDS.read(from, flags);
  if (flags === 0 || EXTRA_FIELDS.flagsOf(extra) !== flags) from.fail();
  return extra;
}

/** The job fields in a command. Only the state machine may set a step, an origin, links or `deadCopy`. */
export const NEW_JOB_FIELDS = where<JobFields>(
  { write: writeJobFields, read: readJobFields },
  ({ step, origin, links, deadCopy, dedupUntil, onDuplicate }) =>
    (step ?? origin ?? links ?? deadCopy) === undefined &&
    (onDuplicate === undefined || dedupUntil === 'started'),
);
