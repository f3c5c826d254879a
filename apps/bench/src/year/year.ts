// Runs a small server through a year of work and incidents, to find what only age reveals.
import { writeFileSync } from 'node:fs';
import { MIB } from '../figures.ts';
import { flag, type OptionsOf } from '../flags.ts';
import { measureData } from '../machine/disk.ts';
import type { Run } from '../run.ts';
import { poll, stopwatch } from '../waiting.ts';
import { Application, WAITS_MS } from './application.ts';
import { drawChart } from './chart.ts';
import {
  checkDay,
  checkEmptyServer,
  checkIncident,
  type Day,
  getStoreLimitMib,
  isDuring,
  listNotices,
  type PlannedIncident,
} from './checks.ts';
import { AgingServer } from './server.ts';
import { DAY_MS, HOUR_MS, MINUTE_MS } from './skipping-clock.ts';

const YEAR_DAYS = 365;
/** A token with a shorter life causes no notice. */
const TOKEN_DAYS_MIN = 7;
/** A repair takes longer than the five minutes for which a death counts as recent. */
const REPAIR_MS = 10 * MINUTE_MS;
/** Shrinking the state file takes real time, which no skip can replace. */
const SHRINK_WAIT = { timeoutMs: MINUTE_MS, everyMs: 200 };
const TABLE_ROWS = 12;
/** The lists of topics in the `/v1` API and in the root API. */
const TOPIC_LISTS = ['/v1/topics', '/topic'];

export const YEAR_FLAGS = {
  days: flag
    .count('Number of days. A shorter run has the same incidents', YEAR_DAYS, 2 * TOKEN_DAYS_MIN)
    .or(YEAR_DAYS),
  jobs: flag.count('Number of orders per day', 100_000, 100).or(500),
  backlog: flag.count('Number of jobs in the large backlog', 10_000_000).or(100_000),
  chart: flag.path('Write a chart to this SVG file, if the run passes'),
};
type YearOptions = OptionsOf<typeof YEAR_FLAGS>;

/** `begin` runs before the work of the first day, and `end` after the work of the last day. */
interface Incident extends PlannedIncident {
  readonly begin?: () => unknown;
  readonly end: () => unknown;
}

export async function runYear(run: Run, options: YearOptions): Promise<void> {
  const elapsedMs = stopwatch();
  const server = await AgingServer.start(run);
  const application = new Application(server, options.jobs);
  // The token is renewed in its last hour.
  await application.install(countTokenDays(options) * DAY_MS + HOUR_MS);
  const incidents = planIncidents(run, server, application, options);

  const days: Day[] = [];
  for (let day = 1; day <= options.days; day++) {
    run.progress(`Day ${day} of ${options.days}`);
    const observed = await passDay(server, application, incidents, day);
    days.push(observed);
    for (const failure of checkDay(observed, incidents)) run.fail(failure);
  }
  await server.skip(Math.max(...WAITS_MS));
  await application.settle();
  await application.stop();

  run.table(await application.audit(options.days));
  printDays(run, days, incidents);
  run.table([
    {
      minutes: elapsedMs() / 60_000,
      'healthy days': days.filter(({ day }) => !incidents.some((each) => isDuring(each, day)))
        .length,
      backups: server.listEvents('backup-saved').length,
      'data checks': server.listEvents('data-checked').length,
    },
  ]);
  const unreported = incidents.flatMap((incident) => checkIncident(incident, days));
  for (const failure of [...unreported, ...application.ledger.examples]) run.fail(failure);
  if (run.failures.length > 0) return;
  run.print('All checks passed.');
  if (options.chart !== undefined) writeFileSync(options.chart, drawChart(days, incidents));
}

/** Converts days of a whole year to days of this run. */
const scale = (yearDays: number, { days }: YearOptions): number =>
  Math.ceil((yearDays * days) / YEAR_DAYS);

const countTokenDays = (options: YearOptions): number =>
  Math.max(TOKEN_DAYS_MIN, scale(90, options));

