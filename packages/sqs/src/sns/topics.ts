// The actions that manage SNS topics, their attributes and their tags.
import type { TopicSettings, TopicView } from '@rrmq/queue';
import { newTopicSettings } from '@rrmq/queue/internal';
import { type Action, action, actionWithoutResult } from '../action.ts';
import { findFalseProtection } from '../actions/protections.ts';
import { currentQueue, isFifo } from '../actions/queue-lookup.ts';
import { USER_TAGS_MAX, userTagsOf, withUserTags } from '../actions/tags.ts';
import { pageOfTopics, topicArn, topicInArn, topicNamed } from '../actions/topic-lookup.ts';
import { tagOf, updateSettings, withTags } from '../actions/topic-tags.ts';
import type { Context } from '../context.ts';
import { shown } from '../errors.ts';
import { FORBIDDEN_CHARACTER } from '../messages/content.ts';
import { type Values, list, map, required, string, structure } from '../protocol/shapes.ts';
import { invalidParameter, snsError, withSnsErrors } from '../protocol/sns-errors.ts';

const ATTRIBUTE_PREFIX = 'aws:sns:attribute:';
const DEDUP_MS = 300_000;

/** Matches the attributes that a topic stores. Only `ContentBasedDeduplication` and `FifoThroughputScope` have an effect. */
const STORED =
  /^(?:DisplayName|(?:Delivery)?Policy|KmsMasterKeyId|SignatureVersion|TracingConfig|ContentBasedDeduplication|FifoThroughputScope|(?:HTTP|SQS|Lambda|Application|Firehose)(?:Success|Failure)Feedback(?:RoleArn|SampleRate))$/;

const tagFields = { Key: required(string), Value: required(string) };
const tagList = list(structure(tagFields));

export const dedupsByContent = ({ settings }: TopicView): boolean =>
  tagOf(settings, `${ATTRIBUTE_PREFIX}ContentBasedDeduplication`)?.toLowerCase() === 'true';

export const dedupsByGroup = ({ settings }: TopicView): boolean =>
  tagOf(settings, `${ATTRIBUTE_PREFIX}FifoThroughputScope`)?.toLowerCase() === 'messagegroup';

/** A misspelled value of these attributes would silently change which messages count as duplicates. */
const VALUES: ReadonlyMap<string, RegExp> = new Map([
  ['ContentBasedDeduplication', /^(?:true|false|)$/i],
  ['FifoThroughputScope', /^(?:Topic|MessageGroup|)$/i],
]);

function withAttributes(
  { name: topic, settings }: Pick<TopicView, 'name' | 'settings'>,
  attributes: readonly (readonly [string, string])[],
): TopicSettings {
  const changes = attributes.map(([name, value]) => {
    if (!STORED.test(name))
      throw invalidParameter(`AttributeName Reason: ${shown(name)} is not supported.`);
    if (FORBIDDEN_CHARACTER.test(value) || VALUES.get(name)?.test(value) === false)
      throw invalidParameter(name);
    if (VALUES.has(name) && !isFifo(topic) && !/^(?:false|)$/i.test(value))
      throw invalidParameter(`Attributes Reason: Only a FIFO topic can have ${name}.`);
    return [ATTRIBUTE_PREFIX + name, value || undefined] as const;
  });
  return withSnsErrors(() => withTags(settings, changes));
}

/** Throws if an attribute promises a protection that the existing topic does not have yet. */
function checkProtections(
  topic: TopicView | undefined,
  attributes: readonly (readonly [string, string])[],
): void {
  for (const [name, value] of attributes) {
    const stored = topic && tagOf(topic.settings, ATTRIBUTE_PREFIX + name);
    const reason = findFalseProtection(name, value, stored);
    if (reason !== undefined) throw invalidParameter(`${name} Reason: ${reason}`);
  }
}

function addTags(
  { name, settings }: Pick<TopicView, 'name' | 'settings'>,
  tags: readonly Values<typeof tagFields>[],
): TopicSettings {
  const byKey = new Map(tags.map(({ Key, Value }) => [Key, Value]));
  if (byKey.size < tags.length)
    throw invalidParameter('Tags Reason: Each key can appear only once.');
  if (new Map([...userTagsOf(settings), ...byKey]).size > USER_TAGS_MAX)
    throw snsError('TagLimitExceeded', `A topic can have at most ${USER_TAGS_MAX} tags.`);
  return withSnsErrors(() => withUserTags(name, settings, byKey));
}

