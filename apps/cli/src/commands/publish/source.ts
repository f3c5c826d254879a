import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import type { NewMessage } from '@rrmq/client';
import { findJsonError } from '@rrmq/contract/internal';
import { Failure, exitCodes, usageFailure } from '../../failure.ts';
import { type Io, reasonOf, toBytes, tryWrite } from '../../io.ts';
import { describeMalformedJson } from '../../malformed-json.ts';
import { contentOf, isJson, jsonOf } from '../../message-content.ts';
import { capitalize, warn } from '../../terminal/text.ts';
import { ONE_PER_LINE_HINT, inputName, readAll, readBytes, readLines } from './input.ts';
import type { IsOrdered } from './ordered-keys.ts';
import { RECORD_BYTES_MAX, recordParser } from './record.ts';

const JSON_TYPE = 'application/json';

/** How the input is split into messages. */
export type Format = 'whole' | 'bytes' | 'lines' | 'jsonl' | 'messages';

/** A stream of messages to publish, with its read progress. */
export interface Source {
  readonly messages: AsyncIterable<NewMessage>;
  /** Returns the fraction of the input read so far, or `undefined` if the size of the input is unknown. */
  readonly share: () => number | undefined;
  /** Whether the input holds complete messages, each of which can have its own deduplication ID. */
  readonly isImport?: boolean;
}

export interface SourceOptions {
  readonly format: Format;
  /** File to read. Defaults to standard input. */
  readonly file?: string | undefined;
  /** Content type of a message that is read as bytes. */
  readonly contentType?: string | undefined;
  /** Describes the keys of the topic that receives complete messages. */
  readonly isOrdered?: IsOrdered;
}

/** Creates a source from message bodies passed as command-line arguments. */
export function fromArguments(io: Io, texts: readonly string[]): Source {
  const messages = (async function* messagesOf() {
    const toMessage = textParser(io);
    for (const [at, text] of texts.entries()) {
      // Strip the byte order mark, which can end up in an argument such as `"$(cat file)"`.
      yield toMessage(text.replace(/^\uFEFF/, ''), `Job ${at + 1}`);
    }
  })();
  return { messages, share: () => undefined };
}

/** Creates a source that reads a file or standard input. */
export async function fromInput(io: Io, options: SourceOptions): Promise<Source> {
  const { file, format } = options;
  const total = file === undefined ? io.stdinBytes : await sizeOf(file);
  let read = 0;
  const isOne = format === 'whole' || format === 'bytes';
  const input = await openInput(io, file, isOne ? 'one job' : 'one job per line');
  const counted = (async function* count() {
    for await (const bytes of input) {
      read += bytes.length;
      yield bytes;
    }
  })();
  return {
    messages: parse(counted, io, options),
    isImport: format === 'messages',
    share: () => (total === undefined || total === 0 ? undefined : read / total),
  };
}

/** Creates a source that reads the files in order. */
export async function fromFiles(
  io: Io,
  files: readonly string[],
  options: Omit<SourceOptions, 'file'>,
): Promise<Source> {
  // Opening all files first reports a mistyped path before any message is published.
  const sources: Source[] = [];
  for (const file of files) sources.push(await fromInput(io, { ...options, file }));
  const messages = (async function* messagesOf() {
    for (const source of sources) yield* source.messages;
  })();
  const share = (): number | undefined => {
    const shares = sources.flatMap((source) => source.share() ?? []);
    return shares.length === 0 ? undefined : shares.reduce((a, b) => a + b) / shares.length;
  };
  return { messages, share, isImport: options.format === 'messages' };
}

