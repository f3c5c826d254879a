import { BURST_MAX, CHILD_DIGEST_CHARS, RESULT_BYTES_MAX } from '@rrmq/contract';
import { type TopicRateBody, tokenSchema } from '@rrmq/contract/internal';
import type { JsonSchema } from '@rrmq/contract/openapi';
import * as fc from 'fast-check';
import type { Swarm } from './swarm.ts';

/** The kinds of values that are known only while a scenario runs. */
export type Pool =
  | 'lease'
  | 'other-topic'
  | 'messages'
  | 'flows'
  | 'tokens'
  | 'new-step'
  | 'earlier-step'
  | 'time'
  | 'idempotency-key'
  | 'producer-sequence'
  | 'cursor'
  | 'output-cursor'
  | 'offset'
  | 'etag';

/** Stands for a value from an earlier response. `index` selects the value, or is the offset of a time in ms. */
export class Placeholder {
  readonly pool: Pool;
  readonly index: number;

  constructor(pool: Pool, index: number) {
    this.pool = pool;
    this.index = index;
  }
}

/** Generates placeholders. Low indexes select recent values, so that several requests act on the same message. */
export const placeholders = (pool: Pool): fc.Arbitrary<Placeholder> =>
  fc.constantFrom(0, 0, 0, 1, 1, 2, 3, 5, 8).map((index) => new Placeholder(pool, index));

const LEASE_PATTERN = tokenSchema.toJSONSchema().pattern;
const WORDS = ['a', 'b', 'c'];
const LARGE_TEXT = 'x'.repeat(65_000);
/** Text that counts toward the total of a job's large results. */
const LARGE_RESULT = 'x'.repeat(RESULT_BYTES_MAX);
/** Text that is larger than the default budget of a log entry. */
const HUGE_TEXT = 'x'.repeat(4_200_000);
/** More messages than fit into one page of the store. */
const LONG_BATCH = 70;
const TIME_OFFSETS_MS = [-1000, 0, 1, 1000, 60_000];

/** Valid values for the text fields whose format the schema does not describe. */
const TEXTS: Readonly<Record<string, readonly string[]>> = {
  bodyBase64: ['', '/wA=', 'e30='],
  valueBase64: ['', '/wA='],
  contentType: ['application/json', 'text/plain', 'image/png'],
  cron: ['* * * * *', '@daily'],
  timeZone: ['UTC', 'Europe/Berlin'],
  scopes: ['admin', 'publish:*', 'receive:red', 'control:red', 'manage:blue'],
  step: ['step-0', 'step-1', 'step-2'],
  Prefer: ['return=minimal', 'fetch=ahead', 'fetch=ahead, return=minimal, slots=1'],
  traceparent: ['00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01'],
  'RRMQ-Worker': ['worker-1', 'w'.repeat(128)],
  'RRMQ-Max-Failures': ['1', '3', 'unlimited'],
  'RRMQ-Cost': ['a=0', 'a=1, calls=1', 'b=5'],
  unit: ['a', 'b', 'calls'],
  'Producer-Id': ['producer'],
  'If-None-Match': ['*'],
};

/** The text fields that take a value from an earlier response. */
const POOLS: Readonly<Record<string, Pool>> = {
  to: 'other-topic',
  source: 'other-topic',
  rateFrom: 'other-topic',
  id: 'messages',
  ids: 'messages',
  after: 'earlier-step',
  cursor: 'cursor',
  'If-Match': 'etag',
  'Idempotency-Key': 'idempotency-key',
};

/** Groups of fields of which an object that has them all needs exactly one. */
const ALTERNATIVES = [
  ['body', 'bodyBase64'],
  ['value', 'valueBase64'],
  ['value', 'restart', 'dropped'],
  ['cron', 'everyMs', 'at'],
];

/** The kinds and fields of valid steps that random combinations of fields almost never produce. */
const STEP_FORMS: readonly (readonly [string, readonly string[]])[] = [
  ['signal', ['description']],
  ['run', ['error', 'reopen', 'attempt']],
  ['run', ['error', 'retryInMs']],
  ['run', ['error', 'exhausted']],
  ['calls', ['error', 'unrelated']],
  ['call', ['error', 'answered']],
  ['calls', ['children']],
  ['run', ['started']],
];

/** The fields that hold messages back, use up leases or narrow a request. They are set less often, so that other features get traffic. */
const OBSTACLES =
  /^(?:limits|rate|rateFrom|concurrency|keys|delayMs|deliverAt|ttlMs|backoff|deadRetention|onCopied|waitMs|olderThanMs|ids|settle)$/;
const OBSTACLE_SHARES = [0, 0, 0, 0, 0, 2, 5, 9];
const FIELD_SHARES = [0, 5, 7, 9, 9];

/** Generates the values of one phase from JSON schemas. Most values are valid, and many are at a bound. */
export class Values {
  readonly #swarm: Swarm;
  readonly #schemas: Readonly<Record<string, JsonSchema>>;
  readonly #topics: readonly string[];

