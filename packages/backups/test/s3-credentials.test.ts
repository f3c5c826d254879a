// Every source of credentials is a file or a server on loopback. The metadata service stays disabled.
import { writeFileSync } from 'node:fs';
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { until } from '@rrmq/test-support/until';
import { type S3Options, openS3Folder } from '../src/index.ts';
import { MIB, openScripted, toOptions } from './support/folders.ts';

const HOUR_MS = 3_600_000;
const RESULT = '<Result><UploadId>1</UploadId><Key>a</Key><KeyCount>0</KeyCount></Result>';

const original = { ...process.env };

afterEach(() => {
  for (const name of Object.keys(process.env)) if (!(name in original)) delete process.env[name];
  Object.assign(process.env, original);
});

type Source = (request: IncomingMessage, response: ServerResponse) => unknown;

/** Starts a store that records who signed each request. `source` serves the path `/source`. */
async function startStore(source?: Source) {
  const files = new TempFolder();
  const signatures: { key: string; region: string; path: string; token: unknown }[] = [];
  const store = await openScripted((request, response) => {
    const { url: path = '', headers } = request;
    if (path.startsWith('/source')) return source?.(request, response);
    const [, key = '', region = ''] =
      /Credential=(.+?)\/\d+\/(.+?)\//.exec(headers.authorization ?? '') ?? [];
    signatures.push({ key, region, path, token: headers['x-amz-security-token'] });
    return request.resume().on('end', () => response.end(RESULT));
  });
  const { port } = store.server.address() as AddressInfo;
  const url = `http://127.0.0.1:${port}`;
  process.env['AWS_ENDPOINT_URL'] = url;
  process.env['AWS_ENDPOINT_URL_STS'] = `${url}/source`;
  return {
    url,
    signatures,
    /** Writes a file, and sets the variable `name` to its path. */
    setFile(name: string, content: string): void {
      writeFileSync(files.file(name), content);
      process.env[name] = files.file(name);
    },
    open: (options?: Partial<S3Options>) =>
      openS3Folder('s3://backups', toOptions(process.env, options)),
    [Symbol.dispose](): void {
      store[Symbol.dispose]();
      files[Symbol.dispose]();
    },
  };
}

const toProfile = (name: string, key: string): string =>
  `[${name}]\naws_access_key_id=${key}\naws_secret_access_key=hush\n`;

describe('a profile', () => {
  it('is read again for each backup, so that its key can be rotated', async () => {
    using store = await startStore();
    process.env['AWS_PROFILE'] = 'jobs';
    for (const key of ['first', 'second']) {
      store.setFile('AWS_SHARED_CREDENTIALS_FILE', toProfile('jobs', key));
      await (await store.open()).list('');
    }
    expect(store.signatures.map(({ key }) => key)).toEqual(['first', 'second']);
  });

  it('can set the region, and an endpoint that has no host name for the bucket', async () => {
    using store = await startStore();
    const endpoint = store.url.replace('127.0.0.1', 'localhost');
    store.setFile(
      'AWS_CONFIG_FILE',
      `${toProfile('default', 'key')}region=eu-west-3\nendpoint_url=${endpoint}\n`,
    );
    Object.assign(process.env, { AWS_REGION: '', AWS_ENDPOINT_URL: '' });
    await (await store.open()).list('');
    expect(store.signatures).toMatchObject([
      { key: 'key', region: 'eu-west-3', path: expect.stringMatching(/^\/backups/) },
    ]);
  });

  it('yields to an access key in the environment', async () => {
    using store = await startStore();
    store.setFile('AWS_SHARED_CREDENTIALS_FILE', toProfile('jobs', 'of-the-profile'));
    Object.assign(process.env, {
      AWS_PROFILE: 'jobs',
      AWS_ACCESS_KEY_ID: 'key',
      AWS_SECRET_ACCESS_KEY: 'hush',
    });
    await (await store.open()).list('');
    expect(store.signatures).toMatchObject([{ key: 'key' }]);
  });
});

