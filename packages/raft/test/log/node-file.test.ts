// Observes the system calls of real files. The kernel may transfer fewer bytes than requested, which is rare enough that
// these tests force it.
import fs from 'node:fs';
import { describe, expect, it, jest } from '@jest/globals';
import { TempFolder } from '@rrmq/test-support/temp-folder';

const TRANSFER_BYTES_MAX = 4;

const calls: string[] = [];

/** Limits the length of a read or a write, which is its fourth argument. */
const shorten =
  (name: 'read' | 'readSync' | 'write') =>
  (...args: unknown[]): unknown => {
    calls.push(name);
    const length = Math.min(Number(args[3]), TRANSFER_BYTES_MAX);
    return Reflect.apply(fs[name], fs, args.with(3, length));
  };

jest.unstable_mockModule('node:fs', () => ({
  ...fs,
  read: shorten('read'),
  readSync: shorten('readSync'),
  write: shorten('write'),
  fdatasync: (fd: number, callback: fs.NoParamCallback) => {
    calls.push('fdatasync');
    fs.fdatasync(fd, callback);
  },
}));

/** Returns a disk that follows the rules of `platform`, which its module reads while it loads. */
async function loadDisk(platform = process.platform) {
  jest.resetModules();
  calls.length = 0;
  const actual = process.platform;
  Object.defineProperty(process, 'platform', { value: platform });
  try {
    const { NodeDisk } = await import('../../src/log/node-disk.ts');
    return new NodeDisk();
  } finally {
    Object.defineProperty(process, 'platform', { value: actual });
  }
}

describe('a file on the local disk', () => {
  it.each<[string, NodeJS.Platform, string[]]>([
    ['continues a short write', 'linux', ['write', 'write', 'write']],
    ['is synced after an append on macOS', 'darwin', ['write', 'write', 'write', 'fdatasync']],
    ['is synced after an append on Windows', 'win32', ['write', 'write', 'write', 'fdatasync']],
  ])('%s', async (_, platform, expected) => {
    using folder = new TempFolder();
    fs.writeFileSync(folder.file('log'), '--');
    const file = await (await loadDisk(platform)).open(folder.file('log'), 'append');
    await file.write(Buffer.from('0123456789'), 2);
    await file.close();
    expect(calls).toEqual(expected);
    expect(fs.readFileSync(folder.file('log'), 'utf8')).toBe('--0123456789');
  });

  it('continues a short read until the file ends', async () => {
    using folder = new TempFolder();
    fs.writeFileSync(folder.file('log'), '--0123456789');
    const disk = await loadDisk();

    const file = await disk.open(folder.file('log'), 'read');
    const target = Buffer.alloc(12, '.');
    expect(await file.read(target, 2)).toBe(10);
    await file.close();
    expect(target.toString()).toBe('0123456789..');

    const blocking = disk.openNow(folder.file('log'));
    expect(blocking.readNow(target.fill('.'), 2)).toBe(10);
    blocking.closeNow();
    expect(target.toString()).toBe('0123456789..');
  });
});
