import type { SchedulesView } from '@rrmq/queue';
import type { GroupGauges, GroupStatus, PeerGauges } from '@rrmq/raft';
import type { Registry } from 'prom-client';
import type { ServingNode } from '../serving-node.ts';
import { EventLoopWatch } from './event-loop-watch.ts';
import { type Sample, counter, gauge } from './exposition.ts';
import { type TopicSums, topicMetrics } from './topic-sums.ts';

/**
 * Prom-client's monitor of the event loop would wake an idle node 100 times a second, for a third more of processor time.
 * It cannot be left out, but told to look once in so long, and `EventLoopWatch` knows more.
 */
const NEVER_MS = 1_000_000_000;

/** What `/metrics` tells. Nothing is made of it, and nothing watched of the process, before somebody asks. */
export class Metrics {
  readonly #node: ServingNode;
  readonly #eventLoop = new EventLoopWatch();
  readonly #topics: TopicSums;
  #process: Registry | undefined;
  #leader = 0;
  #leaderChanges = 0;
  /** The text that is being made: all who ask at the same time get the same one. */
  #reading: Promise<string> | undefined;

  constructor(node: ServingNode, topics: TopicSums) {
    this.#node = node;
    this.#topics = topics;
    node.admin.watch((event) => {
      if (event.kind !== 'role-changed' || event.leader === 0 || event.leader === this.#leader)
        return;
      if (this.#leader !== 0) this.#leaderChanges += 1;
      this.#leader = event.leader;
    });
  }

  stop(): void {
    this.#eventLoop.stop();
  }

  /** All metrics in Prometheus' text format, version 0.0.4. */
  async text(): Promise<string> {
    this.#reading ??= this.#read().finally(() => {
      this.#reading = undefined;
    });
    return this.#reading;
  }

  async #read(): Promise<string> {
    const client = (await import('prom-client')).default;
    if (this.#process === undefined) {
      this.#process = new client.Registry();
      client.collectDefaultMetrics({
        register: this.#process,
        eventLoopMonitoringPrecision: NEVER_MS,
      });
      for (const { name } of this.#process.getMetricsAsArray()) {
        if (name.startsWith('nodejs_eventloop_lag')) this.#process.removeSingleMetric(name);
      }
    }
    const topics = await this.#topics.read();
    const { group, admin, queue, counts, receives, info } = this.#node;
    const { tokens } = queue;
    const [status, gauges] = [group.status(), admin.gauges()];
    const labels = { version: info.version, node: status.id };
    return [
      gauge('rrmq_info', 'Always 1; the labels say what runs.', [{ labels, value: 1 }]),
      ...raftMetrics(status, gauges, this.#leaderChanges),
      ...diskMetrics(gauges),
      gauge('rrmq_receives_waiting', 'Receives that wait for messages here.', receives.count),
      gauge('rrmq_client_tokens', 'Client tokens, expired ones included.', tokens.list().length),
      gauge('rrmq_tokens_required', '1 when every call needs a token.', Number(tokens.required)),
      ...this.#eventLoop.metrics(),
      ...counts.metrics(),
      gauge('rrmq_topics', 'Topics.', queue.topicCount),
      ...scheduleMetrics(queue.schedules, Math.max(queue.time - queue.aheadMs, Date.now())),
      ...topicMetrics(topics, Math.max(queue.time, Date.now() + queue.aheadMs)),
      counts.histogram(),
      this.#eventLoop.histogram(),
      await this.#process.metrics(),
    ].join('\n');
  }
}

function raftMetrics(status: GroupStatus, gauges: GroupGauges, leaderChanges: number): string[] {
  const { committed, applied, last, durable, peers } = gauges;
  const ofPeers = (valueOf: (peer: PeerGauges) => number): Sample[] =>
    peers.map((peer) => ({ labels: { peer: peer.id }, value: valueOf(peer) }));
  return [
    gauge('rrmq_raft_leader', '1 on the node that leads.', Number(status.role === 'leader')),
    gauge(
      'rrmq_raft_ready',
      '1 when a leader is known, and, there, a quorum confirms it.',
      Number(status.ready),
    ),
    gauge('rrmq_raft_term', 'The term.', status.term),
    gauge('rrmq_raft_voters', 'Members that vote.', status.configuration.voters.length),
    counter(
      'rrmq_raft_leader_changes_total',
      'How often this node followed another leader than before.',
      leaderChanges,
    ),
    gauge('rrmq_raft_last_index', 'The last entry of the log here.', last),
    gauge('rrmq_raft_durable_index', 'The last entry that is on the own disk.', durable),
    gauge('rrmq_raft_committed_index', 'The last entry that is known to be committed.', committed),
    gauge('rrmq_raft_applied_index', 'The last entry that was executed here.', applied),
    gauge(
      'rrmq_raft_proposals_waiting',
      'Proposals whose outcome is not known yet.',
      gauges.proposalsWaiting,
    ),
    gauge(
      'rrmq_raft_reads_waiting',
      'Reads that wait for a quorum, or for entries to be executed.',
      gauges.readsWaiting,
    ),
    gauge(
      'rrmq_raft_pending_bytes',
      'Appended by this leader and not both committed and on its own disk.',
      gauges.pendingBytes,
    ),
    gauge(
      'rrmq_raft_peer_lag_entries',
      'At the leader: entries that a peer is not known to hold.',
      ofPeers(({ lagEntries }) => lagEntries),
    ),
    gauge(
      'rrmq_raft_peer_live',
      'At the leader: 1 for a peer that answers.',
      ofPeers(({ live }) => Number(live)),
    ),
    gauge(
      'rrmq_clock_ahead_seconds',
      'At the leader: nodes whose clocks differ from those of the others by some seconds.',
      gauges.differingClocks.map(({ id, aheadMs }) => ({
        labels: { peer: id },
        value: aheadMs / 1000,
      })),
    ),
  ];
}

/** `now`: the time of the wall clocks. */
function scheduleMetrics(
  { size, counts, nextAt = Infinity }: SchedulesView,
  now: number,
): string[] {
  const outcomes = ['published', 'missed', 'refused'] as const;
  return [
    gauge('rrmq_schedules', 'Schedules.', size),
    gauge('rrmq_schedules_paused', 'Schedules that are paused.', counts.paused),
    gauge(
      'rrmq_schedules_overdue_seconds',
      'How long the most overdue run has been due.',
      Math.max(0, now - nextAt) / 1000,
    ),
    gauge(
      'rrmq_schedule_runs',
      'Runs of the schedules that exist, by outcome; it falls when one is deleted.',
      outcomes.map((outcome) => ({ labels: { outcome }, value: counts[outcome] })),
    ),
  ];
}

function diskMetrics(gauges: GroupGauges): string[] {
  return [
    gauge('rrmq_log_bytes', 'Files of the log.', gauges.logBytes),
    gauge('rrmq_log_sync_seconds', 'How long the newest durable write took.', gauges.syncMs / 1000),
    gauge(
      'rrmq_log_sync_max_seconds',
      'The longest durable write of the last minute.',
      gauges.syncMsMax / 1000,
    ),
    gauge('rrmq_store_flushed_index', 'Entries through this one are in the store.', gauges.flushed),
    gauge('rrmq_store_dirty_bytes', 'Executed, and not in the store yet.', gauges.dirtyBytes),
    gauge('rrmq_disk_free_bytes', 'Free on the disk of the data directory.', gauges.freeBytes),
    gauge(
      'rrmq_disk_has_room',
      '0 when this node lacks room for what makes the state grow.',
      Number(gauges.hasRoom),
    ),
  ];
}
