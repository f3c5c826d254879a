import { existsSync, mkdirSync, mkdtempSync, rmSync, statSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { BackupPlacement } from '../src/backups/backup-placement.ts';
import { EmptyStart } from '../src/backups/empty-start.ts';

describe('an empty start at 100', () => {
  const now = { foundingId: 'own', nowMs: 200 };

  it.each([
    ['an older backup of other data', 'other-1', 50, true],
    ['a backup of other data from the future', 'other-1', 300, true],
    ['the backup of a server that started later', 'other-1', 150, false],
    ['its own backup from before a salvage, with a wrong clock', 'own-1', 50, false],
  ])('beside %s is reported: %s', async (_, history, atMs, isReported) => {
    using folder = new TempFolder();
    const start = new EmptyStart(folder.path);
    await start.record(100);
    await start.examine('here', [{ history, atMs, number: 1 }], now);
    expect(start.report('here') !== undefined).toBe(isReported);
  });

  it('stays reported for that location after a restart, until a restore', async () => {
    using folder = new TempFolder();
    const restart = () => new EmptyStart(folder.path);
    await restart().record(100);
    await restart().examine('here', [{ history: 'other-1', atMs: 50, number: 1 }], now);
    await restart().examine('here', [], now);
    expect(restart().report('here')).toEqual({ atMs: 100, location: 'here' });
    expect(restart().report('elsewhere')).toBeUndefined();
    await restart().forget();
    await restart().examine('here', [{ history: 'other-1', atMs: 50, number: 1 }], now);
    expect(restart().report('here')).toBeUndefined();
  });
});

describe('the name of a backup directory', () => {
  it.each([
    ['"/backups"', true],
    ["'/backups'", true],
    ['~/backups', true],
    ['$HOME/backups', true],
    [' /backups', true],
    ['./~backups', false],
    ['/backups/"a"', false],
  ])('%s has unexpanded shell syntax: %s', (target, isUnexpanded) => {
    using folder = new TempFolder();
    const report = new BackupPlacement(target, folder.path).report();
    expect(report).toMatchObject({ path: resolve(target), isUnexpanded });
  });
});

// A symbolic link to another file system stands for a mount, which would need privileges.
const OTHER_DISK = '/dev/shm';
const hasOtherDisk = existsSync(OTHER_DISK) && statSync(OTHER_DISK).dev !== statSync(tmpdir()).dev;
const isTempOnRoot = statSync(tmpdir()).dev === statSync('/').dev;

class Disks {
  readonly folder = new TempFolder();
  readonly other = mkdtempSync(join(OTHER_DISK, 'rrmq-test-'));
  readonly mountPoint = this.folder.file('mnt');
  data = this.folder.path;

  mount(): void {
    rmSync(this.mountPoint, { recursive: true, force: true });
    symlinkSync(this.other, this.mountPoint);
  }

  unmount(): void {
    rmSync(this.mountPoint);
  }

  /** Starts a server again, and returns the file system that its directory has joined. */
  async check(name = 'backups') {
    const placement = new BackupPlacement(join(this.mountPoint, name), this.data);
    await placement.check();
    return placement.report()?.joined;
  }

  [Symbol.dispose](): void {
    this.folder[Symbol.dispose]();
    rmSync(this.other, { recursive: true });
  }
}

(hasOtherDisk ? describe : describe.skip)('the disk of a backup directory', () => {
  it('is missed for as long as it is unmounted, even if the directory has vanished', async () => {
    using disks = new Disks();
    disks.mount();
    expect(await disks.check()).toBeUndefined();
    disks.unmount();
    expect(await disks.check()).toBe('data');
    mkdirSync(join(disks.mountPoint, 'backups'), { recursive: true });
    expect(await disks.check()).toBe('data');
    disks.mount();
    expect(await disks.check()).toBeUndefined();
  });

  it('may be the data disk, until the directory has had its own', async () => {
    using disks = new Disks();
    expect([await disks.check(), await disks.check()]).toEqual([undefined, undefined]);
    disks.mount();
    expect(await disks.check()).toBeUndefined();
    disks.unmount();
    expect(await disks.check()).toBe('data');
    expect([await disks.check('new'), await disks.check('new')]).toEqual([undefined, undefined]);
  });
});

(hasOtherDisk && isTempOnRoot ? describe : describe.skip)(
  'a backup disk that also has the data',
  () => {
    it('is missed if the directory falls back to the root disk', async () => {
      using disks = new Disks();
      disks.data = disks.other;
      disks.mount();
      expect(await disks.check()).toBeUndefined();
      disks.unmount();
      expect(await disks.check()).toBe('root');
    });

    it.each(['first', 'second'])('is found again after the %s start lacked it', async (start) => {
      using disks = new Disks();
      disks.data = disks.other;
      if (start === 'second') {
        disks.mount();
        await disks.check();
        disks.unmount();
      }
      await disks.check();
      disks.mount();
      expect([await disks.check(), await disks.check()]).toEqual([undefined, undefined]);
      disks.unmount();
      expect([await disks.check(), await disks.check()]).toEqual(['root', 'root']);
    });
  },
);
