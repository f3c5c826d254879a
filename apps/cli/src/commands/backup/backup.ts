import { BackupVerifier, type Restored } from '@rrmq/client';
import type { RrmqCommand } from '../../command.ts';
import { Failure, usageFailure } from '../../failure.ts';
import { type Io, reasonOf, write } from '../../io.ts';
import type { Context } from '../../session.ts';
import { type Column, field } from '../../terminal/drawing.ts';
import { Progress, countingBytes } from '../../terminal/progress.ts';
import { onOneLine, warn } from '../../terminal/text.ts';
import { formatBytes, formatQuantity } from '../../units.ts';
import { type ChoiceOptions, addSettingsFile, requireLocation } from './choice.ts';
import { type ListedBackup, listBackups, storeBackup } from './locations.ts';
import { addMissing } from './missing.ts';
import { addOpen } from './open.ts';
import { STREAM, readBackup, toSource, verifyChecksums } from './reading.ts';
import { withSettingsFile } from './settings-file.ts';
import { addVerify, summaryColumns } from './verify.ts';

export function addBackupCommands(program: RrmqCommand): void {
  const backup = program
    .command('backup')
    .description('Save, verify, open and restore cluster backups');

  backup
    .command('save')
    .description('Save all topics and jobs of a running cluster to a file')
    .argument('<file>', 'Backup file, s3://bucket/key, or - for standard output')
    .option('--force', 'Overwrite the file if it exists')
    .details(`
The cluster keeps serving requests. The backup contains everything that was
committed when the backup started. The file appears only after it is complete,
verified and synced to disk. A backup written to standard output is complete
only if the command exits with code 0, so never redirect it over an earlier
backup. In Windows PowerShell, pass a file name, because redirecting with >
corrupts binary output.

Examples:
  $ rrmq backup save orders.backup
  $ rrmq backup save s3://acme-backups/rrmq/before-upgrade.backup
  $ rrmq backup save - --token-file token | zstd > "$(date +%s).backup.zst"`)
    .run(save);

  addList(backup);
  addVerify(backup);
  addOpen(backup);
  addMissing(backup);
  addRestore(backup);
  addResume(backup);
}

function addList(backup: RrmqCommand): void {
  const command = backup
    .command('list')
    .alias('ls')
    .description('List the backups in a location without connecting to a cluster')
    .argument('[location]', 'Directory or s3://bucket/prefix (default: RRMQ_BACKUP_TO)');
  addSettingsFile(command)
    .details(`
Lists the files that end in .backup, oldest first. An automatic backup has a
history, which changes when a server starts empty or is recovered. After a lost
disk, the newest backup can therefore be that of an empty replacement.

S3 uses the AWS SDK's settings: an access key, a profile or a role, AWS_REGION
and, for other stores than Amazon's, AWS_ENDPOINT_URL.

Examples:
  $ rrmq backup list /mnt/backups
  $ rrmq backup list s3://acme-backups/rrmq
  $ rrmq backup list --settings-file /etc/rrmq.env`)
    .run(async (context, argument: string | undefined, { settingsFile }: ChoiceOptions) => {
      const { output } = context;
      const io = withSettingsFile(context.io, settingsFile);
      const location = argument ?? requireLocation(io, settingsFile);
      const backups = await listBackups(io, location);
      if (output.isInteractive) await output.text(backups.map(formatForTerminal).join(''));
      else await output.records(backups, listColumns);
      if (backups.length === 0)
        await output.note(
          'The location has no backups. Only files that end in .backup are listed.',
        );
    });
}

function addRestore(backup: RrmqCommand): void {
  backup
    .command('restore')
    .description('Restore a backup into an empty cluster')
    .argument('<file>', 'Backup file, s3://bucket/key, or - for standard input')
    .option('--paused', 'Wait for `rrmq backup resume`, as every restore does')
    .details(`
Jobs that have finished since the backup would run again, so schedules and
deliveries stay paused until you run \`rrmq backup resume\`. An overdue schedule
publishes its catch-up run into the paused topic, where you can cancel it.

A file is verified before it is uploaded. Standard input is verified by the
cluster during the upload. The cluster rejects other writes until the restore
finishes. A restore is atomic: if it is interrupted, the cluster stays empty.

If the leader changes, the restore continues by itself. For that purpose,
standard input is copied to a temporary file.

The tokens in the backup become valid, even if they were revoked later. The
command lists them, so that you can revoke them again with \`rrmq token rm\`.

Examples:
  $ rrmq backup restore orders.backup
  $ zstd -dc orders.backup.zst | rrmq backup restore -`)
    .run(async ({ io, output, connect }, file: string) => {
      const source = toSource(io, file);
      if (file !== STREAM) await verifyChecksums(io, source);
      const { client, call } = connect();
      const read = (): AsyncGenerator<Uint8Array> => readBackup(io, source, 'restored');
      const restored = await client.backup.restore(file === STREAM ? read() : read, {
        ...call,
        paused: true,
        onTokensRestored: (tokens) => warnOfTokens(io, tokens),
      });
      await output.record(restored, [field('topics'), field('messages', 'jobs')]);
      if (restored.paused !== undefined) warn(io, pausedText(restored.paused));
    });
}

