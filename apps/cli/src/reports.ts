import type { WatchedMember } from '@rrmq/client';
import type { Session } from './session.ts';

export type MemberReport = NonNullable<WatchedMember['report']>;

/** A node gives a silent member up after 1.5 s, and says so with its next sample. */
const REPORTS_MS = 3000;

/**
 * What members told a node that can be reached, by their ids: for callers outside the members' network. Empty when no node
 * can say. A report of an earlier term is left out: its member may have stood still since.
 */
export async function reportsByNode({ client, call }: Session): Promise<Map<number, MemberReport>> {
  const members = await client.cluster.reports({ ...call, timeoutMs: REPORTS_MS }).catch(() => []);
  const reports = members.flatMap(({ report }) => report ?? []);
  const term = Math.max(...reports.map((report) => report.term));
  return new Map(reports.filter((each) => each.term === term).map((each) => [each.node, each]));
}

/** Whether a member's URL has one of the protocols of `--url`: a token meant for https must not go by http. */
export function mayAsk({ urls }: Session, url: string): boolean {
  const isTls = (each: string): boolean => /^\s*https:/i.test(each);
  return URL.canParse(url) && urls.split(',').some((each) => isTls(each) === isTls(url));
}
