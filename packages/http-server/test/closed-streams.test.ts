import { once } from 'node:events';
import { type IncomingMessage, request as requestPlain } from 'node:http';
import { request as requestTls } from 'node:https';
import { describe, expect, it, jest } from '@jest/globals';
import { nodeId } from '@rrmq/raft';
import { testCertificate, testKey } from '@rrmq/test-support/test-certificate';
import { RelayedResponses } from '../src/wire/slow-clients/relayed-responses.ts';
import { startNode, until } from './support/node-under-test.ts';

const HOST = '127.0.0.1';

describe.each(['HTTP', 'HTTPS'])('a stream that is closed through a follower over %s', (scheme) => {
  it.each([20, 30_000, 600_000])('keeps a received job of %i bytes leased', async (bytes) => {
    const ca = scheme === 'HTTPS' ? testCertificate : undefined;
    const tls = ca === undefined ? undefined : { key: testKey, cert: ca, ca };
    await using leader = await startNode({}, { tls });
    await using follower = await startNode({}, { tls });
    const address = { ip: HOST, port: leader.port, internalPort: leader.port };
    follower.group.behaviour = 'not-leader';
    follower.group.overrides = { role: 'follower', leader: { id: nodeId(2), address } };
    const call = async (method: string, path: string, body: object): Promise<void> => {
      const headers = { 'Content-Type': 'application/json' };
      const options = { host: HOST, port: leader.port, ca, method, path, headers, agent: false };
      const request = (ca === undefined ? requestPlain : requestTls)(options);
      const [response] = (await once(request.end(JSON.stringify(body)), 'response')) as [
        IncomingMessage,
      ];
      await once(response.resume(), 'end');
    };
    await call('PUT', '/v1/topics/t', {});
    await call('POST', '/v1/topics/t/messages', { body: 'x'.repeat(bytes) });

    const path = '/v1/topics/t/stream?credit=1';
    const options = { host: HOST, port: follower.port, ca, path, agent: false };
    const request = (ca === undefined ? requestPlain : requestTls)(options).end();
    const [stream] = (await once(request, 'response')) as [IncomingMessage];
    let text = '';
    stream.on('data', (part: Buffer) => (text += String(part))).on('error', () => undefined);
    await until(() => text.includes('event: message') && text.endsWith('\n\n'));
    using reports = jest.spyOn(RelayedResponses.prototype, 'handleReport');
    stream.destroy();
    await until(() => reports.mock.calls.some(([lines]) => lines.includes('cut')));
    // This write commits after any release that the report has caused.
    await call('PUT', '/v1/topics/other', {});
    expect(leader.group.machine.stats('t')).toMatchObject({ leased: 1, ready: 0 });
  });
});