function warnOfTokens(io: Io, { restored, nowRequired }: NonNullable<Restored['tokens']>): void {
  for (const { id, name, scopes } of restored)
    warn(io, `Token ${id} (${JSON.stringify(name)}, ${scopes.join(' ')}) is now valid.`);
  if (restored.length > 0) {
    warn(
      io,
      'A restore also brings back tokens that were revoked after the backup was saved. Revoke them again with `rrmq token rm ID`.',
    );
  }
  if (nowRequired) {
    warn(
      io,
      'The cluster now requires a token for every request, as it did when the backup was saved. Give each client a token. An administrator can create one with `rrmq token create`.',
    );
  }
}

const pausedText = ({ topics, schedules }: NonNullable<Restored['paused']>): string =>
  `Paused ${formatQuantity(schedules, 'schedule')} and receiving from ${formatQuantity(topics, 'topic')}. ` +
  'Run `rrmq backup resume` to resume them all, or resume one with ' +
  '`rrmq topic resume TOPIC --only receiving` or `rrmq schedule resume SCHEDULE`.';

function addResume(backup: RrmqCommand): void {
  backup
    .command('resume')
    .description('Resume the topics and schedules that a restore paused')
    .details(`
Topics and schedules stay paused if they were already paused in the backup, or
if you have paused them since the restore. A schedule that fell due during the
pause makes one catch-up run, unless its catchUp option is off. Running the
command again changes nothing.

Examples:
  $ rrmq backup resume`)
    .run(async ({ io, output, connect }) => {
      const { client, call } = connect();
      const resumed = await client.backup.resume(call);
      await output.record(resumed, [field('topics'), field('schedules')]);
      for (const name of resumed.skipped) {
        warn(
          io,
          `The time of the one-time schedule ${JSON.stringify(name)} has passed. If it is still needed, run it with \`rrmq schedule run\`.`,
        );
      }
    });
}

async function save(context: Context, path: string, { force = false }): Promise<void> {
  const { io, output } = context;
  if (path === STREAM && io.isTerminal.stdout) {
    throw usageFailure(
      'Cannot write a binary backup to a terminal.',
      'Pass a file name, or redirect standard output.',
    );
  }
  const source = context.connect().client.backup.save({ signal: io.stop });
  const verifier = new BackupVerifier();
  async function* read(): AsyncGenerator<Uint8Array> {
    using progress = new Progress(io, countingBytes('saved', undefined));
    for await (const bytes of source) {
      if (path !== STREAM) verifier.push(bytes);
      yield bytes;
      progress.step(bytes.length);
    }
  }
  if (path === STREAM) {
    for await (const bytes of read()) await writeChunk(io, bytes);
    return;
  }
  await storeBackup(io, path, read(), force);
  await output.record({ file: path, ...verifier.end() }, summaryColumns);
}

/**
 * Writes a chunk of a backup to standard output. Other commands ignore a closed pipe. This command treats a closed pipe
 * as an error, because a partial backup is useless.
 */
async function writeChunk(io: Io, bytes: Uint8Array): Promise<void> {
  try {
    await write(io.stdout, bytes);
  } catch (error) {
    const why = reasonOf(error);
    const hint = 'Discard the partial output and save the backup again.';
    throw new Failure(`Cannot write the complete backup to standard output: ${why}.`, hint);
  }
}

const listColumns: readonly Column<ListedBackup>[] = [
  field('createdAt', 'created'),
  { title: 'size', text: ({ bytes }) => formatBytes(bytes) },
  { title: 'history', text: ({ history }) => history ?? '-' },
  field('file'),
];

/** Gives the file its own line, because a table would cut off the name that a restore needs. */
function formatForTerminal({ createdAt, bytes, history, file }: ListedBackup): string {
  const origin = history === null ? 'history unknown' : `history ${history}`;
  return `${createdAt}  ${formatBytes(bytes)}  ${origin}\n  ${onOneLine(file)}\n`;
}
