// Validates and compiles the patterns of a subscription. See `docs/guides/fan-out.md#match-patterns`.
import type { Layout } from '../bytes/layout.ts';
import { FILTER_BYTES_MAX, MATCH_BYTES_MAX, MATCH_DEPTH_MAX, MATCH_VALUES_MAX } from '../limits.ts';

export type JsonObject = Readonly<Record<string, unknown>>;

/** The patterns that a message must match, as JSON. */
export interface Match {
  readonly attributes?: JsonObject;
  readonly body?: JsonObject;
  /** If true, text is never read as a number, and a message without attributes or fields matches no pattern for them. */
  readonly strict?: boolean;
}

export type Test =
  | { readonly kind: 'equals'; readonly value: string | number | boolean | null }
  | { readonly kind: 'prefix' | 'suffix' | 'equals-ignore-case'; readonly text: string }
  | { readonly kind: '=' | '<' | '<=' | '>' | '>='; readonly bound: number }
  | { readonly kind: 'all' | 'none'; readonly tests: readonly Test[] }
  | { readonly kind: 'exists' | 'absent' };

export type Condition =
  | { readonly kind: 'field'; readonly name: string; readonly tests: readonly Test[] }
  | { readonly kind: 'nested'; readonly name: string; readonly pattern: Pattern }
  | { readonly kind: 'or'; readonly patterns: readonly Pattern[] };

/** Conditions that must all hold. */
export type Pattern = readonly Condition[];

interface Compiled {
  readonly attributes: Pattern | undefined;
  readonly body: Pattern | undefined;
  /** The body pattern with its dotted names read as paths. */
  readonly nestedBody: Pattern | undefined;
}

export const isObject = (value: unknown): value is JsonObject =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

const isNumber = (value: unknown): value is number => Number.isFinite(value);

const toList = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : [value]);

/** Lowercases Latin, Greek and Cyrillic letters. Other scripts could depend on the Unicode version of each node. */
export const foldCase = (text: string): string =>
  text.replaceAll(/[A-Z\u00C0-\u02AF\u0386-\u0481\u048A-\u052F\u1E00-\u1EFF]/g, (letter) =>
    letter === 'ς' ? 'σ' : letter.toLowerCase(),
  );

class InvalidPattern extends Error {}

function invalid(name: string, problem: string): InvalidPattern {
  return new InvalidPattern(`The pattern for ${JSON.stringify(name.slice(0, 100))} ${problem}.`);
}

class Compiler {
  #values = 0;

