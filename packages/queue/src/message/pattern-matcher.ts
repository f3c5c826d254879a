import { type Versioned, has } from '@rrmq/contract/features';
import { bufferOf } from '../bytes/byte-writer.ts';
import { MATCH_WORK_MAX } from '../limits.ts';
import { EncodedAttributes } from './attributes.ts';
import type { IncomingMessage } from './incoming-message.ts';
import type { Message as StoredMessage, NewMessage } from './message.ts';
import {
  type Condition,
  type JsonObject,
  type Match,
  type Pattern,
  type Test,
  compileMatch,
  foldCase,
  isObject,
  parseJson,
} from './patterns.ts';

type Candidate = IncomingMessage | NewMessage | StoredMessage;

/** The attributes or the body of a message. */
interface Parsed {
  readonly fields: JsonObject | undefined;
  readonly isEmpty: boolean;
}

/** An object that holds fields of the current path. The field `b` of the path `a` can be `a.b` in an outer object. */
interface Holder {
  readonly fields: JsonObject;
  readonly prefix: string;
}

const toHolder = (fields: JsonObject): Holder => ({ fields, prefix: '' });

const [BRACE, BRACKET, COLON] = [0x7b, 0x5b, 0x3a];

/** The work of visiting a value or making a comparison. */
const STEP_WORK = 4;

/** Longer text is not read as a number, which keeps a comparison cheap. */
const NUMBER_LENGTH_MAX = 64;
const NUMBER = /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?$/i;

const toNumber = (text: string): number =>
  text.length <= NUMBER_LENGTH_MAX && NUMBER.test(text) ? Number(text) : NaN;

