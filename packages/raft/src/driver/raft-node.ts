// The driver: assembles a node's components and runs the core's main loop.
import { bytesOf } from '../core/entries.ts';
import type { CommandEffect } from '../core/leader.ts';
import { type LogTime, NO_NODE, type NodeId } from '../core/numbers.ts';
import type { Raft } from '../core/raft.ts';
import type { Ready, ReadyWrite, SnapshotMark } from '../core/ready.ts';
import type { Settings } from '../core/settings.ts';
import type { DurableLog } from '../log/log.ts';
import type { DirectoryIdentity } from '../log/segment-header.ts';
import { Admin } from './admin.ts';
import { Applier } from './applier.ts';
import { ApplyPacer } from './apply-pacer.ts';
import { CoarseTimer } from './coarse-timer.ts';
import { CommitTimer } from './commit-timer.ts';
import { Completions } from './completions.ts';
import { type DiskSpaceWatch, watchDiskSpace } from './disk-space-watch.ts';
import { Flusher } from './flusher.ts';
import type {
  Command,
  Group,
  GroupAdmin,
  GroupStatus,
  NodeEvent,
  Outcome,
  ReadOutcome,
  RefusalReason,
} from './group.ts';
import { DEFAULT_FLUSH_LIMITS, type NodeContext, type RaftNodeOptions } from './options.ts';
import { Peers } from './peers.ts';
import { ProgressWatch } from './progress-watch.ts';
import { Proposals, inFlightStage } from './proposals.ts';
import { Reads } from './reads.ts';
import { Snapshots } from './snapshots.ts';
import { newCore, openLogAndStore, openedEvent, settingsOf } from './startup.ts';

/** Time without writes after which an idle record is appended to the log. */
const IDLE_MS = 1_000;

/** Maximum time for which `catchUp` blocks the event loop. A deferred batch usually takes a few milliseconds. */
const CATCH_UP_MS_MAX = 50;

/**
 * A running member of a Raft group. It owns the core and performs the I/O that the core requests.
 *
 * One iteration of the node's main loop is called a turn. A turn handles all RPCs, completed writes and proposals from
 * one event loop iteration together, and produces at most one log write, plus one socket write per stream.
 */
export class RaftNode<Result> implements Group<Result> {
  readonly #options: RaftNodeOptions<Result>;
  readonly #log: DurableLog;
  readonly #settings: Settings;
  readonly #completions = new Completions<Result>();
  readonly #reads = new Reads();
  readonly #applier: Applier<Result>;
  readonly #pacer: ApplyPacer;
  readonly #flusher: Flusher;
  readonly #snapshots: Snapshots;
  readonly #diskSpace: DiskSpaceWatch;
  readonly #peers: Peers;
  readonly #admin: Admin;
  readonly #core: Raft;
  readonly #proposals = new Proposals<Result>();
  readonly #commitTimer = new CommitTimer();
  readonly #timer: CoarseTimer;
  readonly #progress: ProgressWatch;
  #turnScheduled = false;
  #tickedAtMs: number;
  #wroteAtMs: number;
  #stopped = false;
  #seen: Pick<Raft, 'role' | 'term' | 'leader' | 'committed' | 'vote'>;

