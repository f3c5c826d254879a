import type { Group, GroupAdmin, GroupGauges, NodeAddress, NodeId } from '@rrmq/raft';
import type { Logger } from 'pino';

/** The same threshold as in the alert `RRMQDiskSpaceLow`. */
export const DISK_LOW_BYTES = 1e9;

/** A disk is slow once its slow writes add up to this time. A healthy disk has a single slow write now and then. */
export const DISK_SLOW_MS = 4000;

/** A disk hangs if a write has not finished after this time. */
export const DISK_HUNG_MS = 15_000;

const POLL_MS = 5000;

/** What a node says about its disk in `/readyz?verbose`. See `GroupGauges`. */
export type DiskReport = Readonly<
  Record<'freeBytes' | 'syncMsMax' | 'unfinishedSyncMs' | 'slowSyncMs', number>
>;

/** Reads a report from the gauges of this node or from the JSON of another. Missing values look healthy. */
export function toDiskReport(
  given: Partial<Record<keyof DiskReport, unknown>> | GroupGauges,
): DiskReport {
  const read = (value: unknown, fallback = 0): number =>
    typeof value === 'number' ? value : fallback;
  return {
    freeBytes: read(given.freeBytes, Infinity),
    syncMsMax: read(given.syncMsMax),
    unfinishedSyncMs: read(given.unfinishedSyncMs),
    slowSyncMs: read(given.slowSyncMs),
  };
}

interface DisksOptions {
  readonly admin: GroupAdmin;
  readonly group: Pick<Group<unknown>, 'status'>;
  readonly info: { readonly askReadiness?: (address: NodeAddress) => Promise<unknown> };
  readonly log: Logger;
}

/** Logs the faults of this node's disk that cause no event. The leader also asks its peers about their disks. */
export class Disks {
  readonly #node: DisksOptions;
  readonly #timer = setInterval(() => this.#poll(), POLL_MS).unref();
  #peers = new Map<NodeId, DiskReport>();
  #wasLow = false;

  constructor(node: DisksOptions) {
    this.#node = node;
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  ofPeer(id: NodeId): DiskReport {
    return this.#peers.get(id) ?? toDiskReport({});
  }

  #poll(): void {
    const { admin, group, info } = this.#node;
    const gauges = admin.gauges();
    this.#log(toDiskReport(gauges));
    const live = new Set(gauges.peers.filter((peer) => peer.live).map(({ id }) => id));
    this.#peers = new Map([...this.#peers].filter(([id]) => live.has(id)));
    for (const { id, address } of group.status().members)
      if (live.has(id)) void this.#record(id, info.askReadiness?.(address));
  }

  async #record(id: NodeId, response: Promise<unknown> | undefined): Promise<void> {
    const body = await response;
    // A peer that does not respond keeps its last report.
    if (typeof body === 'object' && body !== null)
      this.#peers.set(id, toDiskReport(('disk' in body && body.disk) || {}));
  }

  #log({ freeBytes, unfinishedSyncMs: writeMs }: DiskReport): void {
    const { log } = this.#node;
    if (writeMs >= DISK_SLOW_MS) {
      const text = `Slow disk: a durable write has not finished after ${Math.round(writeMs / 1000)} s`;
      log.warn({ event: 'slow-disk', writeMs, unfinished: true }, text);
    }
    // The margin keeps a disk at the threshold from logging again and again.
    const isLow = freeBytes < DISK_LOW_BYTES * (this.#wasLow ? 1.1 : 1);
    if (isLow && !this.#wasLow) {
      const text = `The disk has only ${Math.floor(freeBytes / 1e6)} MB left. Run "rrmq problems" to see what uses the space.`;
      log.warn({ event: 'disk-low', freeBytes }, text);
    }
    this.#wasLow = isLow;
  }
}
