/** Polling interval. A poll may query every node, so it must not be frequent enough to slow them down. */
const LOOK_MS = 25;

/**
 * Default timeout. It is generous for overloaded machines, but fails with a clearer message than the test runner's
 * timeout.
 */
export const PATIENCE_MS = 60_000;

/**
 * Polls `look` and resolves to its first result that is neither `undefined` nor `false`. Rejects after `withinMs` with an
 * error that includes `what`. A function can describe the state at the time of the failure.
 */
export async function until<T>(
  what: string | (() => string),
  look: () => T | false | undefined | Promise<T | false | undefined>,
  withinMs = PATIENCE_MS,
): Promise<T> {
  const giveUpAtMs = performance.now() + withinMs;
  for (;;) {
    const found = await look();
    if (found !== undefined && found !== false) return found;
    if (performance.now() > giveUpAtMs)
      throw new Error(`not within ${withinMs} ms: ${typeof what === 'string' ? what : what()}`);
    await new Promise((resolve) => {
      setTimeout(resolve, LOOK_MS);
    });
  }
}
