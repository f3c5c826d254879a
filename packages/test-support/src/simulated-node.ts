/**
 * A node for the worker simulator: the real HTTP server, queue machine and leader tasks, on a log in memory. It takes its
 * time and its timers from the globals, which the simulator replaces.
 */
import type { Duplex } from 'node:stream';
import { createHttpServer } from '@rrmq/http-server';
import {
  DueWorkRunner,
  MemoryStoreHost,
  PrefetchReleaser,
  QueueMachine,
  type QueueResult,
  VERSION_MAX,
  encodeCommand,
} from '@rrmq/queue';
import {
  type Command,
  type CommandEffect,
  type Group,
  type GroupAdmin,
  type GroupStatus,
  type LogIndex,
  type LogTime,
  NodeTimers,
  NotInLog,
  type Outcome,
  type ReadOutcome,
  logIndex,
  logTime,
  nodeId,
  term,
} from '@rrmq/raft';
import { pino } from 'pino';

/** Why a node refuses commands. With a full disk, it still accepts those that free space. */
type Refusal = 'disk-full' | 'overloaded';

export interface SimulatedNode {
  /** Serves HTTP on a connection. */
  readonly accept: (socket: Duplex) => void;
  refuse(refusal: Refusal | undefined): void;
  /** Releases what the node holds outside the simulation, such as its observer of garbage collections. */
  close(): void;
}

/** How long a command takes to reach the disk. */
const COMMIT_MS = 1;

const ME = { id: nodeId(1), address: { ip: '192.0.2.1', port: 7001, internalPort: 7001 } };

const CONFIGURATION = {
  members: [ME],
  voters: [ME.id],
  outgoing: [],
  learners: [],
  promoting: [],
  nextId: nodeId(2),
};

function unsupported(): never {
  throw new Error('A simulated node has no Raft group to administer.');
}

const createAdmin = (group: MemoryGroup): GroupAdmin => ({
  watch: () => () => undefined,
  gauges: () => ({
    ...group.status(),
    compacted: logIndex(0),
    flushed: logIndex(0),
    pendingBytes: 0,
    dirtyBytes: 0,
    windowBytes: 0,
    logBytes: 0,
    freeBytes: undefined,
    hasRoom: group.refusal !== 'disk-full',
    syncMs: COMMIT_MS,
    syncMsMax: COMMIT_MS,
    readsWaiting: 0,
    proposalsWaiting: 0,
    peers: [],
    differingClocks: [],
    versions: { current: VERSION_MAX, members: [] },
  }),
  changeMembers: unsupported,
  transfer: unsupported,
  beAhead: unsupported,
  openBackup: unsupported,
});

/** Starts a node. `onError` receives the errors that the node would log. */
export async function startSimulatedNode(onError: (line: string) => void): Promise<SimulatedNode> {
  const group = new MemoryGroup();
  await group.open();
  const { queue } = group;
  const due = { group, queue, timers: new NodeTimers() };
  new DueWorkRunner(due).start();
  new PrefetchReleaser(due).start();
  const server = createHttpServer({
    group,
    admin: createAdmin(group),
    queue,
    node: { version: 'simulated', clusterId: 'c0ffee', clusterEpoch: 1 },
    log: pino({ level: 'error' }, { write: onError }),
  });
  return {
    accept: (socket) => void server.external.server.emit('connection', socket),
    refuse: (refusal) => (group.refusal = refusal),
    close: () => void server.stop(),
  };
}

/** A group whose only member is always the leader. */
class MemoryGroup implements Group<QueueResult> {
  readonly queue = new QueueMachine({ host: new MemoryStoreHost() });
  refusal: Refusal | undefined;
  readonly #log = new Map<LogIndex, Buffer>();
  readonly #listeners = new Set<() => void>();
  readonly #proposals: (() => void)[] = [];

  async open(): Promise<void> {
    await this.queue.open(1, {
      read: (index, part) => {
        const command = this.#log.get(index);
        if (command === undefined) throw new NotInLog(index);
        return command.subarray(part?.from, part?.to);
      },
    });
    this.#commit(encodeCommand({ kind: 'raise-version', version: VERSION_MAX }));
  }

  propose(
    command: Command,
    done: (outcome: Outcome<QueueResult>) => void,
    effect: CommandEffect = 'grows',
  ): void {
    if (this.#proposals.length === 0) setTimeout(() => this.#commitAll(), COMMIT_MS);
    this.#proposals.push(() => {
      const reason = this.refusal;
      const bytes = 'encode' in command ? command.encode() : command;
      const fits = reason === undefined || (reason === 'disk-full' && effect === 'shrinks');
      done(fits ? this.#commit(bytes) : { kind: 'refused', reason });
    });
  }

  read(done: (outcome: ReadOutcome) => void): void {
    setImmediate(() => done({ kind: 'ready' }));
  }

  status(): GroupStatus {
    const applied = this.queue.appliedIndex;
    return {
      id: ME.id,
      role: 'leader',
      term: term(1),
      leader: ME,
      members: CONFIGURATION.members,
      configuration: CONFIGURATION,
      ready: true,
      committed: applied,
      applied,
      last: applied,
      durable: applied,
    };
  }

  logTime(): LogTime {
    return logTime(Date.now());
  }

  watchProgress(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  #commitAll(): void {
    for (const commit of this.#proposals.splice(0)) commit();
    for (const listener of this.#listeners) listener();
  }

  #commit(command: Uint8Array): Outcome<QueueResult> {
    const [index, at] = [logIndex(this.queue.appliedIndex + 1), this.logTime()];
    const logged = Buffer.from(command);
    this.#log.set(index, logged);
    return { kind: 'committed', index, at, result: this.queue.apply(logged, at, index) };
  }
}
