// The entry point for in-memory state machines. It assembles a node from the Node.js ports.
import { setImmediate, setTimeout } from 'node:timers/promises';
import { inspect } from 'node:util';
import type { NodeAddress } from '../core/configuration.ts';
import { nodeId } from '../core/numbers.ts';
import {
  type JoiningNode,
  type NewNode,
  type RaftNodeOptions,
  StoreMismatch,
} from '../driver/options.ts';
import { RaftNode } from '../driver/raft-node.ts';
import { newInstanceId } from '../driver/startup.ts';
import { ClusterSuperseded } from '../founding/guard.ts';
import { SUPERSEDED_FILE } from '../founding/guard.ts';
import { clusterIdOf } from '../founding/next-step.ts';
import { DirectoryLocked, LogCorrupt, NoLog } from '../log/errors.ts';
import { NodeDisk } from '../log/node-disk.ts';
import { LOG_FILES, hideFromGit } from '../log/node-git-ignore.ts';
import { makePrivate } from '../log/node-private-files.ts';
import { NodeClock, NodeRandom, NodeTimers } from '../node-ports.ts';
import type { Replica, ReplicaEvent, StartRaftOptions } from './api.ts';
import { RETRY_MS, formatAddress } from './calls.ts';
import { MachineAdapter, REPLACE_NODE } from './machine-adapter.ts';
import { NodeEndpoint } from './node-endpoint.ts';
import { type CheckedOptions, checkOptions } from './node-options.ts';
import { warn } from './node-warning.ts';
import { RaftError, abandoned, messageOf } from './raft-error.ts';
import { RunningReplica, driverOptions } from './running-replica.ts';
import { SNAPSHOT_FILES, SnapshotFiles } from './snapshot-files.ts';

/** The machines of this process's running nodes. Two nodes that shared a machine would apply every command twice. */
const machinesInUse = new WeakSet<object>();

/**
 * Starts one node of a Raft cluster that replicates `machine`. Resolves when the node has restored its snapshot and is
 * listening, without waiting for a leader. Rejects with `RaftError`.
 *
 * @example
 * const raft = await startRaft({ id: 1, peers: { 1: '127.0.0.1:7001' }, directory: 'data', machine });
 * await raft.propose({ key: 'color', value: 'blue' });
 * const color = await raft.read(() => map.get('color'));
 */
export async function startRaft<Command, Result, Snapshot>(
  options: StartRaftOptions<Command, Result, Snapshot>,
): Promise<Replica<Command, Result>> {
  const checked = checkOptions(options);
  const { machine, directory } = checked;
  if (machinesInUse.has(machine)) {
    const message = 'Another running node uses this machine. Create a machine for each node.';
    throw new RaftError('invalid-options', message);
  }
  const endpoint = new NodeEndpoint(checked);
  const close = (): void => {
    endpoint.close();
    machinesInUse.delete(machine);
  };
  machinesInUse.add(machine);
  try {
    return await startReplica(checked, endpoint, close);
  } catch (error) {
    close();
    throw explain(error, directory);
  }
}

async function startReplica<Command, Result>(
  options: CheckedOptions,
  endpoint: NodeEndpoint,
  release: () => void,
): Promise<Replica<Command, Result>> {
  const {
    machine,
    directory,
    address,
    timeoutMs,
    snapshotAfterBytes,
    onEvent,
    onFailure = rethrow,
  } = options;
  const [disk, timers] = [new NodeDisk(), new NodeTimers()];
  const { network, auth } = endpoint;
  let replica: RunningReplica<Command, Result> | undefined = undefined;
  let failure: RaftError | undefined;
  let boot = 0;
  const fail = (cause: Error): void => {
    if (failure !== undefined) return;
    failure = explain(cause, directory);
    replica?.fail(failure);
  };
  const close = async (): Promise<void> => {
    release();
    const error = failure;
    if (error !== undefined) timers.afterIo(() => onFailure(error));
    // The application may exit as soon as `stop` resolves, so its listeners must run first.
    await setImmediate();
  };
  const emit = (event: ReplicaEvent): void => {
    if (event.kind === 'opened') boot = event.incarnation;
    warnIfNeeded(event, options);
    // A listener that throws must not interrupt the driver, and the first event must not precede `startRaft`'s result.
    if (onEvent !== undefined) timers.afterIo(() => onEvent(event));
  };
  hideFromGit(directory, [...SNAPSHOT_FILES, SUPERSEDED_FILE]);
  makePrivate(directory, [
    ...LOG_FILES,
    ...SNAPSHOT_FILES,
    SUPERSEDED_FILE,
    `${SUPERSEDED_FILE}.tmp`,
  ]);
  const files = new SnapshotFiles(disk, directory);
  const adapter = new MachineAdapter({
    machine,
    files,
    snapshotAfterBytes,
    onEvent: emit,
    onFailure: fail,
  });
  const nodeOptions: Omit<RaftNodeOptions<void>, 'create'> = {
    ...driverOptions(snapshotAfterBytes),
    directory,
    address,
    auth,
    machine: adapter,
    ports: { disk, network, timers, clock: new NodeClock(), random: new NodeRandom() },
    onFailure: fail,
    onEvent: emit,
  };
  const node = await openNode(options, nodeOptions, endpoint);
  if (failure !== undefined) {
    await node.stop().catch(() => undefined);
    throw failure;
  }
  const send = endpoint.send.bind(endpoint);
  const host = { timers, timeoutMs, send, close, onEvent: emit };
  replica = new RunningReplica({ node, adapter, boot, ...host });
  endpoint.serve = replica.serve.bind(replica);
  return replica;
}

