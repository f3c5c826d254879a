import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import { type AddressInfo, connect } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { checkServerIdentity } from '@rrmq/raft/internal';
import { THIS_RELEASE } from '@rrmq/test-support/program';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { got } from 'got';
import { isOfThisMachine } from '../../src/network/own-address.ts';
import { type Issued, issue } from '../support/certificates.ts';
import { rrmq } from '../support/rrmq.ts';

/** Gives other versions the fault of Node.js 24.19, which matches no IPv6 address. */
const PRELOAD = `
  const tls = require('node:tls');
  const check = tls.checkServerIdentity;
  if (!process.version.startsWith('v24.19.'))
    tls.checkServerIdentity = (host, cert) => check(host.includes(':') ? '' : host, cert);
  require('node:module').syncBuiltinESMExports();`;

const ignore = (): void => undefined;

(isOfThisMachine('::1') ? describe : describe.skip)('TLS with IPv6 addresses', () => {
  let cluster: TestCluster;
  let own: Issued;
  let other: Issued;
  let urls: string[];
  /** Acts as a webhook, and as a proxy for the nodes. */
  const server = createServer((request, response) => {
    paths.push(request.resume().url);
    response.end();
  });
  const paths: unknown[] = [];
  const serverUrl = () => `https://[::1]:${(server.address() as AddressInfo).port}`;
  const trusting = ({ cert }: Issued) => ({
    https: { certificateAuthority: cert, checkServerIdentity },
    retry: { limit: 0 },
  });

  function write(name: string, text: string): string {
    writeFileSync(cluster.folder.file(name), text, { mode: 0o600 });
    return cluster.folder.file(name);
  }

  /** Runs a program that uses the SDK, and returns its output. */
  async function run(body: string): Promise<string> {
    const path = JSON.stringify(join(THIS_RELEASE, 'packages/client/dist/index.js'));
    const file = write('program.mjs', `import { connect } from ${path};\n${body}`);
    const options = { cwd: cluster.folder.path, env: cluster.env, timeout: 60_000 };
    return (await promisify(execFile)(process.execPath, [file], options)).stdout;
  }

  beforeAll(async () => {
    cluster = await TestCluster.plan(3);
    own = await issue('::1', -1, 364);
    other = await issue('::2', -1, 364);
    cluster.env = {
      ...cluster.env,
      NODE_OPTIONS: `--require ${JSON.stringify(write('fault.cjs', PRELOAD))}`,
      NODE_EXTRA_CA_CERTS: write('trusted.pem', `${own.cert}\n${other.cert}`),
      RRMQ_WEBHOOK_SECRET: `whsec_${btoa('s'.repeat(32))}`,
    };
    const { ports, indexes } = cluster;
    server.setSecureContext(own);
    server.on('connect', ({ url }, socket) => {
      socket.write('HTTP/1.1 200 OK\r\n\r\n');
      pipeline(socket, connect(Number(url?.split(':').at(-1)), '::1'), socket, ignore);
    });
    await once(server.listen(0, '::1'), 'listening');
    urls = indexes.map((at) => `https://[::1]:${ports[2 * at]}`);
    const addresses = indexes.map((at) => `[::1]:${ports[2 * at]}:${ports[2 * at + 1]}`);
    const flags = [
      ...Object.entries({ ...own, ca: own.cert }).map(
        ([name, pem]) => `--tls-${name}=${write(name, pem)}`,
      ),
      // The third node is not listed, so it joins.
      `--peers=${addresses.slice(0, 2).join()}`,
      `--alert-url=${serverUrl()}/notice`,
      '--election-timeout-ms=1000',
    ];
    for (const [at, address] of addresses.entries())
      cluster.spawnWith(at, [...flags, `--advertise=${address}`, `--data-dir=data-${at}`]);
    for (const url of urls)
      await until(`${url} to be ready`, () => got(`${url}/readyz`, trusting(own)).catch(ignore));
  });

  afterAll(async () => {
    server.close().closeAllConnections();
    await cluster[Symbol.asyncDispose]();
  });

  it('lets followers forward requests, and blames no certificate', async () => {
    for (const [at, url] of urls.entries()) {
      const options = { ...trusting(own), followRedirect: false };
      expect((await got.put(`${url}/v1/topics/t${at}`, options)).statusCode).toBe(201);
      expect(cluster.node(at).stdout).not.toContain('certificate-mismatch');
    }
  });

  it.each(['directly', 'through a proxy'])(
    'lets a blocked worker keep its lease %s',
    async (route) => {
      const proxy = route !== 'directly' && serverUrl();
      const output = await run(
        `const client = connect(...${JSON.stringify([urls, { proxy }])});
      await client.topics.put('blocked', { leaseMs: 2000, retention: { completedMs: 60000 } });
      const topic = client.topic('blocked');
      topic.consume(({ attempt }) => {
        if (attempt === 1) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2600);
      });
      const { id } = await topic.publish(1);
      await topic.waitFor(id);
      console.log((await topic.message(id)).history);
      await client.close();`,
      );
      expect(output).toBe('[]\n');
    },
  );

  it('lets the CLI and the leader post to webhooks', async () => {
    for (const args of [
      ['topic', 'create', 'hooks'],
      ['publish', 'hooks', 'hello'],
      ['forward', 'hooks', `${serverUrl()}/job`, '--until-empty'],
      ['cluster', 'test-notice'],
    ])
      expect(await rrmq(urls, args, cluster.env)).toMatchObject({ code: 0 });
    expect(paths).toEqual(expect.arrayContaining(['/job', '/notice']));
  });

  it('still rejects a trusted certificate for another address', async () => {
    server.setSecureContext(other);
    await expect(got(serverUrl(), trusting(other))).rejects.toMatchObject({
      code: 'ERR_TLS_CERT_ALTNAME_INVALID',
    });
    const { stderr } = await rrmq([serverUrl()], ['topic', 'ls'], cluster.env);
    expect(stderr).toContain('is not trusted');
  });
});
