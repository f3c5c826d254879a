import { chmodSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { generate } from 'selfsigned';
import { NodeFailure } from '../src/process/node-failure.ts';
import { type SecretSettings, readSecrets } from '../src/settings/secrets.ts';
import { resolveSettings } from '../src/settings/settings.ts';
import { withoutRepeatedSecrets } from '../src/storage/secret-files.ts';

const SECRET = 'a secret of sixteen and more';

const NOTHING: SecretSettings = {
  clusterSecret: undefined,
  adminToken: undefined,
  tls: undefined,
};

let folder: TempFolder;
let warnings: string[];

beforeEach(() => {
  folder = new TempFolder();
  warnings = [];
});

afterEach(() => folder[Symbol.dispose]());

function write(name: string, content: string | Buffer, mode = 0o600): string {
  const path = folder.file(name);
  writeFileSync(path, content);
  chmodSync(path, mode);
  return path;
}

const read = (settings: Partial<SecretSettings>) =>
  readSecrets({ ...NOTHING, ...settings }, (text) => warnings.push(text));

const inFile = (path: string) => ({ kind: 'file', path, from: '--x' }) as const;
const inText = (text: string) => ({ kind: 'text', text, from: 'RRMQ_X' }) as const;

function failureOf(settings: Partial<SecretSettings>): NodeFailure {
  try {
    read(settings);
  } catch (error) {
    if (error instanceof NodeFailure) return error;
  }
  throw new Error('these settings were taken');
}

function tlsOf(key: string, cert: string, ca = cert): SecretSettings['tls'] {
  const [one, two, three] = [key, cert, ca].map((path) => ({ path, from: '--tls' }));
  return one && two && three && { key: one, cert: two, ca: three };
}

const pair = () => generate(undefined, { algorithm: 'sha256', keyType: 'ec' });

describe('secrets', () => {
  it('are undefined when not configured', () => {
    expect(read({})).toEqual(NOTHING);
  });

  it('are read without the trailing newline', () => {
    const clusterSecret = inFile(write('secret', `${SECRET}\n`));
    expect(read({ clusterSecret, adminToken: inText('0123456789abcdef') })).toEqual({
      ...NOTHING,
      clusterSecret: SECRET,
      adminToken: '0123456789abcdef',
    });
    expect(warnings).toEqual([]);
  });

  it('are read correctly from files with Windows encodings', () => {
    const clusterSecret = inFile(write('secret', `\uFEFF${SECRET}\r\n`));
    const token = Buffer.from('\uFEFF0123456789abcdef\r\n', 'utf16le');
    expect(read({ clusterSecret, adminToken: inFile(write('token', token)) })).toMatchObject({
      clusterSecret: SECRET,
      adminToken: '0123456789abcdef',
    });
    expect(warnings).toEqual([]);
  });

  it('that are not UTF-8 are accepted with a warning', () => {
    const path = write('secret', Buffer.from('sechzehn Bäume und mehr', 'latin1'));
    expect(read({ clusterSecret: inFile(path) }).clusterSecret).toContain('sechzehn');
    expect(warnings).toEqual([
      `${path} (--x) is not valid UTF-8. Convert the file to UTF-8 on all nodes at the same time.`,
    ]);
  });

  it.each([
    ['quotes', `"${SECRET}"`],
    ['line breaks', `# the secret\r\n${SECRET}`],
  ])('with %s are used unchanged, with a warning', (what, text) => {
    const path = write('secret', `${text}\r\n`);
    expect(read({ clusterSecret: inFile(path) }).clusterSecret).toBe(text);
    expect(warnings).toEqual([`The ${what} in ${path} (--x) are treated as part of the secret.`]);
  });

  it('in a world-readable file are accepted with a warning', () => {
    const path = write('secret', SECRET, 0o644);
    expect(read({ clusterSecret: inFile(path) }).clusterSecret).toBe(SECRET);
    expect(warnings).toEqual([
      `${path} (--x) is accessible to all users on this machine. Restrict access with: chmod 600 ${path}`,
    ]);
  });

  it.each([
    ['missing', undefined, 'does not exist'],
    ['empty', ' \n', 'is empty'],
    ['short', 'hunter2', 'is shorter than 16 characters'],
    ['far too long', 'x'.repeat(1024 * 1024 + 1), 'is too large'],
  ])('in a file that is %s are rejected without being printed', (name, content, words) => {
    const path = content === undefined ? folder.file(name) : write(name, content);
    const { message, hint } = failureOf({ clusterSecret: inFile(path) });
    expect(message).toContain(words);
    expect(message).toContain(path);
    expect(`${message} ${hint}`).not.toContain('hunter2');
  });

  it('with a relative path are resolved against the working directory, and errors show the full path', () => {
    const { message } = failureOf({ clusterSecret: inFile('no/such.secret') });
    expect(message).toBe(`The file ${resolve('no/such.secret')} (--x) does not exist.`);
  });

  it('are rejected when the path is a directory', () => {
    const { message } = failureOf({ clusterSecret: inFile(folder.path) });
    expect(message).toContain('cannot be read (EISDIR)');
  });

  it('that are too short or invalid in a header are rejected without being printed', () => {
    const short = failureOf({ adminToken: inText('hunter2') });
    expect(short.message).toBe('The secret in RRMQ_X is shorter than 16 characters.');
    const odd = failureOf({ adminToken: inText('two words of a token') });
    expect(odd.message).toBe(
      'The token in RRMQ_X contains characters that are not allowed in a bearer token.',
    );
  });
});

describe('TLS files', () => {
  let [KEY, CERT] = ['', ''];

  beforeAll(async () => {
    ({ private: KEY, cert: CERT } = await pair());
  });

  it('are read unchanged', () => {
    const tls = tlsOf(write('key', KEY), write('cert', CERT, 0o644));
    const found = read({ tls }).tls;
    expect([found?.key, found?.cert, found?.ca]).toEqual([KEY.trim(), CERT, CERT]);
    expect(warnings).toEqual([]);
  });

  it.each([
    ['with a byte order mark', (pem: string) => `\uFEFF${pem}`],
    ['after a name in Latin-1', (pem: string) => Buffer.from(`name: Büro\n${pem}`, 'latin1')],
    ['in UTF-16', (pem: string) => Buffer.from(`\uFEFF${pem}`, 'utf16le')],
    ['with line ends of Windows', (pem: string) => pem.replaceAll(/\r?\n/g, '\r\n')],
    ['with line ends of old Macs', (pem: string) => pem.replaceAll(/\r?\n/g, '\r')],
    ['indented, behind text', (pem: string) => `Käse:\n${pem.replaceAll(/^/gm, '  ')}`],
  ])('are read correctly %s', (_form, formed) => {
    const tls = tlsOf(write('key', formed(KEY)), write('cert', formed(CERT)));
    const plain = read({ tls: tlsOf(write('key', KEY), write('cert', CERT)) });
    expect(read({ tls })).toEqual(plain);
  });

  it('may contain several CAs, even without a newline between them', async () => {
    const { cert } = await pair();
    const path = write('ca', `${CERT.trimEnd()}${cert}`);
    const { ca } = read({ tls: tlsOf(write('key', KEY), write('cert', CERT), path) }).tls ?? {};
    expect(ca?.match(/^-----BEGIN CERTIFICATE-----$/gm)).toHaveLength(2);
    write('ca', `${CERT}${cert.slice(0, 200)}`);
    const { message } = failureOf({ tls: tlsOf(write('key', KEY), write('cert', CERT), path) });
    expect(message).toBe(`The file ${path} (--tls) contains an invalid certificate at position 2.`);
  });

  it('cause a warning when the key is world-readable', () => {
    read({ tls: tlsOf(write('key', KEY, 0o644), write('cert', CERT)) });
    expect(warnings).toHaveLength(1);
  });

  it('are rejected when a certificate is given as the key', () => {
    const { message } = failureOf({ tls: tlsOf(write('key', CERT), write('cert', CERT)) });
    expect(message).toContain('contains no PEM-encoded PRIVATE KEY');
  });

  it.each(['ec', 'rsa'] as const)(
    'are rejected when the key does not match the certificate (%s)',
    async (keyType) => {
      const { cert } = await generate(undefined, { algorithm: 'sha256', keyType });
      const { message } = failureOf({ tls: tlsOf(write('key', KEY), write('cert', cert)) });
      expect(message).toContain(' for TLS: ');
      expect(message).not.toContain(KEY.slice(40, 60));
    },
  );

  it('are named in the error when they do not exist', () => {
    const tls = tlsOf(write('key', KEY), write('cert', CERT), 'nowhere.crt');
    expect(failureOf({ tls }).message).toBe(
      `The file ${resolve('nowhere.crt')} (--tls) does not exist.`,
    );
    const path = folder.file('nowhere');
    const { message } = failureOf({ tls: tlsOf(write('key', KEY), write('cert', CERT), path) });
    expect(message).toBe(`The file ${path} (--tls) does not exist.`);
  });
});

describe.each([
  ['adminToken', 'RRMQ_ADMIN_TOKEN'],
  ['clusterSecret', 'RRMQ_CLUSTER_SECRET'],
] as const)('%s in both a file and a variable', (name, variable) => {
  function resolveWith(value: string, place: 'flag' | 'previous run') {
    const files = { [`${name}File`]: write('secret', `${SECRET}\n`) };
    const given = place === 'flag' ? { flags: files } : { remembered: { file: 'f', files } };
    const rest = { flags: {}, file: {}, filePath: 'c.json', isTerminal: false };
    const sources = { ...rest, ...given, environment: { [variable]: value } };
    return resolveSettings(withoutRepeatedSecrets(sources))[name];
  }

  it.each(['flag', 'previous run'] as const)('uses the file of a %s if both agree', (place) => {
    expect(resolveWith(SECRET, place)).toMatchObject({ kind: 'file' });
  });

  it('is rejected if the two differ', () => {
    expect(() => resolveWith(`${SECRET}!`, 'flag')).toThrow('cannot both be set, unless');
  });
});
