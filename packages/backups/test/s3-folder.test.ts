import { randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { S3Server, hasSeaweed } from '@rrmq/test-support/s3-server';
import { TestProxy } from '@rrmq/test-support/test-proxy';
import { type S3Options, openS3Folder } from '../src/index.ts';

const MIB = 2 ** 20;

const small = () => Readable.from([Buffer.from('content')]);

(hasSeaweed() ? describe : describe.skip)('a folder in S3', () => {
  let s3: S3Server;
  beforeAll(async () => void (s3 = await S3Server.start()));
  afterAll(() => s3[Symbol.asyncDispose]());

  const open = (path: string, options: Partial<S3Options> = {}) =>
    openS3Folder(`s3://${path}`, {
      environment: s3.env(),
      signal: new AbortController().signal,
      ...options,
    });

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
    for (const key of [...names.map((name) => `many/${name}`), 'many/sub/a', 'many-more/a'])
      await s3.put(key, '');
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

  it('removes only the selected unfinished uploads', async () => {
    using proxy = await openBehindProxy('backups/left');
    proxy.intercept = async ({ method, response, forward, respond }) =>
      method === 'POST' ? respond(await forward()) : response.writeHead(403).end();
    for (const name of ['a', 'b'])
      await expect(proxy.folder.write(name, small())).rejects.toThrow('status 403');
    await (await open('backups/left')).removeUnfinished((name) => name === 'a');
    expect(await listUnfinished('backups/left')).toEqual(['b']);
  });

  it.each([
    ['has no ID', '<Key>listed/a</Key>'],
    ['belongs to another prefix', '<Key>others/a</Key><UploadId>1</UploadId>'],
  ])('deletes nothing for an unfinished upload that %s', async (_, upload) => {
    using proxy = await openBehindProxy('backups/listed');
    const methods: string[] = [];
    const page = `<ListMultipartUploadsResult><Upload>${upload}</Upload></ListMultipartUploadsResult>`;
    proxy.intercept = async ({ method, response }) => {
      methods.push(method);
      response.end(page);
    };
    await proxy.folder.removeUnfinished(() => true);
    expect(methods).toEqual(['GET']);
  });

  it('does not take a truncated listing without a continuation for the whole', async () => {
    using proxy = await openBehindProxy('backups');
    const page = '<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>';
    proxy.intercept = async ({ response }) => response.end(page);
    await expect(proxy.folder.list('')).rejects.toThrow('not that of an S3 store');
  });

  it('sends no part if the store has not named the upload', async () => {
    using proxy = await openBehindProxy('backups');
    const methods: string[] = [];
    proxy.intercept = async ({ method, response }) => {
      methods.push(method);
      response.end('<InitiateMultipartUploadResult><Key>a</Key></InitiateMultipartUploadResult>');
    };
    await expect(proxy.folder.write('a', small())).rejects.toThrow('not that of an S3 store');
    expect(methods).toEqual(['POST']);
  });

  it.each([
    ['before its response', ''],
    ['within its response', 'HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nhalf'],
  ])('gives up on a store that stalls %s', async (_, sent) => {
    using proxy = await openBehindProxy('backups', { stallMs: 100 });
    proxy.intercept = ({ response }) => Promise.resolve(response.socket?.write(sent));
    await expect(buffer(proxy.folder.read('a'))).rejects.toMatchObject({
      message: expect.stringContaining('did not respond'),
      isTransient: true,
    });
  });

  it.each([
    [200, {}, '<html>Welcome</html>', 'not that of an S3 store'],
    [301, { 'x-amz-bucket-region': 'eu-west-1' }, '', 'AWS_REGION=eu-west-1'],
    [403, {}, '<Error><Code>No</Code><Message>writer-key-id</Message></Error>', 'No. [hidden].'],
  ])('explains status %d with %j and %j', async (status, head, body, text) => {
    using proxy = await openBehindProxy('backups');
    proxy.intercept = ({ response }) => Promise.resolve(response.writeHead(status, head).end(body));
    await expect(proxy.folder.list('')).rejects.toThrow(text);
  });

  it('reports a wrong secret, a read-only key and a missing file', async () => {
    const wrong = await open('backups', {
      environment: { ...s3.env(), AWS_SECRET_ACCESS_KEY: 'wrong' },
    });
    await expect(wrong.list('')).rejects.toThrow('SignatureDoesNotMatch');
    const readOnly = await open('backups', { environment: s3.env('reader') });
    await expect(readOnly.checkWritable('a')).rejects.toThrow('AccessDenied');
    await expect(buffer(readOnly.read('a'))).rejects.toThrow('NoSuchKey');
  });
});
