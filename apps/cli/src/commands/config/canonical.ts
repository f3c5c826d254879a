// Converts settings from a file or a response to one form, in which they are compared, sent and exported.
import { isUtf8 } from 'node:buffer';
import type { NewSchedule } from '@rrmq/client';
import {
  TOPIC_SETTINGS,
  type TopicRateBody,
  buildSettings,
  defaultBurst,
  fieldAt,
  inheritBackoffCap,
  isPlainRate,
  listRates,
} from '@rrmq/contract/internal';
import type { JsonSchema } from '@rrmq/contract/openapi';
import { propertyOf, resourceSchemas, variantOf } from './file-schema.ts';
import { type Fields, type Kind, isFields } from './resources.ts';

export const JSON_TYPE = 'application/json';
const BINARY_TYPE = 'application/octet-stream';

/** The defaults of a file, which are the server's except for `managed`. A setting that is missing here is still exported and applied, even with its default value. */
const DEFAULTS: Readonly<Record<Kind, Fields>> = {
  // The cluster keeps this switch if a file omits it, so a file that turns it on must send it.
  // A `maxFailures` of 10 is not the default of tasks, so it must be sent too.
  topic: buildSettings((setting) =>
    ['keys.holdDuringCalls', 'maxFailures'].includes(setting.path) ? undefined : setting.default,
  ),
  subscription: {
    filter: {},
    whenFull: 'refuse',
    recordSource: false,
    keepIfMissing: false,
    managed: true,
  },
  schedule: {
    timeZone: 'UTC',
    catchUp: true,
    overlap: 'allow',
    managed: true,
    message: { priority: 4, attributes: {}, typedAttributes: {}, backoff: {}, cost: {} },
  },
};

/** Orders names by code unit, which does not depend on the locale. */
export const byCodeUnit = (a: string, b: string): number => Number(a > b) - Number(a < b);

/** Keeps the fields that the schema lists, in the schema's order, and omits those that have their default values. */
function reduce(value: unknown, given: JsonSchema, defaults: unknown): unknown {
  const items = variantOf(given, 'array')?.items;
  if (items && Array.isArray(value)) return value.map((each) => reduce(each, items, undefined));
  const schema = variantOf(given, 'object');
  if (schema === undefined || !isFields(value)) return value;
  const { properties } = schema;
  const names = properties ? Object.keys(properties) : Object.keys(value).toSorted(byCodeUnit);
  const presets = new Map(Object.entries(defaults ?? {}));
  if (properties?.['burst']) presets.set('burst', defaultBurst(value as TopicRateBody));
  const entries = names.flatMap((name) => {
    const preset: unknown = presets.get(name);
    const field = reduce(value[name], propertyOf(schema, name) ?? {}, preset);
    const isOff = isFields(preset) && Object.keys(field ?? {}).length === 0;
    if (field === undefined || field === preset || isOff) return [];
    const isUnlimited = name === 'maxFailures' && field === null;
    return [[name, isUnlimited ? 'unlimited' : field] as const];
  });
  return Object.fromEntries(entries);
}

const reduced = (kind: Kind, value: object): Fields =>
  reduce(value, resourceSchemas[kind], DEFAULTS[kind]) as Fields;

/** Converts a topic's settings. A long initial backoff lifts the default cap, so its cap is always spelled out. */
export function topicFields(settings: object): Fields {
  const rates = listRates(fieldAt(settings, 'rate') as TopicRateBody | TopicRateBody[] | null);
  // The cluster reports one rate without a unit as an object, and all other forms as an array.
  const rate = rates.length === 0 || isPlainRate(rates) ? rates[0] : rates;
  const fields = reduced('topic', { ...settings, rate });
  const initialMs = fieldAt(settings, 'backoff.initialMs');
  const usualCap = TOPIC_SETTINGS['backoff.maxMs'].default;
  if (typeof initialMs !== 'number' || initialMs < usualCap) return fields;
  const maxMs = fieldAt(settings, 'backoff.maxMs') ?? inheritBackoffCap(initialMs, usualCap);
  return { ...fields, backoff: { initialMs, maxMs, ...(fields['backoff'] as Fields) } };
}

export function subscriptionFields(given: {
  readonly filter?: Readonly<Record<string, string | readonly string[]>> | null;
  readonly managed?: boolean;
}): Fields {
  const subscription: Fields = Object.fromEntries(
    Object.entries(given).filter(([, value]) => value !== null),
  );
  const entries = Object.entries(given.filter ?? {});
  const filter = Object.fromEntries(entries.map(([name, values]) => [name, [values].flat()]));
  const implied = subscription['deadLetterTo'] !== undefined && { whenFull: 'dead-letter' };
  const {
    source: _from,
    topic: _to,
    ...fields
  } = reduced('subscription', { ...subscription, filter, ...implied });
  return fields;
}

/** Converts a schedule whose message body is `bytes`. Any body fields in `schedule.message` are ignored. */
export function scheduleFields(
  schedule: {
    readonly at?: string;
    readonly managed?: boolean;
    readonly message?: { readonly contentType?: string };
  },
  bytes: Buffer,
): Fields {
  const { at, message } = schedule;
  const unset = { body: undefined, bodyBase64: undefined, contentType: undefined };
  return reduced('schedule', {
    ...schedule,
    at: at === undefined ? undefined : new Date(at).toISOString(),
    message: { ...message, ...unset, ...bodyFields(bytes, message?.contentType ?? BINARY_TYPE) },
  });
}

/** Picks the most readable form of a body that preserves every byte. */
function bodyFields(bytes: Buffer, contentType: string): Fields {
  const text = bytes.toString();
  if (contentType === JSON_TYPE && isUtf8(bytes)) return plainJson(text) ?? { bodyText: text };
  if (isUtf8(bytes) && !/[^\P{Cc}\t\r\n]/u.test(text)) return { bodyText: text, contentType };
  return {
    bodyBase64: bytes.toString('base64'),
    ...(contentType !== BINARY_TYPE && { contentType }),
  };
}

/** Bodies that are nested more deeply are exported as text, because indentation would dominate the file. */
const BODY_DEPTH_MAX = 16;

/** Parses a JSON body, unless parsing would change its numbers, whitespace, escapes or keys. */
function plainJson(text: string): { readonly body: unknown } | undefined {
  const isPlain = (value: unknown, depth: number): boolean => {
    if (typeof value === 'number') return !String(value).includes('e');
    if (typeof value !== 'object' || value === null) return true;
    return depth > 0 && Object.values(value).every((each) => isPlain(each, depth - 1));
  };
  try {
    const body: unknown = JSON.parse(text);
    return isPlain(body, BODY_DEPTH_MAX) && JSON.stringify(body) === text ? { body } : undefined;
  } catch {
    return undefined;
  }
}

/** Converts a canonical schedule to the argument of `schedules.put`. The SDK sends a binary body byte for byte. */
export function scheduleToSend(schedule: Fields): NewSchedule {
  const { body, bodyText, bodyBase64, ...fields } = schedule['message'] as Fields;
  const text = typeof bodyText === 'string' ? bodyText : JSON.stringify(body);
  const content =
    typeof bodyBase64 === 'string'
      ? { contentType: BINARY_TYPE, body: Buffer.from(bodyBase64, 'base64') }
      : { contentType: JSON_TYPE, body: Buffer.from(text) };
  return { managed: true, ...schedule, message: { ...content, ...fields } } as NewSchedule;
}
