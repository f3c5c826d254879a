import type { IncomingMessage, ServerResponse } from 'node:http';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { describe, expect, it } from '@jest/globals';
import type { S3Options } from '../src/index.ts';
import { MIB, openScripted, small } from './support/folders.ts';

type Handler = (request: IncomingMessage, response: ServerResponse) => unknown;
type Operation = 'start' | 'part' | 'complete' | 'delete' | 'list';

const COMPLETED = '<CompleteMultipartUploadResult><Key>a</Key></CompleteMultipartUploadResult>';

const toError = (code: string): string => `<Error><Code>${code}</Code></Error>`;

const toListing = (bytes: number): string =>
  `<ListBucketResult><Contents><Key>a</Key><Size>${bytes}</Size></Contents></ListBucketResult>`;

const reply =
  (text: string, status = 200, headers = {}): Handler =>
  (request, response) =>
    request.resume().on('end', () => response.writeHead(status, headers).end(text));

/** Uses one handler for each request, and then repeats the last one. */
const inTurn =
  (...handlers: Handler[]): Handler =>
  (request, response) =>
    (handlers.length > 1 ? handlers.shift() : handlers[0])?.(request, response);

function classify({ method, url = '' }: IncomingMessage): Operation {
  if (method === 'POST') return url.includes('uploadId') ? 'complete' : 'start';
  if (method === 'GET') return 'list';
  return method === 'PUT' ? 'part' : 'delete';
}

async function open(handlers: Partial<Record<Operation, Handler>>, options?: Partial<S3Options>) {
  const all = {
    start: reply(
      '<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>',
    ),
    part: reply('', 200, { etag: '"1"' }),
    complete: reply(COMPLETED),
    delete: reply('', 204),
    list: reply('<ListBucketResult/>'),
    ...handlers,
  };
  const operations: Operation[] = [];
  const store = await openScripted((request, response) => {
    operations.push(classify(request));
    all[classify(request)](request, response);
  }, options);
  return { ...store, operations };
}

