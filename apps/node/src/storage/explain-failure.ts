import {
  StateDiverged,
  StoreCorrupt,
  StoreDamaged,
  VersionUnsupported,
  decodeCommand,
} from '@rrmq/queue';
import {
  ApplyFailed,
  DirectoryLocked,
  AssertionFailed,
  ClusterSuperseded,
  LogCorrupt,
  NoLog,
  NotMember,
  StoreMismatch,
  LogRolledBack,
  WrongDirectory,
} from '@rrmq/raft';
import { DirectoryReplaced } from '@rrmq/raft/internal';
import { ExitCode, NodeFailure, systemErrorCode } from '../process/node-failure.ts';
import { shellWord } from './default-directory.ts';
import { isEmbedded } from './directory-marker.ts';

/** Context used to build an error message. */
interface FailureContext {
  readonly directory: string;
  /** Overrides the hint for a locked directory. Used by commands that don't start a node. */
  readonly whenLocked?: string;
}

/** Converts any fatal error to a `NodeFailure`. */
export function explainFailure(error: unknown, context: FailureContext): NodeFailure {
  if (error instanceof NodeFailure) return error;
  if (error instanceof ApplyFailed) return applyFailure(error, context);
  if (error instanceof DirectoryLocked) return lockedFailure(error, context);
  if (error instanceof DirectoryReplaced) return replacedFailure(error);
  if (error instanceof ClusterSuperseded) return supersededFailure(error);
  if (error instanceof WrongDirectory) return wrongDirectoryFailure(error);
  if (error instanceof LogRolledBack) return rolledBackFailure(error, context);
  if (error instanceof LogCorrupt) return corruptFailure(error, context);
  if (error instanceof VersionUnsupported) return outdatedFailure(error, context);
  if (error instanceof StoreMismatch || error instanceof StoreCorrupt) {
    return storeFailure(error, context);
  }
  if (error instanceof StateDiverged) return divergedFailure(error, context);
  if (error instanceof NoLog || error instanceof NotMember) {
    const hint =
      error instanceof NoLog
        ? 'Check that the path is the data directory of a node.'
        : 'Use the data directory of a current cluster member.';
    return new NodeFailure(error.message, ExitCode.dataDirectory, hint, error);
  }
  const code = systemErrorCode(error);
  if (code === 'EEXIST' || code === 'ENOTDIR') {
    const message = `Cannot use ${context.directory} as the data directory because part of the path is not a directory.`;
    return new NodeFailure(
      message,
      ExitCode.dataDirectory,
      'Choose a different --data-dir.',
      error,
    );
  }
  if (code !== undefined) return diskFailure(error, code, context);
  return unexpectedFailure(error);
}

/**
 * Explains a crash in `apply`. Every node applies the same entry, so a bug can stop all of them, and replacing those
 * nodes would destroy the cluster's data. The hint therefore blames this node only if the cause proves a local fault.
 */
function applyFailure(
  { index, command, cause }: ApplyFailed,
  context: FailureContext,
): NodeFailure {
  const entry = `log entry ${index} (${describeCommand(command)})`;
  const isLocal =
    [DirectoryReplaced, LogCorrupt, StoreDamaged, StateDiverged, VersionUnsupported].some(
      (kind) => cause instanceof kind,
    ) || systemErrorCode(cause) !== undefined;
  if (isLocal) {
    const { message, exitCode, hint } = explainFailure(cause, context);
    return new NodeFailure(`${message} The node stopped at ${entry}.`, exitCode, hint, cause);
  }
  const message = `Cannot apply ${entry}: ${messageOf(cause)}.`;
  const hint = `This is probably a bug in RRMQ, and other nodes may stop at the same entry. Acknowledged data is still in the log, so keep ${context.directory} and the data directories of the other nodes. Restart the node. If it stops again, see "A node cannot apply a log entry" in docs/operate/troubleshooting.md.`;
  return new NodeFailure(message, ExitCode.failure, hint, cause);
}