/** Creates a topic. Frameworks call this action at startup, so any scope is enough if the topic exists. */
export const createTopic: Action = action({
  input: {
    Name: required(string),
    Attributes: map(string),
    Tags: tagList,
    DataProtectionPolicy: string,
  },
  output: { TopicArn: string },
  async run(
    { Name, Attributes = new Map<string, string>(), Tags = [], DataProtectionPolicy = '' },
    context,
  ) {
    const name = topicNamed(Name);
    if (isFifo(name) !== (Attributes.get('FifoTopic')?.toLowerCase() === 'true')) {
      throw invalidParameter(
        'Topic Name Reason: A name must end with .fifo if and only if FifoTopic is true.',
      );
    }
    context.require('any-token', name);
    if (DataProtectionPolicy !== '') {
      throw invalidParameter(
        'DataProtectionPolicy Reason: RRMQ does not inspect, mask or block messages. Remove the policy.',
      );
    }
    const given = [...Attributes].filter(([attribute]) => attribute !== 'FifoTopic');
    const base = {
      ...newTopicSettings,
      dedupMs: DEDUP_MS,
      dedupStrict: true,
    } as const;
    const forwarding = withAttributes(
      { name, settings: { ...base, onCopied: 'remove-all' } },
      given,
    );
    const settings = addTags({ name, settings: forwarding }, Tags);
    await context.confirm();
    checkProtections(context.queue.topic(name), given);
    if (!context.queue.has(name)) {
      context.require('manage', name);
      const command = { kind: 'create-topic', topic: name, settings } as const;
      const { result } = await context.propose(command);
      if (!result.ok && result.code !== 'topic-exists') throw context.errorOf(result, command);
    }
    const topic = await context.topic(name);
    const [stored, storedTags] = [attributesOf(context, topic), userTagsOf(topic.settings)];
    if (given.some(([attribute, value]) => (stored.get(attribute) ?? '') !== value))
      throw invalidParameter('Attributes Reason: Topic already exists with different attributes');
    if (Tags.some(({ Key, Value }) => storedTags.get(Key) !== Value))
      throw invalidParameter(
        'Tags Reason: The topic already exists with other tags. Change them with TagResource.',
      );
    return { TopicArn: topicArn(context, name) };
  },
});

export const deleteTopic: Action = actionWithoutResult({
  input: { TopicArn: required(string) },
  async run({ TopicArn }, context) {
    const topic = topicInArn(context, TopicArn, 'manage');
    const command = { kind: 'delete-topic', topic } as const;
    const { result } = await context.propose(command);
    if (!result.ok && result.code !== 'unknown-topic') throw context.errorOf(result, command);
  },
});

export const listTopics: Action = action({
  input: { NextToken: string },
  output: { Topics: list(structure({ TopicArn: string })), NextToken: string },
  async run(given, context) {
    const { topics, NextToken } = await pageOfTopics(context, given.NextToken);
    return { Topics: topics.map(({ name }) => ({ TopicArn: topicArn(context, name) })), NextToken };
  },
});

function attributesOf(context: Context, { name, settings }: TopicView): Map<string, string> {
  const subscribers = context.queue.subscriptions(name)?.subscribers ?? [];
  const attributes = new Map(
    Object.entries({
      TopicArn: topicArn(context, name),
      Owner: context.account,
      DisplayName: '',
      // Terraform waits until a topic has a policy.
      Policy: JSON.stringify({ Version: '2008-10-17', Id: '__default_policy_ID', Statement: [] }),
      SubscriptionsConfirmed: String(subscribers.length),
      SubscriptionsPending: '0',
      SubscriptionsDeleted: '0',
      ...(isFifo(name) && { FifoTopic: 'true', ContentBasedDeduplication: 'false' }),
    }),
  );
  for (const tag of settings.tags ?? []) {
    if (tag.name.startsWith(ATTRIBUTE_PREFIX))
      attributes.set(tag.name.slice(ATTRIBUTE_PREFIX.length), tag.value);
  }
  return attributes;
}

export const getTopicAttributes: Action = action({
  input: { TopicArn: required(string) },
  output: { Attributes: map(string) },
  async run({ TopicArn }, context) {
    const topic = await currentQueue(context, topicInArn(context, TopicArn, 'any-token'));
    return { Attributes: attributesOf(context, topic) };
  },
});

export const setTopicAttributes: Action = actionWithoutResult({
  input: { TopicArn: required(string), AttributeName: required(string), AttributeValue: string },
  run: ({ TopicArn, AttributeName, AttributeValue = '' }, context) =>
    updateSettings(context, topicInArn(context, TopicArn, 'manage'), (topic) => {
      const attributes = [[AttributeName, AttributeValue]] as const;
      checkProtections(topic, attributes);
      return withAttributes(topic, attributes);
    }),
});

/** Returns the topic of a tag action. These actions have their own error code for a missing topic. */
async function findResource(
  context: Context,
  arn: string,
  access: 'manage' | 'any-token',
): Promise<TopicView> {
  const name = topicInArn(context, arn, access);
  await context.confirm();
  const topic = context.queue.topic(name);
  if (topic === undefined) throw snsError('ResourceNotFound', 'The topic does not exist.', 404);
  return topic;
}

export const tagResource: Action = action({
  input: { ResourceArn: required(string), Tags: required(tagList) },
  output: {},
  async run({ ResourceArn, Tags }, context) {
    const { name } = await findResource(context, ResourceArn, 'manage');
    await updateSettings(context, name, (topic) => addTags(topic, Tags));
    return {};
  },
});

export const untagResource: Action = action({
  input: { ResourceArn: required(string), TagKeys: required(list(string)) },
  output: {},
  async run({ ResourceArn, TagKeys }, context) {
    const { name } = await findResource(context, ResourceArn, 'manage');
    await updateSettings(context, name, ({ settings }) => {
      const own = userTagsOf(settings);
      const removed = TagKeys.filter((key) => own.has(key)).map((key) => [key, undefined] as const);
      return withTags(settings, removed);
    });
    return {};
  },
});

export const listTagsForResource: Action = action({
  input: { ResourceArn: required(string) },
  output: { Tags: tagList },
  async run({ ResourceArn }, context) {
    const { settings } = await findResource(context, ResourceArn, 'any-token');
    return { Tags: Array.from(userTagsOf(settings), ([Key, Value]) => ({ Key, Value })) };
  },
});
