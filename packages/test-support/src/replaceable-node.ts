/**
 * A node for the worker simulator that can fail over, restart and skip time. Like `simulated-node.ts`, it is the real HTTP
 * server, queue machine and leader tasks on a log in memory.
 */
import type { Duplex } from 'node:stream';
import { type HttpServer, createHttpServer } from '@rrmq/http-server';
import {
  MemoryStoreHost,
  QueueMachine,
  type QueueResult,
  VERSION_MAX,
  encodeCommand,
} from '@rrmq/queue';
import { DueWorkRunner } from '@rrmq/queue/internal';
import {
  type Group,
  type GroupAdmin,
  type GroupStatus,
  type LogIndex,
  type LogTime,
  NodeTimers,
  NotInLog,
  logIndex,
  logTime,
  nodeId,
} from '@rrmq/raft';
import { term } from '@rrmq/raft/internal';
import { pino } from 'pino';

const ME = { id: nodeId(1), address: { ip: '192.0.2.1', port: 7001, internalPort: 7001 } };

const CONFIGURATION = {
  members: [ME],
  voters: [ME.id],
  outgoing: [],
  learners: [],
  promoting: [],
  nextId: nodeId(2),
};

/** A command, or the start of a term after `gapMs` without a leader. */
type Entry = { readonly at: LogTime } & ({ readonly command: Buffer } | { readonly gapMs: number });

interface Leader {
  readonly server: HttpServer;
  readonly runner: DueWorkRunner;
  readonly sockets: Set<Duplex>;
}

function unsupported(): never {
  throw new Error('A simulated node has no Raft group to administer.');
}

export class ReplaceableNode {
  /** The notices that each leader has sent, with their log times. */
  readonly notices: { readonly atMs: number; readonly body: object }[][] = [];
  readonly #onError: (line: string) => void;
  readonly #log: Entry[] = [];
  #host = new MemoryStoreHost();
  #queue = new QueueMachine({ host: this.#host });
  #leader: Leader | undefined;
  #term = 0;
  #skippedMs = 0;
  #listeners = new Set<() => void>();

  /** `onError` receives the errors that the node would log. */
  constructor(onError: (line: string) => void) {
    this.#onError = onError;
  }

  /** Starts a leader that applies the log from the last flush on. With `isFollower`, it has applied the whole log. */
  async start(gapMs = 0, isFollower = false): Promise<void> {
    if (isFollower) this.#host = new MemoryStoreHost();
    const queue = (this.#queue = new QueueMachine({ host: this.#host }));
    await queue.open(1, {
      read: (index, part) => {
        const entry = this.#log[index - 1];
        if (entry === undefined || !('command' in entry)) throw new NotInLog(index);
        return entry.command.subarray(part?.from, part?.to);
      },
    });
    const at = this.#now();
    const raise = { at, command: encodeCommand({ kind: 'raise-version', version: VERSION_MAX }) };
    this.#log.push(this.#term++ === 0 ? raise : { at, gapMs });
    for (const entry of this.#log.slice(queue.appliedIndex)) {
      const index = logIndex(queue.appliedIndex + 1);
      if ('command' in entry) queue.apply(entry.command, entry.at, index, false);
      else queue.termStart(entry.at, entry.gapMs, index);
    }
    this.#listeners = new Set();
    const group = this.#createGroup();
    const runner = new DueWorkRunner({ group, queue, timers: new NodeTimers() });
    runner.start();
    const notices: (typeof this.notices)[number] = [];
    this.notices.push(notices);
    const server = createHttpServer({
      requireTokens: false,
      postNotice: async (body) => void notices.push({ atMs: this.#now(), body }),
      group,
      admin: createAdmin(group),
      queue,
      node: { version: 'simulated', clusterId: 'c0ffee', clusterEpoch: 1 },
      log: pino({ level: 'error' }, { write: this.#onError }),
    });
    this.#leader = { server, runner, sockets: new Set() };
  }

  /** Ends the leader without a warning to its clients. With `flushes`, the next one replays no entry. */
  async stop(flushes = false): Promise<void> {
    const leader = this.#leader;
    this.#leader = undefined;
    leader?.runner.stop();
    for (const socket of leader?.sockets ?? []) socket.destroy();
    void leader?.server.stop();
    if (flushes) await this.flush();
    await this.#queue.close();
  }

  async flush(): Promise<void> {
    await this.#queue.flush();
  }

  readonly accept = (socket: Duplex): void => {
    const { server, sockets } = this.#leader ?? {};
    if (server === undefined) return void socket.destroy();
    sockets?.add(socket.on('close', () => sockets.delete(socket)));
    server.external.server.emit('connection', socket);
  };

  /** Advances the log time at once, which saves simulating the idle connections of a whole day. */
  skip(ms: number): void {
    this.#skippedMs += ms;
    for (const listener of this.#listeners) listener();
  }

  #now(): LogTime {
    return logTime(Date.now() + this.#skippedMs);
  }

  #createGroup(): Group<QueueResult> {
    const [queue, listeners, ownTerm] = [this.#queue, this.#listeners, term(this.#term)];
    const isLeader = (): boolean => this.#leader !== undefined && this.#term === ownTerm;
    const proposals: (() => void)[] = [];
    const commitAll = (): void => {
      if (!isLeader()) return;
      for (const commit of proposals.splice(0)) commit();
      for (const listener of listeners) listener();
    };
    return {
      propose: (given, done) => {
        if (proposals.length === 0) setTimeout(commitAll, 1);
        proposals.push(() => {
          const [command, at] = [
            Buffer.from('encode' in given ? given.encode() : given),
            this.#now(),
          ];
          const index: LogIndex = logIndex(this.#log.push({ at, command }));
          done({ kind: 'committed', index, at, result: queue.apply(command, at, index) });
        });
      },
      read: (done) => void setImmediate(() => isLeader() && done({ kind: 'ready' })),
      status: (): GroupStatus => {
        const applied = queue.appliedIndex;
        const positions = { committed: applied, applied, last: applied, durable: applied };
        const members = { members: CONFIGURATION.members, configuration: CONFIGURATION };
        return {
          id: ME.id,
          role: 'leader',
          term: ownTerm,
          leader: ME,
          ready: true,
          ...members,
          ...positions,
        };
      },
      logTime: () => this.#now(),
      watchProgress(listener) {
        listeners.add(listener);
        return () => void listeners.delete(listener);
      },
    };
  }
}

const createAdmin = (group: Group<QueueResult>): GroupAdmin => ({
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
    hasRoom: true,
    syncMs: 1,
    syncMsMax: 1,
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
