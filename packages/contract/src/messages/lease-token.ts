import * as z from 'zod';
import { TOKEN_LENGTH } from '../schemas/limits.ts';

// The annotation lets the SDK's web build use the rest of this file without bundling Zod.
/**
 * A lease token is 28 bytes in base64url. It identifies one delivery or a batch of deliveries. A suffix selects
 * messages within a batch by zero-based index, as in `<token>.7` or `<token>.0-499`. The four unused bits of the last
 * character must be 0, so each token has exactly one encoding.
 */
export const tokenSchema = /* @__PURE__ */ (() => {
  const text = `must be a lease token (${TOKEN_LENGTH} base64url characters)`;
  return z
    .string(text)
    .regex(new RegExp(`^[A-Za-z0-9_-]{${TOKEN_LENGTH - 1}}[AQgw](\\.\\d{1,3}(-\\d{1,3})?)?$`), text)
    .refine((token) => deliveriesOf(token) > 0, 'must not have a range that ends before it starts');
})();

/** An inclusive, zero-based range of messages within a batch. */
interface TokenPart {
  readonly first: number;
  readonly last: number;
}

/** Returns the range that a token selects within its batch, or `undefined` if the token has no range. */
export function partOfToken(token: string): TokenPart | undefined {
  if (token.length <= TOKEN_LENGTH) return undefined;
  // A request can have a thousand tokens, and `split` would be several times slower.
  const dash = token.indexOf('-', TOKEN_LENGTH);
  const first = Number(token.slice(TOKEN_LENGTH + 1, dash === -1 ? undefined : dash));
  return { first, last: dash === -1 ? first : Number(token.slice(dash + 1)) };
}

/** Returns the number of deliveries that a token covers. */
export function deliveriesOf(token: string): number {
  const part = partOfToken(token);
  return part === undefined ? 1 : part.last - part.first + 1;
}

/** Returns the token for a range of messages within a batch. */
export const tokenOfPart = (run: string, { first, last }: TokenPart): string =>
  `${run}.${first}${last === first ? '' : `-${last}`}`;
