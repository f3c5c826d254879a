// The one rule that keeps a retry from taking effect twice. The endpoint table says which case applies to a request.
import { headers } from '@rrmq/contract';
import { REPEAT_AGE_MS_MAX, type RepeatRule } from '@rrmq/contract/internal';
import { RrmqError, amended, asSentence } from '../common/error.ts';
import { randomUUID } from '../platform/runtime.ts';
import { performance } from '../platform/timers.ts';
import { type AttemptResult, failed } from './reply.ts';

/** The headers that an attempt adds to its request. */
export type RepeatHeaders = Readonly<Record<string, string>> | undefined;

/** A time on both clocks. The monotonic clock stops while a laptop sleeps, and the wall clock can be set back. */
interface Instant {
  readonly monotonicMs: number;
  readonly wallMs: number;
}

export const readClocks = (): Instant => ({ monotonicMs: performance.now(), wallMs: Date.now() });

/**
 * Follows the attempts of one request that is not safe to repeat. All attempts of a `keyed` request have the same
 * idempotency key. Once one may have taken effect, the later ones state its age, so that the leader can refuse them if
 * it may have forgotten the key. A `never` request ends with such an attempt.
 */
export class RepeatGuard {
  readonly #key: string | undefined;
  readonly #subject: string;
  /** When the first attempt that may have taken effect was sent. */
  #first: Instant | undefined;

  /**
   * `subject` names what the caller should check if the outcome stays unknown. `key` and `first`
   * continue a request that has been sent as part of a batch.
   */
  constructor(rule: Exclude<RepeatRule, 'safe'>, subject: string, key?: string, first?: Instant) {
    this.#key = rule === 'keyed' ? (key ?? randomUUID()) : undefined;
    this.#first = first;
    this.#subject = subject;
  }

  /** Whether the request must not be sent again. */
  get isOver(): boolean {
    const ageMs = this.#measureAge();
    return ageMs !== undefined && (this.#key === undefined || ageMs >= REPEAT_AGE_MS_MAX);
  }

  /** Makes one attempt, unless it is too late. The wait before an attempt can be long if the process was suspended. */
  async attempt<Value>(
    send: (fields: RepeatHeaders) => Promise<AttemptResult<Value>>,
  ): Promise<AttemptResult<Value>> {
    if (this.isOver) {
      const text = 'It is too late to repeat the request safely.';
      return failed(new RrmqError(text, { code: 'timeout', outcome: 'none', retryable: true }));
    }
    const sent = readClocks();
    const tried = await send(this.#buildHeaders());
    if (tried.kind === 'success' || tried.error.outcome === 'unknown') this.#first ??= sent;
    return tried;
  }

  /** Returns the error for a failed request. If the rule has ended the request, the error says what to check. */
  explain(error: unknown): unknown {
    if (!(error instanceof RrmqError) || this.#first === undefined) return error;
    const isForgotten = error.code === 'request-forgotten';
    if (!isForgotten && !this.isOver)
      return error.outcome === 'unknown' ? error : amended(error, error.reason, UNKNOWN);
    const cause = isForgotten
      ? ''
      : ' The client stopped, because a retry could take effect twice.';
    const text = `${asSentence(error.reason)}${cause} Check ${this.#subject} before you repeat the call.`;
    return amended(error, text, UNKNOWN);
  }

  #buildHeaders(): RepeatHeaders {
    if (this.#key === undefined) return undefined;
    const ageMs = this.#measureAge();
    return {
      [headers.idempotencyKey]: this.#key,
      ...(ageMs !== undefined && { [headers.idempotencyAgeMs]: String(ageMs) }),
    };
  }

  #measureAge(): number | undefined {
    if (this.#first === undefined) return undefined;
    const { monotonicMs, wallMs } = this.#first;
    return Math.ceil(Math.max(performance.now() - monotonicMs, Date.now() - wallMs));
  }
}

const UNKNOWN = { outcome: 'unknown' } as const;

/** Names the resource that a request to `path` changes. */
export function describeSubject(path: string, params: Readonly<Record<string, string>>): string {
  const { topic, name, id } = params;
  if (topic !== undefined) return `topic ${JSON.stringify(topic)} and its jobs`;
  if (name !== undefined) return `schedule ${JSON.stringify(name)}`;
  const collection = path.split('/')[2];
  if (collection === 'flows' && id !== undefined) return `flow ${JSON.stringify(id)}`;
  if (collection === 'flows' || collection === 'tokens') return `the list of ${collection}`;
  return collection === 'bulk' ? 'the selected jobs' : 'the state of the cluster';
}
