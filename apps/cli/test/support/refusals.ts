import { until } from '@rrmq/test-support/until';
import type { RunResult } from './shell.ts';

/**
 * Runs a command that retries an error until its short timeout. On a busy machine, the timeout can cut off an attempt,
 * and the command then rightly reports the missing response instead of that error. Such a run is repeated.
 */
export const runUntilRefused = (run: () => Promise<RunResult>): Promise<RunResult> =>
  until('the command gives up between two attempts', async () => {
    const ran = await run();
    return /\[timeout\]|No response from/.test(ran.err) ? undefined : ran;
  });
