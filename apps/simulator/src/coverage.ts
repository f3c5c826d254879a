import type { QueueResult } from '@rrmq/queue';
import type { NodeEvent, NodeId } from '@rrmq/raft';
import type { Cluster, Core } from './cluster.ts';

/** Steps between two samples of the nodes: even a brief state is seen often enough over a campaign. */
const SAMPLE_EVERY = 8;

/** All of them are reported, so that a 0 shows. */
const RARE_PATHS = [
  'flushed',
  'compacted',
  'snapshot-sending',
  'snapshot-refused',
  'snapshot-installed',
  /** A transfer broke off, and the same node got a snapshot later. */
  'snapshot-interrupted',
  'snapshot-after-interruption',
  /** Entries that came while a snapshot was put in force. */
  'acknowledged-while-installing',
  /** A snapshot of what was known to be committed, but was not on the local disk yet. */
  'snapshot-before-own-disk',
  'configuration-changed',
  'leader-ended-in-joint-configuration',
  'torn-tail-cut',
  'followers-entries-replaced',
  'leader-applied-before-own-disk',
  'slow-disk',
  'disk-full',
  'store-full',
  'write-failed',
  'no-room-to-go-on',
  'corruption-refused',
  'flip-without-effect',
  'wiped-node-refused',
  'unknown-version-refused',
  'node-replaced',
  'redelivered',
  'dead-lettered',
  'expired-discarded',
  'dropped',
  'redriven',
  'purged',
  'topic-deleted',
  'publish-repeated',
  'dedup-repeated',
  'once-repeated',
  'settled-again',
  'settled-too-late',
  'settled-otherwise',
  'told-cancelled',
  'extended',
  'put-off',
  'clocks-stepped',
  'clocks-set-back',
  'advanced',
  'paused',
  'topic-full',
  'read-refused',
  /** By a node that was the leader when it was asked. */
  'read-refused-after-deposition',
] as const;

/** Reported by workflow seeds, beside the others. */
export const WORKFLOW_PATHS = [
  'message-changed',
  /** The old body or the new one has more than 1 KB, and so lies alone in the store. */
  'large-body-changed',
  'changed-while-blocking-its-key',
  'changed-message-delivered',
  'not-waiting',
  /** A lease took the last place of a key whose concurrency is above 1. */
  'key-at-concurrency',
  'topic-at-concurrency',
  'key-rate-used-up',
  'topic-rate-used-up',
  'rate-changed-in-use',
  'run-by-interval',
  'run-by-cron',
  'run-at-a-time',
  'run-by-hand',
  'run-late',
  'run-missed',
  'run-refused',
  /** A leader planned a run that was done already, or whose schedule had changed. */
  'plan-void',
  'schedule-replaced',
  'schedule-resumed',
  'copied',
  'copy-of-a-copy',
  'copied-once-of-two-ways',
  'copy-filtered-out',
  'copy-dead-lettered',
  'refused-by-subscriber',
  'removed-on-copy',
  'subscription-loop',
  'unsubscribed',
] as const;

export type RarePath = (typeof RARE_PATHS)[number] | (typeof WORKFLOW_PATHS)[number];

/** The last sample of a node. */
interface Sample {
  readonly isAhead: boolean;
  readonly last: number;
}

/** Counts how often rare paths are taken: a campaign that never takes one proves nothing about it. */
export class Coverage {
  readonly counts = new Map<RarePath, number>(RARE_PATHS.map((path) => [path, 0]));
  readonly #seen = new Map<Core, Sample>();
  readonly #interrupted = new Set<NodeId>();
  #steps = 0;

  constructor(hasWorkflows = false) {
    if (hasWorkflows) for (const path of WORKFLOW_PATHS) this.counts.set(path, 0);
  }

  add(path: RarePath, count = 1): void {
    this.counts.set(path, (this.counts.get(path) ?? 0) + count);
  }

  event(id: NodeId, event: NodeEvent): void {
    switch (event.kind) {
      case 'flushed':
      case 'compacted':
      case 'snapshot-sending':
      case 'snapshot-refused':
      case 'configuration-changed':
      case 'slow-disk':
      case 'store-full':
        return this.add(event.kind);
      case 'snapshot-sent':
        return event.installed ? undefined : this.#interruptedAt(event.peer);
      case 'snapshot-installed':
        return this.#installed(id);
      case 'opened':
        return event.tornBytes > 0 ? this.add('torn-tail-cut') : undefined;
      case 'room-changed':
        return event.room ? undefined : this.add('disk-full');
      case 'refused-by-peer':
        return this.#refused(event.refusal.code);
      default:
        return undefined;
    }
  }

  result(result: QueueResult): void {
    if (!result.ok) {
      if (result.code === 'paused' || result.code === 'topic-full') this.add(result.code);
      if (result.code === 'not-waiting' || result.code === 'subscription-loop')
        this.add(result.code);
      if (result.subscriber !== undefined) this.add('refused-by-subscriber');
      return;
    }
    switch (result.kind) {
      case 'published':
        if (result.duplicate) this.add('publish-repeated');
        return this.add('dedup-repeated', result.repeated.length);
      case 'received':
      case 'settled':
        for (const settled of result.settled) {
          if (settled.ok && settled.already) this.add('settled-again');
          if (settled.ok && settled.leaseExpiresAt !== undefined) this.add('extended');
          if (!settled.ok && settled.code === 'lease-lost') this.add('settled-too-late');
          if (!settled.ok && settled.code === 'settled-otherwise') this.add('settled-otherwise');
          if (!settled.ok && settled.code === 'cancelled') this.add('told-cancelled');
        }
        if (result.kind === 'settled') return;
        this.add(
          'redelivered',
          result.deliveries.filter(({ deliveries }) => deliveries > 1).length,
        );
        return;
      case 'redriven':
        return this.add('redriven', result.moved);
      case 'purged':
        return this.add('purged', result.purged);
      case 'topic-deleted':
      case 'advanced':
        return this.add(result.kind);
      default:
    }
  }

  /** Called after each step. */
  sample(cluster: Cluster): void {
    this.#steps += 1;
    if (this.#steps % SAMPLE_EVERY !== 0) return;
    for (const { core } of cluster.running) this.#sampleNode(core);
  }

  /** The process of a node is about to end. */
  ending(core: Core): void {
    if (core.role === 'leader' && core.configuration.outgoing.length > 0) {
      this.add('leader-ended-in-joint-configuration');
    }
    this.#seen.delete(core);
  }

  #sampleNode(core: Core): void {
    const before = this.#seen.get(core);
    const isLeader = core.role === 'leader';
    const isAhead = isLeader && core.applied > core.durable;
    if (isAhead && before?.isAhead !== true) this.add('leader-applied-before-own-disk');
    const { last } = core;
    if (!isLeader && before !== undefined && last < before.last) {
      this.add('followers-entries-replaced');
    }
    this.#seen.set(core, { isAhead, last });
  }

  #interruptedAt(peer: NodeId): void {
    this.#interrupted.add(peer);
    this.add('snapshot-interrupted');
  }

  #installed(id: NodeId): void {
    this.add('snapshot-installed');
    if (this.#interrupted.delete(id)) this.add('snapshot-after-interruption');
  }

  #refused(code: string): void {
    if (code === 'instance') this.add('wiped-node-refused');
    if (code === 'version') this.add('unknown-version-refused');
  }
}
