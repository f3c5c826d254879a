// Defines how much the data of jobs counts toward their topics, besides bodies and results. Retention depends on these
// sizes, so changing one needs a new cluster version. See `docs/internals/queue-rules.md#sizes`.
import { ByteReader } from '../../bytes/byte-reader.ts';
import { byteLength } from '../../bytes/byte-writer.ts';
import { U32, U64, listOf, oneOf, struct, u64From, where } from '../../bytes/layout.ts';
import { CHILD_DIGEST_BYTES } from '../../limits.ts';
import type { DeliveryHistory } from '../../message/delivery-history.ts';
import { typedBytesOf } from '../../message/job-fields.ts';
import type { Message } from '../../message/message.ts';
import { readCompleted } from './completed-page.ts';
import type { DurableRow } from './durable-rows.ts';

/**
 * The counters of a topic. The index of each is stored on disk.
 *
 * - `live`, `dead` and `completed` have the steps, signals and output of the jobs in that state.
 * - `earlier` replaces `completed` for the jobs that completed before their data counted.
 * - `lingering` has the data that outlives a job, because of its output or its running children.
 * - `flows` has the steps of published flows, which last as long as their flow.
 */
export const JOB_DATA_PARTS = [
  'live',
  'dead',
  'completed',
  'earlier',
  'lingering',
  'flows',
] as const;
export type JobDataPart = (typeof JOB_DATA_PARTS)[number];

export interface JobData extends Readonly<Record<JobDataPart, number>> {
  /** Whether `earlier` counts toward `retention.maxBytes`, because that limit has been lowered since the upgrade. */
  readonly limitsEarlier: boolean;
}

export const NO_JOB_DATA: JobData = {
  live: 0,
  dead: 0,
  completed: 0,
  earlier: 0,
  lingering: 0,
  flows: 0,
  limitsEarlier: false,
};

export const JOB_DATA = struct<JobData>({
  live: U64,
  dead: U64,
  completed: U64,
  earlier: U64,
  lingering: U64,
  flows: U64,
  limitsEarlier: oneOf([false, true]),
});

/** Changes a counter of a topic. The caller must mark the topic as dirty, and update its retention timer. */
export function addJobData(
  topic: { jobData: JobData | undefined },
  part: JobDataPart,
  bytes: number,
): void {
  if (bytes === 0) return;
  const jobData = { ...(topic.jobData ?? NO_JOB_DATA) };
  jobData[part] = Math.max(jobData[part] + bytes, 0);
  topic.jobData = jobData;
}

/** Tells the data that counts from the data that is older than `countedJobData`. It is part of the meta record. */
export interface Counting {
  /** The details of a message count if it completed or died after this log time. */
  readonly after: number;
  /** The flows up to this number have not been measured yet. */
  readonly uncountedThrough: number;
}

export const COUNTING = struct<Counting>({ after: U64, uncountedThrough: U64 });

/** Returns the `Counting` of data that was all written without it, up to the log time `at`. */
export const startCounting = (
  at: number,
  { rows, created }: { readonly rows: number; readonly created: number },
): Counting => ({ after: at, uncountedThrough: rows > 0 ? created : 0 });

export const isFlowCounted = (counting: Counting | undefined, flow: number): boolean =>
  flow > (counting?.uncountedThrough ?? Infinity);

export interface Share {
  readonly topicNumber: number;
  readonly bytes: number;
}

/** What a flow has added to the counters of topics. The flow of a durable job has one share, in the topic of the job. */
export interface FlowSize {
  readonly part: JobDataPart;
  readonly shares: readonly Share[];
}

export const FLOW_SIZE = where(
  struct<FlowSize>({
    part: oneOf(JOB_DATA_PARTS),
    shares: listOf(U32, struct<Share>({ topicNumber: u64From(1), bytes: U64 })),
  }),
  ({ part, shares }) => part === 'flows' || shares.length === 1,
);

/** Returns a copy of the shares in which a topic has `bytes` more. */
export function addShare(shares: readonly Share[], topicNumber: number, bytes: number): Share[] {
  const at = shares.findIndex((share) => share.topicNumber === topicNumber);
  const share = { topicNumber, bytes: (shares[at]?.bytes ?? 0) + bytes };
  if (at === -1) return [...shares, share];
  return share.bytes === 0 ? shares.toSpliced(at, 1) : shares.with(at, share);
}

export const sumShares = (shares: readonly Share[]): number =>
  shares.reduce((sum, { bytes }) => sum + bytes, 0);

/** The approximate stored size of a flow, a step and a queued signal, without their names and payloads. */
export const FLOW_OVERHEAD_BYTES = 384;
export const STEP_OVERHEAD_BYTES = 192;
export const SIGNAL_OVERHEAD_BYTES = 48;

const textBytes = (text = ''): number => byteLength(text);

interface SizedStep {
  readonly name: string;
  readonly reason: string | undefined;
  readonly durable?: DurableRow;
  readonly settledAs?: { readonly reason: string } | undefined;
}

/** Returns the size of a step with its description, but without its payloads. The first step also stands for its flow. */
export function sizeOfStep(position: number, step: SizedStep): number {
  const { name, reason, durable, settledAs } = step;
  if (durable?.phase === 'forgotten') return STEP_OVERHEAD_BYTES;
  let bytes = textBytes(name) + textBytes(reason) + textBytes(durable?.error);
  if (durable?.thrownAfter !== undefined) bytes += textBytes(durable.thrownAfter);
  bytes += durable?.descriptionBytes ?? 0;
  if (settledAs !== undefined) bytes += textBytes(settledAs.reason);
  for (const attempt of durable?.attempts ?? []) bytes += textBytes(attempt.reason);
  return bytes + STEP_OVERHEAD_BYTES + (position === 0 ? FLOW_OVERHEAD_BYTES : 0);
}

export const sizeOfSpares = (spares: readonly Buffer[]): number =>
  spares.reduce((sum, { length }) => sum + length, 0);

interface DigestedStep {
  readonly call?: { readonly total: number } | undefined;
  readonly digests?: object | undefined;
}

export const sizeOfDigests = ({ call, digests }: DigestedStep): number =>
  digests === undefined ? 0 : (call?.total ?? 0) * CHILD_DIGEST_BYTES;

/** Smaller details do not count, so that an ordinary message need not be decoded when it is stored or removed. */
export const DETAIL_BYTES_MIN = 512;

interface Detailed {
  readonly message: Message;
  readonly history: DeliveryHistory;
  readonly progress?: Buffer | undefined;
}

/** Returns the size of the details of a finished message, which are its attributes, failure reasons and progress. */
export function sizeOfDetails({ message, history, progress }: Detailed): number {
  let bytes = (progress?.length ?? 0) + typedBytesOf(message.job?.typedAttributes ?? []);
  for (const [name, value] of message.attributes) bytes += textBytes(name) + textBytes(value);
  for (const { reason } of history.events) bytes += textBytes(reason);
  return bytes < DETAIL_BYTES_MIN ? 0 : bytes;
}

/** Returns whether the details of a message count, given the time at which it completed or died. */
export const areDetailsCounted = (counting: Counting | undefined, at: number): boolean =>
  at > (counting?.after ?? Infinity);

/** Returns the counted size of the details in a completed record. `bytes` is the size of its body and result. */
export const sizeOfRecordDetails = (
  counting: Counting | undefined,
  record: Buffer,
  { at, bytes }: { readonly at: number; readonly bytes: number },
): number =>
  record.length - bytes >= DETAIL_BYTES_MIN && areDetailsCounted(counting, at)
    ? sizeOfDetails(readCompleted(new ByteReader(record)))
    : 0;
