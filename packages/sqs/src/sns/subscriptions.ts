// The actions that manage subscriptions. Whether a subscription uses raw delivery is stored in a tag of its queue.
import type { Subscription, TopicView } from '@rrmq/queue';
import { type Action, action, actionWithoutResult } from '../action.ts';
import {
  currentQueue,
  isFifo,
  isQueueName,
  queueArn,
  queueInArn,
} from '../actions/queue-lookup.ts';
import { tagOf, updateSettings, withTags } from '../actions/topic-tags.ts';
import type { Context } from '../context.ts';
import { uuidOf } from '../messages/identifiers.ts';
import { shown } from '../messages/validation.ts';
import { type Values, list, map, required, string, structure } from '../protocol/shapes.ts';
import { filterOf, policyOf } from './filter-policy.ts';
import { invalidParameter, notFound, withSnsErrors } from './sns-errors.ts';
import { pageOfTopics, topicArn, topicInArn } from './topic-lookup.ts';

const RAW_PREFIX = 'aws:raw-from:';

interface Options {
  readonly isRaw: boolean;
  readonly filter: Subscription['filter'];
}

/** A subscription of the queue `name` to an SNS topic. */
interface QueueSubscription extends Options {
  readonly source: TopicView;
  readonly name: string;
  /** The queue's topic number. */
  readonly number: number;
}

export function subscriptionsTo({ queue }: Context, source: TopicView): QueueSubscription[] {
  return (queue.subscriptions(source.name)?.subscribers ?? []).flatMap(({ topic, filter }) => {
    const found = isQueueName(topic) ? queue.topic(topic) : undefined;
    if (found === undefined) return [];
    const isRaw = tagOf(found.settings, RAW_PREFIX + source.name) !== undefined;
    return [{ source, name: topic, number: found.number, filter, isRaw }];
  });
}

const arnOf = (context: Context, { source, name }: Pick<QueueSubscription, 'source' | 'name'>) =>
  `${topicArn(context, source.name)}:${uuidOf(context, source.number, `queue/${name}`)}`;

async function find(context: Context, arn: string): Promise<QueueSubscription | undefined> {
  const [, topicPart, id] = /^(arn(?::[^:]*){5}):([^:]+)$/.exec(arn) ?? [];
  if (topicPart === undefined) throw invalidParameter('SubscriptionArn');
  const name = topicInArn(context, topicPart, 'any-token');
  await context.confirm();
  const source = context.queue.topic(name);
  const all = source === undefined ? [] : subscriptionsTo(context, source);
  return all.find((each) => arnOf(context, each).endsWith(`:${id}`));
}

async function get(context: Context, arn: string): Promise<QueueSubscription> {
  const found = await find(context, arn);
  if (found === undefined) throw notFound('Subscription does not exist');
  return found;
}

function withAttribute(options: Options, [name, value]: readonly [string, string]): Options {
  const flag = value.toLowerCase();
  if (name === 'FilterPolicy') return { ...options, filter: filterOf(value) };
  if (name === 'RawMessageDelivery' && (flag === 'true' || flag === 'false'))
    return { ...options, isRaw: flag === 'true' };
  if (name === 'FilterPolicyScope' && value === 'MessageAttributes') return options;
  throw invalidParameter(
    `Attributes Reason: RRMQ does not support the value "${shown(value)}" for ${shown(name)}. ` +
      'It supports RawMessageDelivery, and a FilterPolicy with the scope MessageAttributes.',
  );
}

/** A subscription exposes the topic's messages and writes to the queue, so it needs the same scopes as under `/v1`. */
function requireScopes(context: Context, source: string, queue: string): void {
  context.require('manage', queue);
  context.requireTransfer({ from: source, to: queue });
}

/** Sets the tag for raw delivery, and removes the tags of SNS topics that no longer exist. */
function setRaw(context: Context, source: string, queue: string, isRaw: boolean): Promise<void> {
  return updateSettings(context, queue, ({ settings }) => {
    const stale = (settings.tags ?? [])
      .map(({ name }) => name)
      .filter((tag) => tag.startsWith(RAW_PREFIX))
      .filter((tag) => !context.queue.has(tag.slice(RAW_PREFIX.length)))
      .map((tag) => [tag, undefined] as const);
    const own = [RAW_PREFIX + source, isRaw ? 'true' : undefined] as const;
    return withSnsErrors(() => withTags(settings, [...stale, own]));
  });
}

/** Saves the tag first, so that no message is copied in the wrong format. */
async function save(context: Context, source: string, topic: string, given: Options) {
  await setRaw(context, source, topic, given.isRaw);
  const { filter } = given;
  await context.commit({ kind: 'subscribe', topic, source, filter, whenFull: 'refuse' }, 'changed');
}

