// The outgoing side of the transport: one link, of two streams, for each peer.
import { type Incarnation, NOBODY, type NodeId, incarnation } from '../core/numbers.ts';
import type { Rpc } from '../core/rpc.ts';
import type { PeerAddress } from '../ports.ts';
import type { Peer, PeerStats, TransportContext, TransportEvent } from './context.ts';
import type { Channel, Greeting } from './handshake.ts';
import { OutgoingStream, type OutgoingStreamOwner } from './outgoing-stream.ts';
import type { PeerMembership } from './peer-admission.ts';
import { type EncodedFrame, encodeRpc } from './rpc-codec.ts';

/** Nodes of which the configuration here knows nothing yet: more members than a cluster gains while one node sleeps. */
const NEWCOMERS_MAX = 16;

/** Each newcomer costs a durable record, so only this many are admitted until a configuration raises `nextId`. */
const MET_MAX = 64;

/** The links to members, and to newcomers: nodes that dialled us and may be in a configuration that we lack. */
export class PeerLinks {
  readonly #context: TransportContext;
  readonly #links = new Map<NodeId, PeerLink>();
  #members: ReadonlySet<NodeId> = new Set<NodeId>();
  /** Ids from here on were not given to anyone as far as this node knows; `undefined` before it was told. */
  #nextId: NodeId | undefined;
  /** Newcomers since `#nextId` was told. */
  readonly #met = new Set<NodeId>();

  constructor(context: TransportContext) {
    this.#context = context;
  }

  get(peer: NodeId): PeerLink | undefined {
    return this.#links.get(peer);
  }

