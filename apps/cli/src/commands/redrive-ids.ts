// Redrives dead letters by ID on any release. Dry runs need only the `manage` scope, unlike reading the messages.
import { type BulkResult, RrmqError } from '@rrmq/client';
import type { Session } from '../session.ts';

interface Request {
  readonly ids: readonly string[];
  readonly to?: string | undefined;
  readonly dryRun: boolean;
}

type Redrive = (request: Request) => Promise<BulkResult>;

/** Moves the given dead letters. The IDs that are not dead letters are returned in `unknown`. */
export async function moveByIds(
  session: Session,
  topic: string,
  request: Request,
): Promise<BulkResult & { readonly unknown: readonly string[] }> {
  const inBulk: Redrive = (each) =>
    session.client.jobs.redrive({ ...session.call, ...each, topic });
  const preview = await inBulk({ ids: request.ids, dryRun: true }).catch((error: unknown) => {
    if (error instanceof RrmqError && error.code === 'unknown-path') return undefined;
    throw error;
  });
  // Earlier releases return no cursor. Their bulk endpoint, if they have one, cannot predict a redrive.
  const redrive: Redrive =
    preview?.cursor === undefined ? (each) => repeatRedrive(session, topic, each) : inBulk;
  const unknown = await findUnknown(redrive, request.ids);
  return { ...(await redrive(request)), unknown };
}

/** Returns the IDs that are not dead letters. */
export async function findUnknown(
  redrive: Redrive,
  ids: readonly string[],
): Promise<readonly string[]> {
  const { matched } = await redrive({ ids, dryRun: true });
  if (matched === ids.length) return [];
  if (matched === 0) return ids;
  const middle = Math.ceil(ids.length / 2);
  return [
    ...(await findUnknown(redrive, ids.slice(0, middle))),
    ...(await findUnknown(redrive, ids.slice(middle))),
  ];
}

/** Repeats a request that moves at most 4 MiB. This is safe only on earlier releases, where an ID stops working after a redrive. */
async function repeatRedrive(
  { client, call }: Session,
  topic: string,
  { ids, to, dryRun }: Request,
): Promise<BulkResult> {
  const send = async (options: Partial<Omit<Request, 'ids'>>): Promise<number> =>
    (await client.topic(topic).deadLetters.redrive({ ...call, ...options, ids: [...ids] })).moved;
  const matched = await send({ dryRun: true });
  let changed = dryRun ? await send({ to, dryRun }) : 0;
  for (let step = dryRun ? 0 : 1; step > 0 && changed < matched; changed += step)
    step = await send({ to });
  const counts = { matched, changed, blocked: 0 };
  return { ...counts, topics: [{ topic, ...counts }] };
}
