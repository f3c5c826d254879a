/**
 * Parses `Retry-After`, which is a number of seconds or an HTTP date. A date is compared with the response's `Date`,
 * because the endpoint's clock can differ from ours. Returns `undefined` unless the header names a time in the future.
 */
export function readRetryAfterMs(
  headers: { readonly 'retry-after'?: string | undefined; readonly date?: string | undefined },
  nowMs: number,
): number | undefined {
  const text = headers['retry-after'] ?? '';
  const ms = /^\d+$/.test(text)
    ? Number(text) * 1000
    : (httpDateMs(text) ?? Number.NaN) - (httpDateMs(headers.date ?? '') ?? nowMs);
  return ms > 0 ? ms : undefined;
}

/** Parses the three date formats of RFC 9110. They are all in GMT, although the asctime format does not say so. */
function httpDateMs(text: string): number | undefined {
  if (!/^[A-Z][a-z]+,? .* \d\d:\d\d:\d\d (?:GMT|\d{4})$/.test(text)) return undefined;
  const ms = Date.parse(text.endsWith('GMT') ? text : `${text} GMT`);
  return Number.isNaN(ms) ? undefined : ms;
}
