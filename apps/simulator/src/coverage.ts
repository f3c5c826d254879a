import type { QueueResult } from '@rrmq/queue';
import type { NodeEvent, NodeId } from '@rrmq/raft';
import type { Cluster, Core } from './cluster.ts';

/**
 * Number of simulation steps between samples of the nodes' state. Across many seeds, even short-lived states are
 * sampled often enough.
 */
const SAMPLE_EVERY = 8;

/** The rare code paths to count. Every path appears in the report, so that a count of 0 is visible. */
const RARE_PATHS = [
  'flushed',
  'compacted',
  'snapshot-sending',
  'snapshot-refused',
  'snapshot-installed',
  /** A snapshot transfer was interrupted. */
  'snapshot-interrupted',
  /** A node installed a snapshot after an earlier transfer to it was interrupted. */
  'snapshot-after-interruption',
  /** A follower acknowledged entries while it was installing a snapshot. */
  'acknowledged-while-installing',
  /**
   * The leader sent a follower a snapshot that covers entries that the follower knew were committed but had not yet
   * written to disk.
   */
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
  'rolled-back',
  'version-raised-with-data',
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
  /** A read was rejected by a node that lost leadership after the read started. */
  'read-refused-after-deposition',
] as const;

/** Additional code paths that are counted only for workflow seeds. */
export const WORKFLOW_PATHS = [
  'message-changed',
  /** The old or new body is larger than 1 KB, so it is stored separately. */
  'large-body-changed',
  'changed-while-blocking-its-key',
  'changed-message-delivered',
  'not-waiting',
  'prefetch-expired',
  /** A new lease brought a key up to its concurrency limit, and that limit is above 1. */
  'key-at-concurrency',
  'topic-at-concurrency',
  'key-rate-used-up',
  'topic-rate-used-up',
  'rate-changed-in-use',
  /** A message with a key was delivered before the recheck that follows a change of per-key limits had finished. */
  'delivered-during-recheck',
  'run-by-interval',
  'run-by-cron',
  'run-at-a-time',
  'run-by-hand',
  'run-late',
  'run-missed',
  'run-refused',
  /** The leader planned a schedule run that had already happened, or whose schedule had since changed. */
  'plan-void',
  'condition-met',
  'condition-failed',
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
  /** With `keys.byPriority`, a message was delivered before an older ready message of its key. */
  'urgent-passed-its-key',
  'keyed-backlog',
  'evictions-deferred',
  /** A receive reached its byte limit, which the bodies alone would not have reached. */
  'attributes-filled-receive',
  /** A repeated request was executed again, because its stored result had been dropped. */
  'stored-result-dropped',
  /** A repeated request had another command, and was recognized by its hash. */
  'repeated-by-hash',
  'secret-renewed',
] as const;

/** Additional code paths that are counted only for seeds with job clients. */
export const JOB_PATHS = [
  'completed',
  /** A message that was delivered more than once kept its progress when it completed. */
  'completed-with-progress',
  /** An entry used up its budget before it had applied all of its settlements. */
  'settlements-left-over',
  /** A command that selects messages by state had to wait for the dependents of a step. */
  'dependents-pending',
  'trimmed-by-count',
  'trimmed-by-size',
  'trimmed-by-age',
  'retention-removed',
  'completed-purged',
  'replayed',
  'snoozed',
  'jittered',
  'retried-by-override',
  'dead-by-override',
  'follow-up-published',
  'follow-up-copied',
  'follow-up-duplicate',
  'follow-up-refused',
  'follow-up-repeated',
  'follow-up-too-late',
  'step-started',
  /** A step stopped waiting in a later entry than the one in which its last dependency completed. */
  'step-started-later',
  'step-delayed',
  'step-ran-anyway',
  'step-redriven',
  /** A step that had failed because of a dependency was redriven after that dependency completed. */
  'step-resumed',
  'step-completed-after-failure',
  'step-deleted-with-topic',
  'dependency-dead',
  'dependency-removed',
  'failure-cascaded',
  'flow-cancelled',
  'flow-in-batch',
  'completed-flow-deleted',
  'failed-flow-deleted',
  'run-skipped',
  'run-overlapped',
  'freed-id-reused',
] as const;

/** Additional code paths that are counted only for seeds with move clients. */
export const MOVE_PATHS = [
  'moved-to-dead-letter-topic',
  'dead-letter-topic-full',
  'moved-by-task',
  /** The next three count the entries after which a topic's latest move task was in that state. */
  'move-completed',
  'move-cancelled',
  'move-failed',
  'late-ack',
  'copy-diverted',
  'late-extension',
  'same-key-batch',
] as const;

