import { FEATURES, VERSION_MIN } from '@rrmq/contract/features';
import {
  VERSION_MAX,
  type Command,
  type DecodedCommand,
  MemoryStoreHost,
  type NewMessage,
  QueueMachine,
  type QueueResult,
  decodeCommand,
  encodeCommand,
} from '@rrmq/queue';
import {
  type Command as GroupCommand,
  type CommandEffect,
  type CommandPart,
  type Group,
  type GroupAdmin,
  type GroupGauges,
  type GroupStatus,
  type LogIndex,
  type LoggedCommands,
  type MachineSnapshot,
  type Member,
  type MembershipChange,
  type MembershipOutcome,
  type NodeEvent,
  type NodeId,
  NotInLog,
  type Outcome,
  type ReadOutcome,
  type RefusalReason,
  type TransferOutcome,
  logIndex,
  logTime,
  nodeId,
} from '@rrmq/raft';
import { type VersionOffer, term } from '@rrmq/raft/internal';

/** How the group handles proposals and reads. */
export type Behaviour =
  | 'commit'
  /** Applies the command, but withholds the outcome until `release`. */
  | 'hang'
  /** Applies the command, but reports an unknown outcome. */
  | 'lose-track'
  | RefusalReason;

export const leaderElsewhere: Member = {
  id: nodeId(2),
  address: { ip: '10.0.0.2', port: 7002, internalPort: 8002 },
};

const me: Member = {
  id: nodeId(1),
  address: { ip: '127.0.0.1', port: 7001, internalPort: 8001 },
};

/** What `openBackup` rejects with. */
export class BackupRefused extends Error {
  override readonly name = 'BackupRefused';
}

/** Holds the message bodies, as a real node's log does. */
class CommandLog implements LoggedCommands {
  readonly #commands = new Map<LogIndex, Buffer>();

  read(index: LogIndex, part?: CommandPart): Buffer {
    const command = this.#commands.get(index);
    if (command === undefined) throw new NotInLog(index);
    return command.subarray(part?.from, part?.to);
  }

  append(index: LogIndex, command: Buffer): void {
    this.#commands.set(index, command);
  }

  clear(): void {
    this.#commands.clear();
  }
}

/** A scripted, in-memory group with one member. It commits in the event loop iteration after a proposal. */
export class TestGroup implements Group<QueueResult>, GroupAdmin {
  readonly machine: QueueMachine;
  readonly log = new CommandLog();
  behaviour: Behaviour = 'commit';
  commitMs = 0;
  overrides: Partial<GroupStatus> = {};
  gaugeOverrides: Partial<GroupGauges> = {};
  /** The outcome of membership changes. If `undefined`, they never finish. */
  membershipOutcome: MembershipOutcome | undefined;
  transferOutcome: TransferOutcome = { kind: 'done', leader: leaderElsewhere.id };
  /** The chunks of the next backup, or the error to fail with. */
  backup: AsyncIterable<Buffer> | Iterable<Buffer> | Error = [];
  /** The requests that the group has received. */
  readonly changes: MembershipChange[] = [];
  readonly transfers: (NodeId | undefined)[] = [];
  readonly restored: string[] = [];
  readonly effects: (CommandEffect | undefined)[] = [];
  /** Results for the next restore commands, one each. Later commands succeed. */
  readonly restoreResults: QueueResult[] = [];
  /** Whether restore commands are applied instead of scripted. */
  appliesRestores = false;
  openViews = 0;
  /** Number of linearizable reads requested. */
  reads = 0;
  /** The log time. */
  nowMs = Date.UTC(2026, 0, 1);
  /** The applied commands, grouped by event loop iteration. */
  readonly batches: DecodedCommand[][] = [];
  readonly watchers = new Set<(event: NodeEvent) => void>();
  readonly #times = new Map<LogIndex, number>();
  readonly #listeners = new Set<() => void>();
  #offered: (() => void)[] = [];
  readonly #held: (() => void)[] = [];

  constructor(servedVersionMin = VERSION_MIN) {
    this.machine = new QueueMachine({ host: new MemoryStoreHost(), servedVersionMin });
  }

  /** By default, the group serves at `version`, so an old version stands in for a cluster that lacks the newest features. */
  static async start(
    version = VERSION_MAX,
    servedVersionMin = Math.min(version, VERSION_MIN),
  ): Promise<TestGroup> {
    const group = new TestGroup(servedVersionMin);
    await group.machine.open(1, group.log);
    group.#committed(encodeCommand({ kind: 'raise-version', version }));
    if (version < VERSION_MAX)
      group.gaugeOverrides = { versions: { current: version, members: [] } };
    return group;
  }

