// Maps SNS topics to topics. The prefix lets an SNS topic have the same name as a queue.
import type { TopicView } from '@rrmq/queue';
import type { Context } from '../context.ts';
import { invalidParameter } from '../protocol/sns-errors.ts';

const PREFIX = 'sns:';
const PAGE_SIZE = 100;

/** Returns whether SNS allows a name. The limit of 256 characters includes the suffix. */
const isSnsName = (name: string): boolean => /^(?:[\w-]{1,256}|[\w-]{1,251}\.fifo)$/.test(name);

export const isSnsTopic = (topic: string): boolean =>
  topic.startsWith(PREFIX) && isSnsName(topic.slice(PREFIX.length));

export function topicNamed(name: string): string {
  if (!isSnsName(name)) throw invalidParameter('Topic Name');
  return PREFIX + name;
}

export const topicArn = ({ region, account }: Context, topic: string): string =>
  `arn:aws:sns:${region}:${account}:${topic.slice(PREFIX.length)}`;

/** Returns the topic in an ARN, after checking the caller's access. The region and account are ignored. */
export function topicInArn(
  context: Context,
  arn: string,
  access: Parameters<Context['require']>[0],
): string {
  const name = /^arn:[\w-]+:sns:[\w-]*:\d*:([^:]+)$/.exec(arn)?.[1];
  if (name === undefined || !isSnsName(name)) throw invalidParameter('TopicArn');
  context.require(access, PREFIX + name);
  return PREFIX + name;
}

/** Returns a page of the SNS topics that the caller can see, sorted by name. */
export async function pageOfTopics(
  context: Context,
  token = '',
): Promise<{ topics: TopicView[]; NextToken: string | undefined }> {
  await context.confirm();
  const after = Buffer.from(token, 'base64').toString();
  if (token !== '' && !after.startsWith(PREFIX)) throw invalidParameter('NextToken');
  const rest = context.queue
    .topics()
    .filter(isSnsTopic)
    .filter((name) => name > after && context.may('any-token', name))
    .toSorted();
  const last = rest.length > PAGE_SIZE ? rest[PAGE_SIZE - 1] : undefined;
  return {
    topics: rest.slice(0, PAGE_SIZE).flatMap((name) => context.queue.topic(name) ?? []),
    NextToken: last && Buffer.from(last).toString('base64'),
  };
}
