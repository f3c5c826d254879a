import { KEY_BYTES_MAX } from '@rrmq/contract';
import { utf8Length } from '../platform/bytes.ts';
import { invalidCall } from './error.ts';

/** Identifies a job or a flow, either by the ID that publishing returned or by its deduplication ID. */
export type JobRef = string | { readonly dedupId: string };

const DEDUP_PREFIX = 'dedup:';

export const isShortText = (text: unknown, bytesMax: number): text is string =>
  typeof text === 'string' && text !== '' && text.isWellFormed() && utf8Length(text) <= bytesMax;

/**
 * Returns the form of a reference that the HTTP API accepts in place of an ID.
 * @throws {RrmqError} `invalid-parameter`
 */
export function encodeRef(ref: JobRef): string {
  if (typeof ref === 'string' && ref !== '') return ref;
  const dedupId = (ref as { readonly dedupId?: string } | null | undefined)?.dedupId;
  if (isShortText(dedupId, KEY_BYTES_MAX)) return DEDUP_PREFIX + dedupId;
  throw invalidCall(
    'invalid-parameter',
    `Pass an ID, or { dedupId } with a string of 1 to ${KEY_BYTES_MAX} bytes.`,
  );
}

export const isDedupRef = (id: unknown): boolean =>
  typeof id === 'string' && id.startsWith(DEDUP_PREFIX);
