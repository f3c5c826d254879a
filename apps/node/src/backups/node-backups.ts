import type { BackupReport, HttpServer, NodeInfo } from '@rrmq/http-server';
import type { QueueResult, QueueView } from '@rrmq/queue';
import type { RaftNode } from '@rrmq/raft';
import { AutomaticBackups } from './automatic-backups.ts';
import { EmptyStart } from './empty-start.ts';
import { requireValidLocations } from './locations.ts';
import {
  type RestorePlan,
  finishRestore,
  hasData,
  isSingle,
  planRestore,
} from './pending-restore.ts';

interface StartedNode {
  readonly node: RaftNode<QueueResult>;
  readonly queue: QueueView;
  readonly http: HttpServer;
}

/** Orders a node's work with backups: any pending restore comes before the automatic backups. */
export class NodeBackups {
  readonly #plan: RestorePlan;
  #pending: string | undefined;
  #restoreFrom: NodeInfo['restoreFrom'];
  #emptyStart: EmptyStart | undefined;
  #automatic: AutomaticBackups | undefined;

  constructor(plan: RestorePlan) {
    this.#plan = plan;
  }

  get isRestoring(): boolean {
    return this.#pending !== undefined;
  }

  get restoreFrom(): NodeInfo['restoreFrom'] {
    return this.#restoreFrom;
  }

  /**
   * Checks the settings, and records a pending restore or an empty start. It must finish before the
   * log is created.
   */
  async prepare(): Promise<void> {
    const { directory, settings, create, isDisposable } = this.#plan;
    await requireValidLocations(this.#plan);
    this.#pending = await planRestore(this.#plan);
    if (settings.restoreFrom !== undefined)
      this.#restoreFrom = this.isRestoring ? 'used' : 'ignored';
    if (isDisposable === true) return;
    this.#emptyStart = new EmptyStart(directory);
    if (hasData(directory)) return;
    if (isSingle(create) && !this.isRestoring) await this.#emptyStart.record(Date.now());
    else await this.#emptyStart.forget();
  }

  async noteRestored(): Promise<void> {
    await this.#emptyStart?.forget();
  }

  /** Resolves once the node may serve clients. */
  async start(started: StartedNode): Promise<void> {
    const options = { ...this.#plan, ...started, emptyStart: this.#emptyStart };
    const backup = this.#pending;
    if (backup !== undefined) {
      const restore = (): Promise<void> => finishRestore({ ...options, backup });
      await (options.whileRestoring?.(restore) ?? restore());
      this.#pending = undefined;
    }
    const target = options.settings.backupTo;
    if (target !== undefined) this.#automatic = new AutomaticBackups({ ...options, target });
  }

  report(): BackupReport | undefined {
    return this.#automatic?.report();
  }

  async stop(): Promise<void> {
    await this.#automatic?.stop();
  }
}
