import { isUtf8 } from 'node:buffer';
import { findDuplicateField } from '@rrmq/http-server/internal';
import { awsError, shown } from '../errors.ts';

/**
 * Limit on the bytes outside of strings, which bounds the number of values and therefore the time to parse them. A
 * batch of ten messages with ten attributes each has about 2 KiB, or 20 KiB with indentation.
 */
const STRUCTURE_BYTES_MAX = 64 * 1024;

const QUOTE = 0x22;
const BACKSLASH = 0x5c;

/** Parses the body of a JSON request. Throws an `AwsError` if the body is malformed. */
export function parseJsonBody(body: Buffer): unknown {
  if (body.length === 0) return {};
  if (!isUtf8(body)) throw awsError('MalformedInput', 'The request body is not valid UTF-8.');
  if (body.length > STRUCTURE_BYTES_MAX && structureBytesOf(body) > STRUCTURE_BYTES_MAX)
    throw awsError('MalformedInput', 'The request body contains too many values.');
  const text = body.toString();
  const value = parseText(text);
  const repeated = findDuplicateField(text, value);
  if (repeated === undefined) return value;
  throw awsError('MalformedInput', `The parameter ${shown(repeated)} appears more than once.`);
}

function parseText(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    throw awsError('MalformedInput', 'The request body is not valid JSON.');
  }
}

/** Counts the bytes outside of strings. Each string counts as one byte. */
function structureBytesOf(body: Buffer): number {
  let count = 0;
  for (let index = 0; index < body.length; index += 1, count += 1) {
    if (body[index] !== QUOTE) continue;
    for (index += 1; index < body.length && body[index] !== QUOTE; index += 1)
      if (body[index] === BACKSLASH) index += 1;
  }
  return count;
}
