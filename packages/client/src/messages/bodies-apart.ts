import { type DeliveryBody, beginApart } from '@rrmq/contract';
import { decodeUtf8, encodeUtf8 } from './utf8.ts';

/** The position of a delivery in a run: messages that were leased together, and have one token. */
export interface RunPosition {
  readonly run: string;
  /** Position in the run, from 0. */
  readonly position: number;
}

export type ReceivedMessage = DeliveryBody & {
  readonly at?: RunPosition;
  /** Size of a body that stands behind the JSON, and then its bytes. */
  readonly bodyBytes?: number | undefined;
  readonly bytes?: Buffer;
};

/** Stands in the text of a message for a body that is apart: JSON writes this character in another way wherever it is meant. */
export const BODY_PLACEHOLDER = '\0';

/** What base64, and the name of its field, add to a text. */
const FIELD_CHARS = 15;

/** The body of a message, beside its text. */
export interface BodyApart {
  readonly bytes: Buffer;
  /** Whether the bytes are JSON, in UTF-8. */
  readonly isJson: boolean;
}

/** Texts of messages, and those of their bodies that are apart, in the same order. */
export interface MessagesText {
  readonly text: string;
  readonly apart: readonly BodyApart[];
}

/** The bodies apart of most messages, which are small JSON: none. */
export const NONE_APART: readonly BodyApart[] = [];

/** Characters of the messages in JSON, as each node takes them; bytes, for what is apart. */
export function charsOf({ text, apart }: MessagesText): number {
  let chars = text.length;
  for (const { bytes, isJson } of apart) {
    chars += FIELD_CHARS + (isJson ? bytes.length : Math.ceil(bytes.length / 3) * 4);
  }
  return chars;
}

/** The messages in JSON. */
export function encodeInside({ text, apart }: MessagesText): string {
  if (apart.length === 0) return text;
  return fill(text, apart, ({ bytes, isJson }) =>
    isJson ? `"body":${decodeUtf8(bytes)}` : `"bodyBase64":"${bytes.toString('base64')}"`,
  );
}

/** The messages in `BYTES_CODING`. */
export function encodeApart({ text, apart }: MessagesText): Buffer {
  const filled = fill(text, apart, ({ bytes: { length }, isJson }) =>
    isJson ? `"bodyBytes":${length},"contentType":"application/json"` : `"bodyBytes":${length}`,
  );
  const json = encodeUtf8(filled);
  return Buffer.concat([beginApart(json.length), json, ...apart.map(({ bytes }) => bytes)]);
}

function fill(
  text: string,
  apart: readonly BodyApart[],
  fieldOf: (body: BodyApart) => string,
): string {
  const [first = '', ...parts] = text.split(BODY_PLACEHOLDER);
  return apart.reduce((all, body, index) => all + fieldOf(body) + (parts[index] ?? ''), first);
}

/** Gives messages their bodies, which came behind the JSON; `undefined`: these are not theirs. */
export function takeBodies(
  messages: readonly ReceivedMessage[],
  bodies: Buffer,
): ReceivedMessage[] | undefined {
  let taken = 0;
  const filled = messages.map((message): ReceivedMessage => {
    const { bodyBytes: size, ...rest } = message;
    if (typeof size !== 'number') return message;
    taken += size;
    return { ...rest, bytes: bodies.subarray(taken - size, taken) };
  });
  return taken === bodies.length ? filled : undefined;
}
