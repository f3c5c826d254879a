// Validates the common forms of acks without the schema, because one request can contain a thousand of them.
import { DELAY_MS_MAX, MESSAGES_PER_CALL_MAX, TOKEN_LENGTH } from '@rrmq/contract';
import {
  type ParsedBody,
  type ReceiveBody,
  type SettleBody,
  deliveriesOf,
  parseBody,
  receiveBodySchema,
  settleBodySchema,
  tokenOfPart,
} from '@rrmq/contract/internal';
import { isObject } from '../../json/parse-json.ts';
import { isWithin } from '../publishing/message-fast-path.ts';

const TOKEN = new RegExp(String.raw`^[\w-]{${TOKEN_LENGTH - 1}}[AQgw](?:\.\d{1,3}(?:-\d{1,3})?)?$`);
const ANY_TOKEN = 'A'.repeat(TOKEN_LENGTH);

/** Returns the same result as `parseBody(settleBodySchema, body)`. */
export function parseSettleBody(body: unknown): ParsedBody<SettleBody> {
  const split = splitAcks(body);
  const parsed = parseBody(settleBodySchema, split?.rest ?? body);
  if (parsed.ok && split !== undefined) parsed.value.ack = split.ack;
  return parsed;
}

/** Returns the same result as `parseBody(receiveBodySchema, body)`. */
export function parseReceiveBody(body: unknown): ParsedBody<ReceiveBody> {
  const split = isObject(body) ? splitAcks(body['settle']) : undefined;
  if (split === undefined || !isObject(body)) return parseBody(receiveBodySchema, body);
  const parsed = parseBody(receiveBodySchema, { ...body, settle: split.rest });
  if (parsed.ok && parsed.value.settle !== undefined) parsed.value.settle.ack = split.ack;
  return parsed;
}

type Acks = NonNullable<SettleBody['ack']>;

/**
 * Takes the acks out of a request if all of them are valid and common. In `rest`, a single token for the same number of
 * deliveries replaces them, so that the schema still checks the total.
 */
function splitAcks(settle: unknown): { readonly ack: Acks; readonly rest: object } | undefined {
  if (!isObject(settle)) return undefined;
  const { ack } = settle;
  if (!Array.isArray(ack) || ack.length < 2) return undefined;
  let total = 0;
  for (const item of ack) {
    const count = isObject(item) ? deliveriesOfObject(item) : deliveriesOfToken(item);
    total += count;
    if (count < 1 || total > MESSAGES_PER_CALL_MAX) return undefined;
  }
  const standIn = tokenOfPart(ANY_TOKEN, { first: 0, last: total - 1 });
  return { ack: ack as Acks, rest: { ...settle, ack: [standIn] } };
}

/** Returns the number of deliveries that a token covers, which is less than 1 if the token is invalid. */
const deliveriesOfToken = (token: unknown): number =>
  typeof token === 'string' && TOKEN.test(token) ? deliveriesOf(token) : 0;

function deliveriesOfObject(ack: Readonly<Record<string, unknown>>): number {
  const count = deliveriesOfToken(ack['token']);
  for (const name in ack) {
    const isValid =
      name === 'token' ||
      (name === 'result' && count === 1) ||
      (name === 'runMs' && isWithin(ack[name], 0, DELAY_MS_MAX));
    if (!isValid) return 0;
  }
  return count;
}
