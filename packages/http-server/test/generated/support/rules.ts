/** The properties that every scenario must have. Each one is the title of a test. */
export const RULES = {
  exceptions: 'no machine and no handler throws an exception',
  agreement: 'the three machines agree on hashes, results and contents',
  invariants: 'no machine violates its own invariants',
  responses: 'every request gets a well-formed response, and no response is a 500',
  progress: 'background work finishes',
  counters: 'counters equal listings, and account for every message',
  finality: 'a confirmed outcome is final',
  appends: 'a job has exactly the output and the appended signals that were confirmed',
  repetition: 'a request that is repeated with its idempotency key gets the same response',
} as const;

export type Rule = keyof typeof RULES;

/** Records that a scenario has violated a rule. */
export type Report = (rule: Rule, problem: string) => void;
