// The actions that manage subscriptions.
import { isDeepStrictEqual } from 'node:util';
import type { TopicView } from '@rrmq/queue';
import { type Action, action, actionWithoutResult } from '../action.ts';
import { parseJsonObject } from '../actions/policies.ts';
import { currentQueue, isFifo, queueArn, queueInArn } from '../actions/queue-lookup.ts';
import { pageOfTopics, topicArn, topicInArn } from '../actions/topic-lookup.ts';
import type { Context } from '../context.ts';
import { shown } from '../errors.ts';
import { uuidOf } from '../messages/identifiers.ts';
import { type Values, list, map, required, string, structure } from '../protocol/shapes.ts';
import { invalidParameter, notFound } from '../protocol/sns-errors.ts';
import { parsePolicy } from './filter-policy.ts';
import {
  type Options,
  type QueueSubscription,
  removeRawTag,
  save,
  subscriptionsTo,
} from './subscription-store.ts';

const DEFAULTS: Options = {
  policy: {},
  scope: 'MessageAttributes',
  isRaw: false,
  deadLetterTo: undefined,
};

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

function parseRedrivePolicy(text: string): string | undefined {
  const policy = parseJsonObject(text || '{}');
  if (policy !== undefined && Object.keys(policy).length === 0) return undefined;
  const arn = policy?.['deadLetterTargetArn'];
  const name = typeof arn === 'string' ? queueInArn(arn) : undefined;
  if (name !== undefined) return name;
  throw invalidParameter('RedrivePolicy: deadLetterTargetArn must be the ARN of a queue.');
}

function withAttribute(options: Options, [name, value]: readonly [string, string]): Options {
  const flag = value.toLowerCase();
  if (name === 'FilterPolicy') return { ...options, policy: parsePolicy(value) };
  if (name === 'RedrivePolicy') return { ...options, deadLetterTo: parseRedrivePolicy(value) };
  if (name === 'RawMessageDelivery' && (flag === 'true' || flag === 'false'))
    return { ...options, isRaw: flag === 'true' };
  if (name === 'FilterPolicyScope' && (value === 'MessageAttributes' || value === 'MessageBody'))
    return { ...options, scope: value };
  throw invalidParameter(
    `Attributes Reason: RRMQ does not support the value "${shown(value)}" for ${shown(name)}. ` +
      'It supports RawMessageDelivery, FilterPolicy, FilterPolicyScope and RedrivePolicy.',
  );
}

/** A subscription exposes the topic's messages and writes to the queue, so it needs the same scopes as under `/v1`. */
function checkAndSave(context: Context, subscription: QueueSubscription): Promise<boolean> {
  const {
    source,
    name,
    options: { deadLetterTo },
  } = subscription;
  context.require('manage', name);
  context.requireTransfer({ from: source.name, to: name });
  context.requireTransfer({ to: deadLetterTo });
  if (deadLetterTo === name || isFifo(deadLetterTo ?? name) !== isFifo(name))
    throw invalidParameter(
      'RedrivePolicy: The dead-letter queue must be another queue of the same type as the endpoint.',
    );
  return save(context, subscription);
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
    checkEndpoint(topic, name);
    // The loop repeats only if another request has just created the subscription.
    for (;;) {
      const source = await currentQueue(context, topic);
      const known = subscriptionsTo(context, source).find((each) => each.name === name);
      const options = [...Attributes].reduce(withAttribute, known?.options ?? DEFAULTS);
      if (known !== undefined && !isDeepStrictEqual(comparable(known.options), comparable(options)))
        throw invalidParameter(
          'Attributes Reason: Subscription already exists with different attributes',
        );
      if (
        known !== undefined ||
        (await checkAndSave(context, { source, name, options, stored: undefined }))
      )
        return { SubscriptionArn: arnOf(context, { source, name }) };
    }
  },
});

/** A single value in a policy means the same as an array with that value. */
const comparable = (options: Options): object => ({
  ...options,
  policy: new Map(Object.entries(options.policy).map(([name, given]) => [name, [given].flat()])),
});

function checkEndpoint(topic: string, name: string): void {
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
    if (result.ok) await removeRawTag(context, command.source, command.topic);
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
    const { isRaw, policy, scope, deadLetterTo } = found.options;
    const attributes = {
      ...summaryOf(context, found),
      PendingConfirmation: 'false',
      ConfirmationWasAuthenticated: 'true',
      RawMessageDelivery: String(isRaw),
      ...(Object.keys(policy).length > 0 && {
        FilterPolicy: JSON.stringify(policy),
        FilterPolicyScope: scope,
      }),
      ...(deadLetterTo !== undefined && {
        RedrivePolicy: JSON.stringify({ deadLetterTargetArn: queueArn(context, deadLetterTo) }),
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
    // The loop repeats only after a concurrent change.
    for (;;) {
      const found = await get(context, SubscriptionArn);
      const options = withAttribute(found.options, [AttributeName, AttributeValue]);
      if (await checkAndSave(context, { ...found, options })) return;
    }
  },
});
