// A missing sync has no effect until the power fails, so these tests observe the calls themselves.
import fs, { mkdirSync, readFileSync, readdirSync } from 'node:fs';
import { join, relative } from 'node:path';
import { Readable } from 'node:stream';
import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { formatBackupName } from '@rrmq/backups';
import { NodeDisk, nodeId } from '@rrmq/raft';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { pino } from 'pino';
import { BackupDirectory } from '../src/backups/backup-directory.ts';
import { BackupSchedule } from '../src/backups/backup-schedule.ts';
import { FileProcess } from '../src/backups/file-process.ts';
import { type RestorePlan, finishRestore, planRestore } from '../src/backups/pending-restore.ts';
import { standardError } from '../src/process/output.ts';
import { resolveSettings } from '../src/settings/settings.ts';

const MIB = 2 ** 20;
const logger = pino({ level: 'silent' });

const FIRST = formatBackupName({ atMs: 1000, history: 'a-1', number: 1 });
const SECOND = formatBackupName({ atMs: 2000, history: 'a-1', number: 2 });

const RECORDED_CALLS = new Set(['writeFile', 'fsync', 'rename', 'rm']);

/** A real backup directory that keeps one backup, and records the calls that change it. */
class RecordedSite {
  readonly #folder = new TempFolder();
  readonly #files = new FileProcess();
  readonly #location: BackupDirectory;
  readonly #path = this.#folder.file('backups');
  readonly calls: string[] = [];
  /** The error code with which a recorded call fails. */
  readonly failures = new Map<string, string>();

  constructor() {
    const data = { directory: this.#folder.file('data'), reserveBytes: 0 };
    mkdirSync(data.directory);
    this.#location = new BackupDirectory(this.#path, this.#files, data);
    const call = this.#files.call.bind(this.#files);
    const openPaths = new Map<unknown, string>();
    this.#files.call = async (name, ...args) => {
      const [target] = args;
      const path = openPaths.get(target) ?? String(target);
      if (RECORDED_CALLS.has(name)) this.#record(name, path);
      const result = await call(name, ...args);
      if (name === 'open') openPaths.set(result, path);
      return result;
    };
  }

