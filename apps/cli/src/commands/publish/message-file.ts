// Reads the files of `rrmq flow publish` and `rrmq ack --publish`, whose messages each name their own topic.
import type { NewMessage } from '@rrmq/client';
import {
  type Issue,
  compactJson,
  findJsonError,
  jsonMembers,
  propertySource,
} from '@rrmq/contract/internal';
import { NOT_TEXT, decodeText } from '@rrmq/contract/system';
import { Failure, exitCodes, usageFailure } from '../../failure.ts';
import type { Io } from '../../io.ts';
import { isJson, jsonOf } from '../../message-content.ts';
import { describeIssue } from '../../schemas.late.ts';
import { asSentence, capitalize } from '../../terminal/text.ts';
import { findDuplicateField, inputName, readBytes } from './input.ts';
import { openInput } from './source.ts';

type Fields = Readonly<Record<string, unknown>>;

export interface FileFormat {
  /** The word for one message in errors, such as "Step". */
  readonly noun: string;
  /** Returns what is wrong with the document, with a path such as `messages.0.topic`. */
  readonly problemOf: (document: Fields) => Issue | undefined;
  readonly hint: string;
}

export interface MessageFile<Message> {
  readonly messages: Message[];
  /** The whole document, in the form `{ messages, … }`. */
  readonly document: Fields;
}

/**
 * Reads and validates `{ "messages": […] }`, an array of messages, or one message per line. JSON bodies lose their
 * indentation, but keep their numbers and key order. `-` stands for standard input.
 */
export async function readMessageFile<Message extends NewMessage>(
  io: Io,
  path: string,
  { noun, problemOf, hint }: FileFormat,
): Promise<MessageFile<Message>> {
  const file = path === '-' ? undefined : path;
  const name = inputName(file);
  const text = await readText(io, file);
  const source = documentOf(text, name, hint);
  const document = JSON.parse(source) as Fields;
  const duplicate = findDuplicateField(source);
  const problem =
    duplicate === undefined
      ? problemOf(document)
      : { path: duplicate.split('.'), message: 'appears twice' };
  if (problem !== undefined) {
    const [field, index, ...inner] = problem.path;
    const isInMessage = field === 'messages' && Number.isInteger(Number(index));
    const where = isInMessage ? `${noun} ${Number(index) + 1} in ${name}` : capitalize(name);
    const what = describeIssue(isInMessage ? { ...problem, path: inner } : problem, 'it');
    throw usageFailure(asSentence(`${where} is invalid: ${what}`), hint);
  }
  const messages = jsonMembers(propertySource(source, 'messages') ?? '').map((member) => {
    const { bodyBase64, ...fields } = JSON.parse(member.source) as Fields;
    return typeof bodyBase64 === 'string'
      ? { ...fields, body: Buffer.from(bodyBase64, 'base64') }
      : { ...fields, ...jsonOf(compactJson(propertySource(member.source, 'body') ?? '')) };
  });
  return { messages: messages as Message[], document };
}

/** Reads a file, or standard input if `file` is `undefined`. */
export async function readText(io: Io, file: string | undefined): Promise<string> {
  const name = inputName(file);
  const bytes = await readBytes(await openInput(io, file, 'JSON'), name);
  if (io.stop.aborted) {
    const what = 'The command was interrupted before anything was sent.';
    throw new Failure(what, 'Run the command again.', exitCodes.interrupted);
  }
  const text = decodeText(bytes);
  if (text !== undefined) return text;
  throw usageFailure(`${capitalize(name)} ${NOT_TEXT.problem}.`, NOT_TEXT.hint);
}

/** Converts each accepted form to the JSON text of `{ "messages": […] }`. */
function documentOf(text: string, name: string, hint: string): string {
  if (text.trim() === '') throw usageFailure(`${capitalize(name)} is empty.`, hint);
  if (isJson(text)) {
    if (text.trimStart().startsWith('[')) return `{"messages":${text}}`;
    const isMessage = ['topic', 'body'].some((key) => propertySource(text, key) !== undefined);
    return isMessage || !text.trimStart().startsWith('{') ? `{"messages":[${text}]}` : text;
  }
  const lines = text.split('\n');
  const filled = lines.filter((line) => line.trim() !== '');
  if (filled.every((line) => isJson(line))) return `{"messages":[${filled.join(',')}]}`;
  const broken = lines.findIndex((line) => line.trim() !== '' && !isJson(line));
  const what = isJson(filled[0] ?? '')
    ? `Line ${broken + 1} of ${name} is not valid JSON: ${findJsonError(lines[broken] ?? '')}.`
    : `${capitalize(name)} is not valid JSON: ${findJsonError(text)}.`;
  throw usageFailure(what, hint);
}
