import type { V1ReplyOf } from '@rrmq/contract';
import type { ApiCaller, DataRequest } from '../transport/api-caller.ts';
import type { CallScope } from '../transport/call-scope.ts';
import { parseJson } from '../transport/reply.ts';

/** The poll is short, because it cannot be aborted for one of its jobs. */
export const RESULT_POLL_MS = 250;

type Results = V1ReplyOf<'getResults'>;
export type CompletedJob = Results['completed'][number];

/** What a poll has learned about one job. `later` means that another job finished first and ended the poll. */
export type PolledResult = CompletedJob | 'later';

/** Makes one attempt to wait for the first of several jobs. Returns `undefined` for a job that failed or is too slow. */
export async function pollResults(
  api: ApiCaller,
  topic: string,
  ids: readonly string[],
  scope: CallScope,
): Promise<(PolledResult | undefined)[]> {
  const waitMs = RESULT_POLL_MS;
  const request: DataRequest<Results> = {
    name: 'getResults',
    topic,
    encode: () => ({ text: JSON.stringify({ ids, waitMs }), waitMs }),
    decode: ({ body }) => {
      const reply = parseJson(body) as Results | undefined;
      return Array.isArray(reply?.completed) && Array.isArray(reply.unfinished) ? reply : undefined;
    },
    shouldRetry: () => false,
  };
  const { completed, unfinished } = await api.send(request, scope);
  const byId = new Map<string, PolledResult>(completed.map((job) => [job.id, job]));
  if (unfinished.length < ids.length) for (const id of unfinished) byId.set(id, 'later');
  return ids.map((id) => byId.get(id));
}
