import type { HistoryBody, WorkerList } from '@rrmq/contract/internal';
import type { TopicView } from '@rrmq/queue';
import { forbidden } from '../../access/guard.ts';
import { STEP_MS } from '../../observations/series.ts';
import { ErrorReply, type Reply, jsonReply } from '../../replies/reply.ts';
import type { Call } from '../../request/call.ts';
import type { Handlers, Input } from '../../request/handler-types.ts';
import { confirm } from '../../request/proposals.ts';
import { unknownTopic } from '../../request/queue-errors.ts';

/** Maximum number of workers in a response. */
const LISTED_MAX = 1000;

export const observationCalls = { listWorkers, getHistory } satisfies Partial<Handlers>;

async function listWorkers(call: Call, { query }: Input<'listWorkers'>): Promise<Reply> {
  const topic = await selectTopic(call, query.ofTopic);
  if (topic instanceof ErrorReply) return topic;
  const workers = await call.node.workers.list((name) =>
    topic === undefined ? call.grant.may('any-token', name) : name === topic.name,
  );
  const body: WorkerList = { workers: workers.slice(0, LISTED_MAX), total: workers.length };
  return jsonReply(200, body);
}

async function getHistory(call: Call, { query }: Input<'getHistory'>): Promise<Reply> {
  const topic = await selectTopic(call, query.ofTopic);
  if (topic instanceof ErrorReply) return topic;
  const { history } = call.node;
  const maySee = (name: string): boolean => call.grant.may('any-token', name);
  // Only a scope that covers every topic matches the empty name.
  const all = () => (maySee('') ? history.ofCluster() : history.ofTopics(maySee));
  const points = await (topic === undefined ? all() : history.ofTopic(topic));
  const body: HistoryBody = { stepMs: STEP_MS, points };
  // A name is part of its job, so it needs more than the counts do.
  if (topic !== undefined && call.grant.may('read', topic.name)) {
    const { jobNames, group, queue } = call.node;
    jobNames.prune(queue);
    body.names = jobNames.listRecent(topic.number, group.logTime() ?? queue.time);
  }
  return jsonReply(200, body);
}

/**
 * Confirms that this node is the leader, and looks up the topic in the query, if there is one. If the confirmation
 * fails, `confirm` responds and the promise stays pending.
 */
export async function selectTopic(
  call: Call,
  name?: string,
): Promise<TopicView | ErrorReply | undefined> {
  if (name !== undefined && !call.grant.may('any-token', name)) return forbidden('any-token', name);
  await new Promise<void>((resolve) =>
    confirm(call, (): undefined => {
      resolve();
    }),
  );
  return name === undefined ? undefined : (call.node.queue.topic(name) ?? unknownTopic(name));
}
