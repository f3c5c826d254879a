import { buffer } from 'node:stream/consumers';
import { expect, it } from '@jest/globals';
import { openScripted, small } from './support/folders.ts';

const RESULT =
  '<Result><UploadId>1</UploadId><Key>a</Key><IsTruncated>false</IsTruncated></Result>';

/** A download that was taken for a response of the API would be trimmed, and would count as an error. */
const CONTENT = ' <Error>\n';

it('sends only the query parameters of the S3 API, because some stores refuse others', async () => {
  const names = new Set<string>();
  using store = await openScripted((request, response) => {
    const { pathname, searchParams } = new URL(request.url ?? '', 'http://store');
    for (const name of searchParams.keys()) names.add(name);
    const isDownload = request.method === 'GET' && pathname.endsWith('/a');
    request
      .resume()
      .on('end', () => response.writeHead(200, { etag: '"1"' }).end(isDownload ? CONTENT : RESULT));
  });
  const { folder } = store;
  await folder.write('a', small());
  await folder.list('');
  expect((await buffer(folder.read('a'))).toString()).toBe(CONTENT);
  await folder.remove('a');
  await folder.checkWritable('b');
  await folder.removeUnfinished(() => true);
  expect([...names].toSorted()).toEqual([
    'delimiter',
    'list-type',
    'partNumber',
    'prefix',
    'uploadId',
    'uploads',
  ]);
});