  constructor(swarm: Swarm, schemas: Record<string, JsonSchema>, topics: readonly string[]) {
    this.#swarm = swarm;
    this.#schemas = schemas;
    this.#topics = topics;
  }

  /** Generates values for the field with this name. */
  field(name: string, schema: JsonSchema): fc.Arbitrary<unknown> {
    const { $ref, const: only, enum: choices, anyOf, type } = schema;
    if ($ref !== undefined)
      return this.field(name, this.#schemas[$ref.split('/').at(-1) ?? ''] ?? {});
    if (only !== undefined) return fc.constant(only);
    if (choices !== undefined) return this.#oneOf(name, choices);
    if (anyOf !== undefined) return this.#union(name, anyOf);
    switch (type) {
      case 'object':
        return schema.properties === undefined
          ? this.#map(name, schema)
          : this.#object(name, schema);
      case 'array':
        return this.#array(name, schema);
      case 'integer':
      case 'number':
        return this.#oneOf(name, numbersOf(name, schema));
      case 'string':
        return this.#text(name, schema);
      case 'boolean':
        return this.#oneOf(name, [true, false]);
      case 'null':
        return fc.constant(null);
      default:
        return this.#content(name);
    }
  }

  /** Generates a field that may be omitted. `shares` lists how often a phase may set it, in tenths. */
  optional(name: string, schema: JsonSchema, shares: readonly number[]): fc.Arbitrary<unknown> {
    const share = this.#swarm.pick(`share of ${name}`, shares);
    if (share === 0) return fc.constant(undefined);
    return mixed(this.field(name, schema), share, fc.constant(undefined), 10 - share);
  }

  /** Generates message bodies, results and progress values. */
  #content(name: string): fc.Arbitrary<unknown> {
    const small = this.#oneOf(name, ['a', { b: [1, 'é'] }, 'c'.repeat(300), 0, null, '']);
    const large = this.#swarm.pick(`large ${name}`, [0, 0, 0, 0, 0, 0, 1, 4]);
    const huge = name === 'body' && this.#swarm.pick('huge', range(256)) === 0;
    if (name === 'result')
      return mixed(small, 20, fc.constantFrom(LARGE_TEXT, LARGE_RESULT), large);
    return mixed(small, 20, fc.constant(huge ? HUGE_TEXT : LARGE_TEXT), huge ? 2 : large);
  }

  #oneOf(name: string, options: readonly unknown[]): fc.Arbitrary<unknown> {
    return fc.constantFrom(...this.#swarm.some(`values of ${name}`, options));
  }

  /** Prefers alternatives other than `null` and constants, because those mostly turn a feature off. */
  #union(name: string, options: readonly JsonSchema[]): fc.Arbitrary<unknown> {
    const weighted = options.map((option) => ({
      weight: option.type === 'null' || option.const !== undefined ? 1 : 8,
      arbitrary: this.field(name, option),
    }));
    return fc.oneof(...weighted);
  }

  #object(parent: string, { properties = {}, required = [] }: JsonSchema): fc.Arbitrary<unknown> {
    const all = Object.keys(properties);
    const group = ALTERNATIVES.find((names) => names.every((name) => all.includes(name))) ?? [];
    const fields = Object.entries(properties).map(([name, schema]) => {
      if (name === 'name' && all.includes('runAnyway'))
        return [name, placeholders('new-step')] as const;
      if (name === 'topic' && ['deadLetterTo', 'copyDeadTo'].includes(parent))
        return [name, placeholders('other-topic')] as const;
      if (name === 'offset') return [name, placeholders('offset')] as const;
      // Output names the steps that are recorded, and waits name the signals that are sent.
      if ((name === 'step' && parent === 'events') || name === 'queue')
        return [name, mixed(this.field('name', schema), 1, fc.constant(undefined), 1)] as const;
      const shares = OBSTACLES.test(name) ? OBSTACLE_SHARES : FIELD_SHARES;
      const isSet = required.includes(name) || group.includes(name);
      return [
        name,
        isSet ? this.field(name, schema) : this.optional(name, schema, shares),
      ] as const;
    });
    const record = fc.record(Object.fromEntries(fields), { noNullPrototype: true });
    if (all.includes('reopen'))
      return fc.tuple(record, fc.nat(STEP_FORMS.length)).map((each) => withValidForm(...each));
    if (all.includes('defaultCost')) return record.map(withValidRate);
    // A topic cannot have both settings.
    if (all.includes('rateFrom'))
      return record.map((body) => (body['rateFrom'] ? { ...body, rate: undefined } : body));
    if (all.includes('digests')) return record.map(withFittingDigests);
    // Only `accept` takes these fields, so they would make most other bulk requests invalid.
    if (all.includes('action') && all.includes('differences'))
      return record.map(({ differences, matchByPosition, ...body }) =>
        body['action'] === 'accept' ? { ...body, differences, matchByPosition } : body,
      );
    if (group.length === 0) return record;
    return fc
      .tuple(record, fc.constantFrom(group[0], ...group))
      .map(([value, kept]) =>
        Object.fromEntries(
          Object.entries(value).filter(([name]) => name === kept || !group.includes(name)),
        ),
      );
  }

  #map(name: string, { additionalProperties }: JsonSchema): fc.Arbitrary<unknown> {
    const schema = typeof additionalProperties === 'object' ? additionalProperties : {};
    const entries = fc.tuple(fc.constantFrom(...WORDS), this.field(`entry of ${name}`, schema));
    return fc.array(entries, { maxLength: 2 }).map((all) => Object.fromEntries(all));
  }

  #array(name: string, { items = {}, minItems = 0 }: JsonSchema): fc.Arbitrary<unknown> {
    const maxLength = this.#swarm.pick(`length of ${name}`, [3, 5, 8]);
    const item = this.field(name, items);
    const short = fc.array(item, { minLength: minItems, maxLength, size: 'max' });
    // A request must not name a step twice.
    if (name === 'steps')
      return short.map((steps) => [
        ...new Map(steps.map((step) => [(step as { name: unknown }).name, step])).values(),
      ]);
    if (name !== 'messages' || this.#swarm.pick('long batches', range(32)) !== 0) return short;
    return mixed(short, 4, fc.array(item, { minLength: LONG_BATCH, maxLength: LONG_BATCH }), 1);
  }

  #text(name: string, schema: JsonSchema): fc.Arbitrary<unknown> {
    const { pattern, format, minLength = 0, maxLength = 300 } = schema;
    const [texts, pool] = [TEXTS[name], POOLS[name]];
    if (texts !== undefined) return this.#oneOf(name, texts);
    if (pool !== undefined) return placeholders(pool);
    if (name === 'topic') return fc.constantFrom(...this.#topics);
    if (pattern === LEASE_PATTERN) return placeholders('lease');
    if (pattern !== undefined) return fc.stringMatching(new RegExp(pattern));
    if (format === 'date-time') {
      const times = TIME_OFFSETS_MS.map((offsetMs) => new Placeholder('time', offsetMs));
      return this.#oneOf(name, times);
    }
    const bounds = fc.constantFrom('n'.repeat(minLength), 'x'.repeat(maxLength));
    return mixed(this.#oneOf(name, WORDS), 12, bounds, 1);
  }
}

