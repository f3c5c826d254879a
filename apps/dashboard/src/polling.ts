// Polling for page data. Hidden tabs do not poll, and idle tabs poll less often.
import { useState } from 'preact/hooks';
import { Store, useStore, useAsyncEffect } from './store.ts';

const LIVE_POLL_MS = 1000;
const ACTIVE_POLL_MS = 2000;
const IDLE_POLL_MS = 14_000;
const IDLE_AFTER_MS = 60_000;

export const isVisible = new Store(!document.hidden);
document.addEventListener('visibilitychange', () => isVisible.set(!document.hidden));

let lastInputMs = -Infinity;
for (const kind of ['pointermove', 'pointerdown', 'keydown']) {
  addEventListener(kind, () => (lastInputMs = performance.now()), { passive: true });
}

/** Incremented whenever the user changes something, which makes the page reload its data. */
export const changes = new Store(0);
export const noteChange = (): void => changes.set(changes.value + 1);

export function pause(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', end);
      resolve();
    };
    const timer = setTimeout(end, ms);
    signal?.addEventListener('abort', end);
  });
}

export interface Polled<Value> {
  /** The most recently loaded value. It is kept when later polls fail. */
  readonly value?: Value | undefined;
  readonly error?: unknown;
}

/**
 * Calls `load` periodically while the tab is visible. Each page should use this hook only once. `isLive` returns whether
 * a value shows running work, which users watch without touching the page, so polling does not slow down.
 */
export function usePoll<Value>(
  load: (signal: AbortSignal) => Promise<Value>,
  inputs: unknown[],
  isLive?: (value: Value) => boolean,
): Polled<Value> {
  const [polled, setPolled] = useState<Polled<Value>>({});
  const [visible, changed] = [useStore(isVisible), useStore(changes)];
  useAsyncEffect(
    async (signal) => {
      if (!visible) return;
      while (!signal.aborted) {
        const next = await load(signal).then(
          (value): Polled<Value> => ({ value, error: undefined }),
          (error: unknown): Polled<Value> => ({ error }),
        );
        if (signal.aborted) return;
        setPolled((before) => ({ ...before, ...next }));
        if (next.value !== undefined && isLive?.(next.value) === true) {
          await pause(LIVE_POLL_MS, signal);
          continue;
        }
        await pauseBetweenPolls(ACTIVE_POLL_MS, IDLE_POLL_MS, signal);
      }
    },
    [visible, changed, ...inputs],
  );
  return polled;
}

/** Waits for `activeMs`, and then up to `idleMs` in all for as long as the user is idle. */
export async function pauseBetweenPolls(
  activeMs: number,
  idleMs: number,
  signal: AbortSignal,
): Promise<void> {
  await pause(activeMs, signal);
  for (let ms = activeMs; ms < idleMs && isIdle(signal); ms += ACTIVE_POLL_MS) {
    await pause(ACTIVE_POLL_MS, signal);
  }
}

const isIdle = ({ aborted }: AbortSignal): boolean =>
  !aborted && performance.now() - lastInputMs > IDLE_AFTER_MS;