/** Additional code paths that are counted only for seeds with durable jobs. */
export const DURABLE_PATHS = [
  'job-suspended',
  'signal-accepted',
  'signal-too-late',
  'flow-repeated',
  /** The next three count the entries after which such a job or child was still stored. */
  'durable-job-completed',
  'redriven-job-completed',
  'redriven-child-completed',
  'job-resumed',
  'step-due',
  'signal-invalid',
  'step-forgotten',
] as const;

/** The paths of the seeds with conversations. All but the first count the entries after which a job showed that state. */
export const CHAT_PATHS = [
  'signal-repeated',
  'signals-queued',
  'step-output-superseded',
  'handler-output-superseded',
  'large-result',
  'key-held',
  'child-ran-in-held-key',
] as const;

/** The paths of the seeds with unique jobs. The last three count the entries after which the topic showed that outcome. */
export const UNIQUE_PATHS = [
  'unique-job-absorbed',
  'unique-job-replaced',
  'crash-survived',
  'dead-letter-removed',
  'dead-letter-copied',
] as const;

/** The paths of the seeds whose topics share rates. */
export const QUOTA_PATHS = [
  'shared-rate-used-up',
  'shared-rate-paused',
  'cost-reported',
  'cost-above-limit-started',
] as const;

/** Additional code paths that are counted only for seeds with long polls. */
export const LONG_POLL_PATHS = [
  'poll-delivered',
  'poll-empty',
  'poll-refused',
  'poll-moved',
  'poll-unknown',
  'poll-settled',
  'poll-renewed',
  'poll-cancelled',
  /** The command of a waiting request was proposed right behind a publish. */
  'poll-behind-publish',
  /** A message was leased for a request that had been cancelled, and the node released it. */
  'poll-lease-released',
  /** A former leader delivered or released messages after the next leader had committed its command. */
  'poll-outlived-leader',
] as const;

export type RarePath = (
  | typeof RARE_PATHS
  | typeof WORKFLOW_PATHS
  | typeof JOB_PATHS
  | typeof MOVE_PATHS
  | typeof DURABLE_PATHS
  | typeof CHAT_PATHS
  | typeof UNIQUE_PATHS
  | typeof QUOTA_PATHS
  | typeof LONG_POLL_PATHS
)[number];

/** The most recent sample of a node. */
interface Sample {
  readonly isAhead: boolean;
  readonly last: number;
}

/** Counts how often rare code paths run, because a seed that passes proves nothing about the paths that it never reached. */
export class Coverage {
  readonly counts = new Map<RarePath, number>(RARE_PATHS.map((path) => [path, 0]));
  readonly #seen = new Map<Core, Sample>();
  readonly #interrupted = new Set<NodeId>();
  #steps = 0;

  constructor({
    hasWorkflows = false,
    hasJobs = false,
    hasMoves = false,
    hasDurableJobs = false,
    hasChats = false,
    hasUniqueJobs = false,
    hasQuotas = false,
    hasLongPolls = false,
  } = {}) {
    if (hasLongPolls) for (const path of LONG_POLL_PATHS) this.counts.set(path, 0);
    if (hasUniqueJobs) for (const path of UNIQUE_PATHS) this.counts.set(path, 0);
    if (hasQuotas) for (const path of QUOTA_PATHS) this.counts.set(path, 0);
    if (hasChats) for (const path of CHAT_PATHS) this.counts.set(path, 0);
    if (hasDurableJobs) for (const path of DURABLE_PATHS) this.counts.set(path, 0);
    if (hasMoves) for (const path of MOVE_PATHS) this.counts.set(path, 0);
    if (hasJobs) for (const path of JOB_PATHS) this.counts.set(path, 0);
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
        return this.#rejected(event.refusal.code);
      default:
        return undefined;
    }
  }

  result(result: QueueResult): void {
    if (!result.ok) {
      if (result.code === 'paused' || result.code === 'topic-full') this.add(result.code);
      if (result.code === 'not-waiting' || result.code === 'subscription-loop')
        this.add(result.code);
      if (result.code === 'dependents-pending' || result.code === 'keyed-backlog')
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

  /** Samples the state of the running nodes every few simulation steps. Call this after each step. */
  sample(cluster: Cluster): void {
    this.#steps += 1;
    if (this.#steps % SAMPLE_EVERY !== 0) return;
    for (const { core } of cluster.running) this.#sampleNode(core);
  }

  /** Records that a node's process is about to exit. */
  exiting(core: Core): void {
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

  #rejected(code: string): void {
    if (code === 'instance') this.add('wiped-node-refused');
    if (code === 'version') this.add('unknown-version-refused');
  }
}
