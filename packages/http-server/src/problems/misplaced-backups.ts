import type { BackupReport } from '../observations/backup-reports.ts';
import { type Finding, forAdministrators } from './finding.ts';
import { type Title, entitle } from './problem-fields.ts';

const FILE_SYSTEMS = { data: 'the file system of the data', root: 'the root file system' };

/** Describes a backup directory that works, but is probably not where the operator meant it to be. */
export function findMisplacedBackups(node: number, { directory }: BackupReport): Finding[] {
  if (directory === undefined) return [];
  const { path, joined, isUnexpanded } = directory;
  const findings: Finding[] = [];
  const add = (variant: string, title: Title, advice: string): void =>
    void findings.push({
      fields: { kind: 'backup-misplaced', severity: 'warning', ...entitle(title), advice, node },
      details: forAdministrators(
        entitle((tense) => `${title(tense)} Backups ${tense('are', 'were')} saved in ${path}.`),
      ),
      variant,
      graceMs: 0,
    });
  if (joined !== undefined) {
    add(
      'disk',
      (tense) =>
        `The backup directory ${tense('is now', 'was')} on ${FILE_SYSTEMS[joined]}, so its own disk may not ${tense('be', 'have been')} mounted.`,
      'Mount the backup disk again. Move any new backups out of the directory first, because the mount hides them. If you changed the disks on purpose, set --backup-to to another path, which resets this check.',
    );
  }
  if (isUnexpanded) {
    add(
      'name',
      (tense) =>
        `The value of --backup-to ${tense('starts', 'started')} with a quotation mark, a space, "~" or "$", which the server takes as part of a relative path.`,
      'Set --backup-to to an absolute path without quotation marks, and restart the server. Then move the saved backups to that directory.',
    );
  }
  return findings;
}
