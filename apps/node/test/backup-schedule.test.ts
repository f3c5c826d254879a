import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { describe, expect, it } from '@jest/globals';
import { formatBackupName, parseBackupName } from '@rrmq/backups';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { pino } from 'pino';
import { BackupDirectory } from '../src/backups/backup-directory.ts';
import { BackupSchedule } from '../src/backups/backup-schedule.ts';
import { FileProcess } from '../src/backups/file-process.ts';

const HOUR_MS = 3_600_000;
const logger = pino({ level: 'silent' });

/** A real directory, to which a newly started server saves at any hour of a made-up clock. */
class Site {
  readonly folder = new TempFolder();
  readonly path = this.folder.file('backups');
  readonly files = new FileProcess();
  readonly data = { directory: this.folder.file('data'), reserveBytes: 0 };
  keepDays = 0;
  readonly location = new BackupDirectory(this.path, this.files, this.data);

  constructor() {
    mkdirSync(this.data.directory);
  }

  get names(): string[] {
    return readdirSync(this.path).toSorted();
  }

  hours(history = 'a-1'): number[] {
    return this.names
      .map(parseBackupName)
      .flatMap((backup) => (backup?.history === history ? [backup.atMs / HOUR_MS] : []));
  }

  async startAt(hour: number, history = 'a-1', content = Readable.from([Buffer.from('jobs')])) {
    const settings = { intervalMs: HOUR_MS, keep: 3, keepDays: this.keepDays, logger };
    const now = () => hour * HOUR_MS;
    const schedule = new BackupSchedule({ ...settings, history, now, known: undefined });
    const waitMs = await schedule
      .saveIfDue(this.location, content)
      .catch((error: unknown) => schedule.noteFailure(error));
    return { waitMs, ...schedule.report() };
  }

  [Symbol.dispose](): void {
    this.files[Symbol.dispose]();
    this.folder[Symbol.dispose]();
  }
}

function* failMidway() {
  yield Buffer.from('half');
  throw new Error('The store is damaged.');
}

