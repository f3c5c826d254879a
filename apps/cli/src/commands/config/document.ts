// Parses YAML or JSON into values that remember their position and their spelling.
import { findJsonError } from '@rrmq/contract/internal';
import {
  CST,
  type Document,
  Lexer,
  type ParsedNode,
  type Scalar,
  type YAMLError,
  type YAMLMap,
  isAlias,
  isMap,
  isScalar,
  parseAllDocuments,
} from 'yaml';
import { Failure } from '../../failure.ts';
import { asSentence } from '../../terminal/text.ts';
import { FILE_BYTES_MAX, FILE_MIB_MAX } from './resources.ts';
import { type Problem, InvalidFile, type SourceFile, excerpt } from './source-file.ts';

interface Span {
  readonly offset: number;
  /** Approximate length of the value with its aliases expanded. */
  readonly size: number;
  /** Number of nested levels, with aliases expanded. */
  readonly depth: number;
}

export interface ScalarValue extends Span {
  readonly kind: 'scalar';
  readonly value: unknown;
  /** The source text, if the value has no quotes. */
  readonly unquoted: string | undefined;
}

export interface Entry {
  /** Offset of the key. */
  readonly offset: number;
  readonly value: Value;
}

export type Value =
  | ScalarValue
  | (Span & { readonly kind: 'list'; readonly items: readonly Value[] })
  | (Span & { readonly kind: 'map'; readonly entries: ReadonlyMap<string, Entry> });

export interface ParsedFile {
  readonly root: Value;
  readonly isJson: boolean;
  /** Whether the file cannot be a truncated one, because it is JSON or ends with YAML's `...` marker. */
  readonly isComplete: boolean;
}

/** Bounds the recursion of all code that walks a value. */
const DEPTH_MAX = 100;

const JSON_NUMBER = /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:e[+-]?\d+)?$/i;

