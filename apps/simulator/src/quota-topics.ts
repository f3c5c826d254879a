/** A topic that owns rates with units, and the topics that share them. */
export const QUOTA_OWNER = 'model';
export const QUOTA_TOPICS = [QUOTA_OWNER, 'summaries', 'labels'] as const;

export const isQuotaTopic = (name: string): boolean => QUOTA_TOPICS.some((each) => each === name);

/** Reads a job's estimate from its body, such as `asker-1 7 tokens=40`, so that no audit relies on the stored cost. */
export function parseEstimate(body: string): number | undefined {
  const [, tokens] = body.split('tokens=');
  return tokens === undefined ? undefined : Number(tokens);
}
