import type { V1ReplyOf } from '@rrmq/contract';
import type { ServingNode } from '../node/serving-node.ts';
import type { Check } from '../problems/problems.ts';
import { type Change, Incidents } from './incidents.ts';
import { buildNotice, buildTestNotice } from './notice.ts';

/** How long a change waits for others, so that problems with one cause share a notice. */
const GROUP_MS = 5000;

/** The delay before a retry doubles within these bounds. */
const RETRY_MS_MIN = 5000;
const RETRY_MS_MAX = 300_000;

/** How long a change is retried, which also bounds the memory of the unsent changes. */
const GIVE_UP_MS = 3_600_000;

const DAILY_REMINDER = 'This is the daily reminder of open problems.';
const CATCH_UP = 'Earlier notices could not be delivered. This one covers the open problems.';

interface NoticeFailure {
  /** A sentence that explains the failure. */
  readonly error: string;
  /** How long the webhook has asked the sender to wait. */
  readonly retryAfterMs?: number | undefined;
}

/** Posts a notice as JSON, once and within a few seconds. Resolves to `undefined` on success. Never rejects. */
export type PostNotice = (
  notice: object,
  signal: AbortSignal,
) => Promise<NoticeFailure | undefined>;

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
  /** The log time at which the webhook's latest `Retry-After` ends. Not even a new problem is sent earlier. */
  #allowedAt = 0;
  #retryMs = RETRY_MS_MIN;
  #isSending = false;
  /** Whether the webhook has missed a notice that is no longer retried. */
  #hasMissed = false;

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
      this.#hasMissed = false;
      this.#term = term;
    }
    if (term === 0) {
      // Only a leader retries, so a follower would never learn of a repair.
      this.#node.webhook.failure = undefined;
      return;
    }
    this.#dropExpired(now);
    // A notice about the webhook could arrive only when it is no longer true.
    const problems = check.problems.filter(({ fields }) => fields.kind !== 'webhook-failing');
    const changes = this.#incidents.observe({ ...check, problems });
    if (this.#unsent.size === 0 && changes.length > 0) this.#sendAt = now + GROUP_MS;
    for (const change of changes) this.#unsent.set(change.id, { change, dueAt: now });
    if (now < Math.max(this.#sendAt, this.#allowedAt) || this.#isSending) return;
    const reminder = this.#findReminder(now);
    if (this.#unsent.size > 0 || reminder !== undefined)
      void this.#send(this.#post, { term, now, problems }, reminder);
  }

  async sendTest(): Promise<V1ReplyOf<'sendTestNotice'>> {
    const { group, queue, webhook } = this.#node;
    const node = group.status().id;
    if (this.#post === undefined) {
      const error = 'The node was started without --alert-url or RRMQ_ALERT_URL.';
      return { node, delivered: false, error };
    }
    const error = await this.#deliver(this.#post, buildTestNotice(this.#node));
    const now = group.logTime() ?? queue.time;
    webhook.record(error, now);
    // The user has seen this failure, so the next attempt is not urgent.
    if (error !== undefined && this.#unsent.size === 0) this.#sendAt = now + RETRY_MS_MAX;
    return error === undefined ? { node, delivered: true } : { node, delivered: false, error };
  }

  /** Returns the first sentence of a notice that repeats the open problems, if one is due. */
  #findReminder(now: number): string | undefined {
    if (this.#hasMissed) return CATCH_UP;
    if (this.#incidents.needsReminder(now)) return DAILY_REMINDER;
    // Only a delivery shows that a webhook works again.
    const needsProof = this.#node.webhook.failure !== undefined && this.#unsent.size === 0;
    return needsProof ? CATCH_UP : undefined;
  }

  async #send(post: PostNotice, check: Check, reminder: string | undefined): Promise<void> {
    const { term, now, problems } = check;
    const { log, webhook } = this.#node;
    const { signal } = this.#stopped;
    const open = reminder === undefined ? [] : this.#incidents.listOpen();
    const changes = [
      ...Array.from(this.#unsent.values(), ({ change }) => change),
      ...open.filter(({ id }) => !this.#unsent.has(id)),
    ];
    this.#isSending = true;
    const error = await this.#deliver(
      post,
      buildNotice(this.#node, changes, problems.length, reminder),
    );
    this.#isSending = false;
    if (signal.aborted || term !== this.#term) return;
    webhook.record(error, now);
    if (error !== undefined) {
      log.warn({ event: 'notice-failed' }, `Could not send a notice to the alert URL. ${error}`);
      this.#sendAt = now + this.#retryMs;
      this.#retryMs = Math.min(2 * this.#retryMs, RETRY_MS_MAX);
      return;
    }
    log.info({ event: 'notice-sent', problems: changes.length }, 'Sent a notice to the alert URL');
    this.#retryMs = RETRY_MS_MIN;
    if (reminder !== undefined) {
      this.#hasMissed = false;
      this.#incidents.noteReminder(now);
    }
    for (const change of changes) {
      // The problem may have changed again during the request.
      if (this.#unsent.get(change.id)?.change === change) this.#unsent.delete(change.id);
    }
  }

  /** Resolves to the explanation of a failure. */
  async #deliver(post: PostNotice, notice: object): Promise<string | undefined> {
    const { group, queue } = this.#node;
    const { error, retryAfterMs = 0 } = (await post(notice, this.#stopped.signal)) ?? {};
    // The limit keeps a wrong header from silencing the notices for days.
    const waitMs = Math.min(retryAfterMs, GIVE_UP_MS);
    this.#allowedAt = waitMs === 0 ? 0 : (group.logTime() ?? queue.time) + waitMs;
    return error;
  }

  #dropExpired(now: number): void {
    // After a suspension of the machine, a change can be old without ever having been sent.
    if (this.#node.webhook.failure === undefined) return;
    const expired = [...this.#unsent].filter(([, { dueAt }]) => now - dueAt >= GIVE_UP_MS);
    if (expired.length === 0) return;
    for (const [id] of expired) this.#unsent.delete(id);
    this.#hasMissed = true;
    this.#node.log.error(
      { event: 'notice-dropped', problems: expired.length },
      'Gave up on a notice after an hour. Check the alert URL with "rrmq cluster test-notice"',
    );
  }
}
