import { tokensOf } from '@rrmq/contract/internal';
import type { QueueView } from '@rrmq/queue';

/** The parts of a request that decide whether it is relevant. */
interface Request {
  readonly operationId: string;
  readonly params: Readonly<Record<string, string>>;
  readonly body: Readonly<Record<string, unknown>>;
}

type Condition = (queue: QueueView, topic: string, request: Request) => boolean;

const hasSchedule: Condition = ({ schedules }, _, { params }) =>
  [...schedules.after('')].some(({ name }) => name === params['name']);

/** The states in which an operation has something to do. Operations that are not listed are always sent. */
const CONDITIONS: Readonly<Record<string, Condition>> = {
  receive: (queue, topic) => queue.available(topic) > 0,
  seedPop: (queue, topic) => queue.poppable(topic),
  seedCreateTopic: (queue, _, { body }) => !queue.has(String(body['topic'])),
  settle: (_, __, { body }) => tokensOf(body).length > 0,
  resumeTopic: (queue, topic) => Object.values(queue.topic(topic)?.paused ?? {}).includes(true),
  redrive: (queue, topic) => (queue.stats(topic)?.dead ?? 0) > 1,
  cancelRedrive: (queue, topic) => queue.ongoing(topic)?.redrive !== undefined,
  startMove: (queue, topic) => (queue.stats(topic)?.ready ?? 0) > 0,
  cancelMove: (queue, topic) => queue.moves(topic)?.[0]?.state === 'running',
  replayMessage: (queue, topic, { params }) =>
    queue.message(topic, Number(params['id']?.split('-')[1]))?.state === 'completed',
  unsubscribe: (queue, topic) => (queue.subscriptions(topic)?.sources.length ?? 0) > 0,
  getSchedule: hasSchedule,
  pauseSchedule: hasSchedule,
  resumeSchedule: hasSchedule,
  runSchedule: hasSchedule,
  deleteSchedule: hasSchedule,
};

/** Returns whether a request is likely to have an effect. Skipping most other requests leaves time for more scenarios. */
export function isRelevant(queue: QueueView, request: Request): boolean {
  const { topic } = request.params;
  if (topic !== undefined && !queue.has(topic)) return request.operationId === 'putTopic';
  return CONDITIONS[request.operationId]?.(queue, topic ?? '', request) ?? true;
}
