// Connects the core to the transport.
import type { Configuration, Member } from '../core/configuration.ts';
import type { NodeId } from '../core/numbers.ts';
import type { Load, Ready } from '../core/ready.ts';
import type { Rpc } from '../core/rpc.ts';
import { NotInLog } from '../log/errors.ts';
import type { Peer } from '../transport/context.ts';
import { Transport } from '../transport/transport.ts';
import { GROUP_ID } from './opening.ts';
import type { Inspector, NodeContext, RaftNodeOptions } from './options.ts';

interface PeersContext extends NodeContext, Pick<RaftNodeOptions<unknown>, 'address' | 'auth'> {
  readonly inspect: Inspector | undefined;
  /** A stream to the peer is open. */
  readonly onConnected: (peer: NodeId) => void;
}

/** The other nodes, as the driver deals with them: what they send goes to the core, what the core sends goes to them. */
export class Peers {
  readonly #node: PeersContext;
  readonly transport: Transport;
  readonly #silence: Silence;
  #nowMs: number;
  #configuration: Configuration;
  #configurationCommitted = false;
  #met: ReadonlyMap<NodeId, Peer> = new Map();
  #linked: ReadonlySet<NodeId> = new Set();

  constructor(node: PeersContext) {
    // Silence or a stall of two election timeouts is no accident.
    const stallMs = 2 * node.settings.electionTimeoutMaxMs;
    this.#node = node;
    this.#nowMs = node.clock.monotonicMs();
    this.#configuration = node.core.configuration;
    this.#silence = new Silence(stallMs);
    this.transport = this.#open(stallMs);
  }

  /** Sends the rpcs of a turn, with one write for each stream. */
  send({ messages, reopen }: Ready): void {
    for (const rpc of messages) {
      this.#node.inspect?.sent(rpc);
      this.transport.send(rpc);
    }
    for (const peer of reopen) this.transport.reopenBulk(peer);
    this.transport.flush();
  }

  /** Reads entries from disk for a peer that lags. */
  async load({ peer, from, maxBytes }: Load): Promise<void> {
    const { core, log, step, fail } = this.#node;
    try {
      const batches = await log.read(from, maxBytes);
      step(() => core.loaded(peer, batches));
    } catch (error) {
      // Compacted or truncated meanwhile: the core finds out what the peer needs instead.
      if (error instanceof NotInLog) core.loaded(peer, []);
      else fail(error);
    }
  }

  /** Updates the peers when a configuration was appended or committed. */
  watchConfiguration(): void {
    const { configuration, configurationIndex: index, committed } = this.#node.core;
    const isNew = configuration !== this.#configuration;
    const isCommitted = index <= committed;
    if (!isNew && isCommitted === this.#configurationCommitted) return;
    this.#configuration = configuration;
    this.#configurationCommitted = isCommitted;
    this.update();
    if (isNew) this.#node.emit({ kind: 'configuration-changed', index, configuration });
  }

  /** Peers answer a leader's heartbeats and a candidate's requests; a follower asks nobody. */
  reopenSilent(nowMs: number, { asks }: { asks: boolean }): void {
    this.#nowMs = nowMs;
    if (!asks) this.#silence.excuse(nowMs);
    for (const peer of this.#silence.overdue(nowMs)) this.transport.reopen(peer);
  }

  /**
   * Connects to the current members, and keeps the link to a leader that is being removed: only that leader can
   * announce the commit of its removal.
   */
  update(): void {
    const { core } = this.#node;
    const { members, leader } = core;
    const peers = new Map(members.map((member) => [member.id, peerOf(member)]));
    const led = this.#met.get(leader);
    if (led !== undefined && !peers.has(leader)) peers.set(leader, led);
    peers.delete(core.id);
    this.transport.setPeers([...peers.values()], core.configuration);
    const known = this.transport.stats;
    for (const peer of this.#linked) if (!known.has(peer)) this.#forget(peer);
    this.#linked = new Set(known.keys());
    this.#met = peers;
  }

  /** The transport reports no disconnect for a link that it was told to close. */
  #forget(peer: NodeId): void {
    this.#silence.closed(peer);
    this.#node.core.peerDisconnected(peer);
  }

  #open(stallMs: number): Transport {
    const { core, log, clock, address, inspect, step, emit, onConnected } = this.#node;
    const { identity, incarnation, peers } = log.recovered;
    return new Transport({
      ...this.#node,
      self: { identity, incarnation, address },
      groupId: GROUP_ID,
      knownPeers: peers,
      stallMs,
      handlers: {
        received: (rpc: Rpc) => {
          this.#silence.heard(rpc.from, this.#nowMs);
          step(() => {
            inspect?.received(rpc);
            core.step(rpc, clock.monotonicMs());
          });
        },
        connected: (peer) => {
          this.#silence.opened(peer, this.#nowMs);
          step(() => core.peerConnected(peer));
          onConnected(peer);
        },
        disconnected: (peer) => {
          this.#silence.closed(peer);
          step(() => core.peerDisconnected(peer));
        },
        gone: (peer) => {
          emit({ kind: 'peer-gone', peer });
          step(() => core.peerGone(peer));
        },
        remember: (peer, instanceId, done) =>
          log.rememberPeer(peer, instanceId, () => {
            core.met(peer, instanceId);
            done();
          }),
        event: emit,
      },
    });
  }
}

const peerOf = ({ id, address, instanceId }: Member): Peer => ({
  id,
  address: { ip: address.ip, port: address.internalPort },
  instanceId,
});

/**
 * When each peer that should answer was last heard. A stream can look open though nothing comes through (the path is
 * gone, or the other end was lost without a trace): after long silence it is reopened.
 */
export class Silence {
  readonly #limitMs: number;
  readonly #heardAtMs = new Map<NodeId, number>();
  #checkedAtMs = 0;

  /** Peers that are silent for `limitMs` are reported. */
  constructor(limitMs: number) {
    this.#limitMs = limitMs;
  }

  /** Our stream to the peer was opened. */
  opened(peer: NodeId, nowMs: number): void {
    this.#heardAtMs.set(peer, nowMs);
  }

  /** The peer spoke. */
  heard(peer: NodeId, nowMs: number): void {
    if (this.#heardAtMs.has(peer)) this.#heardAtMs.set(peer, nowMs);
  }

  /** Our stream to it is closed: there is nothing to reopen. */
  closed(peer: NodeId): void {
    this.#heardAtMs.delete(peer);
  }

  /** This node asked nobody anything, so that silence means nothing. */
  excuse(nowMs: number): void {
    for (const peer of this.#heardAtMs.keys()) this.#heardAtMs.set(peer, nowMs);
  }

  /** Peers that have been silent for too long; each is given as much time again. Cheap to call often. */
  overdue(nowMs: number): readonly NodeId[] {
    if (nowMs - this.#checkedAtMs < this.#limitMs / 16) return [];
    this.#checkedAtMs = nowMs;
    const peers: NodeId[] = [];
    for (const [peer, heardAtMs] of this.#heardAtMs) {
      if (nowMs - heardAtMs >= this.#limitMs) peers.push(peer);
    }
    for (const peer of peers) this.#heardAtMs.set(peer, nowMs);
    return peers;
  }
}