describe('the responses of other stores', () => {
  it.each<[Operation, string]>([
    ['start', '<InitiateMultipartUpload><UploadId>1</UploadId></InitiateMultipartUpload>'],
    ['start', '<Result><UploadId xmlns="urn:s3">1</UploadId></Result>'],
    ['start', '\uFEFF<s3:Result xmlns:s3="urn:s3"><s3:UploadId>1</s3:UploadId></s3:Result>'],
    ['complete', '<CompleteMultipartUploadResult/>'],
    ['complete', '<Result><ETag>"1-1"</ETag></Result>'],
    ['complete', `<?xml version="1.0"?>\n  \n${COMPLETED}`],
  ])('can %s an upload with %j', async (operation, text) => {
    using store = await open({ [operation]: reply(text) });
    await store.folder.write('a', small());
    expect(store.operations).toEqual(['start', 'part', 'complete']);
  });

  it.each([
    ['<ListBucketResult/>', []],
    ['<Result><KeyCount>0</KeyCount></Result>', []],
    ['<ListObjectsV2Output><Contents><Key>a</Key></Contents></ListObjectsV2Output>', ['a']],
    ['<s:Page xmlns:s="urn:s3"><s:Contents><s:Key>a</s:Key></s:Contents></s:Page>', ['a']],
  ])('can list files with %s', async (text, names) => {
    using store = await open({ list: reply(text) });
    expect((await store.folder.list('')).map(({ name }) => name)).toEqual(names);
  });

  it('can say that a deleted file or upload was already gone', async () => {
    using store = await open({
      list: reply('<Result><Upload><Key>a</Key><UploadId>1</UploadId></Upload></Result>'),
      delete: inTurn(
        ...['NoSuchKey', 'NoSuchUpload', 'NoSuchBucket'].map((code) => reply(toError(code), 404)),
      ),
    });
    await store.folder.remove('a');
    await store.folder.removeUnfinished(() => true);
    await expect(store.folder.remove('a')).rejects.toThrow('NoSuchBucket');
  });

  it.each([
    ['has no ID', '<Key>listed/a</Key>'],
    ['belongs to another prefix', '<Key>others/a</Key><UploadId>1</UploadId>'],
  ])('deletes nothing for an unfinished upload that %s', async (_, upload) => {
    const page = `<ListMultipartUploadsResult><Upload>${upload}</Upload></ListMultipartUploadsResult>`;
    using store = await open({ list: reply(page) });
    await (await store.openFolder('listed')).removeUnfinished(() => true);
    expect(store.operations).toEqual(['list']);
  });

  it('sends no part if the store has not named the upload', async () => {
    const text = '<InitiateMultipartUploadResult><Key>a</Key></InitiateMultipartUploadResult>';
    using store = await open({ start: reply(text) });
    await expect(store.folder.write('a', small())).rejects.toThrow('not that of an S3 store');
    expect(store.operations).toEqual(['start']);
  });

  it.each([
    '',
    '<html>Welcome</html>',
    '<html><body>Welcome</body></html>',
    '<ListAllMyBucketsResult><Buckets/></ListAllMyBucketsResult>',
    '<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>',
    '<ListBucketResult><IsTruncated> True </IsTruncated></ListBucketResult>',
  ])('does not take %j for a whole listing', async (text) => {
    using store = await open({ list: reply(text) });
    await expect(store.folder.list('')).rejects.toThrow('not that of an S3 store');
  });

  it.each([
    [301, { 'x-amz-bucket-region': 'eu-west-1' }, '', 'AWS_REGION=eu-west-1'],
    [403, {}, '<Error><Code>No</Code><Message>writer-key-id</Message></Error>', 'No. [hidden].'],
    [403, {}, `<ErrorResponse>${toError('Nested')}</ErrorResponse>`, 'with Nested.'],
  ])('explains status %d with %j and %j', async (status, head, body, text) => {
    using store = await open({ list: reply(body, status, head) });
    await expect(store.folder.list('')).rejects.toThrow(text);
  });
});

describe('a failure that can pass', () => {
  it.each(['ThrottlingException', 'RequestLimitExceeded', 'RequestTimeout'])(
    'is retried after status 400 with %s',
    async (code) => {
      using store = await open({ list: inTurn(reply(toError(code), 400), reply(toListing(7))) });
      expect(await store.folder.list('')).toHaveLength(1);
    },
  );

  it("includes a clock that differs from the store's", async () => {
    const storeTime = new Date(Date.now() + 20 * 60_000);
    const list: Handler = (request, response) => {
      const signed = String(request.headers['x-amz-date']).replace(
        /(....)(..)(..T..)(..)/,
        '$1-$2-$3:$4:',
      );
      const isSkewed = Math.abs(Date.parse(signed) - storeTime.getTime()) > 15 * 60_000;
      const refuse = reply(toError('RequestTimeTooSkewed'), 403, { date: storeTime.toUTCString() });
      (isSkewed ? refuse : reply(toListing(7)))(request, response);
    };
    using store = await open({ list });
    expect(await store.folder.list('')).toHaveLength(1);
  });
});

