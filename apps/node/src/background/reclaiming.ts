import type { QueueResult, StoreHost } from '@rrmq/queue';
import { type ReclaimEvent, SpaceReclaimer } from '@rrmq/queue/internal';
import { NodeClock, NodeTimers, type RaftNode } from '@rrmq/raft';
import type { Logger } from 'pino';
import type { Settings } from '../settings/settings.ts';

/** The parts of a node's plan that the reclaimer needs. */
interface ReclaimPlan {
  readonly settings: Pick<Settings, 'reclaimAfterMs'>;
  readonly logger: Logger;
}

/** Starts the task that returns the state file's unused space to the file system. */
export function startReclaiming(
  { settings, logger }: ReclaimPlan,
  node: RaftNode<QueueResult>,
  host: StoreHost,
): SpaceReclaimer {
  const reclaimer = new SpaceReclaimer({
    host,
    clock: new NodeClock(),
    timers: new NodeTimers(),
    afterMs: settings.reclaimAfterMs,
    freeBytes: () => node.admin.gauges().freeBytes,
    membership: () => {
      const { id, members } = node.status();
      return { id, ids: members.map((member) => member.id) };
    },
    onEvent: (event) => {
      const { kind, ...fields } = event;
      const level = kind === 'space-reclaimed' ? 'info' : 'warn';
      logger[level]({ event: kind, ...fields }, describe(event));
    },
  });
  reclaimer.start();
  return reclaimer;
}

const mib = (bytes: number): string => `${Math.round(bytes / 2 ** 20)} MiB`;

function describe(event: ReclaimEvent): string {
  switch (event.kind) {
    case 'space-reclaimed':
      return `Reclaimed disk space: the state file shrank from ${mib(event.beforeBytes)} to ${mib(event.afterBytes)} in ${event.tookMs} ms`;
    case 'reclaim-postponed':
      return `Cannot reclaim ${mib(event.unusedBytes)} from the state file, because copying its data needs ${mib(event.neededBytes)} of free disk space and only ${mib(event.freeBytes)} is free. The node still reuses that space. Enlarge the disk or remove more jobs to reclaim it.`;
    case 'reclaim-failed':
      return `Could not reclaim disk space from the state file: ${event.reason}. No data was lost. The node will retry in ${Math.ceil(event.retryMs / 1000)} s.`;
    default:
      return event satisfies never;
  }
}
