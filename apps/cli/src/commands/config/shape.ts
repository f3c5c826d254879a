// Finds the mistakes that depend on how a file is written: unknown keys, missing values and missing quotes.
import type { JsonSchema } from '@rrmq/contract/openapi';
import type { ParsedFile, ScalarValue, Value } from './document.ts';
import { fileSchema, propertyOf, variantOf } from './file-schema.ts';
import { type Problem, excerpt } from './source-file.ts';

/** Matches the unquoted booleans and numbers on which YAML 1.1 and YAML 1.2 disagree. */
export const AMBIGUOUS_TEXT = /^(?:yes|no|on|off|[+-]?\d+(?:\.\d*)?e[+-]?\d+|[+-]?\d+(?:_\d+)+)$/i;

/** A value with the schema that it must match, and the key under which it appears. */
interface Place {
  readonly value: Value;
  readonly schema: JsonSchema;
  readonly key: string;
  readonly offset: number;
}

const OTHER_SECTIONS = ['subscriptions', 'schedules'];

/** Checks the keys and value types of a file against its JSON Schema. */
export function checkShape({ root, isJson }: ParsedFile): Problem[] {
  const problems: Problem[] = [];
  const visit = (place: Place): void => {
    const { value, schema, key, offset } = place;
    const isBody = schema.type === undefined && schema.anyOf === undefined;
    const text = isBody ? bodyProblem(value, isJson) : typeProblem(place);
    if (text !== undefined) return void problems.push({ offset, text });
    if (value.kind === 'list') {
      const items = variantOf(schema, 'array')?.items ?? {};
      for (const item of value.items)
        visit({ value: item, schema: items, key: `Each item of ${key}`, offset: item.offset });
    } else if (value.kind === 'map') {
      const object = variantOf(schema, 'object') ?? { additionalProperties: {} };
      const before = problems.length;
      for (const [name, entry] of value.entries) {
        const inner = propertyOf(object, name);
        if (inner) visit({ ...entry, schema: inner, key: `"${excerpt(name)}"` });
        else problems.push({ offset: entry.offset, text: unknownKey(name, object) });
      }
      // A misspelled key would otherwise be reported twice.
      if (problems.length > before) return;
      for (const name of object.required ?? []) {
        // A file may leave the topics to another file.
        const isElsewhere =
          value === root && OTHER_SECTIONS.some((each) => value.entries.has(each));
        if (value.entries.has(name) || isElsewhere) continue;
        problems.push({ offset, text: `${key} must have the key "${name}".` });
      }
    }
  };
  visit({ value: root, schema: fileSchema, key: 'The file', offset: root.offset });
  return problems;
}

/** Checks a value inside a message body, where no schema shows which type the author meant. */
function bodyProblem(value: Value, isJson: boolean): string | undefined {
  if (value.kind !== 'scalar' || value.unquoted === undefined || isJson) return undefined;
  if (value.unquoted === '') return `The value is missing. Write null or "". ${QUOTE_HASH}`;
  if (!AMBIGUOUS_TEXT.test(value.unquoted)) return undefined;
  return `The value ${excerpt(value.unquoted)} is ambiguous in a job body. Write true, false or a plain decimal number, or put the value in quotes.`;
}

const QUOTE_HASH = 'Put a value that starts with "#" in quotes.';

const TYPE_NAMES = {
  object: 'an object',
  array: 'a list',
  string: 'a string',
  integer: 'an integer',
  number: 'a number',
  boolean: 'true or false',
};

function typeProblem({ value, schema, key }: Place): string | undefined {
  const accepts = (type: string): boolean => variantOf(schema, type) !== undefined;
  const names = Object.entries(TYPE_NAMES).flatMap(([type, name]) => (accepts(type) ? name : []));
  const mustBe = `${key} must be ${names.join(' or ')}`;
  if (value.kind !== 'scalar')
    return accepts(value.kind === 'map' ? 'object' : 'array') ? undefined : `${mustBe}.`;
  if (value.unquoted === '') {
    // Only sections and topics may be blank. For a setting such as `maxFailures`, a blank value would mean unlimited.
    const mayBeBlank = Array.isArray(schema.type) && (accepts('object') || accepts('array'));
    if (mayBeBlank) return undefined;
    const advice = accepts('string') && !accepts('null') ? ` ${QUOTE_HASH}` : '';
    return `${key} has no value. Add one, or remove the key.${advice}`;
  }
  if (typeof value.value === 'number' && accepts('integer')) return groupingProblem(value);
  if (accepts(value.value === null ? 'null' : typeof value.value)) return undefined;
  if (accepts('string') && value.unquoted !== undefined)
    return `${mustBe}. Put ${excerpt(value.unquoted)} in quotes.`;
  return `${mustBe}${key.endsWith('Ms"') ? ' number of milliseconds' : ''}.`;
}

/** Rejects `100.000`, which is 100 in YAML but means 100,000 in much of the world. */
function groupingProblem({ unquoted = '' }: ScalarValue): string | undefined {
  if (!/^\d{1,3}\.\d{3}$/.test(unquoted)) return undefined;
  return `The value ${unquoted} is ambiguous. Write an integer without separators.`;
}

function unknownKey(name: string, { properties = {} }: JsonSchema): string {
  const problem = `Unknown key "${excerpt(name)}".`;
  if (name === 'paused')
    return `${problem} Pauses are not configuration. Use \`rrmq topic pause\` or \`rrmq schedule pause\`.`;
  const own = Object.keys(properties).filter((key) => key !== '$schema');
  const meant =
    own.find((key) => stemOf(key) === stemOf(name)) ?? own.find((key) => isClose(name, key));
  if (meant !== undefined) return `${problem} Did you mean "${meant}"?`;
  const parents = own.filter((key) => {
    const inner = variantOf(properties[key] ?? {}, 'object')?.properties;
    return Object.hasOwn(inner ?? {}, name);
  });
  if (parents.length > 0) return `${problem} It belongs under "${parents.join('" or "')}".`;
  return `${problem} The valid keys here are ${own.join(', ')}.`;
}

/** Removes case, separators and the unit, so that `lease`, `lease_ms` and `leaseMs` are equal. */
const stemOf = (name: string): string => name.toLowerCase().replaceAll(/[_-]|ms$/g, '');

/** Returns whether two names differ in at most two adjacent letters, or one letter if they are short. */
function isClose(given: string, known: string): boolean {
  const [a, b] = [stemOf(given), stemOf(known)];
  const shorter = Math.min(a.length, b.length);
  let [start, end] = [0, 0];
  while (start < shorter && a[start] === b[start]) start++;
  while (start + end < shorter && a.at(-1 - end) === b.at(-1 - end)) end++;
  return Math.max(a.length, b.length) - start - end <= (shorter < 4 ? 1 : 2);
}
