import type { V1ReplyOf } from '@rrmq/contract';
import type { Call } from '../../request/call.ts';
import { notLeader } from '../../request/leader-errors.ts';
import { timeText } from '../../json/message-text.ts';
import { readableProblem } from '../../compat/released-clients.ts';
import { ErrorReply, type Reply, jsonReply } from '../../replies/reply.ts';
import type { Input } from '../../request/handler-types.ts';
import { selectTopic } from '../topics/observations.ts';
import type { Problems } from './problems.ts';

/** Maximum number of problems in a response. */
const LISTED_MAX = 1000;

export async function listProblems(
  call: Call,
  { query }: Input<'listProblems'>,
  source: Problems,
): Promise<Reply> {
  const selected = await selectTopic(call, query.ofTopic);
  if (selected instanceof ErrorReply) return selected;
  const all = await source.list();
  const { grant, node } = call;
  // The empty list of a former leader would look healthy.
  if (node.group.status().role !== 'leader') return notLeader(call);
  const visible = all.filter(({ fields: { topic } }) =>
    selected === undefined
      ? topic === undefined || grant.may('any-token', topic)
      : topic === selected.name,
  );
  const problems = visible.slice(0, LISTED_MAX).map(({ id, since, fields, details }) =>
    readableProblem(call.request, {
      id,
      ...fields,
      since: timeText(since, node.queue),
      ...(details?.topics.every((topic) => grant.may('read', topic)) && details.fields),
    }),
  );
  return jsonReply(200, { problems, total: visible.length } satisfies V1ReplyOf<'listProblems'>);
}