  pattern(owner: string, json: unknown, mayNest: boolean, depth = 1): Pattern {
    if (!isObject(json) || Object.keys(json).length === 0)
      throw invalid(owner, 'must be an object with at least one field');
    if (depth > MATCH_DEPTH_MAX)
      throw invalid(owner, `is more than ${MATCH_DEPTH_MAX} levels deep`);
    return Object.entries(json).map(([name, given]): Condition => {
      const compile = (inner: unknown) => this.pattern(name, inner, mayNest, depth + 1);
      if (name === '' || /\p{Cs}/u.test(name) || Buffer.byteLength(name) > FILTER_BYTES_MAX)
        throw invalid(
          owner,
          `must have names that are 1 to ${FILTER_BYTES_MAX} bytes of valid UTF-8`,
        );
      if (name === '$or') {
        if (!Array.isArray(given) || given.length < 2)
          throw invalid(name, 'must be an array of at least two patterns');
        return { kind: 'or', patterns: given.map(compile) };
      }
      if (!isObject(given)) return { kind: 'field', name, tests: this.#tests(name, toList(given)) };
      if (mayNest) return { kind: 'nested', name, pattern: compile(given) };
      throw invalid(name, 'must be an array, because only a body pattern can be nested');
    });
  }

  #tests(name: string, all: readonly unknown[]): Test[] {
    if (all.length === 0) throw invalid(name, 'has no values. Empty arrays are not allowed');
    return all.map((value) => {
      if (isObject(value) && Object.keys(value).join() === 'anything-but')
        return { kind: 'none', tests: this.#tests(name, excludedBy(name, value['anything-but'])) };
      this.#values += 1;
      if (this.#values > MATCH_VALUES_MAX)
        throw new InvalidPattern(`Patterns are limited to ${MATCH_VALUES_MAX} values in total.`);
      return compileTest(name, value);
    });
  }
}

const isTextOperator = (kind: unknown) =>
  kind === 'prefix' || kind === 'suffix' || kind === 'equals-ignore-case';

function excludedBy(name: string, operand: unknown): readonly unknown[] {
  const kind = isObject(operand) ? Object.keys(operand).join() : undefined;
  if (isObject(operand) && isTextOperator(kind))
    return toList(operand[kind]).map((text) => ({ [kind]: text }));
  if (!toList(operand).some(isObject)) return toList(operand);
  throw invalid(name, 'must give "anything-but" values, or prefix, suffix or equals-ignore-case');
}

function compileTest(name: string, value: unknown): Test {
  if (typeof value === 'string' || typeof value === 'boolean' || value === null || isNumber(value))
    return { kind: 'equals', value };
  const [[kind, operand] = [], ...others] = isObject(value) ? Object.entries(value) : [];
  if (others.length > 0) throw invalid(name, 'must have one operator in each object');
  if (kind === 'numeric') return compileRange(name, toList(operand));
  if (kind === 'exists') {
    if (typeof operand !== 'boolean') throw invalid(name, 'must set "exists" to true or false');
    return { kind: operand ? 'exists' : 'absent' };
  }
  if (!isTextOperator(kind)) {
    throw invalid(
      name,
      'has an unsupported condition. Use a value, prefix, suffix, equals-ignore-case, anything-but, numeric or exists',
    );
  }
  if (typeof operand !== 'string') throw invalid(name, `must set "${kind}" to a string`);
  return { kind, text: kind === 'equals-ignore-case' ? foldCase(operand) : operand };
}

function compileRange(name: string, operands: readonly unknown[]): Test {
  const [kind, bound, upperKind, upper] = operands;
  const isLower = kind === '>' || kind === '>=';
  if (isNumber(bound) && (isLower || kind === '=' || kind === '<' || kind === '<=')) {
    const first = { kind, bound } as const;
    if (operands.length === 2) return first;
    const isUpper = upperKind === '<' || upperKind === '<=';
    if (operands.length === 4 && isLower && isUpper && isNumber(upper) && bound < upper)
      return { kind: 'all', tests: [first, { kind: upperKind, bound: upper }] };
  }
  throw invalid(
    name,
    'must set "numeric" to a comparison like ["<", 5] or a range like [">", 0, "<=", 5]',
  );
}

/** Matching recurses once per part of a path, and the nodes would not all overflow their stacks at the same depth. */
export const PATH_PARTS_MAX = 32;

/** Rewrites dotted names as nested patterns. Paths with the same start are merged, so they test the same array element. */
function nestPaths(pattern: Pattern, depth = 1): Pattern {
  if (depth === PATH_PARTS_MAX) return pattern;
  const merged: Condition[] = [];
  const inside = new Map<string, Condition[]>();
  for (const condition of pattern.map(splitAtFirstDot)) {
    if (condition.kind !== 'nested') merged.push(condition);
    else {
      const inner = inside.get(condition.name) ?? [];
      if (inner.length === 0) merged.push({ ...condition, pattern: inner });
      inner.push(...condition.pattern);
      inside.set(condition.name, inner);
    }
  }
  return merged.map((each) => {
    if (each.kind === 'or')
      return { ...each, patterns: each.patterns.map((one) => nestPaths(one, depth)) };
    return each.kind === 'field' ? each : { ...each, pattern: nestPaths(each.pattern, depth + 1) };
  });
}

function splitAtFirstDot(condition: Condition): Condition {
  if (condition.kind === 'or' || !condition.name.includes('.')) return condition;
  const { name } = condition;
  const dot = name.indexOf('.');
  return {
    kind: 'nested',
    name: name.slice(0, dot),
    pattern: [{ ...condition, name: name.slice(dot + 1) }],
  };
}

/** An empty pattern for the attributes or the body matches every message. */
export const isBlank = (pattern: unknown = {}): boolean =>
  isObject(pattern) && Object.keys(pattern).length === 0;

/** Decoding a subscription fills this cache, so a publish never compiles a pattern. */
const COMPILED = new WeakMap<Match, Compiled>();

/** Compiles patterns that `findMatchProblem` accepts. */
export function compileMatch(match: Match): Compiled {
  const known = COMPILED.get(match);
  if (known !== undefined) return known;
  const compiler = new Compiler();
  const compile = (part: 'attributes' | 'body') =>
    isBlank(match[part]) ? undefined : compiler.pattern(part, match[part], part === 'body');
  const [attributes, body] = [compile('attributes'), compile('body')];
  const compiled = { attributes, body, nestedBody: body && nestPaths(body) };
  COMPILED.set(match, compiled);
  return compiled;
}

/** Returns a sentence that says why the patterns are invalid, or `undefined` if they are valid. */
export function findMatchProblem(match: Match): string | undefined {
  const { attributes, body, strict = false, ...others } = match;
  if (
    (attributes ?? body) === undefined ||
    typeof strict !== 'boolean' ||
    Object.keys(others).length > 0
  )
    return 'Give a pattern for "attributes", for "body" or for both.';
  if (isClearlyTooLarge(match)) return TOO_LARGE;
  try {
    compileMatch(match);
  } catch (error) {
    if (error instanceof InvalidPattern) return error.message;
    throw error;
  }
  return Buffer.byteLength(JSON.stringify(match)) <= MATCH_BYTES_MAX ? undefined : TOO_LARGE;
}

const TOO_LARGE = `Patterns are limited to ${MATCH_BYTES_MAX} bytes of JSON in total.`;

/** Adds up a lower bound of the size, and stops at the limit. `JSON.stringify` would overflow the stack on deep input. */
function isClearlyTooLarge(match: Match): boolean {
  const values: unknown[] = [match];
  let length = 0;
  for (const value of values) {
    const parts: readonly unknown[] = isObject(value)
      ? Object.keys(value)
      : Array.isArray(value)
        ? value
        : [];
    length += typeof value === 'string' ? value.length : parts.length;
    if (length > MATCH_BYTES_MAX) return true;
    values.push(...parts, ...(isObject(value) ? Object.values(value) : []));
  }
  return false;
}

/** Returns the attribute names that the patterns mention. */
export const attributeNamesIn = (match: Match): string[] =>
  namesIn(compileMatch(match).attributes ?? []);

const namesIn = (pattern: Pattern): string[] =>
  pattern.flatMap((each) => (each.kind === 'or' ? each.patterns.flatMap(namesIn) : each.name));

/** Parses JSON, or returns `undefined` if the text is malformed. */
export function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** Encodes patterns as JSON without whitespace. */
export const MATCH: Layout<Match> = {
  write: (to, match) => to.field(JSON.stringify(match)),
  read(from) {
    const text = from.textWithin(1, MATCH_BYTES_MAX);
    const json = parseJson(text);
    const match: Match = isObject(json) ? json : {};
    if (findMatchProblem(match) !== undefined || JSON.stringify(match) !== text) from.fail();
    return match;
  },
};