  get stats(): ReadonlyMap<NodeId, PeerStats> {
    return new Map([...this.#links].map(([peer, link]) => [peer, link.stats]));
  }

  /** Writes what was queued: once per stream. */
  flush(): void {
    for (const link of this.#links.values()) link.flush();
  }

  membershipOf(peer: NodeId): PeerMembership {
    if (this.#members.has(peer)) return 'member';
    const isSelf = peer === this.#context.self.identity.nodeId;
    if (this.#nextId === undefined || peer === NOBODY || isSelf) return 'unknown';
    if (peer < this.#nextId) return 'removed';
    return this.#links.has(peer) || this.#hasRoomFor(peer) ? 'newcomer' : 'unknown';
  }

  /** See `Transport.setPeers`. Of the newcomers, those `present` stay. */
  setPeers(peers: readonly Peer[], nextId: NodeId, present: ReadonlySet<NodeId>): void {
    const wanted = new Map(peers.map((peer) => [peer.id, peer]));
    wanted.delete(this.#context.self.identity.nodeId);
    const isKept = ({ peer }: PeerLink): boolean => {
      const next = wanted.get(peer.id);
      if (next === undefined) return peer.id >= nextId && present.has(peer.id);
      return isSameAddress(next.address, peer.address) && this.#isSameDirectory(next);
    };
    for (const link of this.#links.values()) if (!isKept(link)) this.#unlink(link);
    this.#configure(wanted);
    this.#members = new Set(wanted.keys());
    if (nextId !== this.#nextId) this.#met.clear();
    this.#nextId = nextId;
    for (const peer of wanted.values()) if (!this.#links.has(peer.id)) this.#link(peer);
  }

  /** A node has proven that it is who it says: a newcomer is dialled back where it says that it listens. */
  admitNewcomer({ from: id, address }: Greeting): void {
    const link = this.#links.get(id);
    if (this.#members.has(id)) return;
    if (link !== undefined && isSameAddress(link.peer.address, address)) return;
    if (link !== undefined) this.#unlink(link);
    this.#met.add(id);
    this.#link({ id, address });
  }

  /** Forgets a newcomer that has left; the caller closes the link, when there was one. */
  leaveNewcomer(peer: NodeId): PeerLink | undefined {
    const link = this.#members.has(peer) ? undefined : this.#links.get(peer);
    if (link !== undefined) this.#links.delete(peer);
    return link;
  }

  close(): void {
    for (const link of this.#links.values()) this.#unlink(link);
  }

  #hasRoomFor(newcomer: NodeId): boolean {
    const isKnown = this.#met.has(newcomer) || this.#met.size < MET_MAX;
    return isKnown && this.#links.size - this.#members.size < NEWCOMERS_MAX;
  }

  #isSameDirectory({ id, instanceId }: Peer): boolean {
    const known = this.#context.book.instanceOf(id);
    return instanceId === undefined || known === undefined || known === instanceId;
  }

  #configure(wanted: ReadonlyMap<NodeId, Peer>): void {
    const instances = new Map<NodeId, string>();
    for (const { id, instanceId } of wanted.values()) {
      if (instanceId !== undefined) instances.set(id, instanceId);
    }
    this.#context.book.configure(instances);
  }

  #link(peer: Peer): void {
    this.#links.set(peer.id, new PeerLink(this.#context, peer));
  }

  #unlink(link: PeerLink): void {
    link.close();
    this.#links.delete(link.peer.id);
  }
}

function isSameAddress(one: PeerAddress, other: PeerAddress): boolean {
  return one.ip === other.ip && one.port === other.port;
}

/** While the bulk stream is not there, entries up to this size take the control stream: too few to hold it up. */
const SMALL_APPEND_BYTES_MAX = 64 * 1024;

/** Everything that this node sends to one peer: a control and a bulk stream, each dialled again when it breaks. */
class PeerLink implements OutgoingStreamOwner {
  readonly peer: Peer;
  readonly #context: TransportContext;
  readonly #control: OutgoingStream;
  readonly #bulk: OutgoingStream;
  /** The process was reported gone, and has shown no sign of life since. */
  #toldGone = false;
  /** The failures told since a stream was last open, so that retries do not repeat them. */
  readonly #told = new Set<string>();
  /** The boot that dialled the peer's newest control stream; 0 when none did. */
  #diallingBoot = incarnation(0);
  #closed = false;
  #sent = 0;
  #received = 0;
  #dropped = 0;

  constructor(context: TransportContext, peer: Peer) {
    this.#context = context;
    this.peer = peer;
    // Bulk first: when control reports the connection, entries can usually go out at once.
    this.#bulk = new OutgoingStream(context, peer, 'bulk', this);
    this.#control = new OutgoingStream(context, peer, 'control', this);
  }

  get stats(): PeerStats {
    return {
      connected: this.#control.isOpen,
      queuedBytes: this.#control.queuedBytes + this.#bulk.queuedBytes,
      protocol: this.#context.book.protocols.get(this.peer.id),
      sent: this.#sent,
      received: this.#received,
      dropped: this.#dropped,
    };
  }

  /** A large frame is arriving at the peer. */
  get isArriving(): boolean {
    return this.#bulk.isArriving;
  }

  send(rpc: Rpc): void {
    const frame = encodeRpc(rpc, this.#context.groupId);
    if (this.#streamFor(rpc, frame).push(frame)) this.#sent += 1;
    else this.#dropped += 1;
  }

  #streamFor(rpc: Rpc, frame: EncodedFrame): OutgoingStream {
    if (!mayTakeBulk(rpc)) return this.#control;
    return this.#bulk.isOpen || !mayTakeControl(rpc, frame) ? this.#bulk : this.#control;
  }

  flush(): void {
    this.#control.flush();
    this.#bulk.flush();
  }

  countReceived(): void {
    this.#received += 1;
  }

  /** Counts rpcs to or from this peer that were dropped. */
  dropped(frames: number): void {
    this.#dropped += frames;
  }

  /**
   * The peer dialled us: it is alive, so our own streams need not wait. When the same boot dials its control stream
   * again, it may not have heard us for long: ours may be half-dead, which only the other side can notice, and is
   * reopened unless it is fresh.
   */
  peerDialled(channel: Channel, boot: Incarnation): void {
    this.#toldGone = false;
    if (channel === 'control') {
      if (this.#diallingBoot === boot) this.#control.reopenUnlessFresh();
      this.#diallingBoot = boot;
    }
    this.#control.hurry();
    this.#bulk.hurry();
  }

  /** The peer runs as `boot` now: streams to an earlier process lead nowhere. */
  peerRestarted(boot: Incarnation): void {
    this.#bulk.leaveBootsBefore(boot);
    this.#control.leaveBootsBefore(boot);
  }

  /** Gives both streams up and dials again, e.g. because the peer has not answered for long. */
  reopen(): void {
    this.#bulk.reopen();
    this.#control.reopen();
  }

  reopenBulk(): void {
    this.#bulk.reopenStalled();
  }

  close(): void {
    this.#closed = true;
    this.#control.close();
    this.#bulk.close();
  }

  opened(channel: Channel, boot: Incarnation): void {
    this.#toldGone = false;
    this.#told.clear();
    if (channel === 'control') this.#context.handlers.connected(this.peer.id, boot);
  }

  lost(channel: Channel): void {
    if (channel === 'control' && !this.#closed) this.#context.handlers.disconnected(this.peer.id);
  }

  failed(event: TransportEvent): void {
    const key = 'refusal' in event ? `${event.kind} ${event.refusal.code}` : event.kind;
    if (this.#told.has(key)) return;
    this.#told.add(key);
    this.#context.handlers.event(event);
  }

  refused(): void {
    if (this.#closed || this.#toldGone) return;
    this.#toldGone = true;
    this.#context.handlers.gone(this.peer.id, 'refused');
  }
}

const mayTakeBulk = ({ kind }: Rpc): boolean =>
  kind === 'append-entries' || kind === 'install-snapshot';

/** What is small enough not to hold heartbeats up. Snapshots never are: only the question which chunk comes next. */
function mayTakeControl(rpc: Rpc, { bytes }: EncodedFrame): boolean {
  if (rpc.kind === 'install-snapshot') return rpc.data.length === 0;
  return bytes <= SMALL_APPEND_BYTES_MAX;
}
