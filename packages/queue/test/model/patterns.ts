// Interprets the JSON of valid patterns directly. The model has no limit on the work or on the length of a path.
import { type Versioned, has } from '@rrmq/contract/features';
import { bufferOf } from '../../src/bytes/byte-writer.ts';
import type { NewMessage } from '../../src/message/message.ts';
import {
  type JsonObject,
  type Match,
  isBlank,
  isObject,
  parseJson,
} from '../../src/message/patterns.ts';

export function matchesPatterns(
  cluster: Versioned,
  { attributes, body, strict = false }: Match,
  message: NewMessage,
): boolean {
  const check = (pattern: JsonObject | undefined, fields: unknown, rules: Rules) =>
    pattern === undefined ||
    isBlank(pattern) ||
    (isObject(fields) &&
      !(strict && Object.keys(fields).length === 0) &&
      matches(toEntries(pattern, rules), toEntries(fields, rules), rules));
  const json = body && parseJson(bufferOf(message.body).toString());
  return (
    check(attributes, attributesOf(message), { isLoose: !strict, splits: false }) &&
    check(body, json, { isLoose: false, splits: has(cluster, 'patternPaths') })
  );
}

interface Rules {
  readonly isLoose: boolean;
  readonly splits: boolean;
}

/** A value that is not an object, with its full path. */
interface Entry {
  readonly path: readonly string[];
  readonly value: unknown;
  readonly isOr: boolean;
}

const toEntries = (json: JsonObject, rules: Rules, start: readonly string[] = []): Entry[] =>
  Object.entries(json).flatMap(([name, value]) => {
    const path = [...start, ...(rules.splits ? name.split('.') : [name])];
    return isObject(value) ? toEntries(value, rules, path) : { path, value, isOr: name === '$or' };
  });

const below = (all: readonly Entry[], name: string | undefined): Entry[] =>
  all
    .filter(({ path }) => path.length > 1 && path[0] === name)
    .map((each) => ({ ...each, path: each.path.slice(1) }));

const toNumber = (text: string): number => (/^[\d.e+-]+$/i.test(text) ? Number(text) : NaN);

function attributesOf({ attributes = [], job }: NewMessage): JsonObject {
  const fields = new Map<string, unknown>(attributes);
  for (const { name, type, value } of job?.typedAttributes ?? []) {
    const [[base], text] = [type.split('.'), value.toString()];
    if (base !== 'String' && base !== 'Number') continue;
    if (type.endsWith('.Array')) fields.set(name, parseJson(text) ?? text);
    else fields.set(name, base === 'Number' ? toNumber(text) : text);
  }
  return Object.fromEntries(fields);
}

const flatten = (value: unknown): unknown[] =>
  Array.isArray(value) ? value.flatMap(flatten) : [value];

function matches(pattern: readonly Entry[], fields: readonly Entry[], rules: Rules): boolean {
  return pattern.every(({ path: [name, ...rest], value: wanted, isOr }) => {
    const values = fields
      .filter(({ path }) => path.length === 1 && path[0] === name)
      .flatMap(({ value }) => flatten(value));
    const [objects, leaves] = [values.filter(isObject), values.filter((each) => !isObject(each))];
    if (rest.length > 0)
      return (objects.length > 0 ? objects : [{}]).some((each) =>
        matches(below(pattern, name), [...below(fields, name), ...toEntries(each, rules)], rules),
      );
    if (isOr)
      return flatten(wanted).some(
        (each) => isObject(each) && matches(toEntries(each, rules), fields, rules),
      );
    return flatten(wanted).some((test) =>
      isObject(test) && test['exists'] === false
        ? leaves.length === 0
        : leaves.some((value) => passes(test, value, rules.isLoose)),
    );
  });
}

function passes(test: unknown, value: unknown, isLoose: boolean): boolean {
  const number = isLoose && typeof value === 'string' ? toNumber(value) : value;
  if (!isObject(test)) return test === value || test === number;
  const [[operator], operands] = [Object.keys(test), flatten(Object.values(test))];
  if (operator === 'exists') return value !== null && value !== '';
  if (operator === 'anything-but') return !operands.some((each) => passes(each, value, isLoose));
  if (operator === 'numeric') {
    const relationTo = (bound: unknown) =>
      ['<', '=', '>'][1 + Math.sign(Number(number) - Number(bound))] ?? '?';
    const holds = (each: unknown, at: number) =>
      typeof each !== 'string' || each.includes(relationTo(operands[at + 1]));
    return typeof number === 'number' && operands.every(holds);
  }
  if (typeof value !== 'string') return false;
  return operands.map(String).some((text) => {
    if (operator === 'prefix') return value.startsWith(text);
    return operator === 'suffix'
      ? value.endsWith(text)
      : value.toLowerCase() === text.toLowerCase();
  });
}
