/**
 * Two installations can give their members the same names, so an address that a node advertises may
 * lead to another cluster. Only the founding ID tells them apart. The URLs that the user has given
 * are always trusted, and say which founding is current.
 *
 * A cluster gets its founding ID at its first election. The client must learn that ID while a given
 * URL still responds, because it could not verify the other members afterward.
 */
import { type ClusterView, headers } from '@rrmq/contract';
import { RrmqError } from '../common/error.ts';
import { delay } from '../platform/delay.ts';
import type { AttemptResult, RawReply, V1Success } from './reply.ts';

const FOUNDING = headers.founding.toLowerCase();

/** The value of the header on a node that has no founding ID. */
const NONE = 'none';

/** Maximum number of nodes to remember. No cluster has this many. */
const NODES_MAX = 256;

/**
 * The pause between requests to a node that waits for its founding. It grows slowly, so that it
 * stays near a twentieth of the time waited. The maximum keeps a stuck cluster's load negligible.
 */
const PAUSE = { firstMs: 100, growth: 1.05, maxMs: 10_000 } as const;

/** Requests a node's view of its cluster, without retries. */
type AskView = (url: string) => Promise<AttemptResult<V1Success<'getCluster'>>>;

interface Report {
  readonly founding: string;
  /** Whether the node's header arrives. Behind a gateway that removes it, the report can be out of date. */
  readonly hasHeader: boolean;
  /** Whether the node may still get a founding. A cluster that predates founding IDs never does. */
  readonly isPending: boolean;
}

export class NodeTrust {
  readonly #configured: readonly string[];
  readonly #reports = new Map<string, Report>();
  /** The founding that a configured node has reported last. */
  #current: string | undefined;
  /** The configured nodes for which `onPending` is running. */
  readonly #awaited = new Set<string>();
  readonly #onPending: (url: string) => Promise<void>;

  /** `onPending` is called when a configured node has no founding yet. It must not reject. */
  constructor(configured: readonly string[], onPending: (url: string) => Promise<void>) {
    this.#configured = configured;
    this.#onPending = onPending;
  }

  isConfigured(url: string): boolean {
    return this.#configured.includes(url);
  }

  /** Returns whether the client may send requests to `url`. */
  has(url: string): boolean {
    if (this.isConfigured(url)) return true;
    return this.#current !== undefined && this.#reports.get(url)?.founding === this.#current;
  }

  /** Returns the founding that requests must demand, because an address can change hands. */
  findExpected(url: string): string | undefined {
    const isLearned = !this.isConfigured(url) && this.has(url);
    return isLearned && this.#current !== NONE ? this.#current : undefined;
  }

  /** Reads the founding from a response. */
  observe({ url, status, headers: fields }: RawReply, isProbe: boolean): void {
    const founding = fields[FOUNDING];
    // A cluster that serves requests has had its first election.
    const isPending = founding === NONE && (isProbe || status !== 200);
    if (typeof founding === 'string') this.#note(url, { founding, hasHeader: true, isPending });
    // Every node sends the header with its status, so the address now leads to something else.
    else if (isProbe && status === 200 && !this.isConfigured(url)) this.#reports.delete(url);
  }

  /** Reads the founding from a node's view of its cluster. */
  observeView(url: string, { foundingId, ready }: Pick<ClusterView, 'foundingId' | 'ready'>): void {
    this.#note(url, {
      founding: foundingId ?? NONE,
      hasHeader: this.#reports.get(url)?.hasHeader === true,
      isPending: foundingId === undefined && !ready,
    });
  }

  /**
   * Asks a configured node until its founding is known. Most responses do not carry the ID, and
   * an idle consumer gets none. A lost request does not end the wait, because no probe may follow.
   */
  async awaitFounding(url: string, askView: AskView, signal: AbortSignal): Promise<void> {
    let pauseMs: number = PAUSE.firstMs;
    while (this.#isPending(url)) {
      await delay(pauseMs, { signal, ref: false });
      if (signal.aborted) return;
      try {
        await this.#ask(url, askView);
      } catch (error) {
        if (!(error instanceof RrmqError) || !error.retryable) return;
      }
      pauseMs = Math.min(pauseMs * PAUSE.growth, PAUSE.maxMs);
    }
  }

  /** Rejects unless the node at `url` is trusted. That node must just have answered a probe. */
  async verify(url: string, askView: AskView): Promise<void> {
    if (this.has(url)) return;
    const text = `${url} does not lead to the same cluster as ${this.#configured.join(', ')}.`;
    const details = { code: 'unreachable', outcome: 'none', retryable: true, url } as const;
    const error = new RrmqError(text, details);
    const comparisons = this.#configured.map(async (each) => {
      const isCurrent = this.#reports.get(each)?.hasHeader === true && !this.#isPending(each);
      if (!isCurrent) await this.#ask(each, askView);
      if (!this.has(url)) throw error;
    });
    await Promise.any(comparisons).catch(() => Promise.reject(error));
  }

  #isPending(url: string): boolean {
    return this.#reports.get(url)?.isPending === true;
  }

  /** Asks a configured node for its founding. */
  async #ask(url: string, askView: AskView): Promise<void> {
    const asked = await askView(url);
    if (asked.kind === 'failure' && (asked.error.retryable || asked.error.status === undefined))
      throw asked.error;
    if (asked.kind === 'success') this.observeView(url, asked.value.body);
    else this.#note(url, { founding: NONE, hasHeader: false, isPending: false });
  }

  #note(url: string, report: Report): void {
    // The value is sent back in a header, so it must not need escaping.
    if (!/^\w{1,64}$/.test(report.founding)) return void this.#reports.delete(url);
    this.#reports.delete(url);
    this.#reports.set(url, report);
    const [oldest = url] = this.#reports.keys();
    if (this.#reports.size > NODES_MAX) this.#reports.delete(oldest);
    if (!this.isConfigured(url)) return;
    // A node that rejoins with an empty disk has no founding yet.
    if (report.founding !== NONE || this.#current === undefined) this.#current = report.founding;
    if (!report.isPending || this.#awaited.has(url)) return;
    this.#awaited.add(url);
    void this.#onPending(url).finally(() => this.#awaited.delete(url));
  }
}
