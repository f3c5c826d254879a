import type { CallScope } from './call-scope.ts';
import { SOCKETS_MAX } from './connection-pool.ts';

/** Limits the concurrent requests per node behind a proxy. An agent's `maxSockets` ignores tunnels that are still opening. */
export class RequestLimiter {
  /** `maxPendingCalls` bounds the number of waiting requests. */
  readonly #nodes = new Map<string, { active: number; readonly waiting: Set<() => void> }>();

  /** Waits for a free slot, which the caller must release. Returns `false`, without a slot, if the call ends first. */
  async acquire(url: string, scope: CallScope): Promise<boolean> {
    if (scope.end !== undefined) return false;
    const node = this.#nodes.get(url) ?? { active: 0, waiting: new Set() };
    this.#nodes.set(url, node);
    if (node.active < SOCKETS_MAX) {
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
