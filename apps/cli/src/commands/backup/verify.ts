import type { BackupSummary } from '@rrmq/client';
import type { RrmqCommand } from '../../command.ts';
import { Failure } from '../../failure.ts';
import type { Io } from '../../io.ts';
import type { Context } from '../../session.ts';
import { type Column, field } from '../../terminal/drawing.ts';
import { warn } from '../../terminal/text.ts';
import { formatBytes } from '../../units.ts';
import {
  BACKUP_ARGUMENT_HELP,
  CHOICE_HELP,
  type ChoiceOptions,
  type ChosenBackup,
  addChoiceOptions,
  chooseBackup,
} from './choice.ts';
import { interrupted, invalidBackup, verifyChecksums } from './reading.ts';
import { ScratchDirectory, ScratchUnavailable } from './scratch-directory.ts';
import { type TrialOutcome, TrialRestore } from './trial-restore.ts';

const NOT_CHECKED = 'The checksums are valid, but the records were not checked';

const KILLED_TEXT =
  `${NOT_CHECKED}, because the trial restore was killed (SIGKILL), probably for lack of memory. ` +
  'This does not mean that the backup is damaged. Verify it on a machine with more free memory.';

export const summaryColumns: readonly Column<BackupSummary>[] = [
  field('clusterId', 'cluster'),
  field('index'),
  field('createdAt', 'created'),
  { title: 'state', text: ({ bytes }) => formatBytes(bytes) },
];

export function addVerify(backup: RrmqCommand): void {
  const command = backup
    .command('verify')
    .description('Verify a backup without connecting to a cluster')
    .argument('[backup]', BACKUP_ARGUMENT_HELP);
  addChoiceOptions(command)
    .details(`
Verifies every checksum and the SHA-256 digest, and checks the records by
restoring them into TMPDIR (default: /var/tmp). Exits with code 1 if the backup
is corrupt or incomplete, or if a restore would reject it.

${CHOICE_HELP}

The trial restore can lack disk space or memory. If Linux runs out of memory, it
kills the trial restore before a server. With a location, the command then
fails. With a single backup, it warns that it has checked only the checksums.

Examples:
  $ rrmq backup verify --settings-file /etc/rrmq.env --since "2h ago"
  $ rrmq backup verify orders.backup
  $ zstd -dc orders.backup.zst | rrmq backup verify -`)
    .run(verify);
}

async function verify(
  { io, output }: Context,
  argument: string | undefined,
  options: ChoiceOptions,
): Promise<void> {
  await using backup = await chooseBackup(io, argument, options);
  const { file } = backup;
  const { summary, outcome } = await tryRestore(io, backup);
  if (io.stop.aborted) throw interrupted();
  if (outcome.kind === 'rejected')
    throw invalidBackup(file, `A restore would reject the backup, because ${outcome.reason}.`);
  if (outcome.kind === 'restored') {
    await output.record({ file, ...summary }, summaryColumns);
    return await output.note('The backup is valid.');
  }
  const problem =
    outcome.kind === 'killed'
      ? KILLED_TEXT
      : `${NOT_CHECKED}, because the trial restore could not run: ${outcome.reason}`;
  // A location is the sign of a drill, which must not pass without having proved anything.
  if (backup.isFromLocation)
    throw new Failure(problem, 'Fix the cause, and run the command again.');
  await output.record({ file, ...summary }, summaryColumns);
  return warn(io, problem);
}

interface Trial {
  readonly summary: BackupSummary;
  readonly outcome: TrialOutcome;
}

async function tryRestore(io: Io, backup: ChosenBackup): Promise<Trial> {
  let directory: ScratchDirectory;
  try {
    directory = new ScratchDirectory();
  } catch (error) {
    if (!(error instanceof ScratchUnavailable)) throw error;
    const outcome = { kind: 'not-checked', reason: error.reason } as const;
    return { summary: await verifyChecksums(io, backup), outcome };
  }
  await using trial = new TrialRestore(directory);
  const summary = await verifyChecksums(io, backup, (bytes) => trial.push(bytes));
  return { summary, outcome: await trial.end() };
}