describe('the backup schedule', () => {
  it.each([
    ['frequent restarts', [0, 0.25, 0.5, 1, 1.25, 1.75, 2], [0, 1, 2]],
    ['more backups than it keeps', [0, 1, 2, 3, 4], [2, 3, 4]],
    ['a long outage', [0, 100, 100.5], [0, 100]],
    ['a clock that was ahead', [5, 6, 7, 1, 1.5, 2, 3], [1, 2, 3]],
    ['a clock that was behind', [10, 11, 12, 0, 0.5, 13], [0, 11, 12, 13]],
  ])('handles %s', async (_, starts, hours) => {
    using site = new Site();
    for (const hour of starts) await site.startAt(hour);
    expect(site.hours()).toEqual(hours);
    expect(site.names).toHaveLength(hours.length);
  });

  const everySixHours = (from: number, to: number) =>
    Array.from({ length: (to - from) / 6 + 1 }, (_, index) => from + 6 * index);

  it.each([
    ['steady operation', everySixHours(0, 114), [48, 72, 96, 102, 108, 114]],
    ['the start of a day', everySixHours(0, 96), [48, 72, 84, 90, 96]],
    ['an outage of a month', [...everySixHours(0, 66), 792], [24, 48, 60, 66, 792]],
    ['a clock that was a year ahead', [0, 24, 8760, 30, 31, 32], [0, 24, 30, 31, 32, 8760]],
  ])('keeps the first backups of two earlier days through %s', async (_, starts, hours) => {
    using site = new Site();
    site.keepDays = 2;
    for (const hour of starts) await site.startAt(hour);
    expect(site.hours()).toEqual(hours);
  });

  it('keeps the newest and the daily backups after their numbers have restarted', async () => {
    using site = new Site();
    site.keepDays = 2;
    mkdirSync(site.path);
    const numbersByHour = { 0: 11, 24: 12, 48: 13, 72: 1, 96: 2, 100: 3, 101: 4, 102: 5 };
    for (const [hour, number] of Object.entries(numbersByHour)) {
      const name = formatBackupName({ atMs: Number(hour) * HOUR_MS, history: 'a-1', number });
      writeFileSync(join(site.path, name), '');
    }
    await site.startAt(103);
    expect(site.hours()).toEqual([24, 48, 72, 96, 101, 102, 103]);
  });

  it('waits for the rest of the interval after a restart', async () => {
    using site = new Site();
    await site.startAt(1);
    expect(await site.startAt(1.75)).toMatchObject({ waitMs: HOUR_MS / 4, savedAtMs: HOUR_MS });
    expect(statSync(join(site.path, ...site.names)).mode & 0o777).toBe(0o600);
  });

  it('deletes only the automatic backups of its own history', async () => {
    using site = new Site();
    await site.startAt(0);
    writeFileSync(join(site.path, 'rrmq-1.backup'), '');
    for (const history of ['b-1', 'a-2']) {
      for (const hour of [0.5, 1.5, 2.5, 3.5]) await site.startAt(hour, history);
      expect(site.hours(history)).toEqual([1.5, 2.5, 3.5]);
    }
    expect(site.hours()).toEqual([0]);
    expect(site.names).toContain('rrmq-1.backup');
  });

  it('changes no file if a backup fails or would crowd out jobs', async () => {
    using site = new Site();
    for (const hour of [0, 1, 2]) await site.startAt(hour);
    const { names } = site;
    expect(await site.startAt(3, 'a-1', Readable.from(failMidway()))).toMatchObject({
      failure: 'The store is damaged.',
      savedAtMs: 2 * HOUR_MS,
    });
    function* fillDisk() {
      site.data.reserveBytes = 2 ** 60;
      yield Buffer.alloc(2 ** 22);
    }
    const { failure } = await site.startAt(3, 'a-1', Readable.from(fillDisk()));
    expect(failure).toContain('which the node keeps for jobs');
    expect(site.names).toEqual(names);
  });

  it("removes interrupted backups, but not another server's current one", async () => {
    using site = new Site();
    await site.startAt(200);
    const partials = (
      [
        [200, 'b-1'],
        [200, 'a-1'],
        [0, 'b-1'],
      ] as const
    ).map(
      ([hour, history]) =>
        `${formatBackupName({ atMs: hour * HOUR_MS, history, number: 2 })}.partial`,
    );
    for (const name of partials) writeFileSync(join(site.path, name), '');
    await site.startAt(200.5);
    expect(site.names.filter((name) => name.endsWith('.partial'))).toEqual([partials[0]]);
  });

  it('keeps an unfinished file that is not an automatic backup', async () => {
    using site = new Site();
    await site.startAt(0);
    writeFileSync(join(site.path, 'rrmq-1.backup.partial'), '');
    await site.startAt(1);
    expect(site.names).toContain('rrmq-1.backup.partial');
  });

  it('deletes the older of two backups that two leaders gave the same number', async () => {
    using site = new Site();
    mkdirSync(site.path);
    for (const hour of [0, 1]) {
      const name = formatBackupName({ atMs: hour * HOUR_MS, history: 'a-1', number: 1 });
      writeFileSync(join(site.path, name), '');
    }
    for (const hour of [2, 3]) await site.startAt(hour);
    expect(site.hours()).toEqual([1, 2, 3]);
  });

  it('reports an old backup that it cannot delete, and counts the new one', async () => {
    using site = new Site();
    const name = formatBackupName({ atMs: 0, history: 'a-1', number: 1 });
    mkdirSync(join(site.path, name), { recursive: true });
    for (const hour of [1, 2]) await site.startAt(hour);
    expect(await site.startAt(3)).toMatchObject({
      savedAtMs: 3 * HOUR_MS,
      failure: undefined,
      deletionFailure: expect.stringContaining(name),
    });
  });
});

describe('a backup directory', () => {
  it.each([
    ['data', true],
    ['data/..new/deep', true],
    ['link/new', true],
    ['data-backups', false],
    ['.', false],
  ])('at %s is inside the data directory: %s', async (path, isInside) => {
    using site = new Site();
    symlinkSync('data', site.folder.file('link'));
    const directory = new BackupDirectory(site.folder.file(path), site.files, site.data);
    expect(await directory.isInsideDataDirectory()).toBe(isInside);
  });

  it('refuses a backup once a link has moved it into the data directory', async () => {
    using site = new Site();
    symlinkSync('data', site.path);
    expect((await site.startAt(0)).failure).toContain('is inside the data directory');
    expect(site.names).toEqual([]);
  });

  it('is not taken for empty if it cannot be listed', async () => {
    using site = new Site();
    writeFileSync(site.path, '');
    await expect(site.location.list('')).rejects.toThrow('ENOTDIR');
  });

  it('is written after an upgrade has removed Node.js, or else advises a restart', async () => {
    using folder = new TempFolder();
    const { execPath, platform } = process;
    const pretend = (name: string, value: string) =>
      Object.defineProperty(process, name, { value });
    using _ = {
      [Symbol.dispose]: () => [pretend('execPath', execPath), pretend('platform', platform)],
    };
    pretend('execPath', folder.file('removed'));
    using first = new FileProcess();
    const names = await first.call('readdir', folder.path).catch(() => undefined);
    expect(names).toEqual(platform === 'linux' ? [] : undefined);
    pretend('platform', 'darwin');
    using files = new FileProcess();
    await expect(files.call('readdir', folder.path)).rejects.toThrow('Restart the server');
  });

  it('is given up if a call to it blocks', async () => {
    using folder = new TempFolder();
    using files = new FileProcess(500);
    execFileSync('mkfifo', [folder.file('pipe')]);
    await expect(files.call('open', folder.file('pipe'), 'w')).rejects.toThrow('did not respond');
  });
});