/** Opens or creates the data directory, and starts listening. */
async function openNode(
  options: CheckedOptions,
  nodeOptions: Omit<RaftNodeOptions<void>, 'create'>,
  endpoint: NodeEndpoint,
): Promise<RaftNode<void>> {
  let node = await RaftNode.open({ ...nodeOptions, create: undefined }).catch((error: unknown) => {
    if (!(error instanceof NoLog)) throw error;
  });
  try {
    if (node !== undefined) requireOwnDirectory(node, options);
    // Listen before creating the log, because the log records the address permanently.
    await endpoint.listen();
    node ??= await RaftNode.open({ ...nodeOptions, create: await firstStart(options, endpoint) });
    return node;
  } catch (error) {
    await node?.stop().catch(() => undefined);
    throw error;
  }
}

function warnIfNeeded(event: ReplicaEvent, { id, onEvent }: CheckedOptions): void {
  if (event.kind === 'apply-failed' && !event.isAwaited && onEvent === undefined) {
    const text = `machine.apply() threw on node ${id} at log entry ${event.index}. Pass "onEvent" to handle these exceptions yourself.`;
    warn(text, inspect(event.error));
  }
  // A listener may ignore this event, and the cluster may keep serving different states.
  if (event.kind === 'replicas-diverged') {
    const nodes = `${event.nodes.length === 1 ? 'node' : 'nodes'} ${event.nodes.join(', ')}`;
    const advice = event.hasMajority
      ? `A majority disagrees with ${nodes}, which will stop.`
      : `No majority can decide between ${nodes}, so they keep running with different states. Start any stopped nodes, or replace the node whose state is wrong.`;
    warn(
      `The replicas have diverged: machine.apply() had different outcomes at or before log entry ${event.index}. ${advice}`,
    );
  }
}

function rethrow(error: Error): never {
  throw error;
}

function requireOwnDirectory(node: RaftNode<void>, options: CheckedOptions): void {
  const { id, members } = node.status();
  const given = formatAddress(options.address);
  const member = members.find((each) => each.id === id);
  const stored = member === undefined ? given : formatAddress(member.address);
  if (id === options.id && stored === given) return;
  const message = `Data directory ${options.directory} belongs to node ${id} at ${stored}, not to node ${options.id} at ${given}. Give each node its own directory, and keep its ID and address.`;
  throw new RaftError('wrong-directory', message);
}

/** Returns the initial contents of an empty directory. A joining node asks the cluster for them. */
async function firstStart(
  { id, address, members, join, timeoutMs }: CheckedOptions,
  endpoint: NodeEndpoint,
): Promise<NewNode | JoiningNode> {
  if (join !== true)
    return { nodeId: nodeId(id), clusterId: clusterIdOf(members), members, storedWins: false };
  const others = members.filter((each) => each.id !== id).map((each) => each.address);
  /** The last reply from each address. */
  const problems = new Map<string, string>();
  const call = { kind: 'join', id, address: formatAddress(address) } as const;
  const deadlineMs = performance.now() + timeoutMs;
  let isInDoubt = false;
  while (performance.now() < deadlineMs) {
    const targets: NodeAddress[] = [...others];
    for (const [index, target] of targets.entries()) {
      const reply = await endpoint.send(target, call);
      if (reply.kind === 'rejected') throw abandoned(reply, isInDoubt);
      if (reply.kind === 'done') {
        if (reply.joined === undefined) continue;
        return { ...reply.joined, nodeId: nodeId(id), instanceId: newInstanceId(new NodeRandom()) };
      }
      isInDoubt ||= reply.kind === 'unknown';
      problems.set(formatAddress(target), reply.text);
      // The leader may be missing from `peers`.
      if (reply.kind === 'retry' && reply.leader && index < others.length)
        targets.push(reply.leader);
    }
    await setTimeout(RETRY_MS * others.length);
  }
  const text = `Node ${id} could not join within ${timeoutMs} ms. ${[...problems.values()].join(' ')}`;
  throw abandoned({ code: 'timeout', text }, isInDoubt);
}

/** Converts an error from the driver or the disk into a `RaftError` that says what to do. */
function explain(cause: unknown, directory: string): RaftError {
  if (cause instanceof RaftError) return cause;
  const text = messageOf(cause);
  if (cause instanceof DirectoryLocked) {
    const message = `${text}. Stop that process, or give each node its own directory.`;
    return new RaftError('directory-locked', message, { cause });
  }
  if (cause instanceof ClusterSuperseded) {
    const message = `${text}. Join the older cluster with a new ID and an empty directory.`;
    return new RaftError('wrong-directory', message, { cause });
  }
  if (cause instanceof LogCorrupt || cause instanceof StoreMismatch) {
    const message = `Data directory ${directory} is damaged. ${text}. ${REPLACE_NODE}`;
    return new RaftError('corrupt-data', message, { cause });
  }
  const message = `Cannot use data directory ${directory}: ${text}. Fix the problem and restart the process.`;
  return new RaftError('disk-failed', message, { cause });
}
