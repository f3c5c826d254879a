// Renders the contract's tables of topic settings and message options.
import { MESSAGE_OPTIONS } from '../../packages/contract/src/messages/message-options.ts';
import { fieldDescriptions } from '../../packages/contract/src/schemas/fields.ts';
import * as api from '../../packages/contract/src/schemas/limits.ts';
import { topicRateFields } from '../../packages/contract/src/topics/rate-schemas.ts';
import {
  TOPIC_SETTINGS,
  type TopicSetting,
  topicSettings,
} from '../../packages/contract/src/topics/topic-settings.ts';
import { table } from './markdown.ts';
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
    rate: 'A [rate](#rates) without a unit',
    rates: `1 to ${api.RATES_MAX} [rates](#rates)`,
    exceptions: 'An object',
    tags: 'An object',
  }[setting.kind];
}

function describeDefault({ kind, default: value }: TopicSetting): string {
  if (typeof value === 'object') return 'None';
  if (typeof value !== 'number') return code(value);
  return kind === 'duration' ? duration(value) : count(value);
}

/** Checks whether the CLI takes a setting's value as it is. The other options have a syntax that their help explains. */
export const hasPlainOption = ({ flag, kind }: TopicSetting): boolean =>
  flag !== null && !['rate', 'rates', 'exceptions', 'tags'].includes(kind);

const describeSetting = (path: keyof typeof TOPIC_SETTINGS): string =>
  describeValues({ ...TOPIC_SETTINGS[path], path });

/** The values of each message option. The HTTP reference has the descriptions. */
const OPTION_VALUES: Record<keyof typeof MESSAGE_OPTIONS, string> = {
  key: `Up to ${size(api.KEY_BYTES_MAX)}`,
  priority: `0 to ${api.PRIORITY_MAX}`,
  delayMs: describeSetting('delayMs'),
  deliverAt: 'An RFC 3339 time',
  ttlMs: describeSetting('ttlMs'),
  dedupId: `1 to ${size(api.KEY_BYTES_MAX)}`,
  attributes: `Up to ${api.ATTRIBUTES_MAX} entries and ${size(api.ATTRIBUTES_BYTES_MAX)}`,
  typedAttributes: `Up to ${api.ATTRIBUTES_MAX} entries and ${size(api.TYPED_ATTRIBUTES_BYTES_MAX)}`,
  maxFailures: describeSetting('maxFailures'),
  maxCrashes: describeSetting('maxCrashes'),
  backoff: Object.keys(MESSAGE_OPTIONS.backoff.fields).map(code).join(', '),
  cost: `Up to ${api.RATES_MAX} units, each from 0 to ${count(api.COST_MAX)}`,
  dedupUntil: MESSAGE_OPTIONS.dedupUntil.schema.options.map(code).join(', '),
  onDuplicate: MESSAGE_OPTIONS.onDuplicate.schema.options.map(code).join(', '),
};

const CONTEXTS = { child: 'child jobs', step: 'flow steps', schedule: 'schedules' };

function renderOption(name: keyof typeof MESSAGE_OPTIONS): string[] {
  const { contexts } = MESSAGE_OPTIONS[name];
  const refused = Object.entries(CONTEXTS)
    .filter(([context]) => !contexts.some((each) => each === context))
    .map(([, noun]) => noun);
  return [code(name), OPTION_VALUES[name], refused.join(', ')];
}

const rateFields = fieldDescriptions.get(topicRateFields) ?? {};

export const settingSections = {
  'topic-settings': [
    table(
      ['Setting', 'CLI option', 'Default', 'Values', 'Description'],
      topicSettings.map((each) => [
        code(each.path),
        hasPlainOption(each) ? code(each.flag) : '',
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
        limit: `1 to ${count(api.COST_MAX)}`,
        periodMs: `1 ms to ${duration(api.RATE_PERIOD_MS_MAX)}`,
        burst: `1 to ${count(api.BURST_MAX)}, or to \`limit\` with a unit`,
        unit: `Up to ${api.UNIT_LENGTH_MAX} of \`a-z\`, \`0-9\`, \`-\` and \`_\``,
        defaultCost: '0 to `limit`',
      }).map(([name, values]) => [code(name), values, rateFields[name] ?? '']),
    ),
  ],
  'message-options': [
    table(
      ['Option', 'Values', 'Not available for'],
      (Object.keys(MESSAGE_OPTIONS) as (keyof typeof MESSAGE_OPTIONS)[]).map(renderOption),
    ),
  ],
};