/** Reduces a step to the first form from `index` on whose fields it has. The last index leaves the step unchanged. */
function withValidForm(step: Record<string, unknown>, index: number): Record<string, unknown> {
  const form = STEP_FORMS.slice(index).find(([, fields]) =>
    fields.every((field) => step[field] !== undefined),
  );
  if (form === undefined) return step;
  const [kind, fields] = form;
  return { ...Object.fromEntries(['name', ...fields].map((field) => [field, step[field]])), kind };
}

/** Fits the other fields of a topic's rate to its unit, because random combinations are rarely valid. */
function withValidRate(rate: Record<string, unknown>): Record<string, unknown> {
  const { unit, limit, burst, defaultCost = 1 } = rate as Partial<TopicRateBody>;
  const limitMax = unit === undefined ? BURST_MAX : Infinity;
  const cap = (value: number | undefined) => value && Math.min(value, limit ?? 1, limitMax);
  const needsCost = unit !== undefined && unit !== 'calls';
  return {
    ...rate,
    limit: cap(limit),
    burst: unit === undefined ? burst && Math.min(burst, BURST_MAX) : cap(burst),
    defaultCost: needsCost ? cap(defaultCost) : undefined,
  };
}

/** Gives each child a digest, because a step with any other number of digests is invalid. */
function withFittingDigests(children: Record<string, unknown>): Record<string, unknown> {
  const { total, digests } = children as { total: number; digests?: { each: string } };
  if (digests === undefined || total > LONG_BATCH) return children;
  const length = total * CHILD_DIGEST_CHARS;
  return {
    ...children,
    digests: { ...digests, each: digests.each.padEnd(length, 'A').slice(0, length) },
  };
}

/** Returns the bounds of a number, and a few ordinary values for its unit. */
function numbersOf(name: string, schema: JsonSchema): number[] {
  const { type, minimum = 0, maximum = Number.MAX_SAFE_INTEGER } = schema;
  const isDuration = name.endsWith('Ms');
  const ordinary = isDuration ? [1000, 30_000] : name.endsWith('Bytes') ? [400, 100_000] : [2, 5];
  // The minimum is listed three times, because the lowest limits are the ones that a short scenario reaches.
  const all = [
    minimum,
    minimum,
    minimum,
    maximum,
    ...ordinary,
    ...(type === 'number' ? [0.5, -1] : []),
  ];
  return all.filter((value) => value >= (schema.minimum ?? -1) && value <= maximum);
}

const mixed = (
  first: fc.Arbitrary<unknown>,
  firstWeight: number,
  second: fc.Arbitrary<unknown>,
  secondWeight: number,
): fc.Arbitrary<unknown> =>
  fc.oneof({ weight: firstWeight, arbitrary: first }, { weight: secondWeight, arbitrary: second });

const range = (length: number): number[] => Array.from({ length }, (_, index) => index);