/** Names a command and its topic. The description omits messages, keys and tokens, because it is written to the log. */
export function describeCommand(bytes: Buffer): string {
  const decoded = decodeCommand(bytes);
  if (decoded === undefined) return 'an unknown command';
  const command = decoded.kind === 'once' ? decoded.command : decoded;
  const topic = 'topic' in command ? ` for topic ${JSON.stringify(command.topic)}` : '';
  const key = decoded.kind === 'once' ? ', with an idempotency key' : '';
  return `command "${command.kind}"${topic}${key}`;
}

function lockedFailure(
  error: DirectoryLocked,
  { directory, whenLocked }: FailureContext,
): NodeFailure {
  const hint =
    whenLocked ??
    'The node may already be running. Stop the other process. If this is meant to be another node, use a different --data-dir.';
  const message = `Data directory ${directory} is in use by another process.`;
  return new NodeFailure(message, ExitCode.dataDirectory, hint, error);
}

function replacedFailure(error: DirectoryReplaced): NodeFailure {
  const hint =
    'The new directory was not changed. Jobs that this node accepted are in the original directory, which a mount may now hide. Before you start the node again, see "The data directory was replaced" in docs/operate/troubleshooting.md.';
  return new NodeFailure(error.message, ExitCode.dataDirectory, hint, error);
}

function wrongDirectoryFailure(error: WrongDirectory): NodeFailure {
  const message = `The data directory belongs to a different node. ${error.message}`;
  const hint = isEmbedded(error.directory)
    ? "An embedded queue created this directory. Use a config file that lists only this node, and add other nodes with --join. After a node has joined, this node's address cannot change."
    : 'Start the node with the config file and index that were used to create the directory. A different --data-dir starts an empty node, without the jobs in this directory.';
  return new NodeFailure(message, ExitCode.dataDirectory, hint, error);
}

function supersededFailure(error: ClusterSuperseded): NodeFailure {
  const { directory, seenAt } = error;
  const where =
    seenAt === undefined ? '' : ` (its member at ${seenAt.ip}:${seenAt.port} responded)`;
  const message = `This node stopped serving because an older cluster exists at the same addresses${where}. The node belongs to a second cluster, which was probably started from an empty disk. Any writes that the second cluster accepted are kept in ${directory}.`;
  const hint =
    'If the original data directory still exists, start the node with it. Otherwise restart the node with --peers, which moves the data aside and joins the older cluster, or run "rrmq-node --join <url> --replaces <id>" with an empty directory. See "A second cluster" in docs/operate/troubleshooting.md.';
  return new NodeFailure(message, ExitCode.notJoined, hint, error);
}

/** Quotes a command in a sentence. A path with spaces has double quotes of its own. */
export function quoteCommand(name: 'verify' | 'salvage', directory: string): string {
  const command = `rrmq-node ${name} ${shellWord(directory)}`;
  return command.includes('"') ? `\`${command}\`` : `"${command}"`;
}

export const suggestSalvage = (directory: string): string =>
  `If this is a single server or the last copy of the data, run ${quoteCommand('salvage', directory)}, and restore a backup only if that fails. In a cluster with a healthy majority, replace this node instead.`;

const describeDamageHint = (directory: string): string =>
  `Inspect the data with ${quoteCommand('verify', directory)}. ${suggestSalvage(directory)}`;

function corruptFailure(error: LogCorrupt, { directory }: FailureContext): NodeFailure {
  const where = `${directory}/${error.file}, byte ${error.offset}`;
  const entry = error.index === undefined ? '' : ` (entry ${error.index})`;
  const message = `The log is corrupt at ${where}${entry}: ${error.why}. No files were modified.`;
  const hint = describeDamageHint(directory);
  return new NodeFailure(message, ExitCode.corruptLog, hint, error);
}

