// Administrative operations: membership changes, leadership transfers, gauges, events and backups.
import type { MembershipChange } from '../core/membership.ts';
import { type LogIndex, NO_NODE, type NodeId, type Term, logIndex } from '../core/numbers.ts';
import type { Raft } from '../core/raft.ts';
import type { LogWrite } from '../core/ready.ts';
import type { MachineSnapshot } from '../ports.ts';
import type { Transport } from '../transport/transport.ts';
import type { Completions } from './completions.ts';
import type { DiskSpaceWatch } from './disk-space-watch.ts';
import { EntryTimes } from './entry-times.ts';
import type { Flusher } from './flusher.ts';
import type {
  GroupAdmin,
  GroupGauges,
  MembershipOutcome,
  NodeEvent,
  PeerGauges,
  ReadOutcome,
  TransferOutcome,
} from './group.ts';
import { BackupRefused, type NodeContext } from './options.ts';
import type { Reads } from './reads.ts';
import type { Snapshots } from './snapshots.ts';

/**
 * Maximum number of flush attempts for a backup. The flush is retried because a failure may be temporary, for example
 * when the disk is full or a snapshot is being installed.
 */
const FLUSH_TRIES_MAX = 50;
const FLUSH_RETRY_MS = 100;

/**
 * Timeout for the flush before a backup. A flush normally takes well under a second, so only a slow or stalled disk
 * reaches this limit.
 */
const FLUSH_TIMEOUT_MS = 10_000;

interface AdminContext extends NodeContext {
  readonly transport: Transport;
  readonly diskSpace: DiskSpaceWatch;
  readonly reads: Reads;
  readonly completions: Pick<Completions<unknown>, 'waiting'>;
  readonly flusher: Flusher;
  readonly snapshots: Snapshots;
}

const STOPPING = {
  kind: 'refused',
  reason: 'stopping',
  text: 'This node is shutting down.',
} as const;

/** Implements `GroupAdmin` and tracks the operations in progress. */
export class Admin implements GroupAdmin {
  readonly #node: AdminContext;
  readonly #changes: MembershipChanges;
  /** Callbacks waiting for a leadership transfer to finish. */
  readonly #transfers = new Set<(outcome: TransferOutcome) => void>();
  readonly #listeners = new Set<(event: NodeEvent) => void>();
  readonly #entryTimes: EntryTimes;
  #differingClocks: GroupGauges['differingClocks'] = [];

  constructor(node: AdminContext) {
    this.#node = node;
    this.#changes = new MembershipChanges(node.core);
    const { last, lastAt } = node.log.recovered;
    this.#entryTimes = new EntryTimes({ index: last, at: lastAt });
  }