describe('completing an upload', () => {
  const stallMs = 1000;
  /** Takes longer than any other request may. */
  const slowly =
    (text: string, keepAlive = ''): Handler =>
    (request, response) => {
      request.resume();
      if (keepAlive !== '') response.write(keepAlive);
      setTimeout(() => response.end(text), 1.5 * stallMs);
    };

  it.each([
    ['is silent', [slowly(COMPLETED)]],
    ['sends whitespace', [slowly(COMPLETED, ' \n')]],
    ['fails once after status 200', [slowly(toError('InternalError'), ' '), reply(COMPLETED)]],
  ])('can take long while the store %s', async (_, handlers) => {
    const attempts = handlers.map(() => 'complete');
    using store = await open({ complete: inTurn(...handlers) }, { stallMs });
    await store.folder.write('a', small());
    expect(store.operations).toEqual(['start', 'part', ...attempts]);
  });

  it('cannot take forever', async () => {
    using store = await open({ complete: (request) => request.resume() }, { stallMs: 300 });
    await expect(store.folder.write('a', small())).rejects.toThrow('not respond for 6 seconds');
  });

  it.each([
    [' <Error xmlns="urn:s3"><Code>InternalError</Code><Key>a</Key></Error>', 'InternalError'],
    ['<Error><Code>InternalError</Code><Key>a</Key></Error>\n<!-- host 7 -->', 'InternalError'],
    ['<html><body>Welcome<br></body></html>', 'did not confirm'],
    ['  ', 'did not confirm'],
    ['<html><body>Welcome</body></html>', 'did not confirm'],
  ])('fails with status 200 and %j', async (text, reason) => {
    using store = await open({ complete: reply(text) });
    await expect(store.folder.write('a', small())).rejects.toThrow(reason);
    expect(store.operations.at(-1)).toBe('delete');
  });

  const gone = reply(toError('NoSuchUpload'), 404);

  it('succeeds if an unconfirmed attempt has stored the file', async () => {
    using store = await open({ complete: inTurn(reply(''), gone), list: reply(toListing(7)) });
    await expect(store.folder.write('a', small())).resolves.toBeUndefined();
  });

  it.each([
    ['no earlier attempt was made', [gone], 7],
    ['the file has another size', [reply(''), gone], 8],
  ])('fails if the upload is gone and %s', async (_, handlers, bytes) => {
    using store = await open({ complete: inTurn(...handlers), list: reply(toListing(bytes)) });
    await expect(store.folder.write('a', small())).rejects.toThrow('NoSuchUpload');
  });

  it('ends when its signal aborts, even if the store stays silent', async () => {
    const [stop, reason] = [new AbortController(), new Error('stop')];
    const handlers = { complete: () => stop.abort(reason), delete: () => undefined };
    using store = await open(handlers, { signal: stop.signal });
    await expect(store.folder.write('a', small())).rejects.toBe(reason);
  });
});

describe('a part that the store refuses early', () => {
  const large = () => Readable.from([Buffer.alloc(8 * MIB)]);
  const reset: Handler = ({ socket }) => socket.resetAndDestroy();

  it('gets its reason from a retry that asks before it sends the body', async () => {
    using store = await open({ part: reset });
    store.server.on('checkContinue', (_, response: ServerResponse) =>
      response.writeHead(400).end(toError('QuotaExceeded')),
    );
    await expect(store.folder.write('a', large())).rejects.toThrow('QuotaExceeded');
  });

  it('gets its reason although the store closes the connection at once', async () => {
    const part: Handler = ({ socket }, response) =>
      response.writeHead(400).end(toError('QuotaExceeded'), () => socket.destroy());
    using store = await open({ part });
    await expect(store.folder.write('a', large())).rejects.toThrow('QuotaExceeded');
  });

  it('gets the status if the rest of the response is lost', async () => {
    const part: Handler = ({ socket }) =>
      socket.end('HTTP/1.1 413 Too Large\r\nContent-Length: 99\r\n\r\n<Err');
    using store = await open({ part });
    await expect(store.folder.write('a', large())).rejects.toThrow('status 413');
  });

  it.each<[string, Handler]>([
    ['ignores', async (request, response) => response.end(String((await buffer(request)).length))],
    ['rejects', (_, response) => response.writeHead(417).end()],
  ])('is sent again through a proxy that %s the question', async (_, handleQuestion) => {
    using store = await open({ part: inTurn(reset, reply('')) });
    store.server.on('checkContinue', handleQuestion);
    await expect(store.folder.write('a', large())).resolves.toBeUndefined();
  });
});
