import {
  LARGE_RESULT_BYTES_MAX,
  OUTPUT_VALUE_BYTES_MAX,
  PROGRESS_BYTES_MAX,
  RESULT_BYTES_MAX,
  TYPED_RESULT_BYTES_MAX,
} from '@rrmq/contract';
import { WAIT_DESCRIPTION_BYTES_MAX } from '@rrmq/contract/internal';
import { invalidCall } from '../common/error.ts';
import { utf8Length } from '../platform/bytes.ts';
import { encodeJson } from '../transport/body-json.ts';
import { parseJson } from '../transport/reply.ts';
import { type TypedJson, encodeTyped } from './result-types.ts';

/** Unlike `instanceof`, a registered symbol also works for a value from another copy of the SDK. */
const TEXT = Symbol.for('rrmq.raw-json');

/** A node accepts 512 levels of nesting, and the request around a value takes up to four of them. */
const DEPTH_MAX = 508;

const RULES = { refusesBuffers: true };

/** A result, progress or output value that is sent as the given JSON text, so that its numbers keep their exact form. */
export class RawJson {
  readonly #text: string;

  /** @throws {RrmqError} `invalid-body` if `text` is not valid JSON. */
  constructor(text: string) {
    if (typeof text !== 'string' || !text.isWellFormed() || parseJson(text) === undefined)
      throw invalidCall('invalid-body', 'RawJson expects a string that contains valid JSON.');
    this.#text = text.trim();
  }

  get [TEXT](): string {
    return this.#text;
  }
}

/**
 * Serializes the result of a job or a step, with its types.
 * @throws {RrmqError} `invalid-body` if serializing would lose data or the value is nested too deeply, or `body-too-large`.
 */
export function encodeResult(result: unknown): TypedJson {
  const text = findRawText(result);
  // As in a body, bytes count with their own size.
  let addedBytes = 0;
  const typed: TypedJson =
    text === undefined ? encodeTyped(result, (bytes) => (addedBytes += bytes)) : { json: text };
  checkJson('result', typed.json, Infinity);
  checkSize('result', typed.json, LARGE_RESULT_BYTES_MAX, addedBytes);
  if (typed.resultTypes !== undefined) {
    const stored = typed.json + JSON.stringify(typed.resultTypes);
    checkSize('result with its types', stored, TYPED_RESULT_BYTES_MAX);
  }
  return typed;
}

/** Returns the members of an ack or a step update that hold a result, each with a leading comma. */
export function toResultMembers({ json, resultTypes }: TypedJson): string {
  if (resultTypes === undefined) return `,"result":${json}`;
  return `,"result":${json},"resultTypes":${JSON.stringify(resultTypes)}`;
}

/** Serializes a property of an error, which keeps no types. Throws like `encodeResult`. */
export const encodeErrorData = (value: unknown): string =>
  encodeValue('data', value, LARGE_RESULT_BYTES_MAX);

/** Returns whether a serialized result exceeds `RESULT_BYTES_MAX`. */
export const isLargeResult = (json: string): boolean => !fits(json, RESULT_BYTES_MAX);

/** Serializes a value of a job's output, whose request has one more level of nesting. Throws like `encodeResult`. */
export const encodeOutput = (value: unknown): string =>
  encodeValue('output', value, OUTPUT_VALUE_BYTES_MAX, DEPTH_MAX - 1);

/** Serializes the payload of a signal. Throws like `encodeResult`. */
export const encodePayload = (payload: unknown): string =>
  encodeValue('payload', payload, RESULT_BYTES_MAX);

/** Serializes a progress value. Throws like `encodeResult`. */
export const encodeProgress = (progress: unknown): string =>
  encodeValue('progress', progress, PROGRESS_BYTES_MAX);

/** Serializes the description of a wait. Throws like `encodeResult`. */
export function encodeDescription(description: unknown): string {
  const json = encodeValue('description', description, WAIT_DESCRIPTION_BYTES_MAX);
  if (/^["{]/.test(json)) return json;
  throw invalidCall('invalid-body', 'The description must be a string or an object.');
}

/** A UTF-16 code unit takes at most three bytes, so only long texts need to be measured. */
const fits = (json: string, bytesMax: number): boolean =>
  json.length * 3 <= bytesMax || utf8Length(json) <= bytesMax;

const findRawText = (value: unknown): string | undefined =>
  (value as Partial<RawJson> | null | undefined)?.[TEXT];

const encodeValue = (name: string, value: unknown, bytesMax: number, depthMax?: number): string =>
  checkJson(name, findRawText(value) ?? encodeJson(name, value, RULES), bytesMax, depthMax);

function checkJson(name: string, json: string, bytesMax: number, depthMax = DEPTH_MAX): string {
  if (isTooDeep(json, depthMax)) {
    const text = `The ${name} is nested more than ${depthMax} levels deep. Flatten it, or send it as a string.`;
    throw invalidCall('invalid-body', text);
  }
  return checkSize(name, json, bytesMax);
}

function checkSize(name: string, json: string, bytesMax: number, uncountedBytes = 0): string {
  if (fits(json, bytesMax + uncountedBytes)) return json;
  const text = `The ${name} is ${utf8Length(json) - uncountedBytes} bytes${uncountedBytes > 0 ? '' : ' as JSON'}, but the limit is ${bytesMax}. Store the data elsewhere and use a reference.`;
  throw invalidCall('body-too-large', text);
}

function isTooDeep(json: string, depthMax: number): boolean {
  if (json.length <= 2 * depthMax || json.startsWith('"')) return false;
  let [depth, isInString] = [0, false];
  for (let at = 0; at < json.length && depth <= depthMax; at++) {
    const char = json[at];
    if (char === '\\') at++;
    else if (char === '"') isInString = !isInString;
    else if (isInString) continue;
    else if (char === '[' || char === '{') depth++;
    else if (char === ']' || char === '}') depth--;
  }
  return depth > depthMax;
}
