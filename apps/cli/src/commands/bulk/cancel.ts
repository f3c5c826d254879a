import { RrmqError } from '@rrmq/client';
import type { Cascading } from '@rrmq/contract';
import { sumCascades } from '@rrmq/contract/internal';
import { Option } from 'commander';
import type { RrmqCommand } from '../../command.ts';
import { Failure, usageFailure } from '../../failure.ts';
import { ID_HELP, topicArgument } from '../../hints.ts';
import type { Session } from '../../session.ts';
import { formatQuantity } from '../../units.ts';
import { reportChange, withCascade } from './cascades.ts';
import { type DestroyOptions, confirm } from './purge.ts';

interface CancelOptions extends DestroyOptions {
  readonly key?: string;
  readonly freeDedupId?: boolean;
}

export function addCancelCommand(program: RrmqCommand): void {
  program
    .command('cancel <topic> [id...]')
    .description('Delete jobs that have not completed, by ID or by key')
    .option('--key <key>', 'Cancel all jobs with this key, including dead letters')
    .addOption(
      new Option(
        '--free-dedup-id',
        'Free the deduplication IDs of these jobs (default, except for IDs that the outbox generated)',
      ).conflicts('key'),
    )
    .addOption(
      new Option('--no-free-dedup-id', 'Keep those IDs reserved until their window ends').conflicts(
        'key',
      ),
    )
    .option('--yes', 'Skip the confirmation prompt for --key')
    .option('--dry-run', 'Count the jobs and their children without canceling them')
    .details(`
If a job is leased, the consumer is notified on its next attempt to extend
the lease or settle the job. \`rrmq work\` then sends SIGTERM to the handler.
If an ID does not exist, the other jobs are still canceled, and the command
exits with code 1.

${ID_HELP}

Examples:
  $ rrmq cancel orders 1-42 1-43
  $ rrmq cancel orders --key customer-7 --yes`)
    .runConnected(async (session, topic: string, ids: string[], options: CancelOptions) => {
      const { key, dryRun } = options;
      if ((key === undefined) === (ids.length === 0))
        throw usageFailure(
          'Pass either job IDs or --key, but not both.',
          `Run \`rrmq peek ${topicArgument(topic)}\` to see job IDs and keys.`,
        );
      // Separate previews would count a job twice if it is related to two of the messages.
      if (new Set(ids).size > 1 && dryRun)
        throw usageFailure(
          '--dry-run can only be used with --key or with one ID.',
          'Preview one ID at a time.',
        );
      const { cancelled, missing, ...cascade } =
        key === undefined
          ? await cancelIds(session, topic, ids, options)
          : await cancelKey(session, topic, key, options);
      const what = `${formatQuantity(cancelled, 'job')}${key === undefined ? '' : ` with key "${key}"`} in "${topic}"`;
      await reportChange(session, cascade, {
        isDryRun: dryRun,
        isSum: key === undefined && cancelled > 1,
        text: `${dryRun ? 'Would cancel' : 'Canceled'} ${what}.`,
        record: { topic, cancelled },
        columns: ['cancelled'],
      });
      if (missing.length === 0) return;
      // The documented exit code is 1 here instead of 3, and scripts may depend on it.
      throw new Failure(
        `Topic "${topic}" has no job with ID ${missing.join(' or ')}.`,
        `Acknowledged jobs cannot be canceled. Run \`rrmq peek ${topicArgument(topic)}\` to list current IDs.`,
      );
    });
}

/** Cancels messages by ID. IDs that do not exist are returned in `missing`, and the other messages are still canceled. */
async function cancelIds(
  { client, call }: Session,
  topic: string,
  ids: readonly string[],
  { freeDedupId, dryRun }: CancelOptions,
) {
  const unique = new Set(ids);
  const missing: string[] = [];
  const results: Cascading[] = [];
  for (const id of unique) {
    try {
      results.push(await client.topic(topic).cancel(id, { ...call, freeDedupId, dryRun }));
    } catch (error) {
      if (!(error instanceof RrmqError) || error.code !== 'unknown-message') throw error;
      missing.push(id);
    }
  }
  return { cancelled: results.length, missing, ...sumCascades(results) };
}

async function cancelKey(
  { io, client, call }: Session,
  topic: string,
  key: string,
  { yes, dryRun }: DestroyOptions,
) {
  const cancel = (isDryRun: boolean) =>
    client.topic(topic).cancelKey(key, { ...call, dryRun: isDryRun });
  if (!dryRun && !yes) {
    const preview = await cancel(true);
    const what = `${formatQuantity(preview.cancelled, 'job')} with key "${key}" in "${topic}"`;
    await confirm(io, withCascade(`Cancel ${what}?`, preview));
  }
  return { ...(await cancel(dryRun === true)), missing: [] };
}
