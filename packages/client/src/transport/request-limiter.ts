import type { CallScope } from './call-scope.ts';
import { REQUESTS_MAX } from './connection-pool.ts';

/** Applies `REQUESTS_MAX` to the requests that got sends. An agent's `maxSockets` would also count long polls. */
export class RequestLimiter {
  /** `maxPendingCalls` bounds the number of waiting requests. */
  readonly #nodes = new Map<string, { active: number; readonly waiting: Set<() => void> }>();

  /** Waits for a free slot, which the caller must release. Returns `false`, without a slot, if the call ends first. */
  async acquire(url: string, scope: CallScope): Promise<boolean> {
    if (scope.end !== undefined) return false;
    const node = this.#nodes.get(url) ?? { active: 0, waiting: new Set() };
    this.#nodes.set(url, node);
    if (node.active < REQUESTS_MAX) {
      node.active++;
      return true;
    }
    return new Promise((resolve) => {
      const admit = (): void => {
        forget();
        resolve(node.waiting.delete(admit));
      };
      const forget = scope.onEnd(() => {
        node.waiting.delete(admit);
        resolve(false);
      });
      node.waiting.add(admit);
    });
  }

  release(url: string): void {
    const node = this.#nodes.get(url);
    if (node === undefined) return;
    const [admitOldest] = node.waiting;
    if (admitOldest !== undefined) admitOldest();
    else if (--node.active === 0) this.#nodes.delete(url);
  }
}
