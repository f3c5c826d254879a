import { readdirSync, writeFileSync } from 'node:fs';
import { Readable } from 'node:stream';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { formatBackupName, openS3Folder } from '@rrmq/backups';
import { describeStores } from '@rrmq/test-support/describe-stores';
import { S3Server } from '@rrmq/test-support/s3-server';
import { S3_STORES } from '@rrmq/test-support/s3-stores';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { encodeBackup } from './support/backup-files.ts';
import { type RunResult, rrmq } from './support/shell.ts';

const HOUR_MS = 3_600_000;

let folder: TempFolder;

beforeEach(() => {
  folder = new TempFolder();
});

const environment = { ...process.env };

afterEach(() => {
  folder[Symbol.dispose]();
  // A settings file changes the variables of the process.
  for (const name of Object.keys(process.env)) if (!(name in environment)) delete process.env[name];
  Object.assign(process.env, environment);
});

const nameBackup = (hoursAgo: number, history = 'abc-1'): string =>
  formatBackupName({ atMs: Date.now() - hoursAgo * HOUR_MS, history, number: 1 });

function write(name: string, content: string | Buffer = encodeBackup()): string {
  writeFileSync(folder.file(name), content);
  return folder.file(name);
}

const verify = (args: readonly string[], env: Record<string, string> = {}): Promise<RunResult> =>
  rrmq(['backup', 'verify', ...args, '-o', 'json'], { env });

function expectChoice(ran: RunResult, file: string): void {
  expect(ran).toMatchObject({ code: 0, err: expect.stringContaining(`Using ${file}, saved at`) });
  expect(JSON.parse(ran.out)).toMatchObject({ file });
}

