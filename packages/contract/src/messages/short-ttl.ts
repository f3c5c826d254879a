/**
 * Explains why a time to live is too short. The text continues a sentence that starts with the name of the option. The
 * CLI calls this function too, so this file must not import Zod.
 */
export const describeShortTtl = (delayMs: number): string =>
  `must be longer than the delay of ${delayMs} ms, or the job would expire before it is due. A job's own time to live includes its delay`;
