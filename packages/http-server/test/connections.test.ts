import { once } from 'node:events';
import { Agent, type ClientRequest, type IncomingMessage, get } from 'node:http';
import { Agent as TlsAgent, get as getByTls } from 'node:https';
import { type Socket, connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { PEER_PROTOCOL } from '@rrmq/raft/internal';
import { testCertificate, testKey } from '@rrmq/test-support/test-certificate';
import { defaultHttpLimits } from '../src/replies/limits.ts';
import { HttpPort } from '../src/wire/port.ts';

const LIMIT = 2;

/** More connections than the port admits briefly above its limit. */
const CROWD = 40;

describe.each(['node:http', 'fast HTTP'])('a port at its connection limit, using %s', (way) => {
  let port: HttpPort;
  let place: { readonly host: string; readonly port: number };
  let clients: Socket[];
  let turnedAway: number;

  const call = async (path: string, headers = {}): Promise<[IncomingMessage, string]> => {
    const asked: ClientRequest = get({ ...place, path, headers, agent: false });
    const [answer] = (await once(asked, 'response')) as [IncomingMessage];
    return [answer, await text(answer)];
  };

  const open = async (): Promise<Socket> => {
    const socket = connect(place);
    socket.on('error', () => undefined);
    await once(socket, 'connect');
    clients.push(socket);
    return socket;
  };

  beforeEach(async () => {
    turnedAway = 0;
    clients = [];
    const limits = { ...defaultHttpLimits, connectionsMax: LIMIT, restMs: Infinity };
    port = new HttpPort((_, response) => response.end('served'), limits);
    port.connections.onSurplus = () => (turnedAway += 1);
    if (way !== 'node:http')
      port.openFastHttp({ serve: () => false, end: (socket) => void socket.end() });
    port.server.on('upgrade', (_, socket) =>
      socket.end('HTTP/1.1 101 Welcome\r\nConnection: Upgrade\r\nUpgrade: x\r\n\r\n'),
    );
    place = { host: '127.0.0.1', port: (await port.listen(0, '127.0.0.1')).port };
    await open();
    await open();
    await call('/livez');
  });

  afterEach(async () => {
    for (const client of clients) client.destroy();
    await port.stop();
  });

  it('rejects further requests in the error format of each API, and closes their connections', async () => {
    const [v1, problem] = await call('/v1/topics');
    expect([v1.statusCode, v1.headers.connection]).toEqual([503, 'close']);
    expect(JSON.parse(problem)).toMatchObject({ code: 'overloaded' });
    const [seed, refusal] = await call('/status');
    expect([seed.statusCode, refusal]).toEqual([503, '{"success":false}']);
    expect(seed.headers['rrmq-error']).toContain('overloaded');
  });

  it('still serves probes and accepts peers', async () => {
    expect(await call('/livez')).toMatchObject([{ statusCode: 200 }, 'served']);
    const peer = get({
      ...place,
      headers: { Connection: 'Upgrade', Upgrade: PEER_PROTOCOL },
      agent: false,
    });
    const [answer] = (await once(peer, 'upgrade')) as [IncomingMessage];
    expect(answer.statusCode).toBe(101);
  });

  it('closes a burst of connections immediately, and accepts new ones once others have closed', async () => {
    const crowd = await Promise.all(Array.from({ length: CROWD }, open));
    await once(crowd.at(-1) ?? port.server, 'close');
    expect(turnedAway).toBeGreaterThan(CROWD);
    for (const client of clients) client.destroy();
    // The port notices the close slightly later.
    let served = '';
    while (served !== 'served') {
      [, served] = await call('/v1/topics').catch(() => [undefined, '']);
    }
  });
});

describe.each([
  ['plain', undefined],
  ['with TLS', { key: testKey, cert: testCertificate }],
])('a new client at a full port, %s', (_, tls) => {
  it('replaces the longest idle connection, not one with a request in progress', async () => {
    const held: (() => void)[] = [];
    const limits = { ...defaultHttpLimits, connectionsMax: LIMIT, restMs: 0 };
    const port = new HttpPort(
      ({ url }, response) => {
        if (url === '/wait') held.push(() => response.end('waited'));
        else response.end('served');
      },
      limits,
      tls,
    );
    const place = { host: '127.0.0.1', port: (await port.listen(0, '127.0.0.1')).port };
    const agents: Agent[] = [];
    const call = async (path: string): Promise<string> => {
      const options = { keepAlive: true, rejectUnauthorized: false };
      const agent = tls === undefined ? new Agent(options) : new TlsAgent(options);
      agents.push(agent);
      const asked = (tls === undefined ? get : getByTls)({ ...place, path, agent });
      const [answer] = (await once(asked, 'response')) as [IncomingMessage];
      return text(answer);
    };
    const waiting = call('/wait');
    while (held.length === 0) await new Promise(setImmediate);
    for (let count = 0; count < 2 * LIMIT; count += 1) expect(await call('/')).toBe('served');
    expect(port.connections.size).toBeLessThanOrEqual(LIMIT + 1);
    held[0]?.();
    expect(await waiting).toBe('waited');
    for (const agent of agents) agent.destroy();
    await port.stop();
  });
});
