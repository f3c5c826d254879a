// Implements `--restore-from`. A file in the data directory records the restore before the log
// exists. Until the restore has removed that file, no start of the server serves clients.
import { rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { LocationError, isS3Url } from '@rrmq/backups';
import { type Restored, problemCodes } from '@rrmq/contract';
import type { HttpServer } from '@rrmq/http-server';
import { type JoiningNode, type NewNode, NodeDisk } from '@rrmq/raft';
import { requireSameDirectory } from '@rrmq/raft/internal';
import type { Logger } from 'pino';
import * as z from 'zod';
import { warnOperator } from '../process/logger.ts';
import { ExitCode, NodeFailure } from '../process/node-failure.ts';
import { namesIn, readJsonFile, writeJsonAtomically } from '../storage/data-directory.ts';
import { DATA_FILE } from '../storage/directory-check.ts';
import { type LocationPlan, readBackup } from './locations.ts';

const PENDING_FILE = 'pending-restore.json';

const pendingSchema = z.object({ backup: z.string() });

const RETRY_MS = { first: 1000, max: 30_000 };

/** Number of tokens that the log names. A backup can contain thousands. */
const NAMED_TOKENS_MAX = 20;

const RESUME_ADVICE =
  'Deliveries and schedules are paused, because jobs that finished after the backup will run again. Review the tokens with "rrmq token ls", because those that were revoked after the backup are valid again. Then run "rrmq backup resume", remove --restore-from, and restart the server.';

export interface RestorePlan extends LocationPlan {
  /** Runs the restore, and keeps the node's supervisor waiting in the meantime. */
  readonly whileRestoring?: (restore: () => Promise<void>) => Promise<void>;
  readonly create: NewNode | JoiningNode;
  /** Whether the data is expected to be thrown away, as in `rrmq dev`. */
  readonly isDisposable?: boolean;
  readonly logger: Logger;
}

export const isSingle = (create: RestorePlan['create']): boolean =>
  'members' in create && create.members.length === 1;

export const hasData = (directory: string): boolean =>
  namesIn(directory).some((name) => DATA_FILE.test(name));

/** Returns the backup that the node must restore before it serves clients, and records a new one. */
export async function planRestore(plan: RestorePlan): Promise<string | undefined> {
  const { directory, settings, create, logger } = plan;
  const { restoreFrom } = settings;
  const named = restoreFrom && (isS3Url(restoreFrom) ? restoreFrom : resolve(restoreFrom));
  const file = join(directory, PENDING_FILE);
  if (namesIn(directory).includes(PENDING_FILE)) {
    const backup = named ?? readJsonFile(file, pendingSchema)?.backup;
    if (backup !== undefined) return backup;
    throw toFailure(plan, `A restore is unfinished, and ${file} is damaged.`, ExitCode.usage);
  }
  if (named === undefined) return undefined;
  if (!isSingle(create)) warnOfIgnoredFlag(logger, 'belongs to a cluster');
  else if (hasData(directory)) warnOfIgnoredFlag(logger, 'already has data');
  else {
    await writeJsonAtomically(file, { backup: named });
    return named;
  }
  return undefined;
}

function warnOfIgnoredFlag(logger: Logger, reason: string): void {
  const text = `--restore-from has no effect, because this node ${reason}. Remove the setting, because a single server that loses its disk would restore an outdated backup.`;
  warnOperator(logger, { event: 'restore-ignored' }, text);
}

interface Restoring extends RestorePlan {
  readonly backup: string;
  readonly http: Pick<HttpServer, 'restoreBackup'>;
}

/** Restores the backup, and keeps trying while the obstacle can pass by itself. */
export async function finishRestore(restoring: Restoring): Promise<void> {
  const { backup, directory, logger } = restoring;
  const file = join(directory, PENDING_FILE);
  logger.info({ event: 'restoring', backup }, 'Restoring a backup before serving clients');
  await writeJsonAtomically(file, { backup });
  let outcome = await tryRestore(restoring);
  for (let ms = RETRY_MS.first; outcome.kind === 'interrupted'; ms *= 2) {
    const text = `The restore was interrupted, and will start again. ${outcome.reason}`;
    logger.warn({ event: 'restore-interrupted' }, text);
    await sleep(Math.min(ms, RETRY_MS.max));
    outcome = await tryRestore(restoring);
  }
  requireSameDirectory(file);
  rmSync(file);
  await new NodeDisk().syncParents(file);
  const { text, ...fields } = describeOutcome(outcome);
  warnOperator(logger, { event: 'restored', ...fields }, `${text} ${RESUME_ADVICE}`);
}

type Finished =
  | { readonly kind: 'restored'; readonly restored: Restored }
  | { readonly kind: 'restored-earlier' };

async function tryRestore(
  restoring: Restoring,
): Promise<Finished | { readonly kind: 'interrupted'; readonly reason: string }> {
  const { backup, http } = restoring;
  const fail = (reason: string, code: ExitCode): NodeFailure =>
    toFailure(restoring, `The restore of ${backup} failed. ${reason}`, code);
  try {
    const result = await http.restoreBackup(readBackup(backup));
    if (!('code' in result)) return { kind: 'restored', restored: result };
    const { code, detail } = result;
    // No client has been served, so the server was stopped at the very end of its restore.
    if (code === 'not-empty') return { kind: 'restored-earlier' };
    if (problemCodes[code].retryable) return { kind: 'interrupted', reason: detail };
    if (code === 'disk-full') throw fail('The disk has too little space.', ExitCode.diskFailure);
    throw fail(detail, ExitCode.usage);
  } catch (error) {
    if (!(error instanceof LocationError)) throw error;
    if (error.isTransient) return { kind: 'interrupted', reason: error.message };
    throw fail(error.message, ExitCode.usage);
  }
}

function describeOutcome(outcome: Finished): { text: string; [field: string]: unknown } {
  if (outcome.kind === 'restored-earlier')
    return { text: 'An earlier attempt has already restored its backup, and that data stays.' };
  const { topics, messages, tokens } = outcome.restored;
  const names = tokens?.restored.slice(0, NAMED_TOKENS_MAX).map(({ name }) => name);
  return { text: 'The backup is restored.', topics, jobs: messages, tokens: names };
}

const toFailure = ({ directory }: RestorePlan, message: string, code: ExitCode): NodeFailure =>
  new NodeFailure(
    message,
    code,
    `Fix the cause, or set --restore-from to another backup from "rrmq backup list". To start without a backup, remove that setting and move the contents of ${directory} away.`,
  );
