// Renders the contract's tables of topic settings and message options.
import { rateSchema } from '../../packages/contract/src/calls/topic-body.ts';
import { fieldDescriptions } from '../../packages/contract/src/fields.ts';
import * as api from '../../packages/contract/src/limits.ts';
import { MESSAGE_OPTIONS } from '../../packages/contract/src/message-options.ts';
import { table } from '../../packages/contract/src/openapi/markdown.ts';
import {
  TOPIC_SETTINGS,
  type TopicSetting,
  topicSettings,
} from '../../packages/contract/src/topic-settings.ts';
import { count, duration, size } from './units.ts';

const code = (value: unknown): string => `\`${String(value)}\``;

function describeValues(setting: TopicSetting): string {
  if ('bounds' in setting) {
    const format = setting.kind === 'duration' ? duration : count;
    const [min, max] = setting.bounds;
    return max === undefined ? `${format(min)} or more` : `${format(min)} to ${format(max)}`;
  }
  if (setting.kind === 'choice') return Object.keys(setting.choices).map(code).join(', ');
  return {
    switch: '`true`, `false`',
    fraction: '0 to 1',
    topic: 'A topic name',
    rate: 'A [rate](#rates)',
    exceptions: 'An object',
    tags: 'An object',
  }[setting.kind];
}

function describeDefault({ kind, default: value }: TopicSetting): string {
  if (typeof value === 'object') return 'None';
  if (typeof value !== 'number') return code(value);
  return kind === 'duration' ? duration(value) : count(value);
}

const describeSetting = (path: keyof typeof TOPIC_SETTINGS): string =>
  describeValues({ ...TOPIC_SETTINGS[path], path });

/** The values of each message option, unless its description states them. */
const OPTION_VALUES: Record<keyof typeof MESSAGE_OPTIONS, string> = {
  key: 'A string',
  priority: `0 to ${api.PRIORITY_MAX}`,
  delayMs: describeSetting('delayMs'),
  deliverAt: 'An RFC 3339 time',
  ttlMs: describeSetting('ttlMs'),
  dedupId: `1 to ${size(api.KEY_BYTES_MAX)}`,
  attributes: `Up to ${api.ATTRIBUTES_MAX} entries`,
  typedAttributes: 'An object',
  maxFailures: describeSetting('maxFailures'),
  maxCrashes: describeSetting('maxCrashes'),
  backoff: Object.keys(MESSAGE_OPTIONS.backoff.fields).map(code).join(', '),
  dedupUntil: MESSAGE_OPTIONS.dedupUntil.schema.options.map(code).join(', '),
  onDuplicate: MESSAGE_OPTIONS.onDuplicate.schema.options.map(code).join(', '),
};

const CONTEXTS = { child: 'child jobs', step: 'flow steps', schedule: 'schedules' };

function renderOption(name: keyof typeof MESSAGE_OPTIONS): string[] {
  const { description, contexts } = MESSAGE_OPTIONS[name];
  const refused = Object.entries(CONTEXTS)
    .filter(([context]) => !contexts.some((each) => each === context))
    .map(([, noun]) => noun);
  const list = new Intl.ListFormat('en', { type: 'disjunction' }).format(refused);
  const note = refused.length === 0 ? '' : ` Not available for ${list}.`;
  return [code(name), OPTION_VALUES[name], description + note];
}

const rateFields = fieldDescriptions.get(rateSchema) ?? {};

export const settingSections = {
  'topic-settings': [
    table(
      ['Setting', 'Default', 'Values', 'Description'],
      topicSettings.map((each) => [
        code(each.path),
        describeDefault(each),
        describeValues(each),
        each.description,
      ]),
    ),
  ],
  rates: [
    table(
      ['Field', 'Values', 'Description'],
      Object.entries({
        limit: `1 to ${count(api.RATE_LIMIT_MAX)}`,
        periodMs: `1 ms to ${duration(api.RATE_PERIOD_MS_MAX)}`,
        burst: `1 to ${count(api.BURST_MAX)}`,
      }).map(([name, values]) => [code(name), values, rateFields[name] ?? '']),
    ),
  ],
  'message-options': [
    table(
      ['Option', 'Values', 'Description'],
      (Object.keys(MESSAGE_OPTIONS) as (keyof typeof MESSAGE_OPTIONS)[]).map(renderOption),
    ),
  ],
};
