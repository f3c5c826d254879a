/** The protocol that keeps a receive request open. See `docs/decisions/0050-held-receives.md`. */
export const HOLD = {
  /** The value of the `Connection` header that asks the node to hold a request. */
  option: 'rrmq-hold',
  /** The header of an interim response that has the JSON results of the request's settlements. */
  settledHeader: 'rrmq-settled',
  /** The header of an interim response that the client must answer with an empty line. */
  pingHeader: 'rrmq-ping',
  /** The longest time between two interim responses. */
  intervalMs: 1000,
} as const;
