import { RrmqError } from '@rrmq/client';
import type { RrmqCommand } from '../command.ts';
import { Failure, usageFailure } from '../failure.ts';
import type { Session } from '../session.ts';
import { field } from '../terminal/drawing.ts';
import { formatWhole } from '../units.ts';
import { type DestroyOptions, confirm } from './purge.ts';

interface CancelOptions extends DestroyOptions {
  readonly key?: string;
}

/** `rrmq cancel` */
export function addCancelCommand(program: RrmqCommand): void {
  program
    .command('cancel <topic> [id...]')
    .description('discard messages by their ids, or all of a key')
    .option('--key <key>', 'all messages of this key, dead letters too')
    .option('--yes', 'with --key: do not ask')
    .option('--dry-run', 'with --key: say how many it would be, and discard none')
    .details(`
A consumer that holds one hears of it when it next extends or settles it:
rrmq work then ends the handler by SIGTERM.

Examples:
  $ rrmq cancel orders 1-42 1-43
  $ rrmq cancel orders --key customer-7 --yes`)
    .runConnected(async (session, topic: string, ids: string[], options: CancelOptions) => {
      const { key, dryRun } = options;
      if ((key === undefined) === (ids.length === 0))
        throw usageFailure('name either ids or a key', 'rrmq peek shows both');
      if (key === undefined && dryRun)
        throw usageFailure('--dry-run goes with --key', 'leave it out');
      const { cancelled, missing } =
        key === undefined
          ? await cancelIds(session, topic, ids)
          : await cancelKey(session, topic, key, options);
      const { output } = session;
      const what = `${formatWhole(cancelled)} ${cancelled === 1 ? 'message' : 'messages'} of ${topic}`;
      if (output.isForPeople) await output.note(`${dryRun ? 'would cancel' : 'cancelled'} ${what}`);
      else await output.record({ topic, cancelled }, [field('cancelled')]);
      if (missing.length === 0) return;
      throw new Failure(
        `${topic} does not hold ${missing.join(', ')}`,
        'what is acked cannot be cancelled; rrmq peek shows the ids that are there',
      );
    });
}

/** One that is gone does not keep the others from being cancelled. */
async function cancelIds({ client, call }: Session, topic: string, ids: readonly string[]) {
  const unique = new Set(ids);
  const missing: string[] = [];
  for (const id of unique) {
    try {
      await client.topic(topic).cancel(id, call);
    } catch (error) {
      if (!(error instanceof RrmqError) || error.code !== 'unknown-message') throw error;
      missing.push(id);
    }
  }
  return { cancelled: unique.size - missing.length, missing };
}

async function cancelKey(
  { io, client, call }: Session,
  topic: string,
  key: string,
  { yes, dryRun }: DestroyOptions,
) {
  const cancel = (isTry: boolean) => client.topic(topic).cancelKey(key, { ...call, dryRun: isTry });
  if (!dryRun && !yes) {
    await confirm(
      io,
      `cancel ${formatWhole((await cancel(true)).cancelled)} messages of the key ${key}?`,
    );
  }
  return { ...(await cancel(dryRun === true)), missing: [] };
}
