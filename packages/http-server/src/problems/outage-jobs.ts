// Decides which dead letters belong to an outage. Time alone would include the jobs that die every
// day, and an error alone those that died of it months ago. See `docs/internals/problems.md`.
import { CAUSES_BYTES_MAX } from '@rrmq/contract/internal';
import { FAILED_JOBS_MIN, QUIET_MS } from '@rrmq/queue/internal';
import { summarizeCause } from '../reasons/reason-groups.ts';
import type { DeathLog, DeathTally } from './death-log.ts';
import type { Finding, Outage } from './finding.ts';

/** The deaths that a redrive selects. Times are log times. */
export interface OutageJobs {
  readonly since: number;
  /** The patterns of the errors, or `undefined` if they are unknown or too many for a filter. */
  readonly causes: readonly string[] | undefined;
  readonly deaths: readonly DeathTally[];
  /** The number of jobs that died at about that time, and are not selected. */
  readonly leftOut: number;
}

/** Bounds the leading errors of a problem whose error keeps changing. The earliest ones stay. */
const LEADS_MAX = 20;

const countDeaths = (tallies: readonly DeathTally[]): number =>
  tallies.reduce((sum, { count }) => sum + count, 0);

function countByCause(tallies: readonly DeathTally[]): Map<string | undefined, number> {
  const counts = new Map<string | undefined, number>();
  for (const { cause, count } of tallies) counts.set(cause, (counts.get(cause) ?? 0) + count);
  return counts;
}

/** Returns the most common error of some failures with its first time, if several have that error. */
export function findLead(failures: readonly { at: number; reason: string }[]): Outage['leads'] {
  const times = new Map<string, number[]>();
  for (const { at, reason } of failures) {
    const { pattern } = summarizeCause(reason || 'nack');
    times.set(pattern, [...(times.get(pattern) ?? []), at]);
  }
  const common = [...times]
    .filter(([, each]) => each.length >= FAILED_JOBS_MIN)
    .toSorted(([, a], [, b]) => a.length - b.length);
  return new Map(common.slice(-1).map(([cause, each]) => [cause, Math.min(...each)]));
}

/** Returns the tallies of one job name, or else all of them. */
export const listDeaths = (log: DeathLog, name: string | undefined): DeathTally[] =>
  log.tallies.filter(
    (each) => name === undefined || each.name === name || each.cause === undefined,
  );

/** Dates the leading error of a finding by its first death, and adds those of the previous check. */
export function mergeLeads(
  log: DeathLog,
  { fields, unrelatedAt = -Infinity }: Finding,
  outage: Outage,
  previous: Outage | undefined,
): Outage['leads'] {
  const deaths = listDeaths(log, outage.name).filter(({ lastAt }) => lastAt >= outage.startedAt);
  const counts = countByCause(deaths);
  const leads = new Map([...(previous?.leads ?? [])].filter(([, at]) => at > unrelatedAt));
  for (const [cause, failedAt] of outage.leads) {
    const own = deaths.filter((each) => each.cause === cause);
    const firstAt = Math.min(failedAt, ...own.map((each) => each.firstAt));
    const startedAt = Math.max(log.findStreakStart(firstAt), outage.startedAt);
    // This kind outlasts its cause, so a few earlier deaths may be all that kept it listed.
    if (fields.kind === 'jobs-dying')
      for (const other of leads.keys())
        if ((counts.get(other) ?? 0) < countDeaths(own)) leads.delete(other);
    if (leads.has(cause) || leads.size < LEADS_MAX)
      leads.set(cause, Math.min(startedAt, leads.get(cause) ?? startedAt));
  }
  return leads;
}

/** Selects the deaths of an outage before the log time `until`. */
export function selectJobs(log: DeathLog, outage: Outage, until: number = Infinity): OutageJobs {
  const { startedAt, leads, name } = outage;
  const since = leads.size > 0 ? Math.min(...leads.values()) : startedAt;
  const all = listDeaths(log, name).filter(({ firstAt }) => firstAt < until);
  const during = all.filter(({ lastAt }) => lastAt >= since);
  const before = all.filter(({ lastAt }) => lastAt < since && lastAt >= since - QUIET_MS);
  const causes = log.isComplete ? chooseCauses(leads, during, before) : undefined;
  const deaths = during.filter(({ cause = '' }) => causes?.includes(cause) ?? true);
  const nearby = all.filter(({ lastAt }) => lastAt >= Math.min(since, startedAt));
  return { since, causes, deaths, leftOut: countDeaths(nearby) - countDeaths(deaths) };
}

function chooseCauses(
  leads: Outage['leads'],
  during: readonly DeathTally[],
  before: readonly DeathTally[],
): string[] | undefined {
  const counts = countByCause(during);
  if (counts.has(undefined)) return undefined;
  const usual = countByCause(before);
  const counted = [...counts].map(([cause = '', count]) => ({ cause, count }));
  const common = counted.filter(
    ({ cause, count }) =>
      leads.has(cause) || (count >= FAILED_JOBS_MIN && count > 2 * (usual.get(cause) ?? 0)),
  );
  // Rare errors are no exceptions if they make up half of the outage, as when each names a customer.
  const covered = common.reduce((sum, { count }) => sum + count, 0);
  const chosen = 2 * covered > countDeaths(during) ? common : counted;
  const causes = chosen.map(({ cause }) => cause).toSorted();
  const fits =
    Buffer.byteLength(causes.join('\n')) <= CAUSES_BYTES_MAX &&
    causes.every((cause) => cause !== '' && !cause.includes('\n'));
  return fits ? causes : undefined;
}
