// Sequences the core's log writes, and defers each RPC until the state that it depends on is durable.
import { assert } from './assert.ts';
import type { EntryBatch } from './entries.ts';
import { type LogIndex, type NodeId, type Term, logIndex } from './numbers.ts';
import type {
  ConfirmedRead,
  HardState,
  Install,
  Load,
  ReadyWrite,
  RefusedRead,
  WriteToken,
} from './ready.ts';
import type { InstallReply, InstallSnapshot, Rpc } from './rpc.ts';

/** A write that was handed to the driver and has not been reported durable yet. */
interface WriteInFlight {
  readonly token: WriteToken;
  /** The durable index after this write completes. A later truncation lowers it. */
  durableThrough: LogIndex;
  /** RPCs to send when this write is durable. */
  thenSend: Rpc[];
  /** Whether the write includes a new term or vote. */
  readonly hardState: boolean;
  /** If this write persists the node's vote for itself, the term of that vote. */
  readonly ownVote: Term | undefined;
}

/**
 * Collects the core's output: RPCs and ordered log writes. An RPC that depends on durable state is deferred until all
 * earlier writes are durable. Vote requests and replies wait for the term and vote, and append replies wait for the
 * entries.
 */
export class Outbox {
  // Output for the next `Ready`. See that type for details.
  readonly loads: Load[] = [];
  readonly reopen: NodeId[] = [];
  readonly snapshots: NodeId[] = [];
  readonly snapshotRpcs: (InstallSnapshot | InstallReply)[] = [];
  readonly reads: ConfirmedRead[] = [];
  readonly readRefusals: RefusedRead[] = [];
  #messages: Rpc[] = [];

  readonly #inFlight: WriteInFlight[] = [];
  #lastToken: WriteToken = 0;
  #durable: LogIndex;

  // Parts of the next write.
  #hardState: HardState | undefined;
  #install: Install | undefined;
  #truncateAfter: LogIndex | undefined;
  #batches: EntryBatch[] = [];
  #thenSend: Rpc[] = [];
  #ownVote: Term | undefined;
  /** The last index of the log after all writes issued so far. */
  #issuedThrough: LogIndex;

  constructor(durable: LogIndex) {
    this.#durable = durable;
    this.#issuedThrough = durable;
  }

  /** Index of the last durable entry in the current log. */
  get durable(): LogIndex {
    return this.#durable;
  }

  /** The oldest write in flight, if any. */
  get oldestWrite(): WriteToken | undefined {
    return this.#inFlight[0]?.token;
  }

  /** Whether the current term and vote are durable. */
  get hardStateDurable(): boolean {
    return this.#hardState === undefined && !this.#inFlight.some((write) => write.hardState);
  }

  send(rpc: Rpc): void {
    this.#messages.push(rpc);
  }

