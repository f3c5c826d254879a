// Finds the signs that a server has lost its data, or would silently replace it with older data.
import { toLogTime } from '@rrmq/queue/internal';
import type { ServingNode } from '../node/serving-node.ts';
import { type Finding, forAdministrators } from './finding.ts';
import { type Title, entitle, fix } from './problem-fields.ts';
import { shellWord } from './wording.ts';

/** After a week of new jobs, the operator has evidently accepted the empty start. */
const EMPTY_START_MS = 7 * 86_400_000;

/**
 * Files that stay below a mount would hide the next missing mount, and they may hold new jobs.
 * A notice cuts advice at 300 characters.
 */
const RECOVERY_ADVICE =
  'Check the data disk and --data-dir. Before you mount a disk, stop the server and move its new files away. Do not delete them. See "Rescue the jobs of an empty replacement" in the manual, or "Restore a backup" if the data is lost.';

/** Describes a single server that started empty beside the backups of earlier data. */
export function findEmptyStart({ info, queue, group }: ServingNode, now: number): Finding[] {
  const emptyStart = info.backups?.()?.emptyStart;
  if (emptyStart === undefined) return [];
  const { atMs, location } = emptyStart;
  const since = toLogTime(queue, atMs);
  const expiresAt = since + EMPTY_START_MS;
  if (now >= expiresAt) return [];
  const describe = (where: string) =>
    entitle(
      (tense) =>
        `The server may have lost its jobs. It started with an empty data directory, but ${where} ${tense('has', 'had')} backups of earlier data.`,
    );
  const fields = {
    kind: 'started-empty',
    severity: 'warning',
    ...describe('its backup location'),
    advice: [fix(RECOVERY_ADVICE), fix('If you started empty on purpose, change --backup-to.')],
    command: 'rrmq backup list <location>',
    node: group.status().id,
  } as const;
  const command = `rrmq backup list ${shellWord(location, 'location')}`;
  const details = forAdministrators({ ...describe(location), command });
  return [{ fields, details, since, expiresAt, graceMs: 0 }];
}

const REMOVAL_ADVICE =
  'Remove --restore-from or RRMQ_RESTORE_FROM from the settings, and restart the server.';

const RESTORE_ADVICE = [
  fix('The setting restores only into an empty data directory.'),
  fix(RECOVERY_ADVICE),
];

/** Describes a `--restore-from` of `node` that has nothing left to do. */
export function describeRestoreSetting(
  node: number,
  { isIgnored, hasStartedEmpty }: { isIgnored: boolean; hasStartedEmpty: boolean },
): Finding {
  const state: Title = (tense) =>
    isIgnored
      ? `Node ${node} ${tense('has', 'had')} ignored --restore-from, but the setting ${tense('is', 'was')} still there.`
      : `Node ${node} ${tense('has', 'had')} finished its restore, but --restore-from ${tense('is', 'was')} still set.`;
  return {
    fields: {
      kind: 'restore-from-set',
      severity: 'warning',
      ...entitle(
        (tense) =>
          `${state(tense)} A single server that loses its disk would restore that backup, with outdated jobs and revoked tokens.`,
      ),
      advice: hasStartedEmpty ? RESTORE_ADVICE : REMOVAL_ADVICE,
      node,
    },
    variant: node,
    graceMs: 0,
  };
}
