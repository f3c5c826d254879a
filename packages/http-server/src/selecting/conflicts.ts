// Reads what a worker has reported in the open conflict step of a job.
import {
  CONFLICT_WAIT_HOURS,
  type ConflictGroup,
  type StepDifferenceReport,
  differenceReportSchema,
} from '@rrmq/contract/internal';
import type { QueueView, TopicView } from '@rrmq/queue';
import { type PeekedMessage, toLogTime } from '@rrmq/queue/internal';

export interface Conflict {
  /** The name of the open step. */
  readonly step: string;
  readonly kind: ConflictGroup['kind'];
  /** The worker's whole error message, which ends with its advice. */
  readonly message: string | undefined;
  /** The report, if it can be accepted. */
  readonly difference: Extract<StepDifferenceReport, { calls: unknown }> | undefined;
  /** The log time at which the job began to wait. */
  readonly since: number;
  readonly isDead: boolean;
}

interface ReportedError {
  readonly message?: string;
  readonly data?: {
    readonly since?: unknown;
    readonly difference?: unknown;
    readonly final?: unknown;
  } | null;
}

/** Returns the conflict of a job with the handler of `source`. `holderNumber` is the job's present topic. */
export function findConflict(
  queue: QueueView,
  peeked: PeekedMessage,
  source: TopicView,
  holderNumber: number,
): Conflict | undefined {
  const { name, durable } = queue.obstacles.conflictStep(peeked, source.name) ?? {};
  if (name === undefined || durable === undefined) return undefined;
  const { startedAt, failedIn, error = '{}' } = durable;
  const { data, message } = JSON.parse(error) as ReportedError;
  const sinceMs = typeof data?.since === 'string' ? Date.parse(data.since) : NaN;
  const since = Number.isNaN(sinceMs) ? startedAt : Math.min(toLogTime(queue, sinceMs), startedAt);

  const isParked = holderNumber !== source.number;
  const isDead = isParked || peeked.state === 'dead';
  const { sequence, job } = peeked.message;
  const failed = (isParked && job?.origin) || { topicNumber: source.number, sequence };
  // A worker rejects its job right after the report that ends the wait. A redrive starts a new wait.
  const hasWaitEnded =
    (data?.final === true || startedAt - since >= CONFLICT_WAIT_HOURS * 3_600_000) &&
    failedIn?.topicNumber === failed.topicNumber &&
    failedIn.sequence === failed.sequence;

  const given = data?.difference;
  const reported = given === undefined ? 'unreported' : classify(given);
  const kind = isDead && !hasWaitEnded ? 'other-failure' : reported;
  // The parsed copy could have its fields in another order.
  const difference =
    kind === 'missing-calls' || kind === 'other-bodies'
      ? (given as Conflict['difference'])
      : undefined;
  return { step: name, kind, message, difference, since, isDead };
}

const classify = (difference: unknown): Conflict['kind'] =>
  differenceReportSchema.safeParse(difference).data?.kind ?? 'unknown';
