/** What a node knows about its own files. Anyone can read it, so it quotes no stored data. */
export interface DataReport {
  /** When the last complete check without a finding ended, in Unix milliseconds. */
  readonly checkedAtMs?: number | undefined;
  /** The part of the data that is damaged. */
  readonly damaged?: 'log' | 'store' | undefined;
  /** What the node does about the damage, and what the operator should do. */
  readonly advice?: string | undefined;
}

/** Parses the damage in a peer's report. */
export function toDataReport(report: unknown): DataReport {
  const { damaged, advice } = (report ?? {}) as Record<string, unknown>;
  if (damaged !== 'log' && damaged !== 'store') return {};
  return { damaged, advice: typeof advice === 'string' ? advice : undefined };
}

export function describeDamage(
  id: number,
  { damaged, advice = "See the node's log." }: DataReport = {},
): { summary: string; advice: string } | undefined {
  return damaged && { summary: `The ${damaged} of node ${id} is damaged.`, advice };
}
