import { randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { PutObjectCommand } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { S3Server, breakDownloads } from '@rrmq/test-support/s3-server';
import type { S3Store } from '@rrmq/test-support/s3-stores';
import { TestProxy } from '@rrmq/test-support/test-proxy';
import { type S3Options, openS3Folder } from '../../src/index.ts';
import { createClient } from '../../src/s3-settings.ts';
import { MIB, small, toOptions } from './folders.ts';

/** Defines the tests that every real store must pass. */
export function defineStoreTests(store: S3Store): void {
  let s3: S3Server;
  beforeAll(async () => void (s3 = await S3Server.start(store)));
  afterAll(() => s3[Symbol.asyncDispose]());

  const open = (path: string, options: Partial<S3Options> = {}) =>
    openS3Folder(`s3://${path}`, toOptions(s3.env(), options));

  async function openBehindProxy(path: string, options: Partial<S3Options> = {}) {
    const proxy = await new TestProxy(s3.url).listen();
    const folder = await open(path, { environment: s3.env('writer', proxy.url), ...options });
    return Object.assign(proxy, { folder });
  }

  async function listUnfinished(path: string): Promise<string[]> {
    const names: string[] = [];
    await (await open(path)).removeUnfinished((name) => names.push(name) === 0);
    return names;
  }

  it('has no files and no unfinished uploads at first', async () => {
    expect(await (await open('backups/new')).list('')).toEqual([]);
    expect(await listUnfinished('backups/new')).toEqual([]);
  });

  it.each([
    [1, [1]],
    [8 * MIB, [8 * MIB]],
    [16 * MIB + 1, [8 * MIB, 8 * MIB, 1]],
  ])('uploads %d bytes in the parts %j', async (bytes, expected) => {
    using proxy = await openBehindProxy(`backups/size-${bytes}`);
    const parts: number[] = [];
    proxy.intercept = async ({ method, body, forward, respond }) => {
      if (method === 'PUT') parts.push(body.length);
      await respond(await forward());
    };
    const content = randomBytes(bytes);
    await proxy.folder.write('a', Readable.from([content.subarray(0, 7), content.subarray(7)]));
    expect(parts).toEqual(expected);
    expect(await proxy.folder.list('')).toMatchObject([{ name: 'a', bytes }]);
    expect(content.equals(await buffer(proxy.folder.read('a')))).toBe(true);
  });

  it.each(['a b+c', 'ü/&<x>', "it's (1)*!", '%41=?#'])('can have the prefix %s', async (prefix) => {
    const folder = await open(`backups/${prefix}`);
    await folder.write('1+1 &.backup', small());
    expect(await folder.list('1+')).toMatchObject([{ name: '1+1 &.backup' }]);
    expect(String(await buffer(folder.read('1+1 &.backup')))).toBe('content');
    await folder.remove('1+1 &.backup');
    expect(await folder.list('')).toEqual([]);
  });

  it('lists more than one page, without its neighbors and subfolders', async () => {
    const names = Array.from({ length: 1005 }, (_, index) => String(1000 + index));
    const client = createClient(toOptions(s3.env()));
    for (const key of [...names.map((name) => `many/${name}`), 'many/sub/a', 'many-more/a'])
      await client.send(new PutObjectCommand({ Bucket: 'backups', Key: key, Body: 'a' }));
    const listed = await (await open('backups/many')).list('');
    expect(listed.map(({ name }) => name)).toEqual(names);
  });

  it('keeps the earlier file, and nothing else, if the content fails', async () => {
    const folder = await open('backups/failing');
    await folder.write('a', small());
    async function* failing() {
      yield* Readable.from([Buffer.alloc(9 * MIB)]);
      throw new Error('no more content');
    }
    await expect(folder.write('a', failing())).rejects.toThrow('no more content');
    expect(await folder.list('')).toMatchObject([{ name: 'a', bytes: 7 }]);
    expect(await listUnfinished('backups/failing')).toEqual([]);
  });

  it('has the store reject a part that was changed in transit', async () => {
    using proxy = await openBehindProxy('backups/changed');
    proxy.intercept = async ({ method, body, forward, respond }) => {
      if (method === 'PUT') body.fill(0, 0, 1);
      await respond(await forward());
    };
    await expect(proxy.folder.write('a', small())).rejects.toThrow(/Digest|Mismatch/);
    expect(await proxy.folder.list('')).toEqual([]);
  });

  it.each([503, 200])('retries each request after an error with status %d', async (status) => {
    using proxy = await openBehindProxy(`backups/retry-${status}`);
    let requests = 0;
    proxy.intercept = async ({ response, forward, respond }) =>
      requests++ % 2 === 0
        ? response.writeHead(status).end('  <Error><Code>InternalError</Code></Error>')
        : respond(await forward());
    await proxy.folder.write('a', small());
    expect(await proxy.folder.list('')).toMatchObject([{ name: 'a', bytes: 7 }]);
  });

  // MinIO lists unfinished uploads only by their whole key, and expires them by itself.
  if (store !== 'MinIO')
    it('removes only the selected unfinished uploads', async () => {
      using proxy = await openBehindProxy('backups/left');
      proxy.intercept = async ({ method, response, forward, respond }) =>
        method === 'POST' ? respond(await forward()) : response.writeHead(403).end();
      for (const name of ['a', 'b'])
        await expect(proxy.folder.write(name, small())).rejects.toThrow('status 403');
      await (await open('backups/left')).removeUnfinished((name) => name === 'a');
      expect(await listUnfinished('backups/left')).toEqual(['b']);
    });

  it('saves a file although the response that completes it is lost', async () => {
    using proxy = await openBehindProxy('backups/lost');
    let completions = 0;
    proxy.intercept = async ({ method, path, response, forward, respond }) => {
      const reply = await forward();
      if (method !== 'POST' || !path.includes('uploadId') || completions++ > 0)
        return respond(reply);
      await buffer(reply);
      return response.destroy();
    };
    await proxy.folder.write('a', small());
    expect(String(await buffer(proxy.folder.read('a')))).toBe('content');
  });

  it('continues a download that keeps breaking', async () => {
    using proxy = await openBehindProxy('backups/breaking');
    const content = randomBytes(9 * MIB);
    await (await open('backups/breaking')).write('a', Readable.from([content]));
    const lengths = breakDownloads(proxy, 2 * MIB);
    expect(content.equals(await buffer(proxy.folder.read('a')))).toBe(true);
    expect(lengths.length).toBeGreaterThanOrEqual(5);
    expect(lengths.at(-1)).toBeLessThanOrEqual(2 * MIB);
  });

  it('does not continue with an object that has replaced the first', async () => {
    using proxy = await openBehindProxy('backups/replaced');
    const folder = await open('backups/replaced');
    await folder.write('a', Readable.from([Buffer.alloc(2 * MIB, 'a')]));
    breakDownloads(proxy, MIB);
    const download = proxy.folder.read('a');
    await download.next();
    await folder.write('a', Readable.from([Buffer.alloc(2 * MIB, 'b')]));
    await expect(buffer(download)).rejects.toMatchObject({
      message: expect.stringContaining('the object changed'),
      isTransient: true,
    });
  });

  it('reports a wrong secret and a missing file', async () => {
    const wrong = await open('backups', {
      environment: { ...s3.env(), AWS_SECRET_ACCESS_KEY: 'wrong' },
    });
    await expect(wrong.list('')).rejects.toThrow('SignatureDoesNotMatch');
    await expect(buffer((await open('backups')).read('a'))).rejects.toThrow('NoSuchKey');
  });

  if (store === 'SeaweedFS') {
    it('reports a read-only key', async () => {
      const readOnly = await open('backups', { environment: s3.env('reader') });
      await expect(readOnly.checkWritable('a')).rejects.toThrow('AccessDenied');
    });
  }
}
