import { jest } from '@jest/globals';
import { delay } from '../../src/platform/delay.ts';
import { CallScope } from '../../src/transport/call-scope.ts';

/**
 * Makes the deadline of each SDK call pass during its `count`th backoff, until the result is disposed of.
 *
 * Use this instead of a short timeout to test the error of a call that gives up. On a busy machine, a real deadline can
 * cut off an attempt, and the call then reports a timeout instead of the error that it was retrying.
 */
export function timeOutInBackoff(count = 3): Disposable {
  const backoffs = new WeakMap<CallScope, number>();
  function sleep(this: CallScope, ms: number): Promise<void> {
    const slept = delay(ms, { signal: this.signal });
    backoffs.set(this, (backoffs.get(this) ?? 0) + 1);
    if (backoffs.get(this) === count) this.endIfLate(Infinity);
    return slept;
  }
  return jest.spyOn(CallScope.prototype, 'sleep').mockImplementation(sleep);
}
