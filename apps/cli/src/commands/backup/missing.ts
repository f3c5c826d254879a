import { RrmqError, type StoredMessage, type TopicInfo } from '@rrmq/client';
import type { RrmqCommand } from '../../command.ts';
import { Failure, exitCodes } from '../../failure.ts';
import {
  EXACT_BODIES,
  type MessageRecord,
  exportRecordOf,
  recordText,
} from '../../message-content.ts';
import { Output } from '../../output.ts';
import type { Context, Session } from '../../session.ts';
import { Progress, countingTo } from '../../terminal/progress.ts';
import { warn } from '../../terminal/text.ts';
import {
  BACKUP_ARGUMENT_HELP,
  CHOICE_HELP,
  type ChoiceOptions,
  addChoiceOptions,
  chooseBackup,
} from './choice.ts';
import { Comparison, EARLIER_HINT } from './comparison.ts';
import { findTopic, readCurrentJobs } from './current-jobs.ts';
import { TemporaryServer } from './temporary-server.ts';

export function addMissing(backup: RrmqCommand): void {
  const command = backup
    .command('missing')
    .description("Print a topic's jobs that a backup has and the cluster no longer has")
    .argument('<topic>', 'Topic that was purged or deleted')
    .argument('[backup]', BACKUP_ARGUMENT_HELP);
  addChoiceOptions(command)
    .details(`
Prints one job per line, in the format of \`rrmq publish --messages\`, and only
reads the cluster. Review the list before you publish it, because it includes
any job that has completed since the backup and is not retained.

The list omits dead letters, expired jobs, steps of flows, and jobs with durable
steps or output. Standard error has their numbers, and says which jobs
deduplication would drop. The list is complete only if the exit code is 0.

${CHOICE_HELP}

Examples:
  $ rrmq backup missing orders /mnt/backups --until "friday 14:30" > lost.jsonl
  $ rrmq publish orders --messages --file lost.jsonl`)
    .run(printMissing);
}

async function printMissing(
  { io, connect }: Context,
  topic: string,
  argument: string | undefined,
  options: ChoiceOptions,
): Promise<void> {
  const session = connect(EXACT_BODIES);
  await using backup = await chooseBackup(io, argument, options);
  // A wrong URL or token must not show only after a long restore.
  await findTopic(session, topic);
  const history = await readHistory(session);
  await using server = (await TemporaryServer.restore(io, backup, { isFrozen: true })).server;
  const saved = await askServer(session, server, () =>
    findTopic({ client: server.client, call: { signal: server.signal } }, topic),
  );
  if (saved === undefined) {
    const hint = `Check the name. ${EARLIER_HINT}`;
    throw new Failure(`The backup has no topic "${topic}".`, hint, exitCodes.notFound);
  }
  const comparison = new Comparison(saved, await readCurrentJobs(session, saved));
  await askServer(session, server, () => printJobs(session, server, saved, comparison));
  comparison.report(io);
  const isForeign =
    backup.history !== undefined && history !== undefined
      ? backup.history !== history
      : comparison.hasReusedIds;
  if (isForeign) {
    warn(
      io,
      'The backup is from another history than the cluster, so equal IDs may be different jobs, and the list may lack some. To rescue the jobs of an empty replacement, use `rrmq backup open` instead.',
    );
  }
}

/** Returns the history as it appears in the names of the cluster's backups, if the token may know it. */
async function readHistory({ client, call }: Session): Promise<string | undefined> {
  try {
    const { foundingId, clusterId, clusterEpoch } = await client.cluster.status(call);
    return `${foundingId ?? clusterId}-${clusterEpoch}`;
  } catch (error) {
    if (error instanceof RrmqError && error.code === 'forbidden') return undefined;
    throw error;
  }
}

async function askServer<Result>(
  { io }: Session,
  server: TemporaryServer,
  ask: () => Promise<Result>,
): Promise<Result> {
  try {
    return await ask();
  } catch (error) {
    throw error instanceof RrmqError && !io.stop.aborted ? await server.explain(error) : error;
  }
}

async function printJobs(
  { io, output }: Session,
  { client, signal }: TemporaryServer,
  { name, stats }: TopicInfo,
  comparison: Comparison,
): Promise<void> {
  const list = (output.isJson ? output : new Output(io, 'jsonl')).messages<
    MessageRecord<StoredMessage>
  >(recordText);
  const total =
    stats.ready + stats.leased + stats.delayed + stats.dead + (stats.waitingMessages ?? 0);
  using progress = new Progress(io, countingTo('compared', total));
  try {
    for await (const job of client.topic(name).peek({ state: 'all', signal })) {
      if (comparison.add(job)) await list.add(exportRecordOf(job, name));
      // The progress line would mix with the jobs on a terminal.
      if (!io.isTerminal.stdout) progress.step();
    }
  } finally {
    await list.end();
  }
}
