import { RrmqError, type RrmqErrorCode, amended } from '../common/error.ts';
import type { SettlementOf } from './settlements.ts';

type Texts = ReadonlyMap<string, string>;

const LEASE_TEXTS: Texts = new Map<RrmqErrorCode, string>([
  ['lease-lost', 'The lease on this job has expired.'],
  ['cancelled', 'The job was canceled.'],
  ['settled-otherwise', 'This delivery was already settled in a different way.'],
  ['invalid-token', 'The lease token is not valid for this topic.'],
]);

/** Why a node refuses the follow-up messages of an ack. */
const REFUSAL_TEXTS: Texts = new Map<RrmqErrorCode, string>([
  ['unknown-target', 'a target topic does not exist'],
  ['paused', 'a target topic or one of its subscribers is paused'],
  ['topic-full', 'a target topic or one of its subscribers is full'],
  ['disk-full', 'the cluster is out of disk space'],
  ['message-too-large', 'one of them is too large for its topic'],
  ['too-many-copies', 'they would create too many copies for subscribers'],
  ['duplicate-of-dead-letter', 'a dead letter has the deduplication ID of one of them'],
]);

/** Maximum number of topics that an error names. */
const TOPICS_SHOWN_MAX = 10;

/** Returns whether a failure code means that the delivery's lease is no longer held. */
export const isLeaseCode = (code: string): boolean => LEASE_TEXTS.has(code);

/** Returns whether a failure code means that follow-up messages cannot be stored yet. */
export const isBlockedCode = (code: string): boolean =>
  code === 'paused' || code === 'topic-full' || code === 'disk-full';

/** Makes `disk-full` retryable. A leader with no space at all refuses even receives and acks, which a worker must outlast. */
export const asOutage = (error: unknown): unknown =>
  error instanceof RrmqError && error.code === 'disk-full'
    ? amended(error, error.reason, { retryable: true })
    : error;

/**
 * Returns whether a node or a proxy refused a request because of the content or size of its body.
 * One job can cause that for a whole batch.
 */
export function isBodyRefusal(error: unknown): boolean {
  if (!(error instanceof RrmqError) || error.retryable) return false;
  return error.status === 400 || error.status === 413 || error.code === 'member-outdated';
}

/** Converts a settlement's failure code to an `RrmqError`. */
export function settleError(
  code: string,
  item?: SettlementOf<unknown>,
  deadLetter?: string,
): RrmqError {
  const refusal = REFUSAL_TEXTS.get(code);
  const advice = deadLetter === undefined ? '' : ` Redrive or delete job ${deadLetter}.`;
  const text =
    refusal === undefined ? LEASE_TEXTS.get(code) : describeRefusal(refusal, item) + advice;
  return new RrmqError(text ?? `The node rejected the settlement with code "${code}".`, {
    code: text === undefined ? 'unexpected-reply' : (code as RrmqErrorCode),
    outcome: 'none',
    retryable: isBlockedCode(code),
  });
}

function describeRefusal(refusal: string, item: SettlementOf<unknown> | undefined): string {
  const topics = [...new Set(item?.kind === 'ack' ? item.payload?.topics : [])];
  const names = topics.slice(0, TOPICS_SHOWN_MAX).map((topic) => JSON.stringify(topic));
  const list = `${names.join(', ')}${topics.length > names.length ? ' and others' : ''}`;
  return `The follow-up messages to ${list} were not published, because ${refusal}.`;
}

/**
 * Converts a failure code to an error when this consumer settles a delivery for the first time. In that case,
 * `settled-otherwise` means that the leader requeued the message, so the code is changed to `lease-lost`.
 */
export const lostError = (
  code: string,
  item?: SettlementOf<unknown>,
  deadLetter?: string,
): RrmqError => settleError(code === 'settled-otherwise' ? 'lease-lost' : code, item, deadLetter);
