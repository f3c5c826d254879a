/** Number of simulation steps between yields to the event loop, which let a test runner's timeout fire. */
const STEPS_PER_YIELD = 4_096;

/**
 * Returns a function that waits until all pending promise callbacks have run. It must be called from a promise
 * callback, because only then does `nextTick` run after the other promise callbacks.
 */
export function newDrain(): () => Promise<void> {
  let steps = 0;
  return () =>
    new Promise((resolve) => {
      if (steps % STEPS_PER_YIELD === 0) setImmediate(resolve);
      else process.nextTick(resolve);
      steps += 1;
    });
}
