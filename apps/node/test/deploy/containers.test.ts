import { spawnSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { until } from '@rrmq/test-support/until';
import { attempt, run, report } from './support/commands.ts';
import { isEnabled, readImage, rootfs } from './support/container.ts';
import { Engine, RESOLV_CONF } from './support/engine.ts';
import { Network } from './support/network.ts';
import { Page } from './support/page.ts';
import { Traffic } from './support/traffic.ts';

const PUBLISHED = 'http://127.0.0.1:7001,http://127.0.0.1:7002,http://127.0.0.1:7003';
const ONE_NODE = [
  'run',
  '--detach',
  '--name=one',
  '--volume=one:/data',
  '--env=RRMQ_PEERS=localhost',
  `--env=RRMQ_CLUSTER_SECRET=${randomUUID()}`,
  `--env=RRMQ_ADMIN_TOKEN=${randomUUID()}`,
  'rrmq:local',
];

const readAdminToken = async (engine: Engine): Promise<string> =>
  (await engine.docker('exec', 'rrmq-1', 'cat', '/run/secrets/admin.token')).stdout.trim();

const hasHadolint = isEnabled && spawnSync('hadolint', ['--version']).status === 0;

(hasHadolint ? describe : describe.skip)('hadolint', () => {
  it('finds nothing in the Dockerfile', async () => {
    expect(await attempt(['hadolint', 'deploy/Dockerfile'])).toMatchObject({ code: 0, stdout: '' });
  });
});

(isEnabled ? describe : describe.skip)('containers (node scripts/test-deploy.mjs)', () => {
  let network: Network;
  beforeAll(async () => {
    network = await Network.start(RESOLV_CONF);
  });
  afterAll(() => network[Symbol.dispose]());

  it('the node runs as a non-root PID 1, can write only to its volume, and exits on SIGTERM', async () => {
    await using engine = new Engine(network);
    await engine.docker(...ONE_NODE);
    await engine.untilHealthy('one');
    const container = engine.container('one');
    const shell = async (line: string) => (await container.exec(['sh', '-c', line])).stdout;

    expect(await shell('cat /proc/1/status')).toMatch(/^Uid:\t10001\t[^]*^CapEff:\t0+$/m);
    expect(await shell('cat /proc/1/cmdline')).toContain('--heap-growing-percent=300');
    expect(await shell('find / /tmp /opt /usr /etc -xdev -maxdepth 1 -type d -writable')).toBe(
      '/data\n',
    );
    expect(Object.keys(readImage().Volumes)).toEqual(['/data']);
    expect(await shell('rrmq --version && rrmq-node --version')).toMatch(/^\S+\n\S+\n$/);
    for (const folder of [
      'dist',
      'node_modules/rrmq-node/dist',
      'node_modules/rrmq-node/dist/ui',
    ]) {
      expect(await shell(`cat /opt/rrmq/${folder}/third-party-licenses.txt`)).toContain(
        'Copyright',
      );
    }
    expect(await shell('cat /usr/local/share/doc/node/LICENSE')).toContain('Node.js contributors');
    const tag = 'node --heap-growing-percent=300 -p "v8.cachedDataVersionTag()"';
    expect(await shell(`ls /opt/rrmq/node_modules/rrmq-node/dist/*.$(${tag}).compiled`)).not.toBe(
      '',
    );

    const signaledAtMs = performance.now();
    expect(await container.stop('SIGTERM')).toBe(0);
    report(`exited ${Math.round(performance.now() - signaledAtMs)} ms after SIGTERM`);
    const parts = ['/opt/rrmq', '/usr/local/bin/node', ''].map((path) => rootfs + path);
    report(
      `Size in MiB of RRMQ, Node.js and the base system:\n${await run(['du', '-sm', ...parts])}`,
    );
  });

  it('a node is unhealthy without a majority and recovers when a peer returns', async () => {
    await using engine = new Engine(network);
    await engine.docker('compose', 'up', '--wait');
    await engine.docker('compose', 'stop', 'rrmq-2', 'rrmq-3');
    const checked = async () => (await engine.container('rrmq-1').checkHealth()).code;
    expect(await until('unhealthy', async () => (await checked()) || undefined)).toBe(1);
    await engine.docker('compose', 'up', '--wait', 'rrmq-2');
    await engine.untilHealthy('rrmq-1');
  });

  it('a client on the host can pop from any leader without resolving container names', async () => {
    await using engine = new Engine(network);
    await engine.docker('compose', 'up', '--wait');
    const token = await readAdminToken(engine);
    await using client = connect(PUBLISHED, { adminToken: token });
    await client.topics.create('jokes');
    for (const to of [1, 2, 3]) {
      await client.cluster.transferLeadership({ to });
      await using fresh = connect(PUBLISHED, { token });
      await using throughOne = connect('http://127.0.0.1:7001', { token });
      await throughOne.topic('jokes').publish(to);
      expect(await fresh.pop('jokes')).toBe(to);
    }
  });

  it('the commands in docs/operate/docker.md work, and no request from the host fails', async () => {
    await using engine = new Engine(network);
    const page = new Page('docs/operate/docker.md', async ([program, ...args]) =>
      program === 'docker' ? engine.docker(...args) : undefined,
    );
    const secrets = (await page.runBlock('docker run')).at(-1)?.split('\n');
    const headers = { authorization: `Bearer ${secrets?.[1]}` };
    expect((await fetch('http://127.0.0.1:7001/v1/topics')).status).toBe(401);
    expect((await fetch('http://127.0.0.1:7001/v1/tokens', { headers })).status).toBe(200);
    expect((await page.runBlock('docker stop')).at(-1)).toMatch(/^store +OK/m);

    expect((await page.runBlock('compose up')).at(-1)).toContain('"ready":1');
    expect((await fetch('http://127.0.0.1:7003/v1/topics')).status).toBe(401);
    const token = await readAdminToken(engine);
    {
      await using traffic = await Traffic.start(PUBLISHED, token);
      await page.runBlock('backup save');
      await page.runBlock('compose build');
      await page.runBlock('volume rm');
      await using client = connect(PUBLISHED, { token });
      await until('the new member is a voter', async () => {
        const voters = (await client.cluster.status()).members.filter(
          ({ role }) => role === 'voter',
        );
        return voters.map(({ id }) => id).join() === '1,2,4';
      });
      expect(await traffic.finish('upgrade and volume replacement')).toEqual({
        failures: [],
        lost: [],
      });
    }
    await page.runBlock('compose down');
    expect(engine.exitCodes.filter((code) => code !== 0)).toEqual([]);

    await engine.docker('compose', 'up', '--wait');
    expect(
      (
        await engine.docker(
          'exec',
          'rrmq-3',
          'rrmq',
          '--token-file=/run/secrets/admin.token',
          'pop',
          'orders',
        )
      ).stdout,
    ).toContain('hello');
    await engine.docker('compose', 'down');
    expect(page.remaining).toEqual([]);
  });
});
