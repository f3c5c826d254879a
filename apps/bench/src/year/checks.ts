// Judges the observations of a simulated year. The application's ledger judges the jobs.
import { formatCell } from '../figures.ts';

export const BUDGET_MIB = 256;

/**
 * A server shrinks its state file once half of it and 16 MiB are unused. The other factor of two
 * allows for metadata and partly filled pages.
 */
export const getStoreLimitMib = (liveMib: number): number => 16 + 4 * liveMib;

/** The log keeps 256 MiB of recent writes. The rest allows for whole segments and reserved space. */
const LOG_MIB_MAX = 512;

export interface Notice {
  readonly text: string;
  readonly problems: readonly { readonly kind: string; readonly status: 'firing' | 'resolved' }[];
}

/** Memory is the day's peak, and the other sizes are from the end of the day. */
export interface Day {
  readonly day: number;
  readonly memoryMib: number;
  readonly liveMib: number;
  readonly storeMib: number;
  readonly logMib: number;
  readonly notices: readonly Notice[];
}

export interface PlannedIncident {
  readonly title: string;
  readonly firstDay: number;
  readonly lastDay: number;
  /** The problem that must be reported, followed by those that may accompany it. */
  readonly kinds: readonly [string, ...string[]];
  /** Those of `kinds` that must be reported too, but whose end sends no notice, because it is a restart. */
  readonly endedByRestart?: readonly string[];
}

export const isDuring = ({ firstDay, lastDay }: PlannedIncident, day: number): boolean =>
  day >= firstDay && day <= lastDay;

/** Returns a sentence for each limit that the day exceeded, and for each unexpected notice. */
export function checkDay(observed: Day, incidents: readonly PlannedIncident[]): string[] {
  const { day, memoryMib, liveMib, storeMib, logMib, notices } = observed;
  const checkSize = (what: string, mib: number, mibMax: number): string[] => {
    if (mib <= mibMax) return [];
    if (Number.isNaN(mib)) return [`${what} could not be measured.`];
    return [`${what} took ${formatCell(mib)} MiB, but the limit is ${formatCell(mibMax)} MiB.`];
  };
  const planned = new Set(incidents.flatMap((each) => (isDuring(each, day) ? each.kinds : [])));
  const isPlanned = ({ problems }: Notice): boolean =>
    problems.length > 0 && problems.every(({ kind }) => planned.has(kind));
  return [
    ...checkSize('Private memory', memoryMib, BUDGET_MIB),
    ...checkSize('The state file', storeMib, getStoreLimitMib(liveMib)),
    ...checkSize('The log', logMib, LOG_MIB_MAX),
    ...notices.flatMap((each) => (isPlanned(each) ? [] : `A notice was not planned: ${each.text}`)),
  ].map((failure) => `Day ${day}: ${failure}`);
}

export function listNotices(incident: PlannedIncident, days: readonly Day[]): Notice[] {
  return days
    .flatMap(({ day, notices }) => (isDuring(incident, day) ? notices : []))
    .filter(({ problems }) => problems.some(({ kind }) => incident.kinds.includes(kind)));
}

/** Returns a sentence if the start of the incident was not reported, and one if its end was not. */
export function checkIncident(incident: PlannedIncident, days: readonly Day[]): string[] {
  const [kind] = incident.kinds;
  const notices = listNotices(incident, days);
  return [
    ...checkReported(notices, kind, 'firing'),
    ...checkReported(notices, kind, 'resolved'),
    ...(incident.endedByRestart ?? []).flatMap((each) => checkReported(notices, each, 'firing')),
  ].map((failure) => `${incident.title}: ${failure}`);
}

/**
 * Judges a server that has lost its data and has not been restored yet. `statusCodes` has its
 * responses to callers without a token, by path.
 */
export function checkEmptyServer(
  statusCodes: Readonly<Record<string, number>>,
  notices: readonly Notice[],
): string[] {
  const served = Object.entries(statusCodes)
    .filter(([, code]) => code !== 401)
    .map(([path, code]) => `A request for ${path} without a token got status ${code}.`);
  return [...served, ...checkReported(notices, 'started-empty', 'firing')].map(
    (failure) => `Before the restore: ${failure}`,
  );
}

function checkReported(notices: readonly Notice[], kind: string, status: string): string[] {
  const isReported = notices
    .flatMap(({ problems }) => problems)
    .some((each) => each.kind === kind && each.status === status);
  return isReported ? [] : [`No notice reported "${kind}" as ${status}.`];
}