  /** Sends the RPC after all writes so far are durable. */
  sendWhenDurable(rpc: Rpc): void {
    const newest = this.#inFlight.at(-1);
    if (this.#hasWrite()) this.#thenSend.push(rpc);
    else if (newest !== undefined) newest.thenSend.push(rpc);
    else this.#messages.push(rpc);
  }

  /**
   * Sends the RPC immediately if the term and vote are durable, even if entries are still being written. Otherwise
   * defers the RPC until all writes so far are durable.
   */
  sendWhenTermDurable(rpc: Rpc): void {
    if (this.hardStateDurable) this.send(rpc);
    else this.sendWhenDurable(rpc);
  }

  writeHardState(hardState: HardState): void {
    this.#hardState = hardState;
  }

  /** Records that the next write contains this node's vote for itself. The vote counts when that write is durable. */
  countOwnVoteWhenDurable(term: Term): void {
    assert(this.#hardState?.term === term, 'the vote must be part of the pending write');
    this.#ownVote = term;
  }

  writeEntries(batch: EntryBatch): void {
    this.#batches.push(batch);
  }

  writeTruncation(after: LogIndex): void {
    this.#batches = keepThrough(this.#batches, after);
    if (after < this.#issuedThrough) {
      this.#truncateAfter = after;
      this.#issuedThrough = after;
    }
    this.#invalidateAfter(after);
  }

  /**
   * Adds a snapshot installation to the next write. Entries that are already written or in flight are guaranteed to
   * match the snapshot only up to `committed`.
   */
  writeInstall(install: Install, committed: LogIndex): void {
    const { mark, keepsSuffix } = install;
    assert(this.#install === undefined, 'a write must install at most one snapshot');
    const firstNew = this.#batches[0]?.first ?? this.#issuedThrough + 1;
    if (keepsSuffix && firstNew > mark.index) {
      this.#install = install;
      return;
    }
    // Discard the whole log on disk. Keep only unwritten entries that follow the snapshot.
    this.#install = { mark, keepsSuffix: false };
    this.#truncateAfter = undefined;
    this.#batches = keepsSuffix ? keepAfter(this.#batches, mark.index) : [];
    this.#issuedThrough = mark.index;
    this.#invalidateAfter(committed);
  }

  /** Returns the next write, if any, and marks that write as in flight. */
  takeWrite(): ReadyWrite | undefined {
    if (!this.#hasWrite()) {
      assert(this.#thenSend.length === 0, 'deferred RPCs must belong to a write');
      return undefined;
    }
    this.#lastToken += 1;
    const token = this.#lastToken;
    const durableThrough = this.#batches.at(-1)?.last ?? this.#issuedThrough;
    const write: ReadyWrite = {
      token,
      hardState: this.#hardState,
      install: this.#install,
      truncateAfter: this.#truncateAfter,
      batches: this.#batches,
    };
    this.#inFlight.push({
      token,
      durableThrough,
      thenSend: this.#thenSend,
      hardState: this.#hardState !== undefined,
      ownVote: this.#ownVote,
    });
    this.#issuedThrough = durableThrough;
    this.#hardState = undefined;
    this.#install = undefined;
    this.#truncateAfter = undefined;
    this.#batches = [];
    this.#thenSend = [];
    this.#ownVote = undefined;
    return write;
  }

  takeMessages(): Rpc[] {
    const messages = this.#messages;
    this.#messages = [];
    return messages;
  }

  /** Marks the oldest in-flight write as durable and releases the RPCs that were waiting for that write. */
  persisted(token: WriteToken): Pick<WriteInFlight, 'ownVote'> {
    const write = this.#inFlight.shift();
    assert(write !== undefined && write.token === token, 'writes must become durable in order');
    this.#durable = logIndex(Math.max(this.#durable, write.durableThrough));
    // A disk that hangs for hours defers more RPCs than one call can take as arguments.
    for (const rpc of write.thenSend) this.#messages.push(rpc);
    return write;
  }

  #hasWrite(): boolean {
    return (
      this.#hardState !== undefined ||
      this.#install !== undefined ||
      this.#truncateAfter !== undefined ||
      this.#batches.length > 0
    );
  }

  /**
   * Stops counting entries beyond the index `after` as durable, and drops their deferred acknowledgments. By the time
   * those acknowledgments were sent, the write that truncates the entries could already be durable, which would make
   * the acknowledgments wrong.
   */
  #invalidateAfter(after: LogIndex): void {
    this.#durable = logIndex(Math.min(this.#durable, after));
    this.#thenSend = dropAcksAfter(this.#thenSend, after);
    for (const write of this.#inFlight) {
      write.durableThrough = logIndex(Math.min(write.durableThrough, after));
      write.thenSend = dropAcksAfter(write.thenSend, after);
    }
  }
}

function keepAfter(batches: readonly EntryBatch[], index: LogIndex): EntryBatch[] {
  return batches
    .filter((batch) => batch.last > index)
    .map((batch) => (batch.first > index ? batch : batch.slice(logIndex(index + 1), batch.last)));
}

const dropAcksAfter = (rpcs: Rpc[], after: LogIndex): Rpc[] =>
  rpcs.filter((rpc) => rpc.kind !== 'append-reply' || !rpc.ok || rpc.match <= after);

function keepThrough(batches: readonly EntryBatch[], after: LogIndex): EntryBatch[] {
  return batches
    .filter((batch) => batch.first <= after)
    .map((batch) => (batch.last <= after ? batch : batch.slice(batch.first, after)));
}
