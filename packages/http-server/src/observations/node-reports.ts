import type { Group, GroupAdmin, NodeAddress, NodeId } from '@rrmq/raft';
import type { Logger } from 'pino';
import { RESTORE_SETTINGS, type RestoreSetting } from './backup-reports.ts';
import {
  type CertificateReport,
  ExpiryLog,
  findExpiry,
  toCertificateReports,
} from './certificates.ts';
import { type DataReport, toDataReport } from './data-reports.ts';
import { DiskLog, type DiskReport, toDiskReport } from './disks.ts';

const POLL_MS = 5000;

/** What a node says about itself in `/readyz?verbose`. */
interface NodeReport extends DiskReport {
  readonly certificates: readonly CertificateReport[];
  readonly hasInvalidSecret: boolean;
  readonly data: DataReport;
  /** See `TokenUses.report`. */
  readonly usedTokens?: readonly unknown[];
  readonly restoreFrom?: RestoreSetting | undefined;
}

interface NodeReportsOptions {
  readonly admin: GroupAdmin;
  readonly group: Pick<Group<unknown>, 'status'>;
  readonly info: {
    readonly askReadiness?: (address: NodeAddress) => Promise<unknown>;
    readonly certificates?: () => readonly CertificateReport[];
    readonly hasInvalidSecret?: () => boolean;
    readonly data?: () => DataReport;
    readonly lowDiskBytes?: () => number;
    readonly restoreFrom?: RestoreSetting | undefined;
  };
  readonly guard: { readonly uses: { report(): Pick<NodeReport, 'usedTokens'> } };
  readonly log: Logger;
}

/** Watches this node's disk, data and certificates. The leader also asks its peers about theirs. */
export class NodeReports {
  readonly #node: NodeReportsOptions;
  readonly #timer = setInterval(() => this.#poll(), POLL_MS).unref();
  readonly #diskLog: DiskLog;
  readonly #expiryLog: ExpiryLog;
  #peers = new Map<NodeId, NodeReport>();

  constructor(node: NodeReportsOptions) {
    this.#node = node;
    this.#diskLog = new DiskLog(node.log);
    this.#expiryLog = new ExpiryLog(node.log);
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  ofOwnDisk(): DiskReport {
    const { admin, info } = this.#node;
    return toDiskReport({ ...admin.gauges(), lowBytes: info.lowDiskBytes?.() });
  }

  ofSelf(): NodeReport {
    const { info, guard } = this.#node;
    return {
      ...this.ofOwnDisk(),
      certificates: info.certificates?.() ?? [],
      hasInvalidSecret: info.hasInvalidSecret?.() === true,
      data: info.data?.() ?? {},
      ...guard.uses.report(),
      restoreFrom: info.restoreFrom,
    };
  }

  ofPeer(id: NodeId): NodeReport {
    return this.#peers.get(id) ?? parseReport({});
  }

  #poll(): void {
    const { admin, group, info } = this.#node;
    const { id: self, members } = group.status();
    const own = this.ofSelf();
    const nowMs = Date.now();
    this.#diskLog.observe(own);
    this.#expiryLog.observe(findExpiry(self, own.certificates, nowMs), nowMs);
    const { peers } = admin.gauges();
    const live = new Set(peers.filter((peer) => peer.live).map(({ id }) => id));
    this.#peers = new Map([...this.#peers].filter(([id]) => live.has(id)));
    for (const { id, address } of members)
      if (live.has(id)) void this.#record(id, info.askReadiness?.(address));
  }

  async #record(id: NodeId, response: Promise<unknown> | undefined): Promise<void> {
    const body = await response;
    // A peer that does not respond, or whose certificate has expired, keeps its last report.
    if (typeof body === 'object' && body !== null) this.#peers.set(id, parseReport(body));
  }
}

const parseReport = (body: object): NodeReport => ({
  ...toDiskReport(('disk' in body && body.disk) || {}),
  certificates: toCertificateReports('certificates' in body && body.certificates),
  hasInvalidSecret: 'hasInvalidSecret' in body && body.hasInvalidSecret === true,
  data: toDataReport('data' in body && body.data),
  usedTokens: 'usedTokens' in body && Array.isArray(body.usedTokens) ? body.usedTokens : [],
  restoreFrom: RESTORE_SETTINGS.find((each) => 'restoreFrom' in body && body.restoreFrom === each),
});