/** Matches unquoted text that was probably damaged by a word processor, or is meant to be a comment. */
export const DAMAGED_TEXT = /^[\s\p{Cf}‘’‚“”„«»]|[\s\p{Cf}]$|^\/[/*]|[^\P{Cc}\t\n]/u;

/** @throws {Failure} if the file is not exactly one well-formed document. */
export function parseFile(file: SourceFile): ParsedFile {
  const { name, text } = file;
  const fail = (offset: number, why: string) => new InvalidFile(file, [{ offset, text: why }]);
  const jsonError = findJsonError(text);
  const isValidJson = jsonError === undefined;
  // The YAML parser accepts much invalid JSON. For example, it reads a `//` comment as part of the next key.
  const isMeantAsJson = /\.json$/i.test(name) || (/^\s*\{/.test(text) && !/\.ya?ml$/i.test(name));
  if (isMeantAsJson && !isValidJson) {
    const what = `${name} is not valid JSON, so nothing was changed: ${jsonError}.`;
    throw new Failure(what, 'Correct the file, and run the command again.');
  }
  const excess = findExcess(text);
  if (excess !== undefined) throw new InvalidFile(file, [excess]);
  // `uniqueKeys` takes quadratic time, so `Converter` finds duplicates instead.
  const options = { schema: 'core', stringKeys: true, uniqueKeys: false, prettyErrors: false };
  const documents = [...parseAllDocuments(text, options)];
  const error = documents.flatMap(({ errors }) => errors)[0];
  if (error !== undefined) throw fail(error.pos[0], describeSyntaxError(error, text));
  const [document, second] = documents.filter((each) => !isBlank(each));
  if (!document?.contents) throw fail(0, 'The file is empty. It must have a "topics" section.');
  if (second !== undefined) {
    const why =
      'A second YAML document starts here. Remove the "---" or "..." line before it, or pass each document as its own file.';
    throw fail(second.contents?.range[0] ?? 0, why);
  }
  const converter = new Converter(file);
  const root = converter.convert(document.contents, 0);
  if (converter.problems.length > 0) throw new InvalidFile(file, converter.problems);
  return { root, isJson: isValidJson, isComplete: isValidJson || document.directives.docEnd };
}

/** The parser needs about 500 bytes of memory for each word, punctuation mark, space or line break. */
const TOKENS_MAX = 1_000_000;

/** Markers that the lexer adds. They are not part of the text. */
const MARKERS = new Set<string>([CST.DOCUMENT, CST.FLOW_END, CST.SCALAR]);

/** Finds where a file becomes too complex to parse, without using much memory itself. */
export function findExcess(text: string): Problem | undefined {
  let [offset, tokens, depth] = [0, 0, 0];
  for (const token of new Lexer().lex(text)) {
    if (token === '[' || token === '{') depth += 1;
    else if (token === ']' || token === '}') depth -= 1;
    if (depth > DEPTH_MAX) return { offset, text: TOO_DEEP };
    if (MARKERS.has(token)) continue;
    if (++tokens > TOKENS_MAX)
      return {
        offset,
        text: 'The file has more than a million YAML tokens. Split it, and pass each part with -f.',
      };
    offset += token.length;
  }
  return undefined;
}

const isBlank = ({ contents }: Document.Parsed): boolean =>
  contents === null || (isScalar(contents) && contents.source === '');

const QUOTE_STARS = 'Put a value that starts with "*", such as a cron expression, in quotes.';

function describeSyntaxError({ code, message, pos }: YAMLError, text: string): string {
  if (code === 'NON_STRING_KEY') return 'A key must be a string. Put it in quotes.';
  if (code === 'RESOURCE_EXHAUSTION') return TOO_DEEP;
  const line = text.slice(text.lastIndexOf('\n', pos[0]) + 1, pos[1]);
  let advice = /: +\*/.test(line) ? ` ${QUOTE_STARS}` : '';
  if (line.includes('\u00a0'))
    advice += ' Replace the no-break space (U+00A0) with an ordinary space.';
  return `The YAML is invalid: ${asSentence(excerpt(message, 200))}${advice}`;
}

const TOO_DEEP = `The value is nested more than ${DEPTH_MAX} levels deep.`;

/** Converts the parser's nodes to values. An alias shares the value of its anchor, so an alias bomb takes no memory. */
class Converter {
  readonly problems: Problem[] = [];
  readonly #file: SourceFile;
  readonly #anchors = new Map<string, Value>();
  #aliasedSize = 0;

  constructor(file: SourceFile) {
    this.#file = file;
  }

  convert(node: ParsedNode, level: number): Value {
    const [offset] = node.range;
    if (level > DEPTH_MAX) this.#stop(offset, TOO_DEEP);
    if (isAlias(node)) {
      const why = `The alias *${excerpt(node.source)} does not follow a complete anchor of that name. ${QUOTE_STARS}`;
      const value = this.#anchors.get(node.source) ?? this.#stop(offset, why);
      this.#aliasedSize += value.size;
      if (this.#aliasedSize <= FILE_BYTES_MAX) return value;
      this.#stop(offset, `Aliases add more than ${FILE_MIB_MAX} MiB to the file.`);
    }
    if (node.anchor !== undefined) this.#anchors.delete(node.anchor);
    if (node.tag !== undefined && node.tag !== 'tag:yaml.org,2002:str') {
      const text = 'YAML tags are not supported. Put a value that starts with "!" in quotes.';
      this.problems.push({ offset, text });
    }
    let value: Value;
    if (isScalar(node)) value = this.#scalar(node);
    else if (isMap(node)) value = this.#map(node, level);
    else {
      const items = node.items.map((item) => this.convert(item, level + 1));
      value = { kind: 'list', items, ...spanOf(offset, items, 0) };
    }
    if (value.depth > DEPTH_MAX) this.#stop(offset, TOO_DEEP);
    if (node.anchor !== undefined) this.#anchors.set(node.anchor, value);
    return value;
  }

  #scalar({ value, source, type, tag, range: [offset] }: Scalar.Parsed): ScalarValue {
    const unquoted = type === 'PLAIN' && tag === undefined ? source : undefined;
    if (typeof value === 'number' && !JSON_NUMBER.test(source)) {
      const text = `The value ${excerpt(source)} is ambiguous. Write a plain decimal number, or put the value in quotes.`;
      this.problems.push({ offset, text });
    } else if (DAMAGED_TEXT.test(unquoted ?? '')) {
      const text = `The unquoted text "${excerpt(source)}" has a curly quote, an invisible character or a comment that does not start with "#". Remove it, or put the text in straight quotes.`;
      this.problems.push({ offset, text });
    }
    return { kind: 'scalar', value, unquoted, offset, size: source.length + 1, depth: 0 };
  }

  #map(node: YAMLMap.Parsed, level: number): Value {
    const entries = new Map<string, Entry>();
    const merged: Value[] = [];
    let keysSize = 0;
    for (const pair of node.items) {
      const key = this.convert(pair.key, level + 1) as ScalarValue;
      const { offset } = key;
      const name = String(key.value);
      const value: Value = pair.value
        ? this.convert(pair.value, level + 1)
        : { kind: 'scalar', value: null, unquoted: '', offset, size: 0, depth: 0 };
      const first = entries.get(name);
      if (key.unquoted === '<<') merged.push(value);
      else if (first === undefined) entries.set(name, { offset, value });
      else {
        const text = `Duplicate key "${excerpt(name)}". It first appears on line ${this.#file.positionOf(first.offset).line}.`;
        this.problems.push({ offset, text });
      }
      keysSize += key.size;
    }
    const values = [...merged, ...Array.from(entries.values(), ({ value }) => value)];
    this.#merge(entries, merged);
    return { kind: 'map', entries, ...spanOf(node.range[0], values, keysSize) };
  }

  /** Adds the entries of YAML's merge key (`<<`). Explicit entries and earlier maps take precedence. */
  #merge(entries: Map<string, Entry>, merged: readonly Value[]): void {
    const [, second] = merged;
    if (second) this.#stop(second.offset, 'Duplicate key "<<". Write <<: [*a, *b] instead.');
    for (const map of merged.flatMap((each) => (each.kind === 'list' ? each.items : [each]))) {
      if (map.kind !== 'map') this.#stop(map.offset, 'The key "<<" can only merge objects.');
      for (const [name, entry] of map.entries) if (!entries.has(name)) entries.set(name, entry);
    }
  }

  #stop(offset: number, text: string): never {
    throw new InvalidFile(this.#file, [...this.problems, { offset, text }]);
  }
}

