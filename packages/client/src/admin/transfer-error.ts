import { RrmqError, asSentence, plainCause, reasonOf } from '../common/error.ts';

/** Converts the error of an interrupted upload or download. */
export function transferError(
  error: unknown,
  { signal, url }: { readonly signal?: AbortSignal | undefined; readonly url: string },
  outcome: RrmqError['outcome'] = 'none',
): RrmqError {
  const cause = plainCause(error);
  if (signal?.aborted === true) {
    const text = 'The request was aborted.';
    return new RrmqError(text, { code: 'aborted', outcome, retryable: false, url, cause });
  }
  const text = `Lost the connection to ${url} during the transfer: ${asSentence(reasonOf(error))}`;
  return new RrmqError(text, { code: 'connection-lost', outcome, retryable: true, url, cause });
}
