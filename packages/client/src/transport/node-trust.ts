/**
 * Two installations can give their members the same names, so an address that a node advertises may
 * lead to another cluster. Only the founding ID tells them apart. The URLs that the user has given
 * are always trusted, and say which founding is current.
 */
import { headers } from '@rrmq/contract';
import { RrmqError } from '../common/error.ts';
import type { AttemptResult, RawReply, V1Success } from './reply.ts';

const FOUNDING = headers.founding.toLowerCase();

/** The value of the header on a node that has no founding ID. */
const NONE = 'none';

/** Maximum number of nodes to remember. No cluster has this many. */
const NODES_MAX = 256;

/** Requests a node's view of its cluster, without retries. */
type AskView = (
  url: string,
  isAnonymous: boolean,
) => Promise<AttemptResult<V1Success<'getCluster'>>>;

interface Report {
  readonly founding: string;
  /** Whether the node sends the header. A node of an earlier release must be asked. */
  readonly hasHeader: boolean;
}

export class NodeTrust {
  readonly #configured: readonly string[];
  readonly #reports = new Map<string, Report>();
  /** The founding that a configured node has reported last. */
  #current: string | undefined;

  constructor(configured: readonly string[]) {
    this.#configured = configured;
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
  observe({ url, headers: fields }: RawReply, isProbe: boolean): void {
    const founding = fields[FOUNDING];
    if (typeof founding === 'string') return this.#note(url, { founding, hasHeader: true });
    const earlier = isProbe ? this.#reports.get(url) : undefined;
    if (earlier !== undefined) this.#reports.set(url, { ...earlier, hasHeader: false });
  }

  /** Rejects unless the node at `url` is trusted. That node must just have answered a probe. */
  async verify(url: string, askView: AskView): Promise<void> {
    if (this.isConfigured(url)) {
      // A restore may have replaced the cluster.
      if (this.#current !== undefined) await this.#refresh(url, askView).catch(() => undefined);
      return;
    }
    await this.#refresh(url, askView);
    if (this.has(url)) return;
    const text = `${url} does not lead to the same cluster as ${this.#configured.join(', ')}.`;
    const details = { code: 'unreachable', outcome: 'none', retryable: true, url } as const;
    const error = new RrmqError(text, details);
    const comparisons = this.#configured.map(async (each) => {
      await this.#refresh(each, askView);
      if (!this.has(url)) throw error;
    });
    await Promise.any(comparisons).catch(() => Promise.reject(error));
  }

  /** Asks a node that sends no header for its founding. It gets the token only if it needs one. */
  async #refresh(url: string, askView: AskView): Promise<void> {
    if (this.#reports.get(url)?.hasHeader === true) return;
    const isAnonymous = !this.isConfigured(url);
    let asked = await askView(url, isAnonymous);
    if (isAnonymous && asked.kind === 'failure' && asked.error.code === 'unauthorized')
      asked = await askView(url, false);
    if (asked.kind === 'failure' && (asked.error.retryable || asked.error.status === undefined))
      throw asked.error;
    const founding = asked.kind === 'success' ? asked.value.body.foundingId : undefined;
    this.#note(url, { founding: founding ?? NONE, hasHeader: false });
  }

  #note(url: string, report: Report): void {
    // The value is sent back in a header, so it must not need escaping.
    if (!/^\w{1,64}$/.test(report.founding)) return void this.#reports.delete(url);
    this.#reports.delete(url);
    this.#reports.set(url, report);
    const [oldest = url] = this.#reports.keys();
    if (this.#reports.size > NODES_MAX) this.#reports.delete(oldest);
    // A node that rejoins with an empty disk has no founding yet.
    const isNews = report.founding !== NONE || this.#current === undefined;
    if (isNews && this.isConfigured(url)) this.#current = report.founding;
  }
}
