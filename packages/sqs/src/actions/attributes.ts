import type { TopicView } from '@rrmq/queue';
import { toWallTime } from '@rrmq/queue/internal';
import { type Action, action, actionWithoutResult } from '../action.ts';
import type { Context } from '../context.ts';
import { sqsErrors } from '../errors.ts';
import { type Shape, list, map, string } from '../protocol/shapes.ts';
import { type Queue, currentQueue, queueArn, queueName } from './queue-lookup.ts';
import { readAttributes, unknownAttribute, withAttributes } from './queue-settings.ts';
import { storedValue, updateSettings, withStored } from './topic-tags.ts';

export const attributeMap: Shape<ReadonlyMap<string, string>> = map(string, {
  flatName: 'Attribute',
  key: 'Name',
  value: 'Value',
});

const MODIFIED = 'LastModifiedTimestamp';

const epochSeconds = (ms: number): string => String(Math.max(Math.floor(ms / 1000), 0));

function allAttributes(context: Context, topic: TopicView): Map<string, string | undefined> {
  const { name, settings, createdAt } = topic;
  const { ready = 0, leased = 0, delayed = 0 } = context.queue.stats(name) ?? {};
  const created = epochSeconds(toWallTime(context.queue, createdAt));
  return new Map([
    ['QueueArn', queueArn(context, name)],
    ['ApproximateNumberOfMessages', String(ready)],
    ['ApproximateNumberOfMessagesNotVisible', String(leased)],
    ['ApproximateNumberOfMessagesDelayed', String(delayed)],
    ['CreatedTimestamp', created],
    [MODIFIED, storedValue(settings, MODIFIED) ?? created],
    ...readAttributes({ context, name, settings }),
  ]);
}

export const getQueueAttributes: Action = action({
  input: { QueueUrl: string, AttributeNames: list(string, 'AttributeName') },
  output: { Attributes: attributeMap },
  async run({ QueueUrl, AttributeNames: names = [] }, context) {
    const topic = await currentQueue(context, queueName(context, QueueUrl, 'any-token'));
    const all = allAttributes(context, topic);
    const unknown = names.find((name) => name !== 'All' && !all.has(name));
    if (unknown !== undefined) throw unknownAttribute(unknown);
    const Attributes = new Map<string, string>();
    for (const name of names.includes('All') ? all.keys() : names) {
      const value = all.get(name);
      if (value !== undefined) Attributes.set(name, value);
    }
    return { Attributes };
  },
});

/** Sets the attributes that `change` returns for the queue's current settings. */
export function changeAttributes(
  context: Context,
  url: string | undefined,
  change: (queue: Queue) => ReadonlyMap<string, string>,
): Promise<void> {
  return updateSettings(context, queueName(context, url, 'manage'), ({ name, settings }) => {
    const queue = { context, name, settings };
    return withStored(withAttributes(queue, change(queue)), MODIFIED, epochSeconds(Date.now()));
  });
}

export const setQueueAttributes: Action = actionWithoutResult({
  input: { QueueUrl: string, Attributes: attributeMap },
  async run({ QueueUrl, Attributes }, context) {
    if (Attributes === undefined) throw sqsErrors.missing('Attribute.Name');
    await changeAttributes(context, QueueUrl, () => Attributes);
  },
});