function planIncidents(
  run: Run,
  server: AgingServer,
  application: Application,
  options: YearOptions,
): Incident[] {
  const during = (from: number, length: number) => ({
    firstDay: scale(from, options),
    lastDay: scale(from, options) + scale(length, options),
  });
  const tokenDays = countTokenDays(options);
  return [
    {
      title: 'Bad deploy',
      kinds: ['jobs-dying', 'jobs-failing'],
      ...during(30, 0),
      begin: () => (application.hasBug = true),
      end: () => (application.hasBug = false),
    },
    {
      title: 'Expiring token',
      kinds: ['token-expiring'],
      // The warning covers the last tenth of the token's life.
      firstDay: Math.floor(0.9 * tokenDays) + 1,
      lastDay: tokenDays + 1,
      end: () => application.renewToken(),
    },
    {
      title: 'Large backlog',
      kinds: ['no-worker', 'backlog-growing'],
      ...during(150, 2),
      async begin() {
        application.hasImportWorker = false;
        await application.deploy();
        await application.publishImports(options.backlog);
      },
      end: () => (application.hasImportWorker = true),
    },
    {
      title: 'Backup outage',
      kinds: ['backup-failing'],
      ...during(230, 7),
      begin: server.backups.disconnect,
      end: server.backups.reconnect,
    },
    {
      title: 'Lost disk',
      kinds: ['restore-unfinished', 'started-empty', 'restore-from-set'],
      endedByRestart: ['started-empty', 'restore-from-set'],
      ...during(330, 0),
      begin: () => loseDiskAndRestore(run, server, application),
      async end() {
        await server.admin.backup.resume();
        await application.settle();
        await application.stop();
        await server.restartWithoutRestoreFlag();
      },
    },
  ];
}

/** The server first comes back empty, as it does if a supervisor restarts it on a new disk. */
async function loseDiskAndRestore(
  run: Run,
  server: AgingServer,
  application: Application,
): Promise<void> {
  await application.publishDailyJobs();
  await application.drain();
  await application.stop();
  const backup = await server.loseDisk();
  application.allowLossSince(backup.atMs);
  const statusCodes: Record<string, number> = {};
  for (const path of TOPIC_LISTS) statusCodes[path] = await server.requestWithoutToken(path);
  await application.settle();
  for (const failure of checkEmptyServer(statusCodes, server.peekNotices())) run.fail(failure);
  await server.restore(backup);
}

/** A day begins with one long skip, after which a backup and the delayed jobs are due. */
async function passDay(
  server: AgingServer,
  application: Application,
  incidents: readonly Incident[],
  day: number,
): Promise<Day> {
  const morningMs = server.startMs + (day - 1) * DAY_MS;
  await server.skip(Math.max(0, morningMs - server.now()));
  await application.drain();
  for (const { firstDay, begin } of incidents) if (day === firstDay) await begin?.();
  await application.work();

  const ending = incidents.filter(({ lastDay }) => day === lastDay);
  if (ending.length > 0) {
    await server.skip(REPAIR_MS);
    for (const { end } of ending) await end();
    await application.work();
    // Some recoveries are announced only after half an hour.
    await server.skip(HOUR_MS);
    await application.settle();
  }
  const liveMib = await application.measureLiveMib();
  const hasShrunk = (): boolean =>
    measureData(server.dataDirectory).storeAllocatedBytes / MIB <= getStoreLimitMib(liveMib);
  // `checkDay` reports a file that stays too large.
  if (ending.length > 0) await poll('a smaller file', hasShrunk, SHRINK_WAIT).catch(() => false);
  const { logBytes, storeAllocatedBytes } = measureData(server.dataDirectory);
  const sizes = { liveMib, storeMib: storeAllocatedBytes / MIB, logMib: logBytes / MIB };
  return { day, ...sizes, ...server.takeObservations() };
}

function printDays(run: Run, days: readonly Day[], incidents: readonly Incident[]): void {
  const length = Math.ceil(days.length / TABLE_ROWS);
  const periods = days.flatMap((_, at) => (at % length === 0 ? [days.slice(at, at + length)] : []));
  run.table(
    periods.map((period) => ({
      'peak until day': period.at(-1)?.day,
      'private MiB': Math.max(...period.map(({ memoryMib }) => memoryMib)),
      'live data MiB': Math.max(...period.map(({ liveMib }) => liveMib)),
      'state file MiB': Math.max(...period.map(({ storeMib }) => storeMib)),
      'log MiB': Math.max(...period.map(({ logMib }) => logMib)),
    })),
  );
  run.table(
    incidents.map((incident) => ({
      incident: incident.title,
      'first day': incident.firstDay,
      'last day': incident.lastDay,
      problems: [incident.kinds[0], ...(incident.endedByRestart ?? [])].join(', '),
      notices: listNotices(incident, days).length,
    })),
  );
}