function rolledBackFailure(error: LogRolledBack, { directory }: FailureContext): NodeFailure {
  const message = `The data in ${directory} is outdated. ${error.message}`;
  const hint =
    'A node with outdated data must not vote. Move the directory aside and replace the node with "rrmq-node --join <url> --replaces <id>".';
  return new NodeFailure(message, ExitCode.corruptLog, hint, error);
}

function storeFailure(error: Error, { directory }: FailureContext): NodeFailure {
  const message =
    error instanceof StoreMismatch
      ? error.message
      : `Cannot use the store in ${directory}: ${messageOf(error)}.`;
  const hint = describeDamageHint(directory);
  return new NodeFailure(message, ExitCode.corruptLog, hint, error);
}

function outdatedFailure(error: VersionUnsupported, { directory }: FailureContext): NodeFailure {
  const message = `This release is too old for the data in ${directory}: ${error.message}.`;
  const hint = 'Upgrade this node, then start it with the same data directory.';
  return new NodeFailure(message, ExitCode.corruptLog, hint, error);
}

function divergedFailure(error: StateDiverged, { directory }: FailureContext): NodeFailure {
  const message = `The queue state in ${directory} has diverged from the majority: ${error.message}. This node must not serve requests or vote.`;
  const hint =
    'The other nodes keep running. Move the directory aside and replace the node with "rrmq-node --join <url> --replaces <id>". Keep the directory for diagnosis, because the cause is a bug or failing hardware.';
  return new NodeFailure(message, ExitCode.corruptLog, hint, error);
}

/** Returns the remedy for a system error, up to the point at which the operator can try again. */
function findDiskRemedy(code: string): string | undefined {
  if (code === 'ENOSPC' || code === 'EDQUOT') return 'Free up disk space or raise the quota';
  if (code !== 'EMFILE' && code !== 'ENFILE') return undefined;
  return 'Too many files and connections are open. Raise the limit with `ulimit -n` (`LimitNOFILE=` in systemd)';
}

function describeDiskHint(code: string, { directory, whenLocked }: FailureContext): string {
  if (['EACCES', 'EROFS', 'EPERM'].includes(code)) {
    const uid = process.getuid?.();
    const user =
      uid === undefined
        ? ''
        : ` The directory or its volume must be writable by user ID ${uid}, as which this process runs.`;
    return `Check the directory's permissions.${user} To use a different --data-dir, move any existing data there first.`;
  }
  const isNode = whenLocked === undefined;
  const retry = isNode ? 'then restart the node' : 'then run the command again';
  const remedy = findDiskRemedy(code);
  if (remedy !== undefined) return `${remedy}, ${retry}. This error does not damage stored data.`;
  const check = `Check the disk's health, free space and quotas, ${retry}.`;
  return isNode
    ? `${check} If the error returns, the data may be damaged. ${describeDamageHint(directory)}`
    : check;
}

function diskFailure(error: unknown, code: string, context: FailureContext): NodeFailure {
  const { path } = error as NodeJS.ErrnoException;
  const file = path === undefined || messageOf(error).includes(path) ? '' : ` '${path}'`;
  const message = `Cannot read or write data in ${context.directory}: ${messageOf(error)}${file}.`;
  return new NodeFailure(message, ExitCode.diskFailure, describeDiskHint(code, context), error);
}

function unexpectedFailure(error: unknown): NodeFailure {
  const what = messageOf(error);
  const message =
    error instanceof AssertionFailed
      ? `Internal assertion failed: ${what}.`
      : `Unexpected error: ${what}.`;
  const hint = 'This is a bug, and the stack trace is in the log. It is safe to restart the node.';
  return new NodeFailure(message, ExitCode.failure, hint, error);
}

/** Returns an error's message without the final period, for use inside another sentence. */
function messageOf(error: unknown): string {
  return (error instanceof Error ? error.message : String(error)).replace(/\.$/, '');
}
