import { randomBytes } from 'node:crypto';
import { FEATURES } from '@rrmq/contract/features';
import { SECRET_BYTES, encodeCommand } from '@rrmq/queue';
import { planIdSkip } from '@rrmq/queue/internal';
import { NodeDisk, NodeRandom, forceNewCluster } from '@rrmq/raft';
import { ExitCode, NodeFailure } from '../process/node-failure.ts';
import { explainFailure } from '../storage/explain-failure.ts';
import { exitWith } from './run-node.ts';

/** The exact phrase that `--confirm` requires. */
const CONFIRMATION = 'I accept that acknowledged messages may be lost';

const WHEN_LOCKED = 'Stop the node that is using this directory, then run the command again.';

/**
 * Makes a stopped node the only member of a new cluster after a majority of nodes are permanently lost. Resolves to the
 * exit code.
 */
export async function forceNewClusterCommand(
  directory: string,
  { confirm }: { confirm: string | undefined },
): Promise<ExitCode> {
  try {
    const forced = await forceNewCluster({
      disk: new NodeDisk(),
      random: new NodeRandom(),
      directory,
      confirm: confirm === CONFIRMATION ? undefined : askForConfirmation,
      // Clients may still hold the IDs and lease tokens of lost entries, which must not refer to new jobs.
      commands: [
        encodeCommand({ kind: 'raise-version', version: FEATURES.skippedIds }),
        encodeCommand({ kind: 'renew-secret', secret: randomBytes(SECRET_BYTES) }),
        encodeCommand({ kind: 'skip-ids', skip: planIdSkip(Date.now(), Math.random()) }),
      ],
    });
    process.stdout.write(
      `${[
        `node        ${forced.nodeId} is now the only member`,
        `epoch       ${forced.clusterEpoch} (nodes from earlier epochs will be rejected)`,
        `entries     ${forced.last} kept, including any that may not have been acknowledged`,
        `last entry  ${timeText(forced.lastAt)}`,
        `removed     ${forced.removed.length === 0 ? 'none' : `nodes ${forced.removed.join(', ')} (never restart them with their old data)`}`,
        'next step   Start this node as usual, then add empty nodes with: rrmq-node --join <url>',
      ].join('\n')}\n`,
    );
    return ExitCode.done;
  } catch (error) {
    return exitWith(explainFailure(error, { directory, whenLocked: WHEN_LOCKED }));
  }
}

/** Formats an entry's log time and its age. The first entry of a cluster has no time. */
function timeText(atMs: number): string {
  if (atMs === 0) return 'unknown';
  const seconds = Math.max(0, Math.round((Date.now() - atMs) / 1000));
  return `${new Date(atMs).toISOString()} (${seconds} s ago)`;
}

function askForConfirmation({ last, lastAt }: { last: number; lastAt: number }): never {
  const end =
    lastAt === 0
      ? 'This node has not received any data. The new cluster would be empty.'
      : `This node's last entry is ${last}, written at ${timeText(lastAt)}.\nAnything that the cluster accepted after that entry will be lost.`;
  const message = [
    end,
    'This command makes this node the only member of the cluster. Continue only if a majority of nodes',
    'are permanently lost. Acknowledged messages that exist only on the lost nodes will be lost, and',
    'the other nodes of the old cluster will be rejected if they come back. All current lease tokens',
    `become invalid. A cluster version below ${FEATURES.skippedIds} is raised even if it is held, which prevents a rollback.`,
  ].join('\n');
  throw new NodeFailure(
    message,
    ExitCode.usage,
    `To continue, stop all nodes and add: --confirm "${CONFIRMATION}"`,
  );
}