/** Checks only the start of a body, so that a large body of another format costs no work. */
const mayBeObject = (body: Buffer): boolean => /^\s*(?:\{|$)/.test(body.toString('latin1', 0, 64));

/** Matches the messages of one publish against patterns. It parses each message once, and stops at `MATCH_WORK_MAX`. */
export class PatternMatcher {
  /** The work done so far. It depends only on the messages and the patterns, so it is equal on all nodes. */
  work = 0;
  readonly #parsed = {
    attributes: new Map<Candidate, Parsed>(),
    body: new Map<Candidate, Parsed>(),
  };
  readonly #isDotted = new Map<JsonObject, boolean>();
  readonly #readsPaths: boolean;
  #readsTextAsNumber = false;

  constructor(cluster: Versioned) {
    this.#readsPaths = has(cluster, 'patternPaths');
  }

  /** Whether the matcher has stopped. Its results are then meaningless. */
  get isExhausted(): boolean {
    return this.work > MATCH_WORK_MAX;
  }

  select<Message extends Candidate>(
    all: readonly Message[],
    match: Match | undefined,
  ): readonly Message[] {
    if (match === undefined) return all;
    if (this.isExhausted) return [];
    const { attributes, body: literalBody, nestedBody } = compileMatch(match);
    const body = this.#readsPaths ? nestedBody : literalBody;
    const isStrict = match.strict === true;
    return all.filter(
      (message) =>
        (attributes === undefined ||
          this.#matchesPart(message, 'attributes', attributes, isStrict)) &&
        (body === undefined || this.#matchesPart(message, 'body', body, isStrict)),
    );
  }

  /** Returns false if the work exceeds the limit. */
  #spend(work: number): boolean {
    this.work += work;
    return !this.isExhausted;
  }

  /** Charges for parsing JSON, whose cost depends mostly on the number of objects, arrays and fields. */
  #spendOnJson(json: Buffer): boolean {
    if (!this.#spend(json.length >> 1)) return false;
    let structures = 0;
    for (let at = json.length - 1; at >= 0; at -= 1) {
      const byte = json[at];
      if (byte === BRACE || byte === BRACKET || byte === COLON) structures += 1;
    }
    return this.#spend(3 * STEP_WORK * structures);
  }

  #matchesPart(
    message: Candidate,
    part: 'attributes' | 'body',
    pattern: Pattern,
    isStrict: boolean,
  ): boolean {
    if (!this.#spend(STEP_WORK)) return false;
    let parsed = this.#parsed[part].get(message);
    if (parsed === undefined) {
      const fields = part === 'body' ? this.#parseBody(message) : this.#parseAttributes(message);
      parsed = { fields, isEmpty: Object.keys(fields ?? {}).length === 0 };
      this.#parsed[part].set(message, parsed);
    }
    if (parsed.fields === undefined || (isStrict && parsed.isEmpty)) return false;
    this.#readsTextAsNumber = part === 'attributes' && !isStrict;
    return this.#matches(pattern, [toHolder(parsed.fields)]);
  }

  #parseBody(message: Candidate): JsonObject | undefined {
    const body = bufferOf(message.body);
    const json = mayBeObject(body) && this.#spendOnJson(body) && parseJson(body.toString());
    return isObject(json) ? json : undefined;
  }

  #parseAttributes({ attributes = [], job }: Candidate): JsonObject {
    const plain = attributes instanceof EncodedAttributes ? attributes.decode() : attributes;
    const fields: (readonly [string, unknown])[] = [...plain];
    for (const [name, value] of plain) this.#spend(8 * STEP_WORK + name.length + value.length);
    for (const { name, type, value } of job?.typedAttributes ?? []) {
      if (!/^(?:String|Number)(?:\.|$)/.test(type)) continue;
      if (!this.#spend(8 * STEP_WORK + name.length + value.length)) break;
      if (type.endsWith('.Array') && !this.#spendOnJson(value)) break;
      const text = value.toString();
      const list = type.endsWith('.Array') ? parseJson(text) : [];
      // A syntax error is far slower than parsing.
      if (list === undefined) this.#spend(256 * STEP_WORK);
      if (type.endsWith('.Array')) fields.push([name, list ?? text]);
      else fields.push([name, type.startsWith('Number') ? toNumber(text) : text]);
    }
    return Object.fromEntries(fields);
  }

  #matches(pattern: Pattern, holders: readonly Holder[]): boolean {
    return pattern.every((condition) => this.#spend(STEP_WORK) && this.#holds(condition, holders));
  }

  #holds(condition: Condition, holders: readonly Holder[]): boolean {
    if (condition.kind === 'or')
      return condition.patterns.some((each) => this.#matches(each, holders));
    const found = this.#lookUp(condition.name, holders);
    if (condition.kind === 'nested') return this.#holdsInside(condition, holders, found);
    const values = this.#flattenAll(found);
    const leaves = values.filter((value) => !isObject(value));
    return condition.tests.some(
      (test) =>
        this.#spend(1) &&
        (test.kind === 'absent'
          ? leaves.length === 0
          : leaves.some((value) => this.#passes(test, value))),
    );
  }

  /** Checks a nested pattern against the objects at its path, together with one element of an array at that path. */
  #holdsInside(
    { name, pattern }: Extract<Condition, { kind: 'nested' }>,
    outer: readonly Holder[],
    found: readonly unknown[],
  ): boolean {
    if (outer.length === 0) return this.#matches(pattern, outer);
    const holders = found.filter(isObject).map(toHolder);
    for (const { fields, prefix } of outer)
      if (this.#readsPaths && this.#hasDottedName(fields))
        holders.push({ fields, prefix: `${prefix}${name}.` });
    if (!found.some(Array.isArray)) return this.#matches(pattern, holders);
    const elements = this.#flattenAll(found.filter((each) => Array.isArray(each))).filter(isObject);
    if (elements.length === 0) return this.#matches(pattern, holders);
    return elements.some((each) =>
      this.#matches(pattern, this.#spend(holders.length) ? [toHolder(each), ...holders] : []),
    );
  }

  /** Examines each object only once, so the charge for parsing covers the work. */
  #hasDottedName(fields: JsonObject): boolean {
    let isDotted = this.#isDotted.get(fields);
    if (isDotted === undefined) {
      const names = Object.keys(fields);
      if (names.length === 0) return false;
      isDotted = names.some((name) => name.includes('.'));
      this.#isDotted.set(fields, isDotted);
    }
    return isDotted;
  }

  /** Returns the values of a field. There are several if the body spells the same path in different ways. */
  #lookUp(name: string, holders: readonly Holder[]): unknown[] {
    const found: unknown[] = [];
    if (holders.length > 1) this.#spend(STEP_WORK * holders.length);
    for (const { fields, prefix } of holders) {
      const key = prefix + name;
      if (prefix !== '' && !this.#spend(4 * STEP_WORK + (key.length >> 1))) break;
      if (Object.hasOwn(fields, key)) found.push(fields[key]);
    }
    return found;
  }

  #flattenAll(values: unknown[]): unknown[] {
    return values.length === 0 ? values : this.#flatten(values.length === 1 ? values[0] : values);
  }

  /** Returns a value, or the elements of an array at any depth. A loop avoids a stack overflow on deep arrays. */
  #flatten(value: unknown): unknown[] {
    const all = [value];
    if (!Array.isArray(value)) return all;
    for (const each of all) {
      if (!Array.isArray(each)) continue;
      if (!this.#spend(each.length * STEP_WORK)) return [];
      for (const element of each) all.push(element);
    }
    return all.filter((each) => !Array.isArray(each));
  }

  #passes(test: Test, value: unknown): boolean {
    if (!this.#spend(STEP_WORK)) return false;
    const isText = typeof value === 'string';
    switch (test.kind) {
      case 'equals':
        if (typeof test.value === 'string') this.#spend(test.value.length >> 4);
        return test.value === (typeof test.value === 'number' ? this.#numberIn(value) : value);
      case 'prefix':
        return isText && this.#spend(test.text.length >> 2) && value.startsWith(test.text);
      case 'suffix':
        return isText && this.#spend(test.text.length >> 2) && value.endsWith(test.text);
      case 'equals-ignore-case':
        if (!isText || value.length > test.text.length) return false;
        return this.#spend(2 * STEP_WORK * value.length) && foldCase(value) === test.text;
      case '=':
        return this.#numberIn(value) === test.bound;
      case '<':
        return this.#numberIn(value) < test.bound;
      case '<=':
        return this.#numberIn(value) <= test.bound;
      case '>':
        return this.#numberIn(value) > test.bound;
      case '>=':
        return this.#numberIn(value) >= test.bound;
      case 'all':
        return test.tests.every((each) => this.#passes(each, value));
      case 'none':
        return !test.tests.some((each) => this.#passes(each, value));
      case 'exists':
        return value !== null && value !== '';
      case 'absent':
        return false;
      default:
        return test satisfies never;
    }
  }

  #numberIn(value: unknown): number {
    if (typeof value === 'number') return value;
    if (typeof value !== 'string' || !this.#readsTextAsNumber) return NaN;
    this.#spend(STEP_WORK + Math.min(value.length, NUMBER_LENGTH_MAX));
    return toNumber(value);
  }
}
