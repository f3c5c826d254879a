// Redrives dead letters by ID. Dry runs need only the `control` scope, unlike reading the messages.
import type { BulkResult } from '@rrmq/client';
import type { Session } from '../../session.ts';

interface Request {
  readonly ids: readonly string[];
  readonly to?: string | undefined;
  readonly includeAnswered?: boolean | undefined;
  readonly dryRun: boolean;
}

type Redrive = (request: Request) => Promise<BulkResult>;

/** Moves the given dead letters. The IDs that are not dead letters are returned in `unknown`. */
export async function moveByIds(
  session: Session,
  topic: string,
  request: Request,
): Promise<BulkResult & { readonly unknown: readonly string[] }> {
  const redrive: Redrive = (each) =>
    session.client.jobs.redrive({ ...session.call, ...each, topic });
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