  propose(
    command: GroupCommand,
    done: (outcome: Outcome<QueueResult>) => void,
    effect: CommandEffect = 'grows',
  ): void {
    const { behaviour } = this;
    this.effects.push(effect);
    if (this.#offered.length === 0) setImmediate(() => this.#turn());
    this.#offered.push(() => {
      const bytes = 'encode' in command ? command.encode() : command;
      const outcome = this.#outcome(behaviour, bytes, effect);
      if (behaviour === 'hang') this.#held.push(() => done(outcome));
      else done(outcome);
    });
  }

  logTime() {
    return this.status().ready ? logTime(this.nowMs) : undefined;
  }

  watchProgress(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Reports an incomplete upgrade, in which the peer makes this offer. `undefined` means that it has not responded. */
  awaitUpgrade(offer: VersionOffer | undefined): void {
    const current = offer === undefined ? 3 : Math.min(5, offer.supported, offer.held ?? 5);
    const members = [
      { id: me.id, offer: { supported: VERSION_MAX } },
      { id: leaderElsewhere.id, offer },
    ];
    this.gaugeOverrides = { versions: { current, members } };
    for (const name of ['version', 'servedVersionMin'])
      Object.defineProperty(this.machine, name, { value: FEATURES.base, configurable: true });
  }

  /** Starts a term at a version at which the node does not serve, until the returned function is called. */
  replayOldLog(): () => void {
    const { gaugeOverrides } = this;
    this.overrides = { ...this.overrides, term: term(this.status().term + 1) };
    this.gaugeOverrides = { versions: { current: FEATURES.base, members: [] } };
    Object.defineProperty(this.machine, 'version', { value: FEATURES.base, configurable: true });
    return () => {
      this.gaugeOverrides = gaugeOverrides;
      Reflect.deleteProperty(this.machine, 'version');
      this.#progress();
    };
  }

  /** Makes another node the leader. Pending proposals end according to `behaviour`. */
  follow(): void {
    this.behaviour = 'not-leader';
    this.overrides = { role: 'follower', leader: leaderElsewhere };
    this.#progress();
  }

  /**
   * Starts installing a snapshot from a group that is further ahead. This clears the log, and the returned function
   * activates the new state.
   */
  async install(from: TestGroup): Promise<() => Promise<void>> {
    await from.machine.flush();
    const view = from.machine.openSnapshot();
    const sink = await this.machine.receive(2);
    for await (const chunk of view.chunks()) await sink.write(chunk);
    view.close();
    await sink.finish();
    this.log.clear();
    return async () => {
      await this.machine.adopt(2);
      this.#progress();
    };
  }

  /** Applies the entries of another group that this one lacks, at their original times. */
  applyLogOf(other: TestGroup): void {
    for (const [index, at] of other.#times) {
      this.nowMs = at;
      if (index > this.machine.appliedIndex) this.#committed(other.log.read(index));
    }
    this.nowMs = other.nowMs;
  }

  /** Applies a command as if another request had proposed it. */
  run(command: Command): Promise<Outcome<QueueResult>> {
    return new Promise((resolve) => {
      this.propose(encodeCommand(command), resolve);
    });
  }

  #turn(): void {
    const offered = this.#offered;
    this.#offered = [];
    this.batches.push([]);
    for (const execute of offered) execute();
    if (this.batches.at(-1)?.length === 0) this.batches.pop();
    this.#progress();
  }

  #progress(): void {
    for (const listener of this.#listeners) listener();
  }

  read(done: (outcome: ReadOutcome) => void): void {
    const { behaviour } = this;
    this.reads += 1;
    const refused =
      behaviour !== 'commit' &&
      behaviour !== 'lose-track' &&
      behaviour !== 'hang' &&
      behaviour !== 'disk-full';
    setImmediate(() => {
      const outcome: ReadOutcome = refused
        ? { kind: 'refused', reason: behaviour }
        : { kind: 'ready' };
      if (behaviour === 'hang') this.#held.push(() => done(outcome));
      else done(outcome);
    });
  }

  status(): GroupStatus {
    const applied = this.machine.appliedIndex;
    const positions = { committed: applied, applied, last: applied, durable: applied };
    const members = [me, leaderElsewhere];
    return {
      id: me.id,
      role: 'leader',
      term: term(3),
      leader: me,
      members,
      configuration: {
        members,
        voters: members.map(({ id }) => id),
        outgoing: [],
        learners: [],
        promoting: [],
        nextId: nodeId(3),
      },
      ready: true,
      ...positions,
      ...this.overrides,
    };
  }

  changeMembers(change: MembershipChange, done: (outcome: MembershipOutcome) => void): void {
    this.changes.push(change);
    const { membershipOutcome } = this;
    if (membershipOutcome !== undefined) setImmediate(() => done(membershipOutcome));
    else this.#held.push(() => done(this.membershipOutcome ?? { kind: 'unknown' }));
  }

  transfer(target: NodeId | undefined): Promise<TransferOutcome> {
    this.transfers.push(target);
    return Promise.resolve(this.transferOutcome);
  }

  beAhead(aheadMs: number): void {
    this.nowMs += aheadMs;
    const index = logIndex(this.machine.appliedIndex + 1);
    this.machine.clocksSet(logTime(this.nowMs), { steppedMs: aheadMs, aheadMs }, index);
  }

  gauges(): GroupGauges {
    const applied = this.machine.appliedIndex;
    const positions = { committed: applied, applied, last: applied, durable: applied };
    return {
      ...positions,
      compacted: logIndex(0),
      flushed: logIndex(0),
      pendingBytes: 0,
      dirtyBytes: 7,
      windowBytes: 0,
      logBytes: 4096,
      freeBytes: undefined,
      hasRoom: true,
      syncMs: 1.5,
      syncMsMax: 2,
      readsWaiting: 0,
      proposalsWaiting: 0,
      peers: [],
      differingClocks: [],
      versions: { current: VERSION_MAX, members: [] },
      ...this.gaugeOverrides,
    };
  }

  watch(listener: (event: NodeEvent) => void): () => void {
    this.watchers.add(listener);
    return () => void this.watchers.delete(listener);
  }

  openBackup(): Promise<MachineSnapshot> {
    const { backup } = this;
    if (backup instanceof Error) return Promise.reject(backup);
    this.openViews++;
    return Promise.resolve({
      index: logIndex(42),
      at: logTime(1000),
      chunks: async function* chunks() {
        yield* backup;
      },
      close: () => {
        this.openViews--;
      },
    });
  }

  /** Publishes without going through HTTP. */
  publish(topic: string, messages: readonly NewMessage[]): Promise<Outcome<QueueResult>> {
    return this.run({ kind: 'publish', topic, producer: undefined, messages });
  }

  /** Delivers the withheld outcomes. */
  release(): void {
    for (const answer of this.#held.splice(0)) answer();
  }

  /** Number of withheld outcomes. */
  get held(): number {
    return this.#held.length;
  }

  #outcome(
    behaviour: Behaviour,
    command: Uint8Array,
    effect?: CommandEffect,
  ): Outcome<QueueResult> {
    switch (behaviour) {
      case 'commit':
      case 'hang':
        return this.#committed(command);
      case 'lose-track':
        this.#committed(command);
        return { kind: 'unknown' };
      case 'disk-full':
        if (effect === 'shrinks') return this.#committed(command);
        return { kind: 'refused', reason: behaviour };
      default:
        return { kind: 'refused', reason: behaviour };
    }
  }

  #committed(command: Uint8Array): Outcome<QueueResult> {
    const index = logIndex(this.machine.appliedIndex + 1);
    const at = logTime(this.nowMs);
    const decoded = decodeCommand(Buffer.from(command));
    if (decoded !== undefined) this.batches.at(-1)?.push(decoded);
    if (decoded === undefined || this.appliesRestores || !decoded.kind.startsWith('restore-')) {
      const logged = Buffer.from(command);
      this.log.append(index, logged);
      this.#times.set(index, at);
      const result = this.machine.apply(logged, at, index);
      return { kind: 'committed', index, at, result };
    }
    const taken = { ok: true, kind: 'topic-created', topicNumber: 1 } as const;
    const result = this.restoreResults.shift() ?? taken;
    this.restored.push(readable(decoded));
    return { kind: 'committed', index, at, result };
  }
}

/** Restore commands as JSON, with bytes in Latin-1. The group does not apply them, and their results are scripted. */
function readable(command: NonNullable<ReturnType<typeof decodeCommand>>): string {
  return JSON.stringify(
    command.kind === 'restore-chunk'
      ? { ...command, chunk: Buffer.from(command.chunk).toString('latin1') }
      : command,
  );
}
