import { describe, expect, it } from '@jest/globals';
import { FEATURES } from '@rrmq/contract/features';
import {
  type TopicSetting,
  buildSettings,
  fieldAt,
  putTopicBodySchema,
  topicSettings,
} from '@rrmq/contract/internal';
import { type JsonSchema, openApiDocument } from '@rrmq/contract/openapi';
import { type TopicSettings, commandVersion, defaultTopicSettings } from '@rrmq/queue';
import { settingsOf } from '../src/calls/topics/topic-body.ts';
import { ErrorReply } from '../src/replies/reply.ts';

const paths: readonly string[] = topicSettings.map(({ path }) => path);

/** Lists the fields of a schema, and descends into every object that is not a setting itself. */
function listFields({ properties = {}, anyOf = [] }: JsonSchema, prefix = ''): string[] {
  const own = Object.entries(properties).flatMap(([name, schema]) => {
    const path = prefix + name;
    const inner = paths.includes(path) ? [] : listFields(schema, `${path}.`);
    return inner.length === 0 ? [path] : inner;
  });
  return [...own, ...anyOf.flatMap((each) => listFields(each, prefix))];
}

/** Converts values by path to the settings of the queue, as a PUT request does. */
function convert(values: Readonly<Record<string, unknown>>): TopicSettings {
  const body = putTopicBodySchema.parse(buildSettings(({ path }) => values[path]));
  const settings = settingsOf(body, undefined);
  if (settings instanceof ErrorReply) throw new Error('The settings were rejected.');
  // The source of a limit is not a setting, and would hide the version of every older one.
  const { maxFailuresSource: _source, ...others } = settings;
  return others;
}

const SAMPLES: Readonly<Record<Exclude<TopicSetting['kind'], 'choice'>, readonly unknown[]>> = {
  duration: [2000],
  count: [2],
  size: [2],
  failures: [2, 'unlimited'],
  fraction: [0.5],
  switch: [true],
  topic: ['failed'],
  rate: [{ limit: 1, periodMs: 1000 }],
  rates: [{ limit: 1, periodMs: 1000 }],
  exceptions: [{ acme: { concurrency: 2 } }],
  tags: [{ team: 'shop' }],
};

const changes = topicSettings.flatMap((setting) =>
  (setting.kind === 'choice' ? Object.keys(setting.choices) : SAMPLES[setting.kind])
    .filter((value) => value !== setting.default || setting.kind === 'switch')
    .map((value) => ({
      path: setting.path,
      value,
      feature: setting.valueFeatures?.[String(value)] ?? setting.feature,
    })),
);

/** Returns the other settings without which a setting cannot be sent. */
function prerequisites(path: string): Record<string, unknown> {
  if (path === 'deadLetterTo.restartTtl') return { 'deadLetterTo.topic': 'failed' };
  if (path === 'deadRetention.maxAgeMs') return { 'deadRetention.maxMessages': 1 };
  if (path === 'deadRetention.maxMessages') return { 'deadRetention.maxAgeMs': 1000 };
  if (path === 'retention.maxBytes') return { 'retention.maxMessages': 1 };
  return path.startsWith('retention.') ? { 'retention.maxBytes': 1 } : {};
}

describe('the table of topic settings', () => {
  it.each(['PutTopicRequest', 'TopicSettings'])('has exactly the fields of %s', (name) => {
    const schema = openApiDocument('').components.schemas[name] ?? {};
    expect(listFields(schema).toSorted()).toEqual(paths.toSorted());
  });

  it.each(topicSettings)("has the queue's default for $path", ({ path, kind, default: value }) => {
    const others = prerequisites(path);
    // A request cannot set the name of a topic to `null`. It omits the name instead.
    const explicit = convert({
      ...others,
      [path]: kind === 'topic' ? (value ?? undefined) : value,
    });
    expect(explicit).toEqual(convert(others));
    expect(fieldAt(defaultTopicSettings, path) ?? value).toEqual(value);
  });

  it.each(changes)(
    "has the queue's version for $path set to $value",
    ({ path, value, feature }) => {
      // This setting is on by default, and would hide the version of every older one.
      const others = { ...prerequisites(path), 'keys.holdDuringCalls': false };
      const settings = convert({ ...others, [path]: value });
      expect(settings).not.toEqual(convert(others));
      expect(commandVersion({ kind: 'create-topic', topic: 't', settings })).toBe(
        FEATURES[feature],
      );
    },
  );
});