function spanOf(offset: number, children: readonly Value[], keysSize: number): Span {
  const size = children.reduce((sum, each) => sum + each.size, keysSize + 1);
  return { offset, size, depth: children.reduce((max, each) => Math.max(max, each.depth), 0) + 1 };
}

/** Converts a value to JavaScript. A key named `__proto__` becomes an ordinary property. */
export function plainOf(value: Value): unknown {
  if (value.kind === 'scalar') return value.value;
  if (value.kind === 'list') return value.items.map(plainOf);
  return Object.fromEntries(Array.from(value.entries, ([key, each]) => [key, plainOf(each.value)]));
}

/** Converts a value to compact JSON. Numbers keep all their digits, and keys keep their order. */
export function jsonOf(value: Value): string {
  if (value.kind === 'scalar')
    return typeof value.value === 'number' ? String(value.unquoted) : JSON.stringify(value.value);
  if (value.kind === 'list') return `[${value.items.map(jsonOf).join(',')}]`;
  const members = Array.from(
    value.entries,
    ([key, each]) => `${JSON.stringify(key)}:${jsonOf(each.value)}`,
  );
  return `{${members.join(',')}}`;
}

export const entryOf = (value: Value | undefined, key: string): Entry | undefined =>
  value?.kind === 'map' ? value.entries.get(key) : undefined;

/** Returns the offset of the innermost key on `path` that the file has. */
export function offsetAt(entry: Entry, [key, ...rest]: readonly PropertyKey[]): number {
  const inner = key === undefined ? undefined : entryOf(entry.value, String(key));
  return inner === undefined ? entry.offset : offsetAt(inner, rest);
}
