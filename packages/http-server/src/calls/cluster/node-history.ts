import type { NodeEventBody, NodeReport } from '@rrmq/contract/internal';
import type { NodeEvent } from '@rrmq/raft';
import type { ServingNode } from '../../node/serving-node.ts';
import { dataOf, isStreamedEvent } from './cluster-events.ts';
import { clusterView } from './cluster.ts';

/** Maximum number of events kept. An election produces about ten per node. */
export const EVENTS_MAX = 500;

/** Records this node's recent events, so that clients that connect later can see them. */
export class NodeHistory {
  /** Called after each event. */
  onEvent: (() => void) | undefined;
  readonly #node: ServingNode;
  readonly #startedAt = new Date().toISOString();
  readonly #events: NodeEventBody[] = [];

  constructor(node: ServingNode) {
    this.#node = node;
    const { role, term, leader } = node.group.status();
    this.#add('started', { role, term, leader: leader?.id ?? null });
    node.admin.watch((event) => {
      if (isRecorded(event)) this.#add(event.kind, dataOf(node, event));
    });
  }

  /** Returns the node's status and the events with a `number` greater than `after`. */
  report(after = 0): NodeReport {
    const { node, role, term, leader, ready, indexes, disk, syncMs, members } = clusterView(
      this.#node,
    );
    const learnerLags = members.flatMap(({ id, lagMs, ...member }) =>
      member.role === 'learner' && lagMs !== undefined ? [{ id, lagMs }] : [],
    );
    const backups = this.#node.info.backups?.();
    const savedAtMs = backups?.savedAtMs;
    const lastBackupAt = savedAtMs === undefined ? null : new Date(savedAtMs).toISOString();
    return {
      node,
      role,
      term,
      leader,
      ready,
      indexes,
      disk,
      syncMs,
      version: this.#node.info.version,
      timeZoneData: process.versions['tz'] ?? 'unknown',
      startedAt: this.#startedAt,
      memoryBytes: process.memoryUsage.rss(),
      ...(learnerLags.length === 0 ? {} : { learnerLags }),
      ...(backups && { lastBackupAt }),
      events: this.#events.slice(this.#events.findLastIndex(({ number }) => number <= after) + 1),
    };
  }

  #add(kind: string, fields: object): void {
    const now = new Date();
    // Event numbers are based on the clock, so that the numbers keep increasing across restarts.
    const number = Math.max(now.getTime(), (this.#events.at(-1)?.number ?? 0) + 1);
    this.#events.push({ number, at: now.toISOString(), kind, ...fields });
    if (this.#events.length > EVENTS_MAX) this.#events.shift();
    this.onEvent?.();
  }
}

const isRecorded = (event: NodeEvent): boolean =>
  isStreamedEvent(event) || event.kind === 'voted' || event.kind === 'clocks-differ';
