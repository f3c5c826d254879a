// Moves the messages of a dead-letter queue in the background.
import { ANY_TOPIC } from '@rrmq/http-server/internal';
import type { TopicView } from '@rrmq/queue';
import { MOVES_KEPT_MAX, type MoveTask, toWallTime } from '@rrmq/queue/internal';
import { type Action, action } from '../action.ts';
import type { Context } from '../context.ts';
import { awsError } from '../errors.ts';
import { uuidOf } from '../messages/identifiers.ts';
import { checkRange, invalid } from '../messages/validation.ts';
import { integer, list, required, string, structure } from '../protocol/shapes.ts';
import { parseJsonObject } from './policies.ts';
import { isFifo, queueArn, queueInArn, sourcesOf } from './queue-lookup.ts';

const RATE_MAX = 500;

const FAILURE_REASONS: Readonly<Record<NonNullable<MoveTask['failure']>, string>> = {
  'no-origin': 'CouldNotDetermineMessageSource',
  'unknown-target': 'AWS.SimpleQueueService.NonExistentQueue',
  paused: 'Publishing to the destination queue is paused.',
  'topic-full': 'The destination queue is full.',
  'message-too-large': "A message exceeds the destination queue's MaximumMessageSize.",
};

/** Returns the queue in an ARN parameter. Call `confirm` first. */
function queueAt(
  context: Context,
  parameter: 'SourceArn' | 'DestinationArn',
  arn: string,
  access: Parameters<Context['require']>[0],
): TopicView {
  const name = queueInArn(arn);
  if (name === undefined) throw invalid(`Value for parameter ${parameter} is invalid.`);
  context.require(access, name);
  const topic = context.queue.topic(name);
  if (topic !== undefined) return topic;
  const message = `The resource that you specified for the ${parameter} parameter doesn't exist.`;
  throw awsError('ResourceNotFoundException', message);
}

const taskIdOf = (context: Context, source: TopicView, { number }: MoveTask): string =>
  uuidOf(context, source.number, `move-${number}`);

/** Returns a task handle in the format of AWS. */
function handleOf(context: Context, source: TopicView, task: MoveTask): string {
  const fields = {
    taskId: taskIdOf(context, source, task),
    sourceArn: queueArn(context, source.name),
  };
  return Buffer.from(JSON.stringify(fields)).toString('base64');
}

export const startMessageMoveTask: Action = action({
  input: {
    SourceArn: required(string),
    DestinationArn: string,
    MaxNumberOfMessagesPerSecond: integer,
  },
  output: { TaskHandle: string },
  async run({ SourceArn, DestinationArn = '', MaxNumberOfMessagesPerSecond: rate }, context) {
    checkRange('MaxNumberOfMessagesPerSecond', rate, [1, RATE_MAX]);
    await context.confirm();
    const source = queueAt(context, 'SourceArn', SourceArn, 'manage');
    if (sourcesOf(context, source.name).length === 0)
      throw invalid('Source queue must be configured as a Dead Letter Queue.');
    const to =
      DestinationArn === ''
        ? undefined
        : queueAt(context, 'DestinationArn', DestinationArn, 'publish').name;
    // Without a destination, each message returns to its origin, which can be any queue.
    context.requireTransfer({ from: source.name, to: to ?? ANY_TOPIC });
    if (to === source.name) throw invalid('Source and destination queues must be different.');
    if (to !== undefined && isFifo(to) !== isFifo(source.name))
      throw invalid('Source and destination queues must be of the same type.');
    const command = {
      kind: 'start-move',
      topic: source.name,
      ...(to !== undefined && { to }),
      ...(rate !== undefined && { ratePerSecond: rate }),
    } as const;
    const { result, at } = await context.propose(command);
    if (result.ok) {
      const task = context.queue.moves(source.name)?.find(({ startedAt }) => startedAt <= at);
      return { TaskHandle: task && handleOf(context, source, task) };
    }
    if (result.code !== 'in-progress') throw context.errorOf(result, command);
    throw invalid(
      'There is already a task running. Only one active task is allowed for a source queue arn at a given time.',
    );
  },
});

export const cancelMessageMoveTask: Action = action({
  input: { TaskHandle: required(string) },
  output: { ApproximateNumberOfMessagesMoved: integer },
  async run({ TaskHandle }, context) {
    const { taskId, sourceArn } =
      parseJsonObject(Buffer.from(TaskHandle, 'base64').toString()) ?? {};
    if (typeof taskId !== 'string' || typeof sourceArn !== 'string')
      throw invalid('Value for parameter TaskHandle is invalid.');
    await context.confirm();
    const source = queueAt(context, 'SourceArn', sourceArn, 'manage');
    const task = context.queue
      .moves(source.name)
      ?.find((each) => taskIdOf(context, source, each) === taskId);
    if (task === undefined) throw awsError('ResourceNotFoundException', 'Task does not exist.');
    const command = { kind: 'cancel-move', topic: source.name, number: task.number } as const;
    const { result } = await context.propose(command);
    if (!result.ok) {
      if (result.code === 'no-move') throw invalid('Only active tasks can be cancelled.');
      throw context.errorOf(result, command);
    }
    return {
      ApproximateNumberOfMessagesMoved: result.kind === 'redriven' ? result.moved : undefined,
    };
  },
});

const taskShape = structure({
  TaskHandle: string,
  Status: string,
  SourceArn: string,
  DestinationArn: string,
  MaxNumberOfMessagesPerSecond: integer,
  ApproximateNumberOfMessagesMoved: integer,
  ApproximateNumberOfMessagesToMove: integer,
  FailureReason: string,
  StartedTimestamp: integer,
});

export const listMessageMoveTasks: Action = action({
  input: { SourceArn: required(string), MaxResults: integer },
  output: { Results: list(taskShape, 'ListMessageMoveTasksResultEntry') },
  async run({ SourceArn, MaxResults = 1 }, context) {
    checkRange('MaxResults', MaxResults, [1, MOVES_KEPT_MAX]);
    await context.confirm();
    const source = queueAt(context, 'SourceArn', SourceArn, 'any-token');
    const tasks = context.queue.moves(source.name)?.slice(0, MaxResults);
    const Results = tasks?.map((task) => ({
      TaskHandle: task.state === 'running' ? handleOf(context, source, task) : undefined,
      Status: task.state.toUpperCase(),
      SourceArn: queueArn(context, source.name),
      DestinationArn: task.to && queueArn(context, task.to),
      MaxNumberOfMessagesPerSecond: task.ratePerSecond,
      ApproximateNumberOfMessagesMoved: task.moved,
      ApproximateNumberOfMessagesToMove: task.total,
      FailureReason: task.failure && FAILURE_REASONS[task.failure],
      StartedTimestamp: toWallTime(context.queue, task.startedAt),
    }));
    return { Results };
  },
});
