import { once } from 'node:events';
import { request as requestTls } from 'node:https';
import { connect } from 'node:net';
import { afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { nodeId } from '../../src/core/numbers.ts';
import { NodeNetwork, type PeerTls } from '../../src/transport/node-network.ts';
import { Authority } from './support/certificates.ts';
import { Host, connectedAs, endAll, endsWith, tcpServer, until } from './support/network-host.ts';
import { append, batch, heartbeat } from './support/rpcs.ts';
import type { TransportNode } from './support/transport-node.ts';

afterEach(endAll);

let authority: Authority;
let tls: PeerTls;

beforeAll(async () => {
  authority = await Authority.make();
  tls = await authority.tlsFor('127.0.0.1');
});

/** A node that dials what listens at a host. */
async function dialler(to: Host, own: PeerTls | undefined = tls): Promise<TransportNode> {
  const host = await new Host(own).start();
  const node = host.transport({ id: 1 });
  node.meet(new Map([[2, to.address]]));
  return node;
}

async function distrustOf(node: TransportNode): Promise<string> {
  const isTold = (): boolean => node.events.some(({ kind }) => kind === 'no-trusted-tls');
  await until(node, isTold);
  expect(node.log).toEqual([]);
  return JSON.stringify(node.events);
}

describe('transport over TLS', () => {
  it('carries rpcs of all sizes both ways', async () => {
    const [a, b] = [await new Host(tls).start(), await new Host(tls).start()];
    const [one, two] = [a.transport({ id: 1 }), b.transport({ id: 2 })];
    const addresses = new Map([
      [1, a.address],
      [2, b.address],
    ]);
    for (const node of [one, two]) node.meet(addresses);
    await connectedAs('connected 2 boot 1')(one);
    await connectedAs('connected 1 boot 1')(two);
    const large = batch(1, ['x'.repeat(3_000_000)]);
    one.say(heartbeat(1, 2), append(nodeId(1), nodeId(2), [large]));
    two.say(heartbeat(2, 1));
    await until(two, () => two.inbox.length === 2);
    await until(one, () => one.inbox.length === 1);
    expect(one.transport.stats.get(nodeId(2))?.queuedBytes).toBe(0);
  });

  it('connects although TLS and the peer handshake each take more than a second', async () => {
    const host = await new Host(tls).start();
    const slow = await tcpServer((near) => {
      const far = connect(host.address.port, host.address.ip).on('error', () => near.destroy());
      near.on('data', (bytes) => setTimeout(() => far.write(bytes), 550));
      near.on('close', () => far.destroy());
      far.pipe(near);
    });
    const own = await new Host(tls).start();
    const node = own.transport({ id: 1 });
    host.transport({ id: 2 }).meet(new Map([[1, own.address]]));
    node.meet(new Map([[2, slow]]));
    await connectedAs('connected 2 boot 1')(node);
    expect(node.events.map(({ kind }) => kind)).not.toContain('handshake-timeout');
  });

  it('rejects a certificate from another authority', async () => {
    const stranger = await (await Authority.make()).tlsFor('127.0.0.1');
    const host = await new Host(stranger).start();
    host.transport({ id: 2 });
    expect(await distrustOf(await dialler(host))).toContain('its certificate was rejected');
  });

  it('rejects a certificate for another address', async () => {
    const host = await new Host(await authority.tlsFor('10.0.0.9')).start();
    host.transport({ id: 2 });
    expect(await distrustOf(await dialler(host))).toContain('127.0.0.1 is not in the cert');
  });

  it('rejects an expired certificate', async () => {
    const host = await new Host(await authority.tlsFor('127.0.0.1', new Date(1e12))).start();
    host.transport({ id: 2 });
    expect(await distrustOf(await dialler(host))).toContain('expired');
  });

  it('does not connect to a peer without TLS', async () => {
    const host = await new Host().start();
    host.transport({ id: 2 });
    expect(await distrustOf(await dialler(host))).toContain('it does not use TLS');
  });

  it('does not accept a peer without TLS', async () => {
    const host = await new Host(tls).start();
    const node = host.transport({ id: 2 });
    const plain = await new Host().start();
    const closed = new Promise((resolve) => {
      plain.network.connect(host.address, {
        opened: () => undefined,
        received: () => undefined,
        closed: resolve,
      });
    });
    expect(['reset', 'rejected']).toContain(await closed);
    expect(node.events).toEqual([]);
  });

  it('rejects unencrypted upgrades even if its server passes one on', async () => {
    const host = await new Host().start();
    const network = new NodeNetwork(tls);
    endsWith(() => network.close());
    host.server.removeAllListeners('upgrade');
    network.attach(host.server);
    network.listen(() => undefined);
    const closed = new Promise((resolve) => {
      new NodeNetwork().connect(host.address, {
        opened: () => undefined,
        received: () => undefined,
        closed: resolve,
      });
    });
    expect(await closed).toBe('rejected');
  });

  it('throws at startup if its key or certificates are invalid', async () => {
    const { key } = await authority.tlsFor('127.0.0.1');
    expect(() => new NodeNetwork({ ...tls, key: 'no key' })).toThrow(/PEM|DECODER/);
    expect(() => new NodeNetwork({ ...tls, key })).toThrow('key values mismatch');
  });
});

describe('an HTTPS port with peers', () => {
  it('keeps serving HTTPS', async () => {
    const host = await new Host(tls).start();
    host.network.listen(() => undefined);
    const { ip, port } = host.address;
    const call = requestTls({ host: ip, port, ca: authority.cert, agent: false }).end();
    expect(await once(call, 'response')).toMatchObject([{ statusCode: 200 }]);
  });
});
