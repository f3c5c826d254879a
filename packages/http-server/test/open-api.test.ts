import { describe, expect, it } from '@jest/globals';
import { openApiDocument } from '@rrmq/contract/openapi';
import { startNode } from './support/node-under-test.ts';

describe('GET /v1/openapi.json', () => {
  it('returns the document for all endpoints from any node', async () => {
    await using node = await startNode();
    node.group.follow();
    const { status, text, headers } = await node.call('GET', '/v1/openapi.json');
    expect(status).toBe(200);
    expect(headers['content-type']).toMatch(/^application\/json/);
    expect(JSON.parse(text)).toEqual(JSON.parse(JSON.stringify(openApiDocument('test'))));
  });

  it('returns 304 to a client that already has it', async () => {
    await using node = await startNode();
    const { headers } = await node.call('GET', '/v1/openapi.json');
    const ask = (known: string) =>
      node.call('GET', '/v1/openapi.json', undefined, { 'If-None-Match': known });
    expect(await ask(`"x", W/${headers.etag}`)).toMatchObject({ status: 304, text: '' });
    expect(await ask('"x"')).toMatchObject({ status: 200, headers: { etag: headers.etag } });
  });
});
