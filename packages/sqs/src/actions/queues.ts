import { type Action, action, actionWithoutResult } from '../action.ts';
import type { Context } from '../context.ts';
import { awsError, queueDoesNotExist } from '../errors.ts';
import { checkRange, invalid } from '../messages/validation.ts';
import { integer, list, required, string } from '../protocol/shapes.ts';
import { attributeMap } from './attributes.ts';
import {
  type Queue,
  currentQueue,
  isFifo,
  isQueueName,
  queueName,
  sourcesOf,
} from './queue-lookup.ts';
import { defaultSettingsOf, readAttributes, withAttributes } from './queue-settings.ts';
import { tagMap, withUserTags } from './tags.ts';

const PAGE_SIZE_MAX = 1000;

function checkName(name: string, attributes: ReadonlyMap<string, string>): void {
  const wantsFifo = attributes.get('FifoQueue')?.toLowerCase() === 'true';
  if (isQueueName(name) && isFifo(name) === wantsFifo) return;
  throw invalid(
    wantsFifo
      ? 'The name of a FIFO queue can only include alphanumeric characters, hyphens, or underscores, must end with .fifo suffix and be 1 to 80 in length.'
      : 'Can only include alphanumeric characters, hyphens, or underscores. 1 to 80 in length',
  );
}

/** Throws if setting the attributes would change any of them. */
function checkUnchanged(queue: Queue, attributes: ReadonlyMap<string, string>): void {
  const before = readAttributes(queue);
  const after = readAttributes({ ...queue, settings: withAttributes(queue, attributes) });
  const name = [...attributes.keys()].find((each) => before.get(each) !== after.get(each));
  if (name === undefined) return;
  const message = `A queue already exists with the same name and a different value for attribute ${name}`;
  throw awsError('QueueNameExists', message);
}

/** Creates a queue. Many frameworks call this action at startup, so any scope is enough if the queue exists. */
export const createQueue: Action = action({
  input: { QueueName: required(string), Attributes: attributeMap, tags: tagMap },
  output: { QueueUrl: string },
  async run({ QueueName: name, Attributes = new Map(), tags = new Map() }, context) {
    checkName(name, Attributes);
    context.require('any-token', name);
    const created = { QueueUrl: context.queueUrl(name) };
    // The loop repeats only if another request has just created the queue.
    for (;;) {
      await context.confirm();
      const found = context.queue.topic(name);
      if (found !== undefined) {
        checkUnchanged({ context, name, settings: found.settings }, Attributes);
        return created;
      }
      context.require('manage', name);
      const queue = { context, name, settings: defaultSettingsOf(name) };
      const settings = withUserTags(name, withAttributes(queue, Attributes), tags);
      const command = { kind: 'create-topic', topic: name, settings } as const;
      const { result } = await context.propose(command);
      if (result.ok) return created;
      if (result.code !== 'topic-exists') throw context.errorOf(result, command);
    }
  },
});

export const getQueueUrl: Action = action({
  input: { QueueName: required(string) },
  output: { QueueUrl: string },
  async run({ QueueName: name }, context) {
    if (!isQueueName(name)) throw queueDoesNotExist();
    context.require('any-token', name);
    await currentQueue(context, name);
    return { QueueUrl: context.queueUrl(name) };
  },
});

export const deleteQueue: Action = actionWithoutResult({
  input: { QueueUrl: string },
  async run({ QueueUrl }, context) {
    const { name } = await context.topic(queueName(context, QueueUrl, 'manage'));
    await context.commit({ kind: 'delete-topic', topic: name }, 'topic-deleted');
  },
});

export const purgeQueue: Action = actionWithoutResult({
  input: { QueueUrl: string },
  async run({ QueueUrl }, context) {
    const { name } = await context.topic(queueName(context, QueueUrl, 'manage'));
    const command = { kind: 'purge', topic: name, state: 'all' } as const;
    const { result } = await context.propose(command);
    if (result.ok) return;
    if (result.code !== 'in-progress') throw context.errorOf(result, command);
    const message = `Only one PurgeQueue operation on ${name} is allowed at a time.`;
    throw awsError('PurgeQueueInProgress', message);
  },
});

interface PageRequest {
  readonly MaxResults?: number | undefined;
  readonly NextToken?: string | undefined;
}

/** Returns a page of the queues that the caller can see, sorted by name. Only a request with `MaxResults` gets a token. */
function pageOf(
  context: Context,
  names: readonly string[],
  { MaxResults, NextToken = '' }: PageRequest,
): { readonly urls: string[]; readonly NextToken: string | undefined } {
  checkRange('MaxResults', MaxResults, [1, PAGE_SIZE_MAX]);
  const after = Buffer.from(NextToken, 'base64').toString();
  if (NextToken !== '' && !isQueueName(after)) throw invalid('Invalid NextToken value.');
  const rest = names.filter((name) => name > after && context.may('any-token', name)).toSorted();
  const page = rest.slice(0, MaxResults ?? PAGE_SIZE_MAX);
  const last = MaxResults !== undefined && rest.length > MaxResults ? page.at(-1) : undefined;
  return {
    urls: page.map((name) => context.queueUrl(name)),
    NextToken: last && Buffer.from(last).toString('base64'),
  };
}

export const listQueues: Action = action({
  input: { QueueNamePrefix: string, MaxResults: integer, NextToken: string },
  output: { QueueUrls: list(string, 'QueueUrl'), NextToken: string },
  async run({ QueueNamePrefix: prefix = '', ...page }, context) {
    await context.confirm();
    const names = context.queue
      .topics()
      .filter((name) => name.startsWith(prefix) && isQueueName(name));
    const { urls, NextToken } = pageOf(context, names, page);
    return { QueueUrls: urls, NextToken };
  },
});

export const listDeadLetterSourceQueues: Action = action({
  input: { QueueUrl: string, MaxResults: integer, NextToken: string },
  output: { queueUrls: required(list(string, 'QueueUrl')), NextToken: string },
  async run({ QueueUrl, ...page }, context) {
    const { name } = await currentQueue(context, queueName(context, QueueUrl, 'any-token'));
    const { urls, NextToken } = pageOf(context, sourcesOf(context, name), page);
    return { queueUrls: urls, NextToken };
  },
});
