// Keeps a repeated request from taking effect twice, whether the dashboard or the user repeats it.
import { REPEAT_AGE_MS_MAX, type RepeatRule } from '@rrmq/contract/internal';
import { writeRoutes } from './repeat-rules.computed.ts';

/** Looks up the rule for a write. `path` is relative to `/v1/`. */
export function findRepeatRule(method: string, path: string): RepeatRule {
  const route = writeRoutes.find(
    (each) => each.method === method && new RegExp(each.pattern).test(`/v1/${path}`),
  );
  return route?.rule ?? 'never';
}

/** The monotonic clock can stop while a computer sleeps, and the wall clock can be set back. */
export interface Instant {
  readonly monotonicMs: number;
  readonly wallMs: number;
}

export const readClocks = (): Instant => ({ monotonicMs: performance.now(), wallMs: Date.now() });

/** The attempts of one request. */
export class Attempts {
  readonly #rule: RepeatRule;
  /** `randomUUID` would require HTTPS. */
  readonly #key = crypto.getRandomValues(new Uint32Array(4)).join('-');
  /** When the first attempt that may have taken effect was sent. */
  #firstSent: Instant | undefined;

  constructor(rule: RepeatRule) {
    this.#rule = rule;
  }

  get mayHaveTakenEffect(): boolean {
    return this.#firstSent !== undefined;
  }

  notePossibleEffect(sent: Instant): void {
    this.#firstSent ??= sent;
  }

  /** Returns the headers of an attempt, or `undefined` if that attempt could take effect a second time. */
  headersAt(now: Instant): Record<string, string> | undefined {
    const first = this.#firstSent;
    if (this.#rule === 'safe') return {};
    if (this.#rule === 'never') return first === undefined ? {} : undefined;
    if (first === undefined) return { 'Idempotency-Key': this.#key };
    const ageMs = Math.ceil(
      Math.max(now.monotonicMs - first.monotonicMs, now.wallMs - first.wallMs),
    );
    if (ageMs >= REPEAT_AGE_MS_MAX) return undefined;
    return { 'Idempotency-Key': this.#key, 'Idempotency-Age-Ms': String(ageMs) };
  }
}

/** The submissions of one form. If a submission fails, the next one continues its identical requests. */
export class Submissions {
  /** Dialogs are modal, so the writes that start during a submission belong to it. */
  static #running: Submissions | undefined;
  #earlier = new Map<string, Attempts>();
  #current = new Map<string, Attempts>();

  /** Returns the attempts of the write that `identity` describes. */
  static attemptsOf(identity: string, rule: RepeatRule): Attempts {
    const form = Submissions.#running;
    if (form === undefined) return new Attempts(rule);
    const earlier = form.#earlier.get(identity);
    const attempts = earlier?.mayHaveTakenEffect === true ? earlier : new Attempts(rule);
    form.#earlier.delete(identity);
    form.#current.set(identity, attempts);
    return attempts;
  }

  async run<Result>(submit: () => Promise<Result>): Promise<Result> {
    Submissions.#running = this;
    try {
      return await submit();
    } catch (error) {
      this.#earlier = new Map([...this.#earlier, ...this.#current]);
      throw error;
    } finally {
      this.#current = new Map();
      if (Submissions.#running === this) Submissions.#running = undefined;
    }
  }
}