describe('a directory', () => {
  it('gives its newest automatic backup within --since and --until', async () => {
    const [, middle = '', newest = ''] = [9, 5, 1].map((hours) => write(nameBackup(hours)));
    write('by-hand.backup');
    const ran = await verify([folder.path]);
    expectChoice(ran, newest);
    expect(ran.err).not.toContain('warning');
    expectChoice(await verify([folder.path, '--until', '3h ago', '--since', '6h']), middle);
  });

  it.each([
    [['--since', '2h ago'], 1, 'has no automatic backup since'],
    [['--until', '6h ago'], 1, 'has no automatic backup until'],
    [['--since', '4h ago', '--until', '3h ago'], 1, 'The oldest is from'],
    [['--since', '1h ago', '--until', '9h ago'], 2, 'is later than --until'],
    [['--since', 'soon'], 2, 'It must be a valid time'],
  ])('fails with %j', async (flags, code, text) => {
    write(nameBackup(5));
    write('by-hand.backup');
    const ran = await verify([folder.path, ...flags]);
    expect(ran).toEqual({ code, out: '', err: expect.stringContaining(text) });
  });

  it('gives the same backup for the time that it has printed', async () => {
    write('rrmq-2026-03-02T11-00-07.412Z-abc-1-1.backup');
    const newest = write('rrmq-2026-03-02T12-00-07.412Z-abc-1-2.backup');
    const [, time = ''] = /saved at (.+) \(/.exec((await verify([folder.path])).err) ?? [];
    expectChoice(await verify([folder.path, '--since', time, '--until', time]), newest);
    const before = await verify([folder.path, '--until', '2026-03-02T12:00:07.411Z']);
    expect(before.err).toContain('-1.backup, saved at');
  });

  it('does not let a backup with a future date pass a drill', async () => {
    write(nameBackup(5));
    write(nameBackup(-100));
    const ran = await verify([folder.path, '--since', '2h ago']);
    expect(ran).toMatchObject({ code: 1, err: expect.stringContaining('a date in the future') });
  });

  it('does not fall back to an earlier backup if the newest is damaged', async () => {
    write(nameBackup(2));
    write(nameBackup(1), encodeBackup().subarray(0, -1));
    expect(await verify([folder.path])).toMatchObject({ code: 1, out: '' });
  });

  it('warns of several histories', async () => {
    write(nameBackup(2, 'abc-1'));
    const newest = write(nameBackup(1, 'def-1'));
    const ran = await verify([folder.path]);
    expectChoice(ran, newest);
    expect(ran.err).toMatch(/warning: .*2 histories.*empty replacement/);
  });

  it('is never the source of a restore', async () => {
    write(nameBackup(1));
    const ran = await rrmq(['backup', 'restore', folder.path]);
    expect(ran).toMatchObject({ code: 1, err: expect.stringContaining('EISDIR') });
  });

  it('is required by --since and --until', async () => {
    const ran = await verify([write(nameBackup(9)), '--since', '2h ago']);
    expect(ran).toMatchObject({ code: 2, err: expect.stringContaining('is one backup') });
  });
});

describe('without an argument', () => {
  it('uses the location of the settings file, or else that of the environment', async () => {
    const file = write(nameBackup(1));
    const settings = write('rrmq.env', `RRMQ_BACKUP_TO="${folder.path}"\n`);
    const elsewhere = { RRMQ_BACKUP_TO: folder.file('elsewhere') };
    expectChoice(await verify(['--settings-file', settings], elsewhere), file);
    expectChoice(await verify([], { RRMQ_BACKUP_TO: folder.path }), file);
    const listed = await rrmq(['backup', 'list', '--settings-file', settings], { env: elsewhere });
    expect(listed).toMatchObject({ code: 0, out: expect.stringContaining(file) });
  });

  it.each([['verify'], ['list'], ['open'], ['missing', 'orders']])(
    '%s fails if there is no location, and prints no setting',
    async (...command) => {
      const settings = write('rrmq.env', '#RRMQ_BACKUP_TO=/mnt\nRRMQ_ADMIN_TOKEN=top-secret\n');
      for (const flags of [[], ['--settings-file', settings]]) {
        const ran = await rrmq(['backup', ...command, ...flags], { url: 'http://127.0.0.1:1' });
        expect(ran).toEqual({ code: 2, out: '', err: expect.stringContaining('RRMQ_BACKUP_TO') });
        expect(ran.err).not.toContain('top-secret');
      }
      expect(readdirSync(folder.path)).toEqual(['rrmq.env']);
    },
  );

  it('names a settings file that it cannot read', async () => {
    const ran = await verify(['--settings-file', folder.file('none')]);
    expect(ran).toMatchObject({ code: 2, err: expect.stringContaining('Cannot read --settings') });
  });
});

describeStores('an S3 URL', S3_STORES, (store) => {
  const name = nameBackup(1);
  const file = `s3://backups/site/rrmq/${name}`;
  let s3: S3Server;

  beforeAll(async () => {
    s3 = await S3Server.start(store);
    const options = { environment: s3.env(), signal: new AbortController().signal };
    const location = await openS3Folder('s3://backups/site/rrmq', options);
    for (const each of [nameBackup(3), name, 'plain'])
      await location.write(each, Readable.from([encodeBackup()]));
  });

  afterAll(() => s3[Symbol.asyncDispose]());

  it.each([
    [['s3://backups/site/rrmq']],
    [['s3://backups/site/rrmq/']],
    [['s3://backups/site/rrmq', '--since', '2h ago']],
  ])('is a location in %j', async (args) => {
    expectChoice(await verify(args, s3.env()), file);
  });

  it('is one backup if it names an object', async () => {
    const url = 's3://backups/site/rrmq/plain';
    expect(await verify([url], s3.env())).toMatchObject({ code: 0, err: '' });
    expect(await verify([url, '--since', '2h'], s3.env())).toMatchObject({ code: 2 });
  });

  it('reports a missing object instead of choosing another one', async () => {
    const ran = await verify(['s3://backups/site/rrmq/none.backup'], s3.env());
    expect(ran).toEqual({ code: 1, out: '', err: expect.stringContaining('NoSuchKey') });
  });

  it("takes a quoted key from the settings file, and does not mix it with the shell's", async () => {
    const { AWS_ENDPOINT_URL_S3: _, AWS_SESSION_TOKEN: __, ...variables } = s3.env();
    const lines = Object.entries({ ...variables, RRMQ_BACKUP_TO: 's3://backups/site/rrmq' });
    const settings = write('rrmq.env', lines.map(([key, value]) => `${key}='${value}'\n`).join(''));
    const shell = { AWS_ENDPOINT_URL_S3: 'not a URL', AWS_SESSION_TOKEN: 'expired' };
    expectChoice(await verify(['--settings-file', settings], shell), file);
  });

  it("takes a profile from the settings file, and prefers it to the shell's key", async () => {
    const { AWS_ACCESS_KEY_ID: id, AWS_SECRET_ACCESS_KEY: secret, ...variables } = s3.env();
    const profiles = write(
      'profiles',
      `[jobs]\naws_access_key_id=${id}\naws_secret_access_key=${secret}\n`,
    );
    const own = {
      AWS_PROFILE: 'jobs',
      AWS_SHARED_CREDENTIALS_FILE: profiles,
      RRMQ_BACKUP_TO: 's3://backups/site/rrmq',
    };
    const lines = Object.entries({ ...variables, ...own }).map(
      ([key, value]) => `export ${key}='${value}'\n`,
    );
    const shell = { AWS_ACCESS_KEY_ID: 'of-the-user', AWS_SECRET_ACCESS_KEY: 'wrong' };
    expectChoice(await verify(['--settings-file', write('rrmq.env', lines.join(''))], shell), file);
  });
});
