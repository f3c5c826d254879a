import type { QueueView } from '@rrmq/queue';
import { isTokenDue } from './renewal.ts';

const DAY_MS = 86_400_000;

/** Remembers in memory when this node last accepted or refused each token that has an expiry. */
export class TokenUses {
  readonly #queue: Pick<QueueView, 'tokens'>;
  readonly #usedAtMs = new Map<string, number>();

  constructor(queue: Pick<QueueView, 'tokens'>) {
    this.#queue = queue;
  }

  note(id: string): void {
    this.#usedAtMs.set(id, Date.now());
  }

  /**
   * Returns the tokens that are due for renewal and were used within the last day, and forgets
   * older uses. The leader reads this without a token, so it has each `order` instead of an ID.
   */
  report(): { usedTokens?: number[] } {
    const nowMs = Date.now();
    const usedTokens: number[] = [];
    for (const [id, usedAtMs] of this.#usedAtMs) {
      const token = this.#queue.tokens.find(id);
      if (token === undefined || nowMs - usedAtMs > DAY_MS) this.#usedAtMs.delete(id);
      else if (isTokenDue('warning', token, nowMs)) usedTokens.push(token.order);
    }
    return usedTokens.length === 0 ? {} : { usedTokens };
  }
}
