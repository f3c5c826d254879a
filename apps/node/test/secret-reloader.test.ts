import { execFileSync, spawn } from 'node:child_process';
import { readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { until } from '@rrmq/test-support/until';
import { pino } from 'pino';
import { generate } from 'selfsigned';
import {
  SecretReloader,
  type SecretSettings,
  type Secrets,
  readSecrets,
} from '../src/settings/secrets.ts';
import { DAY_MS, type Issued, issue } from './support/certificates.ts';

let folder: TempFolder;
let renewal: SecretReloader;
let settings: SecretSettings;
let renewed: Secrets[];
let lines: string[];
let hasInvalidSecret: boolean | undefined;
let [first, second]: { readonly key: string; readonly cert: string }[] = [];

beforeAll(async () => {
  [first, second] = await Promise.all(
    ['one', 'two'].map(async (value) => {
      const options = { algorithm: 'sha256', keyType: 'ec' } as const;
      const { private: key, cert } = await generate([{ name: 'commonName', value }], options);
      return { key, cert };
    }),
  );
});

beforeEach(() => {
  folder = new TempFolder();
  [renewed, lines] = [[], []];
  hasInvalidSecret = undefined;
  write('key', first?.key);
  write('cert', first?.cert);
  write('token', 'token-of-the-operators');
  const file = (name: string) => ({ path: folder.file(name), from: '--x' });
  settings = {
    clusterSecret: { kind: 'text', text: 'a secret of the whole cluster', from: 'RRMQ_X' },
    adminToken: { kind: 'file', ...file('token') },
    tls: { key: file('key'), cert: file('cert'), ca: file('cert') },
  };
});

afterEach(() => {
  renewal.stop();
  folder[Symbol.dispose]();
});

function write(name: string, content = ''): void {
  writeFileSync(folder.file(name), content, { mode: 0o600 });
}

function install({ key, cert }: Issued): void {
  write('key', key);
  write('cert', cert);
}

function start(): void {
  const secrets = readSecrets(settings, () => undefined);
  const logger = pino({ base: null }, { write: (line) => void lines.push(line) });
  renewal = new SecretReloader({
    settings,
    secrets,
    logger,
    renew: (found) => void renewed.push(found),
    onReload: (isInvalid) => void (hasInvalidSecret = isInvalid),
  });
}

describe('secret and certificate files', () => {
  it('are reloaded automatically when they change', async () => {
    start();
    // Replace the files by renaming, as certbot does.
    for (const name of ['key', 'cert'] as const) {
      write(`new-${name}`, second?.[name]);
      renameSync(folder.file(`new-${name}`), folder.file(name));
    }
    const found = await until('the new certificate', () => renewed.at(-1));
    expect(found.tls?.cert.toString()).toBe(second?.cert);
    expect(renewed).toHaveLength(1);
    expect(lines).toHaveLength(1);
    expect(lines[0]).toContain('secrets-renewed');
  });

  it('keep the current certificate in effect while the key and certificate do not match', () => {
    start();
    write('key', second?.key);
    write('token', 'another-token-of-the-operators');
    renewal.reload();
    expect(renewed).toHaveLength(1);
    expect(renewed[0]?.adminToken).toBe('another-token-of-the-operators');
    expect(renewed[0]?.tls?.cert.toString()).toBe(first?.cert);
    expect(lines[0]).toContain('secrets-kept');
    expect(lines.join('')).not.toContain('another-token');
    write('cert', second?.cert);
    renewal.reload();
    expect(renewed[1]?.tls?.cert.toString()).toBe(second?.cert);
  });

  it.each([
    ['has expired', [-9, -1], [-9, 9], 'expired at'],
    ['has an expired CA', [-9, 9], [-9, -1], 'expired at'],
    ['is not valid yet', [1, 9], [-9, 9], 'is not valid until'],
  ] as const)('keep a valid certificate if its replacement %s', async (_, days, caDays, text) => {
    const ca = await issue('ca', caDays[0], caDays[1]);
    const { key, cert } = await issue('node', days[0], days[1], ca);
    start();
    install({ key, cert: `${cert}\n${ca.cert}` });
    renewal.reload();
    expect(renewed).toEqual([]);
    expect(lines).toEqual([expect.stringMatching(`secrets-kept.*${text}`)]);
    expect(hasInvalidSecret).toBe(true);
  });

  it('switch to an early replacement once it is valid', async () => {
    start();
    const early = await issue('node', 3000 / DAY_MS, 9);
    install(early);
    renewal.reload();
    expect((await until('the new certificate', () => renewed[0])).tls?.cert).toBe(early.cert);
  });

  it('replace an expired certificate', async () => {
    const valid = await issue('node', -1, 9);
    install(await issue('node', -9, -1));
    start();
    install(valid);
    renewal.reload();
    expect(renewed[0]?.tls?.cert).toBe(valid.cert);
  });

  it.each(['token', 'key', 'cert'])('are reported as invalid until the %s is put back', (name) => {
    start();
    const previous = readFileSync(folder.file(name), 'utf8');
    write(name, 'short');
    renewal.reload();
    expect(hasInvalidSecret).toBe(true);
    write(name, previous);
    renewal.reload();
    expect(hasInvalidSecret).toBe(false);
  });

  it('are not reported as invalid if they are not configured', () => {
    settings = { ...settings, clusterSecret: undefined, tls: undefined };
    start();
    renewal.reload();
    expect(hasInvalidSecret).toBe(false);
  });

  it.each(['token', 'key'])('are not read again if the %s comes from a pipe', (name) => {
    start();
    const pipe = folder.file(name);
    rmSync(pipe);
    execFileSync('mkfifo', ['-m', '600', pipe]);
    // Without a writer, a read would block this test instead of failing it.
    const writer = spawn('sh', ['-c', ': > "$0"', pipe]);
    if (name === 'key') write('token', 'another-token-of-the-operators');
    else install(second as Issued);
    renewal.reload();
    writer.kill();
    expect(lines.map((line) => JSON.parse(line) as unknown)).toMatchObject([
      { event: 'secrets-renewed', names: [name === 'key' ? 'adminToken' : 'tls'] },
    ]);
    expect(hasInvalidSecret).toBe(false);
  });

  it('are not reapplied when their contents are unchanged', () => {
    start();
    renewal.reload();
    expect([renewed, lines]).toEqual([[], []]);
  });
});
