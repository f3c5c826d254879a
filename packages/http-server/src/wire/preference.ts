import type { IncomingMessage } from 'node:http';

/**
 * Creates a function that returns the value of one preference in the `Prefer` header. If the preference appears twice,
 * only the first occurrence counts (RFC 7240, §2).
 */
export function preference(
  name: string,
): (request: Pick<IncomingMessage, 'headers'>) => string | undefined {
  const pattern = new RegExp(String.raw`(?:^|,)\s*${name}\s*=\s*"?([^\s",;]*)`, 'i');
  return ({ headers: { prefer } }) =>
    prefer === undefined ? undefined : pattern.exec(String(prefer))?.[1]?.toLowerCase();
}