describe('a container role', () => {
  it('is renewed during an upload when its credentials expire', async () => {
    let issued = 0;
    let expiresAtMs = 0;
    using store = await startStore((_, response) => {
      issued += 1;
      // The first credentials expire after the upload has started.
      expiresAtMs ||= Date.now() + 2000;
      const isFirst = Date.now() < expiresAtMs;
      const Expiration = new Date(isFirst ? expiresAtMs : Date.now() + HOUR_MS).toISOString();
      const AccessKeyId = isFirst ? 'first' : 'second';
      response.end(
        JSON.stringify({
          AccessKeyId,
          SecretAccessKey: 'hush',
          Token: `of-${AccessKeyId}`,
          Expiration,
        }),
      );
    });
    process.env['AWS_CONTAINER_CREDENTIALS_FULL_URI'] = `${store.url}/source`;
    async function* content() {
      yield Buffer.alloc(MIB);
      await until('the credentials expire', () => Date.now() > expiresAtMs);
    }
    await (await store.open()).write('a', content());
    expect(issued).toBeGreaterThan(1);
    expect(store.signatures.at(0)).toMatchObject({ key: 'first', token: 'of-first' });
    expect(store.signatures.at(-1)).toMatchObject({ key: 'second', token: 'of-second' });
  });

  it.each<[string, Source]>([
    ['fails', (_, response) => response.writeHead(500).end()],
    ['stays silent', () => undefined],
  ])('can come back if its endpoint %s', async (_, source) => {
    using store = await startStore(source);
    process.env['AWS_CONTAINER_CREDENTIALS_FULL_URI'] = `${store.url}/source`;
    await expect((await store.open({ stallMs: 500 })).list('')).rejects.toMatchObject({
      message: expect.stringContaining('no credentials are available'),
      isTransient: true,
    });
  });

  it('is asked again after a second', async () => {
    let requests = 0;
    using store = await startStore((_, response) => {
      requests += 1;
      const Expiration = new Date(Date.now() + HOUR_MS).toISOString();
      const role = { AccessKeyId: 'role', SecretAccessKey: 'hush', Token: 'token', Expiration };
      response.writeHead(requests === 1 ? 500 : 200).end(JSON.stringify(role));
    });
    process.env['AWS_CONTAINER_CREDENTIALS_FULL_URI'] = `${store.url}/source`;
    using timers = jest.spyOn(globalThis, 'setTimeout');
    await (await store.open()).list('');
    const delays = timers.mock.calls.map(([, delayMs]) => delayMs);
    expect(delays).toContain(1000);
    expect(delays).not.toContain(5000);
  });

  it('does not delay a shutdown', async () => {
    const stop = new AbortController();
    const reason = new Error('stop');
    using store = await startStore(() => stop.abort(reason));
    process.env['AWS_CONTAINER_CREDENTIALS_FULL_URI'] = `${store.url}/source`;
    await expect((await store.open({ signal: stop.signal })).list('')).rejects.toBe(reason);
  });
});

describe('a web identity', () => {
  async function startWithIdentity(source: Source) {
    const store = await startStore(source);
    store.setFile('AWS_WEB_IDENTITY_TOKEN_FILE', 'the-identity');
    process.env['AWS_ROLE_ARN'] = 'arn:aws:iam::123456789012:role/backups';
    return store;
  }

  it('is exchanged for the credentials of its role', async () => {
    let form = '';
    using store = await startWithIdentity(async (request, response) => {
      form = await text(request);
      const expiration = new Date(Date.now() + HOUR_MS).toISOString();
      const credentials = `<AccessKeyId>role</AccessKeyId><SecretAccessKey>hush</SecretAccessKey><SessionToken>session</SessionToken><Expiration>${expiration}</Expiration>`;
      const result = `<AssumeRoleWithWebIdentityResult><Credentials>${credentials}</Credentials></AssumeRoleWithWebIdentityResult>`;
      response.end(
        `<AssumeRoleWithWebIdentityResponse>${result}</AssumeRoleWithWebIdentityResponse>`,
      );
    });
    await (await store.open()).list('');
    expect(form).toContain('WebIdentityToken=the-identity');
    expect(store.signatures).toMatchObject([{ key: 'role', token: 'session' }]);
  });

  it.each([
    [403, 'AccessDenied', false],
    [503, 'ServiceUnavailable', true],
  ])('reports status %d of the token service', async (status, code, isTransient) => {
    const error = `<ErrorResponse><Error><Code>${code}</Code><Message>Not now</Message></Error></ErrorResponse>`;
    using store = await startWithIdentity((_, response) => response.writeHead(status).end(error));
    await expect((await store.open()).list('')).rejects.toMatchObject({
      message: expect.stringContaining('Not now'),
      isTransient,
    });
  });
});

it('says how to provide credentials if there are none', async () => {
  using store = await startStore();
  await expect((await store.open()).list('')).rejects.toMatchObject({
    message: expect.stringContaining('Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or check'),
    isTransient: false,
  });
  expect(store.signatures).toEqual([]);
});