/** Opens a file or standard input. If standard input is a terminal, prompts the user to type `what`. */
export async function openInput(
  io: Io,
  file: string | undefined,
  what: string,
): Promise<AsyncIterable<Buffer>> {
  if (file === undefined && io.isTerminal.stdin)
    await tryWrite(io.stderr, `Reading ${what} from standard input. Press Ctrl-D to finish.\n`);
  return (async function* read() {
    try {
      for await (const chunk of file === undefined ? io.stdin : createReadStream(file))
        yield toBytes(chunk);
    } catch (error) {
      if (file !== undefined) throw unreadable(file, error);
      if (!io.stop.aborted) throw error;
    }
  })();
}

async function* parse(
  input: AsyncIterable<Buffer>,
  io: Io,
  { format, file, contentType, isOrdered }: SourceOptions,
): AsyncGenerator<NewMessage> {
  const name = inputName(file);
  if (format === 'bytes' && contentType !== JSON_TYPE) {
    yield { body: await readBytes(input, name), contentType };
    return;
  }
  const toMessage = textParser(io);
  if (format === 'whole' || format === 'bytes') {
    const text = await readAll(input, name);
    if (text === '' && io.stop.aborted) return;
    if (text === '') throw emptyInput(file);
    const isNamedJson = file !== undefined && /\.(?:json|jsonl|ndjson)$/i.test(file);
    if ((isNamedJson || format === 'bytes') && !isJson(text)) throw invalidJson(text, name);
    yield format === 'bytes' ? jsonOf(text) : toMessage(text, capitalize(name));
    return;
  }
  const parseRecord = recordParser(io, isOrdered);
  let number = 0;
  const bytesMax = format === 'messages' ? RECORD_BYTES_MAX : undefined;
  for await (const line of readLines(input, name, bytesMax)) {
    number += 1;
    if (format === 'lines') yield toMessage(line, `Line ${number} of ${name}`);
    else if (line.trim() === '') continue;
    else if (!isJson(line)) throw invalidJsonLine(line, number, name);
    else yield format === 'jsonl' ? jsonOf(line) : parseRecord(line, `Line ${number} of ${name}`);
  }
}

/**
 * Returns a function that converts text to a message. The function prints a warning for the first text that looks like
 * invalid JSON.
 */
function textParser(io: Io): (text: string, what: string) => NewMessage {
  let hasWarned = false;
  return (text, what) => {
    const content = contentOf(text);
    if (content.body !== text || hasWarned) return content;
    const warning = describeMalformedJson(text, what, 'published');
    if (warning !== undefined) {
      hasWarned = true;
      warn(io, warning);
    }
    return content;
  };
}

function emptyInput(file: string | undefined): Failure {
  if (file !== undefined)
    return usageFailure(
      `File "${file}" is empty.`,
      'Put the job body in the file, or choose another file.',
    );
  return usageFailure(
    'Standard input is empty.',
    "Pass the job as an argument or pipe it in. To publish an empty job, pass ''.",
  );
}

/** Creates the error for input that must be a single JSON document but is not. */
function invalidJson(text: string, name: string): Failure {
  const what = `${capitalize(name)} is not valid JSON: ${findJsonError(text)}.`;
  const hint =
    'Fix the JSON, or add --jsonl if each line is a job. To publish the content as text, pipe it to standard input.';
  return new Failure(what, hint);
}

function invalidJsonLine(line: string, number: number, name: string): Failure {
  const isUnfinished = /^\s*[[{]/.test(line) && !/[\]}]\s*$/.test(line);
  const hint = isUnfinished
    ? ONE_PER_LINE_HINT
    : 'Fix the JSON, or use --lines to publish the lines as text.';
  const what = `Line ${number} of ${name} is not valid JSON: ${findJsonError(line)}.`;
  return new Failure(what, hint);
}

async function sizeOf(file: string): Promise<number | undefined> {
  const found = await stat(file).catch((error: unknown) => {
    throw unreadable(file, error);
  });
  return found.isFile() ? found.size : undefined;
}

function unreadable(file: string, error: unknown): Failure {
  const what = `Cannot read file "${file}": ${reasonOf(error)}.`;
  return new Failure(what, 'Check the path and the permissions of the file.', exitCodes.usage);
}