  changeMembers(change: MembershipChange, done: ChangeDone): void {
    if (this.#node.isStopped()) done(STOPPING);
    else this.#node.step(() => this.#changes.request(change, done));
  }

  async transfer(target: NodeId | undefined): Promise<TransferOutcome> {
    if (this.#node.isStopped()) return STOPPING;
    return new Promise((resolve) => this.#node.step(() => this.#transfer(target, resolve)));
  }

  beAhead(aheadMs: number): void {
    this.#node.core.beAhead(aheadMs);
  }

  gauges(): GroupGauges {
    const { core, log, machine, transport, diskSpace, reads, completions } = this.#node;
    const { bytes: logBytes, syncMs, syncMsMax, unfinishedSyncMs, slowSyncMs } = log.stats();
    const streams = transport.stats;
    return {
      committed: core.committed,
      applied: core.applied,
      last: core.last,
      durable: core.durable,
      compacted: core.compacted,
      flushed: machine.flushedIndex,
      pendingBytes: core.pendingBytes,
      dirtyBytes: machine.dirtyBytes,
      windowBytes: core.windowBytes,
      logBytes,
      freeBytes: diskSpace.freeBytes,
      hasRoom: diskSpace.hasSpace,
      syncMs,
      syncMsMax,
      unfinishedSyncMs,
      slowSyncMs,
      readsWaiting: reads.waiting,
      proposalsWaiting: completions.waiting,
      peers: core.peers().map((peer) => ({
        ...peer,
        ...this.#lagOf(peer.match),
        connected: streams.get(peer.id)?.connected ?? false,
        queuedBytes: streams.get(peer.id)?.queuedBytes ?? 0,
        protocol: streams.get(peer.id)?.offer?.supported,
      })),
      versions: core.versions(machine.version),
      startedMembers: core.configuration.members
        .filter(
          ({ id, instanceId }) =>
            id === core.id || (instanceId ?? transport.instanceOf(id)) !== undefined,
        )
        .map(({ id }) => id),
      differingClocks: this.#differingClocks,
    };
  }

  async openBackup(): Promise<MachineSnapshot> {
    const { reads, schedule, timers, snapshots } = this.#node;
    const read = await new Promise<ReadOutcome>((resolve) => {
      reads.request(resolve);
      schedule();
    });
    if (read.kind !== 'ready')
      throw new BackupRefused(
        `this node could not confirm that its state is up to date (${read.reason})`,
      );
    await new Promise<void>((resolve, reject) => {
      const cancel = timers.after(FLUSH_TIMEOUT_MS, () => {
        reject(new BackupRefused('flushing the state to disk timed out'));
      });
      this.#flush().finally(cancel).then(resolve, reject);
    });
    return snapshots.openView();
  }

  watch(listener: (event: NodeEvent) => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  emit(event: NodeEvent): void {
    if (event.kind === 'clocks-differ') this.#differingClocks = event.clocks;
    // Only the leader compares clocks, so a role change invalidates the list.
    else if (event.kind === 'role-changed') this.#differingClocks = [];
    for (const listener of this.#listeners) listener(event);
  }

  /** Called with each write that is submitted to the log. */
  wrote(write: LogWrite): void {
    this.#entryTimes.record(write);
  }

  /** Called when the commit index may have advanced. */
  committed(): void {
    this.#changes.poke();
  }

  /** Handles a change of role, term or leader. A transfer is complete as soon as another node is known to be leader. */
  roleChanged({ lostLead }: { lostLead: boolean }): void {
    if (lostLead) this.#changes.unknownAll();
    const { role, leader } = this.#node.core;
    if (role === 'leader' || leader === NO_NODE) return;
    for (const finish of this.#transfers) finish({ kind: 'done', leader });
  }

  stop(): void {
    this.#changes.unknownAll();
  }

  /** Returns an upper bound on the age of the first entry after `match`, if that age is known. See `PeerGauges.lagMs`. */
  #lagOf(match: LogIndex): Pick<PeerGauges, 'lagMs'> {
    const { core, clock, machine } = this.#node;
    if (match >= core.last) return { lagMs: 0 };
    // A match of 0 only means that the peer has not acknowledged an entry in this term.
    const sinceMs = match === 0 ? undefined : this.#entryTimes.earliestAt(logIndex(match + 1));
    if (sinceMs === undefined) return {};
    // The leader has no log time while it waits for a quorum.
    const nowMs =
      core.logTimeAt({ monotonicMs: clock.monotonicMs() }) ??
      clock.wallMs() + (machine.aheadMs ?? 0);
    // Log time is rounded down, and only a peer that has every entry reports 0.
    return { lagMs: Math.max(0, Math.ceil(nowMs - sinceMs)) + 1 };
  }

  #transfer(target: NodeId | undefined, done: (outcome: TransferOutcome) => void): void {
    const { core, timers, settings } = this.#node;
    const result = core.transfer(target);
    if (!result.ok) return done({ kind: 'refused', reason: result.reason, text: result.text });
    if (result.target === core.id) return done({ kind: 'done', leader: core.id });
    const finish = (outcome: TransferOutcome): void => {
      this.#transfers.delete(finish);
      cancel();
      done(outcome);
    };
    // The core abandons the transfer after the same timeout.
    const cancel = timers.after(settings.electionTimeoutMaxMs, () => finish({ kind: 'timeout' }));
    this.#transfers.add(finish);
  }

  async #flush(): Promise<void> {
    const { flusher, timers } = this.#node;
    for (let tries = 1; ; tries += 1) {
      try {
        return await flusher.flushNow();
      } catch (error) {
        if (tries === FLUSH_TRIES_MAX)
          throw new BackupRefused('the state could not be flushed to disk', error);
        await new Promise<void>((resolve) => void timers.after(FLUSH_RETRY_MS, resolve));
      }
    }
  }
}

type ChangeDone = (outcome: MembershipOutcome) => void;

interface PendingChange {
  readonly index: LogIndex;
  /** Term of the entry at `index`, used to detect whether a later leader has overwritten that entry. */
  readonly term: Term | undefined;
  readonly id: NodeId | undefined;
  readonly done: ChangeDone;
}

type Core = Pick<Raft, 'changeMembers' | 'committed' | 'isSettled' | 'configuration' | 'termAt'>;

/** Tracks membership changes until they are committed and joint consensus has ended. */
export class MembershipChanges {
  readonly #core: Core;
  #pending: PendingChange[] = [];

  constructor(core: Core) {
    this.#core = core;
  }

  request(change: MembershipChange, done: ChangeDone): void {
    const result = this.#core.changeMembers(change);
    if (!result.ok) {
      done({ kind: 'refused', reason: result.reason, text: result.text });
      return;
    }
    const { index, id } = result;
    this.#pending.push({ index, term: this.#core.termAt(index), id, done });
    this.poke();
  }

  /** Completes any finished changes. Call this method whenever the commit index may have advanced. */
  poke(): void {
    if (this.#pending.length === 0) return;
    const { committed, isSettled, configuration } = this.#core;
    const finished = this.#pending.filter(({ index }) => index <= committed && isSettled);
    if (finished.length === 0) return;
    this.#pending = this.#pending.filter((pending) => !finished.includes(pending));
    for (const { index, term, id, done } of finished) {
      const isIntact = index === 0 || this.#core.termAt(index) === term;
      done(isIntact ? { kind: 'done', id, configuration } : { kind: 'unknown' });
    }
  }

  /**
   * Reports unfinished changes as `unknown` after this node loses leadership or shuts down. The next leader may
   * complete or overwrite those changes.
   */
  unknownAll(): void {
    this.poke();
    const pending = this.#pending;
    this.#pending = [];
    for (const { done } of pending) done({ kind: 'unknown' });
  }
}
