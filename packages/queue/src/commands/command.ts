import { FEATURES, type Feature, has } from '@rrmq/contract/features';
import { NotInLog } from '@rrmq/raft';
import { addDeadCopies } from '../lifecycle/dead-copies.ts';
import type { Sliced } from '../lifecycle/slices.ts';
import { type QueueResult, refused } from '../results/result.ts';
import type { QueueState } from '../state/queue-state.ts';
import { StoreCorrupt, VersionUnsupported } from '../store/store-map.ts';
import { canDecode, hasAllFeatures } from '../versions.ts';
import { hasValues } from './append-output.ts';
import { CREATE_TOKEN, DELETE_TOKEN, REQUIRE_TOKENS } from './client-tokens.ts';
import { COMPARE_STATES } from './compare-states.ts';
import { CommandTable } from './definition.ts';
import { ONCE, hasLargeResult } from './once.ts';
import { PLAIN_DEFINITIONS } from './plain-commands.ts';
import { RAISE_VERSION } from './raise-version.ts';
import { RESTORE_BEGIN, RESTORE_CHUNK, RESTORE_END } from './restore.ts';
import { RESUME_RESTORED } from './resume-restored.ts';

const DEFINITIONS = [
  ...PLAIN_DEFINITIONS,
  ONCE,
  COMPARE_STATES,
  RAISE_VERSION,
  CREATE_TOKEN,
  DELETE_TOKEN,
  REQUIRE_TOKENS,
  RESTORE_BEGIN,
  RESTORE_CHUNK,
  RESTORE_END,
  RESUME_RESTORED,
] as const;

type Definition = (typeof DEFINITIONS)[number];

/** An operation on the queue, stored in a log entry. See `docs/reference/semantics.md` for the rules. */
export type Command = Parameters<Definition['encode']>[0];

/** The output of `decodeCommand`. Binary fields such as bodies are views of the input. */
export type DecodedCommand = ReturnType<Definition['read']>;

const COMMANDS = new CommandTable<Command, DecodedCommand>(DEFINITIONS);

/** Encodes a command for the log. See `definition.ts` for the format. */
export function encodeCommand(command: Command): Buffer {
  return COMMANDS.get(command.kind).encode(command);
}

/** Decodes a command. Returns `undefined` for input that `encodeCommand` could not have produced. Never throws. */
export function decodeCommand(bytes: Buffer): DecodedCommand | undefined {
  return COMMANDS.decode(bytes);
}

/**
 * Returns `grows` if a command may need more disk space, and `shrinks` otherwise. A node that is low on disk space
 * accepts only `shrinks` commands.
 */
export function commandEffect(command: Command): 'grows' | 'shrinks' {
  const plain = command.kind === 'once' ? command.command : command;
  // Dead-lettering copies each message, so rejecting messages uses disk space instead of freeing it.
  if (plain.kind === 'remove' && plain.rejectedFor !== undefined) return 'grows';
  if ('settle' in plain && plain.settle.some((each) => 'publish' in each)) return 'grows';
  // A worker must be able to report dropped output, because it acks only afterward.
  if (plain.kind === 'append-output' && !hasValues(plain)) return 'shrinks';
  // A stored result can hold megabytes of messages. With its own size limit, that result replaces older ones.
  if (
    command.kind === 'once' &&
    hasLargeResult(command.command) &&
    command.resultBytes === undefined
  )
    return 'grows';
  return COMMANDS.get(plain.kind).effect;
}

/** Returns the newest feature that a command needs. */
export const commandFeature = (command: Command): Feature => COMMANDS.feature(command);

/** Returns the cluster version that must be in effect before a command is proposed. */
export function commandVersion(command: Command): number {
  return FEATURES[commandFeature(command)];
}

/**
 * Applies an encoded command, or rejects it if it is malformed. The caller must first set `state.index` and `state.at`
 * from the log entry. Throws `StoreCorrupt`, `LogCorrupt`, `StateDiverged` or `VersionUnsupported`.
 */
export function* applyCommand(state: QueueState, bytes: Buffer): Sliced<QueueResult> {
  const command = decodeCommand(bytes);
  if (command === undefined) return rejectUndecodable(state, bytes);
  // A release of the current version cannot decode a newer command, so every release must reject that command.
  if (!hasAllFeatures(state) && !canDecode(state, COMMANDS.feature(command)))
    return refused('malformed-command');
  const definition = COMMANDS.get(command.kind);
  if (state.restore !== undefined && !definition.worksDuringRestore) return refused('restoring');
  state.command = bytes;
  try {
    const result = yield* COMMANDS.apply(state, command);
    addDeadCopies(state);
    return result;
  } catch (error) {
    if (!(error instanceof NotInLog)) throw error;
    throw new StoreCorrupt(
      `a message body is in a part of the log that was compacted: ${error.message}`,
    );
  }
}

/** Rejects a malformed command. An unknown command is fatal instead, because a newer node may be applying it. */
function rejectUndecodable({ version, index }: QueueState, bytes: Buffer): QueueResult {
  if (!has(version, 'recordedVersion') || !COMMANDS.isUnknown(bytes))
    return refused('malformed-command');
  throw new VersionUnsupported(`entry ${index} contains a command that this release does not know`);
}
