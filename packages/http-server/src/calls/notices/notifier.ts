import type { V1ReplyOf } from '@rrmq/contract';
import type { ServingNode } from '../../node/serving-node.ts';
import { type Change, Incidents } from './incidents.ts';
import { buildNotice, buildTestNotice } from './notice.ts';
import type { Check } from '../diagnosis/problem-history.ts';

/** How long a change waits for others, so that problems with one cause share a notice. */
const GROUP_MS = 5000;

/** The delay before a retry doubles within these bounds. */
const RETRY_MS_MIN = 5000;
const RETRY_MS_MAX = 300_000;

/** How long a change is retried, which also bounds the memory of the unsent changes. */
const GIVE_UP_MS = 3_600_000;

/**
 * Posts a notice as JSON, once and within a few seconds. Resolves to a sentence that explains a
 * failure, or to `undefined` on success. Never rejects.
 */
export type PostNotice = (notice: object, signal: AbortSignal) => Promise<string | undefined>;

/**
 * Sends notices about problems, one request at a time. The checks for problems drive it, so it has
 * no timer, and nothing waits for the webhook.
 */
export class Notifier {
  readonly #node: ServingNode;
  readonly #post: PostNotice | undefined;
  readonly #stopped = new AbortController();
  /** The latest unsent change of each problem, with the log time at which it became due. */
  readonly #unsent = new Map<string, { readonly change: Change; readonly dueAt: number }>();
  #incidents = new Incidents();
  #term = 0;
  #sendAt = 0;
  #retryMs = RETRY_MS_MIN;
  #isSending = false;

  constructor(node: ServingNode, post: PostNotice | undefined) {
    this.#node = node;
    this.#post = post;
  }

  stop(): void {
    this.#stopped.abort();
  }

  observe(check: Check): void {
    if (this.#post === undefined) return;
    const { term, now } = check;
    if (term !== this.#term) {
      // A problem that is missing after a change of leader may not be over.
      this.#incidents = new Incidents();
      this.#unsent.clear();
      this.#term = term;
    }
    this.#dropExpired(now);
    if (this.#unsent.size === 0) {
      this.#sendAt = now + GROUP_MS;
      this.#retryMs = RETRY_MS_MIN;
    }
    for (const change of this.#incidents.observe(check))
      this.#unsent.set(change.id, { change, dueAt: now });
    if (now >= this.#sendAt && !this.#isSending) void this.#send(this.#post, check);
  }

  async sendTest(): Promise<V1ReplyOf<'sendTestNotice'>> {
    const node = this.#node.group.status().id;
    const error =
      this.#post === undefined
        ? 'The node was started without --alert-url or RRMQ_ALERT_URL.'
        : await this.#post(buildTestNotice(this.#node), this.#stopped.signal);
    return error === undefined ? { node, delivered: true } : { node, delivered: false, error };
  }

  async #send(post: PostNotice, { now, problems }: Check): Promise<void> {
    const { log } = this.#node;
    const { signal } = this.#stopped;
    const changes = [...this.#unsent.values()].map(({ change }) => change);
    this.#isSending = true;
    const error = await post(buildNotice(this.#node, changes, problems.length), signal);
    this.#isSending = false;
    if (signal.aborted) return;
    if (error !== undefined) {
      log.warn({ event: 'notice-failed' }, `Could not send a notice to the alert URL. ${error}`);
      this.#sendAt = now + this.#retryMs;
      this.#retryMs = Math.min(2 * this.#retryMs, RETRY_MS_MAX);
      return;
    }
    log.info({ event: 'notice-sent', problems: changes.length }, 'Sent a notice to the alert URL');
    for (const change of changes) {
      // The problem may have changed again during the request.
      if (this.#unsent.get(change.id)?.change === change) this.#unsent.delete(change.id);
    }
  }

  #dropExpired(now: number): void {
    const expired = [...this.#unsent].filter(([, { dueAt }]) => now - dueAt >= GIVE_UP_MS);
    if (expired.length === 0) return;
    for (const [id] of expired) this.#unsent.delete(id);
    this.#node.log.error(
      { event: 'notice-dropped', problems: expired.length },
      'Gave up on a notice after an hour. Check the alert URL with "rrmq cluster test-notice"',
    );
  }
}