export const subscribe: Action = action({
  input: {
    TopicArn: required(string),
    Protocol: required(string),
    Endpoint: string,
    Attributes: map(string),
  },
  output: { SubscriptionArn: string },
  async run({ TopicArn, Protocol, Endpoint = '', Attributes = [] }, context) {
    if (Protocol !== 'sqs')
      throw invalidParameter('Protocol Reason: RRMQ supports only the protocol "sqs".');
    const [topic, name] = [topicInArn(context, TopicArn, 'any-token'), queueInArn(Endpoint)];
    if (name === undefined) throw invalidParameter('SQS endpoint ARN');
    context.require('any-token', name);
    const source = await currentQueue(context, topic);
    const known = subscriptionsTo(context, source).find((each) => each.name === name);
    let options: Options = known ?? { isRaw: false, filter: [] };
    for (const attribute of Attributes) options = withAttribute(options, attribute);
    if (known === undefined) {
      requireScopes(context, topic, name);
      checkEndpoint(context, topic, name);
      await save(context, topic, name, options);
    } else if (known.isRaw !== options.isRaw || policyOf(known.filter) !== policyOf(options.filter))
      throw invalidParameter(
        'Attributes Reason: Subscription already exists with different attributes',
      );
    return { SubscriptionArn: arnOf(context, { source, name }) };
  },
});

function checkEndpoint({ queue }: Context, topic: string, name: string): void {
  if (!queue.has(name))
    throw invalidParameter(`Endpoint Reason: Create the queue ${name} before you subscribe it.`);
  if (isFifo(name) && !isFifo(topic)) {
    throw invalidParameter(
      'Endpoint Reason: FIFO SQS Queues can not be subscribed to standard SNS topics',
    );
  }
}

export const unsubscribe: Action = actionWithoutResult({
  input: { SubscriptionArn: required(string) },
  async run({ SubscriptionArn }, context) {
    const found = await find(context, SubscriptionArn);
    if (found === undefined) return;
    context.require('manage', found.name);
    const command = { kind: 'unsubscribe', topic: found.name, source: found.source.name } as const;
    const { result } = await context.propose(command);
    if (result.ok) await setRaw(context, command.source, command.topic, false);
    else if (result.code !== 'unknown-subscription') throw context.errorOf(result, command);
  },
});

const summaryFields = {
  SubscriptionArn: required(string),
  Owner: required(string),
  Protocol: required(string),
  Endpoint: required(string),
  TopicArn: required(string),
};

const summaryOf = (context: Context, each: QueueSubscription): Values<typeof summaryFields> => ({
  SubscriptionArn: arnOf(context, each),
  Owner: context.account,
  Protocol: 'sqs',
  Endpoint: queueArn(context, each.name),
  TopicArn: topicArn(context, each.source.name),
});

const summariesOf = (context: Context, source: TopicView): Values<typeof summaryFields>[] =>
  subscriptionsTo(context, source)
    .filter(({ name }) => context.may('any-token', name))
    .map((each) => summaryOf(context, each));

export const listSubscriptionsByTopic: Action = action({
  input: { TopicArn: required(string) },
  output: { Subscriptions: list(structure(summaryFields)) },
  async run({ TopicArn }, context) {
    const source = await currentQueue(context, topicInArn(context, TopicArn, 'any-token'));
    return { Subscriptions: summariesOf(context, source) };
  },
});

export const listSubscriptions: Action = action({
  input: { NextToken: string },
  output: { Subscriptions: list(structure(summaryFields)), NextToken: string },
  async run(given, context) {
    const { topics, NextToken } = await pageOfTopics(context, given.NextToken);
    return { Subscriptions: topics.flatMap((source) => summariesOf(context, source)), NextToken };
  },
});

export const getSubscriptionAttributes: Action = action({
  input: { SubscriptionArn: required(string) },
  output: { Attributes: map(string) },
  async run({ SubscriptionArn }, context) {
    const found = await get(context, SubscriptionArn);
    context.require('any-token', found.name);
    const attributes = {
      ...summaryOf(context, found),
      PendingConfirmation: 'false',
      ConfirmationWasAuthenticated: 'true',
      RawMessageDelivery: String(found.isRaw),
      ...(found.filter.length > 0 && {
        FilterPolicy: policyOf(found.filter),
        FilterPolicyScope: 'MessageAttributes',
      }),
    };
    return { Attributes: new Map(Object.entries(attributes)) };
  },
});

export const setSubscriptionAttributes: Action = actionWithoutResult({
  input: {
    SubscriptionArn: required(string),
    AttributeName: required(string),
    AttributeValue: string,
  },
  async run({ SubscriptionArn, AttributeName, AttributeValue = '' }, context) {
    const found = await get(context, SubscriptionArn);
    requireScopes(context, found.source.name, found.name);
    const options = withAttribute(found, [AttributeName, AttributeValue]);
    await save(context, found.source.name, found.name, options);
  },
});