  private constructor(options: RaftNodeOptions<Result>, log: DurableLog) {
    const { ports, machine, inspect } = options;
    this.#options = options;
    this.#log = log;
    this.#tickedAtMs = ports.clock.monotonicMs();
    this.#wroteAtMs = this.#tickedAtMs;
    this.#settings = settingsOf(options, log);
    this.#core = newCore(options, log, this.#settings);
    const { network, clock, timers, random } = ports;
    const node: NodeContext = {
      network,
      clock,
      timers,
      random,
      core: this.#core,
      log,
      machine,
      settings: this.#settings,
      isStopped: () => this.#stopped,
      schedule: () => this.#schedule(),
      step: (act) => this.#step(act),
      emit: (event) => this.#emit(event),
      fail: (error) => this.#fail(error),
    };
    this.#pacer = new ApplyPacer(this.#core, this.#settings.applyDelayMs);
    this.#applier = new Applier({
      ...node,
      machine,
      isPaused: () => this.#flusher.isFull || this.#flusher.awaitsLog,
      isAwaited: (entry) => this.#completions.awaits(entry),
      onResult: (entry, result) => this.#completions.committed(entry, result),
      onApplied: () => {
        this.#pacer.applied();
        this.#applied();
      },
    });
    this.#flusher = new Flusher({
      ...node,
      limits: { ...DEFAULT_FLUSH_LIMITS, ...options.flush },
      lastApplied: () => this.#applier.lastApplied,
      generation: () => this.#snapshots.generation,
    });
    this.#diskSpace = watchDiskSpace(node, this.#flusher, options.reserveBytes);
    const onConnected = (peer: NodeId): void => this.#snapshots.connected(peer);
    this.#peers = new Peers({ ...node, options, onConnected, halt: () => this.#halt() });
    const shared = { ...node, transport: this.#peers.transport, diskSpace: this.#diskSpace };
    this.#snapshots = new Snapshots({ ...shared, onAdopted: (mark) => this.#adopted(mark) });
    this.#admin = new Admin({
      ...shared,
      reads: this.#reads,
      completions: this.#completions,
      flusher: this.#flusher,
      snapshots: this.#snapshots,
    });
    this.#progress = new ProgressWatch(this.#core);
    inspect?.core(this.#core, log.recovered);
    const { role, term, committed, vote } = this.#core;
    this.#seen = { role, term, leader: NO_NODE, committed, vote };
    this.#timer = new CoarseTimer(ports, node.schedule);
    this.#peers.update();
    this.#diskSpace.start();
    this.#schedule();
  }

  /**
   * Opens the data directory and starts the node. Rejects with `WrongDirectory`, `DirectoryLocked`, `NoLog`,
   * `LogCorrupt`, `StoreMismatch`, `ClusterSuperseded`, or an error from the state machine or the file system. A failure
   * leaves the log's contents unchanged.
   */
  static async open<Result>(options: RaftNodeOptions<Result>): Promise<RaftNode<Result>> {
    // The log's callbacks can fire before the node has been constructed.
    let node: RaftNode<Result> | undefined = undefined;
    const log = await openLogAndStore(options, {
      onFailure: (error) => (node ? node.#fail(error) : options.onFailure(error)),
      onCompacted: () => node && node.#compacted(),
      onSlowWrite: (writeMs) => node && node.#emit({ kind: 'slow-disk', writeMs }),
      keepFrom: () => node && node.#snapshots.neededAfter,
      freeBytes: () => node && node.#diskSpace.freeBytes,
      lacksRoom: () => node !== undefined && node.#isLogShortOfSpace(),
    });
    node = new RaftNode(options, log);
    node.#emit(openedEvent(log.recovered, options.machine.flushedIndex));
    return node;
  }

  /** The node and cluster that own the data directory. */
  get identity(): DirectoryIdentity {
    return this.#log.recovered.identity;
  }

  /** Administrative operations, such as membership changes and backups. */
  get admin(): GroupAdmin {
    return this.#admin;
  }

  propose(
    command: Command,
    done: (outcome: Outcome<Result>) => void,
    effect: CommandEffect = 'grows',
  ): void {
    this.#proposals.add(command, done, effect);
    this.#schedule();
  }

  read(done: (outcome: ReadOutcome) => void, slackMs = 0): void {
    const isPassive =
      slackMs >= this.#settings.heartbeatMs && this.#core.role === 'leader' && !this.#stopped;
    this.#reads.request(done, isPassive);
    if (!isPassive) this.#schedule();
  }

  status(): GroupStatus {
    const core = this.#core;
    const { configuration } = core;
    return {
      id: core.id,
      role: core.role,
      term: core.term,
      leader: configuration.members.find(({ id }) => id === core.leader),
      members: configuration.members,
      configuration,
      committed: core.committed,
      applied: core.applied,
      last: core.last,
      durable: core.durable,
      ready: !this.#stopped && core.serving && !core.isCutOff,
    };
  }

  get commitMs(): number {
    return this.#commitTimer.ms;
  }

  logTime(): LogTime | undefined {
    if (this.#stopped || this.#core.role !== 'leader') return undefined;
    return this.#core.logTimeAt({ monotonicMs: this.#options.ports.clock.monotonicMs() });
  }

  watchProgress(listener: () => void): () => void {
    return this.#progress.add(listener);
  }

  catchUp(): void {
    try {
      if (this.#pacer.isActive) this.#applier.poke(CATCH_UP_MS_MAX);
    } catch (error) {
      // An entry is partly applied, so the node must stop even if the caller catches the error.
      this.#fail(error);
      throw error;
    }
  }

  keepCurrent(): () => void {
    if (this.#pacer.isActive) this.#schedule();
    return this.#pacer.hold();
  }

  /**
   * Rereads the log, and rejects with `LogCorrupt` if it is damaged. The node keeps running. `pause`
   * is called after each slice of work, and cancels the check by rejecting.
   */
  async checkLog(pause: () => Promise<void>): Promise<void> {
    return this.#log.check(pause);
  }

  /** Rejects with `LogCorrupt` if one of the log's files is missing. It only lists the directory. */
  async requireLogFiles(): Promise<void> {
    return this.#log.requireFiles();
  }

  /**
   * Transfers leadership to the reachable voter with the longest log, if this node is the leader. Resolves to false if
   * this node is still the leader afterward, and to true otherwise.
   */
  async handOver(): Promise<boolean> {
    if (this.#stopped || this.#core.role !== 'leader') return true;
    const { kind } = await this.#admin.transfer(undefined);
    return kind === 'done' || this.#core.role !== 'leader';
  }

  /**
   * Stops the node. New proposals are rejected, and pending ones complete as `unknown`. The state is flushed so that
   * the next startup is fast, and the data directory is unlocked. A stopped node cannot be restarted.
   */
  async stop(): Promise<void> {
    this.catchUp();
    const wasStopped = this.#stopped;
    this.#halt();
    if (wasStopped) return;
    await this.#snapshots.stop();
    await this.#flusher.finish();
    await this.#log.close({ clean: true });
    await this.#options.machine.close();
  }

  /**
   * Runs one iteration of the main loop: ticks the core, submits pending proposals and reads, and processes the
   * resulting `Ready`.
   */
  #turn(): void {
    this.#turnScheduled = false;
    if (this.#stopped) {
      this.#refuse('stopping');
      return;
    }
    const core = this.#core;
    const { clock } = this.#options.ports;
    const { electionTimeoutMinMs } = this.#settings;
    const nowMs = clock.monotonicMs();
    const gapMs = nowMs - this.#tickedAtMs;
    this.#tickedAtMs = nowMs;
    core.setLastWriteMs(this.#log.lastWriteMs);
    // Passive reads come before the tick, so that they can join the heartbeat round that the tick starts.
    this.#reads.offerPassive((id) => core.read(id, true));
    core.tick({ monotonicMs: nowMs, wallMs: clock.wallMs() });
    if (gapMs >= electionTimeoutMinMs) this.#emit({ kind: 'stalled', gapMs });
    this.#watchRole();
    this.#peers.reopenSilent(nowMs, {
      expectsReplies:
        core.role !== 'follower' && !core.awaitsSlowElection && gapMs < electionTimeoutMinMs,
    });
    const flusher = this.#flusher;
    const { reached, aheadMs = 0, version } = this.#options.machine;
    core.setMachine({ blocked: flusher.isBlocked, reached, aheadMs, version });
    if (flusher.isStalled) {
      this.#proposals.refuseAll(flusher.hitDiskFull ? 'disk-full' : 'overloaded');
    }
    // Proposals wait outside the log, so that they can still be rejected if the flush stalls.
    const awaitsFlush = flusher.isFull && core.role === 'leader';
    if (!awaitsFlush) this.#offer(nowMs);
    if (this.#pacer.takeRead(nowMs)) this.#reads.request(() => undefined);
    this.#reads.offer(nowMs, (id) => core.read(id));
    this.#commitTimer.poke(core, nowMs);
    this.#handle(core.ready());
    const offerInMs = awaitsFlush ? Infinity : this.#proposals.dueInMs(nowMs);
    this.#timer.set(nowMs, Math.min(core.dueInMs, offerInMs));
  }

  #offer(nowMs: number): void {
    const awaited = this.#proposals.awaits(nowMs, inFlightStage(this.#core));
    if (awaited === 'nothing') this.#proposals.offer(this.#core, this.#completions);
    // `own-write` needs no scheduling, because the main loop runs again when the write completes.
    else if (awaited === 'next-turn') this.#schedule();
  }

  #handle(ready: Ready): void {
    if (ready.differingClocks) this.#emit({ kind: 'clocks-differ', clocks: ready.differingClocks });
    if (ready.clockJumpMs) this.#emit({ kind: 'clock-jumped', jumpMs: ready.clockJumpMs });
    // Send RPCs before starting the local write, because the slowest member of a quorum is usually a follower.
    this.#peers.send(ready);
    if (ready.write !== undefined) this.#write(ready.write);
    else if (this.#tickedAtMs - this.#wroteAtMs >= IDLE_MS) this.#log.markIdle();
    for (const load of ready.loads) void this.#peers.load(load);
    this.#snapshots.handle(ready);
    for (const { id, index } of ready.reads) this.#reads.confirmed(id, index, this.#tickedAtMs);
    for (const { id, reason } of ready.readRefusals) this.#reads.refused(id, reason);
    // Run the flusher first. If that unblocks the applier, entries can be applied in this iteration.
    this.#flusher.poke(this.#tickedAtMs);
    const isAwaited = this.#reads.waiting > 0 || this.#completions.hasCallers;
    if (isAwaited || !this.#pacer.defers(this.#tickedAtMs)) this.#applier.poke();
    this.#applied();
    this.#watchRole();
    this.#peers.watchConfiguration();
    this.#peers.watchVersion();
    this.#progress.poke();
  }

  #write(write: ReadyWrite): void {
    this.#wroteAtMs = this.#tickedAtMs;
    const bytes = bytesOf(write.batches);
    this.#flusher.wrote(bytes);
    this.#pacer.wrote(bytes);
    this.#admin.wrote(write);
    this.#log.append(write, () => this.#persisted(write));
  }

  #persisted({ token, install }: ReadyWrite): void {
    // Waiting for a slow write is not idleness. An idle record right behind that write would delay the next one.
    if (this.#log.lastWriteMs >= IDLE_MS) this.#wroteAtMs = this.#tickedAtMs;
    this.#step(() => {
      this.#core.persisted(token);
      if (install !== undefined) this.#snapshots.adopt(install.mark);
    });
  }

  /** Notifies the reads, membership changes and listeners that are waiting for entries to be applied. */
  #applied(): void {
    // A read must not see a part of an entry. The applier calls again after the last slice.
    if (this.#options.machine.isPartlyApplied === true) return;
    this.#reads.applied(this.#core.applied);
    this.#admin.committed();
    this.#progress.poke();
  }

  #adopted({ index, at }: SnapshotMark): void {
    this.#applier.replaced(index, at);
    this.#completions.skipThrough(index);
    this.#applied();
  }

  /** Informs the core that the log has deleted its oldest segments. */
  #compacted(): void {
    this.#step(() => {
      const { compacted } = this.#log;
      this.#core.compactedThrough(compacted);
      this.#emit({ kind: 'compacted', index: compacted });
    });
  }

  /** Checks whether disk space is low and the log has less reusable space than the store. */
  #isLogShortOfSpace(): boolean {
    return !this.#core.room && this.#log.preparedBytes < this.#options.machine.reusableBytes;
  }

  /**
   * Modifies the core outside the main loop, then checks whether leadership was lost. The check must happen right away.
   * Otherwise the applier could run first and complete overwritten proposals with the results of other entries.
   */
  #step(act: () => void): void {
    if (this.#stopped) return;
    act();
    this.#watchRole();
    this.#schedule();
  }

  /**
   * Schedules a main loop iteration to run after pending I/O, so that a heartbeat waiting in a socket is handled before
   * an overdue election timer.
   */
  #schedule(): void {
    if (this.#turnScheduled) return;
    this.#turnScheduled = true;
    this.#options.ports.timers.afterIo(() => this.#turn());
  }

  #watchRole(): void {
    const { role, term, leader, committed, vote } = this.#core;
    const before = this.#seen;
    this.#seen = { role, term, leader, committed, vote };
    if (vote !== NO_NODE && (vote !== before.vote || term !== before.term)) {
      this.#emit({ kind: 'voted', term, candidate: vote });
    }
    if (role === before.role && term === before.term && leader === before.leader) return;
    // Creating the ballast file is a large write, so wait until a leader has been elected.
    if (leader !== NO_NODE) void this.#log.prepareBallast();
    const lostLead = before.role === 'leader' && (role !== 'leader' || term !== before.term);
    if (lostLead) {
      // After a term change, the commit index may include another leader's entries, so use the previous commit index.
      this.#completions.unknownAfter(term === before.term ? committed : before.committed);
      this.#snapshots.stopSending('this node lost leadership');
    }
    this.#peers.update();
    this.#emit({ kind: 'role-changed', role, term, leader });
    this.#admin.roleChanged({ lostLead });
  }

  #emit(event: NodeEvent): void {
    this.#options.onEvent(event);
    this.#admin.emit(event);
  }

  /** Halts the node after a log, store or assertion failure, so that the node acknowledges nothing further. */
  #fail(error: unknown): void {
    if (this.#stopped) return;
    this.#halt();
    this.#options.onFailure(error instanceof Error ? error : new Error(String(error)));
  }

  #halt(): void {
    if (this.#stopped) return;
    this.#stopped = true;
    this.#timer.stop();
    this.#diskSpace.stop();
    this.#applier.stop();
    this.#flusher.halt();
    this.#peers.transport.close();
    this.#completions.unknownAll();
    this.#admin.stop();
    this.#refuse('stopping');
    this.#progress.notify();
  }

  #refuse(reason: RefusalReason): void {
    this.#proposals.refuseAll(reason);
    this.#reads.refuseAll(reason);
  }
}
