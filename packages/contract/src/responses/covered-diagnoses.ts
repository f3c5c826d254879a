const COVERED: readonly string[] = [
  'none',
  'paused',
  'no-consumer',
  'workers-busy',
  'blocked-key',
  'retry-backoff',
];

/** Returns whether a diagnosis would only repeat or contradict the problems that are listed for its topic. */
export const isCoveredByProblems = (cause = 'none'): boolean => COVERED.includes(cause);