  get names(): string[] {
    return readdirSync(this.#path).toSorted();
  }

  /** Saves a backup with chunks of these sizes. `calls` then describes only this backup. */
  async saveAt(atMs: number, chunkSizes = [10]): Promise<void> {
    this.calls.length = 0;
    const settings = {
      history: 'a-1',
      intervalMs: 1000,
      keep: 1,
      keepDays: 0,
      known: undefined,
      logger,
    };
    const schedule = new BackupSchedule({ ...settings, now: () => atMs });
    const chunks = chunkSizes.map((bytes) => Buffer.alloc(bytes));
    await schedule.saveIfDue(this.#location, Readable.from(chunks));
  }

  #record(name: string, path: string): void {
    const call = `${name} ${relative(this.#path, path) || 'directory'}`;
    this.calls.push(call);
    const code = this.failures.get(call);
    if (code !== undefined) throw Object.assign(new Error(code), { code, errno: -1 });
  }

  [Symbol.dispose](): void {
    this.#files[Symbol.dispose]();
    this.#folder[Symbol.dispose]();
  }
}

describe('an automatic backup', () => {
  it('is synced, renamed and synced into its directory before an old one is deleted', async () => {
    using site = new RecordedSite();
    await site.saveAt(1000);
    await site.saveAt(2000, [10, 10]);
    expect(site.calls).toEqual([
      `writeFile ${SECOND}.partial`,
      `writeFile ${SECOND}.partial`,
      `fsync ${SECOND}.partial`,
      `rename ${SECOND}.partial`,
      'fsync directory',
      `rm ${FIRST}`,
    ]);
    expect(site.names).toEqual([SECOND]);
  });

  it('is also synced after every 4 MiB', async () => {
    using site = new RecordedSite();
    await site.saveAt(1000, [3 * MIB, MIB, 3 * MIB, MIB, 1]);
    expect(site.calls.map((call) => call.split(' ')[0]).join(' ')).toBe(
      'writeFile writeFile fsync writeFile writeFile fsync writeFile fsync rename fsync',
    );
  });

  it.each([
    ['its file', `fsync ${SECOND}.partial`, [FIRST]],
    ['its directory', 'fsync directory', [FIRST, SECOND]],
  ])('fails, and the old one stays, if the sync of %s fails', async (_, call, names) => {
    using site = new RecordedSite();
    await site.saveAt(1000);
    site.failures.set(call, 'EIO');
    await expect(site.saveAt(2000)).rejects.toThrow(/^Cannot use the backup directory .*: EIO/);
    expect(site.names).toEqual(names);
  });

  it.each(['EINVAL', 'EISDIR', 'ENOTSUP', 'EPERM'])(
    'succeeds on a file system that refuses to sync a directory with %s',
    async (code) => {
      using site = new RecordedSite();
      site.failures.set('fsync directory', code);
      await site.saveAt(1000);
      expect(site.calls.at(-1)).toBe('fsync directory');
      expect(site.names).toEqual([FIRST]);
    },
  );
});

/** Records each sync of a file or of `directory`, with the names that the directory has then. */
function recordSyncs(directory: string): string[] {
  const events: string[] = [];
  const record = (subject: string): void =>
    void events.push(`sync ${subject} [${readdirSync(directory).join()}]`);
  const { fsyncSync } = fs;
  jest.spyOn(fs, 'fsyncSync').mockImplementation((fd) => {
    fsyncSync(fd);
    record('file');
  });
  const disk = new NodeDisk();
  const syncDirectory = disk.syncDirectory.bind(disk);
  jest.spyOn(NodeDisk.prototype, 'syncDirectory').mockImplementation(async (path) => {
    await syncDirectory(path);
    if (path === directory) record('directory');
  });
  return events;
}

function createPlan(directory: string, restoreFrom: string): RestorePlan {
  const sources = { flags: {}, environment: {}, file: {}, filePath: 'c.json', isTerminal: false };
  const member = { id: nodeId(1), address: { ip: '127.0.0.1', port: 7001, internalPort: 8001 } };
  return {
    directory,
    settings: { ...resolveSettings(sources), restoreFrom },
    create: { nodeId: member.id, clusterId: 'c', members: [member], storedWins: false },
    logger,
  };
}

describe('the record of a pending restore', () => {
  const SYNCED_RECORD = [
    'sync file [pending-restore.json.tmp]',
    'sync directory [pending-restore.json]',
  ];

  afterEach(() => void jest.restoreAllMocks());

  it('is durable before the node creates its log', async () => {
    using folder = new TempFolder();
    const [directory, backup] = [folder.file('data'), folder.file('a.backup')];
    const events = recordSyncs(directory);
    await planRestore(createPlan(directory, backup));
    expect(events).toEqual(SYNCED_RECORD);
    const record = readFileSync(join(directory, 'pending-restore.json'), 'utf8');
    expect(JSON.parse(record)).toEqual({ backup });
  });

  it('is durable during the restore, and durably removed before clients are served', async () => {
    using folder = new TempFolder();
    const [directory, backup] = [folder.file('data'), folder.file('a.backup')];
    const events = recordSyncs(directory);
    jest.spyOn(standardError, 'write').mockReturnValue();
    const restoreBackup = async () => {
      events.push(`restore [${readdirSync(directory).join()}]`);
      return { topics: 0, messages: 0 };
    };
    await finishRestore({ ...createPlan(directory, backup), backup, http: { restoreBackup } });
    expect(events).toEqual([
      ...SYNCED_RECORD,
      'restore [pending-restore.json]',
      'sync directory []',
    ]);
  });
});
