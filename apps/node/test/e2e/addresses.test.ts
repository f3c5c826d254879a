import { chmodSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { networkInterfaces } from 'node:os';
import { describe, expect, it } from '@jest/globals';
import { freePorts } from '@rrmq/test-support/free-ports';
import { Program } from '@rrmq/test-support/program';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { until } from '@rrmq/test-support/until';
import { Authority } from '../support/authority.ts';
import { TestNames, canNameNodes } from '../support/test-names.ts';

/** Starts nodes that are configured through environment variables, as in containers. */
class Site {
  readonly folder = new TempFolder();
  readonly #programs: Program[] = [];

  start(name: string, env: Record<string, string>, args: string[] = []): Program {
    const all = { RRMQ_DATA_DIR: this.folder.file(name), ...env };
    const program = new Program(args, { cwd: this.folder.path, env: all });
    this.#programs.push(program);
    return program;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#programs.map((each) => each.kill()));
    this.folder[Symbol.dispose]();
  }
}

async function addresses(count: number) {
  const ports = await freePorts(2 * count);
  return Array.from({ length: count }, (_, index) => ({
    text: `127.0.0.1:${ports[2 * index]}:${ports[2 * index + 1]}`,
    url: `http://127.0.0.1:${ports[2 * index]}`,
  }));
}

const statusOf = async (url: string) => (await fetch(url).catch(() => undefined))?.status;

const answers = (url: string, status = 200) =>
  until(`${status} from ${url}`, async () => (await statusOf(url)) === status);

const hasVoters = (url: string, ids: number[], headers = {}) =>
  until(`the voters ${ids.join()} at ${url}`, async () => {
    const view = await fetch(`${url}/v1/cluster`, { headers }).then(
      (answer) => answer.json() as Promise<{ members?: { id: number; role: string }[] }>,
      () => undefined,
    );
    const seen = view?.members?.map(({ id, role }) => (role === 'voter' ? id : role));
    return seen?.join() === ids.join();
  });

describe('nodes with a list of peers', () => {
  it('start in order, scale up and down, and readmit a node that was dropped or lost its disk', async () => {
    await using site = new Site();
    const all = await addresses(4);
    const [url = '', , third = '', fourth = ''] = all.map((each) => each.url);
    const RRMQ_PEERS = all
      .slice(0, 3)
      .map(({ text }) => text)
      .join(',');
    const start = (index: number) =>
      site.start(`${index}`, {
        RRMQ_PEERS,
        RRMQ_ADVERTISE: all[index]?.text ?? '',
        RRMQ_DROP_AFTER_MS: '2000',
      });

    let later = start(3);
    await later.logged('waiting');
    expect([await statusOf(`${fourth}/livez`), await statusOf(`${fourth}/readyz`)]).toEqual([
      200, 503,
    ]);
    start(0);
    await answers(`${url}/readyz?for=ordered`);
    expect(await statusOf(`${url}/readyz?for=rollout`)).toBe(503);
    start(1);
    const first = start(2);
    await hasVoters(url, [1, 2, 3, 4]);
    await answers(`${third}/readyz?for=rollout`);
    expect(await statusOf(`${url}/readyz?for=what`)).toBe(400);
    expect((await fetch(`${url}/v1/topics/kept`, { method: 'PUT' })).status).toBe(201);

    await later.kill();
    await hasVoters(url, [1, 2, 3]);
    expect(await start(3).exited).toMatchObject({ code: 7 });
    later = start(3);
    await later.logged('set-aside');
    expect(existsSync(site.folder.file('3/former/joined.json'))).toBe(true);
    await hasVoters(url, [1, 2, 3, 5]);

    await first.kill();
    rmSync(site.folder.file('2'), { recursive: true });
    start(2);
    await hasVoters(third, [1, 2, 5, 6]);
    await answers(`${third}/readyz?for=rollout`);
    await answers(`${third}/v1/topics/kept`);
  });
});

(Authority.isPossible ? describe : describe.skip)('nodes with TLS and secrets', () => {
  it('discover their peers', async () => {
    await using site = new Site();
    using authority = new Authority();
    const [one, two] = await addresses(2);
    const secrets = { RRMQ_ADMIN_TOKEN: 'a'.repeat(32), RRMQ_CLUSTER_SECRET: 'c'.repeat(32) };
    const env = { ...secrets, RRMQ_PEERS: one?.text ?? '' };
    site.start('0', env, authority.flags);
    const later = site.start('1', { ...env, RRMQ_ADVERTISE: two?.text ?? '' }, authority.flags);
    expect(await later.logged('joined')).toMatchObject({ id: 2 });
  });
});

(canNameNodes() ? describe : describe.skip)('nodes behind one name', () => {
  it('bootstrap once the expected number respond, and admit later nodes', async () => {
    await using site = new Site();
    using names = new TestNames();
    const [port, internal] = await freePorts(2);
    const ips = [2, 3, 4, 5].map((last) => `127.0.0.${last}`);
    const start = (index: number) => {
      names.set(`mq-${index}.test`, ips[index]);
      names.set('all.test', ips.slice(0, index + 1).join('\n'));
      const peers = {
        RRMQ_PEERS: `all.test:${port}:${internal}`,
        RRMQ_EXPECT: '3',
        RRMQ_ADMIN_TOKEN: 'a'.repeat(32),
      };
      return site.start(`${index}`, { ...names.env, ...peers, RRMQ_ADVERTISE: `mq-${index}.test` });
    };
    const first = start(0);
    start(1);
    await until('that it waits', () => first.stdout.includes('initial members, but 2 responded'));
    start(2);
    await answers(`http://${ips[2]}:${port}/readyz`);
    start(3);
    await hasVoters(`http://${ips[3]}:${port}`, [1, 2, 3, 4], {
      authorization: `Bearer ${'a'.repeat(32)}`,
    });
  });
});

describe('a node', () => {
  it('supports a separate listen address, a path prefix and extra host names, and logs changed settings', async () => {
    await using site = new Site();
    const [port, internal] = await freePorts(2);
    const told = { RRMQ_PEERS: 'mq.example:80:81', RRMQ_ADVERTISE: 'mq.example' };
    const RRMQ_LISTEN = `127.0.0.1:${port}:${internal},localhost:${(await freePorts(2)).join(':')}`;
    const env = {
      ...told,
      RRMQ_LISTEN,
      RRMQ_PATH_PREFIX: '/queue',
      RRMQ_HOST_NAMES: 'alias.example',
    };
    const node = site.start('0', env);
    await node.logged('listening');
    const url = `http://127.0.0.1:${port}`;
    await answers(`http://${RRMQ_LISTEN.split(',')[1]?.replace(/:\d+$/, '')}/readyz`);
    expect((await fetch(`${url}/queue/v1/topics/t`, { method: 'PUT' })).status).toBe(201);
    for (const path of [
      '/v1/topics/t',
      '/queue/v1/topics/t',
      '/queue/readyz',
      '/queue',
      '/queue/ui',
    ]) {
      expect([path, await statusOf(url + path)]).toEqual([path, 200]);
    }
    expect(await statusOf(`${url}/queued/readyz`)).toBe(404);
    expect(await (await fetch(`${url}/v1/cluster`)).json()).toMatchObject({
      members: [{ url: 'http://mq.example:80' }],
    });
    const fromPage = async (host: string) => {
      const headers = { host, origin: `http://${host}` };
      return new Promise((resolve) => {
        request(`${url}/v1/topics/t`, { method: 'PUT', headers }, (answer) =>
          resolve(answer.resume().statusCode),
        ).end();
      });
    };
    expect([await fromPage('alias.example:8080'), await fromPage('other.example')]).toEqual([
      200, 403,
    ]);
    await node.kill();

    const again = site.start('0', { ...env, RRMQ_PATH_PREFIX: '/mq', RRMQ_HOST_NAMES: '' });
    expect((await again.logged('settings-changed')).msg).toBe(
      'Settings changed since the previous run: --path-prefix /queue -> /mq; --host-names alias.example -> none',
    );
    await again.kill();
    const moved = site.start('0', { ...env, RRMQ_ADVERTISE: 'moved.example' });
    expect(await moved.exited).toMatchObject({ code: 2 });
    expect(moved.stderr).toContain('The cluster knows this node as mq.example:80:81');
  });

  it('finds its config file entry using --advertise, and can switch to --peers', async () => {
    await using site = new Site();
    const [port, internal] = await freePorts(2);
    const config = {
      addresses: [{ ip: 'mq.example', port, internal_port: internal }],
      listen: '127.0.0.1',
    };
    writeFileSync(site.folder.file('c.json'), JSON.stringify(config));
    const node = site.start('0', { RRMQ_ADVERTISE: 'mq.example' }, ['c.json']);
    await node.logged('listening');
    const topic = `http://127.0.0.1:${port}/v1/topics/t`;
    await fetch(topic, { method: 'PUT' });
    await node.kill();
    const flags = ['--peers', `mq.example:${port}:${internal}`, '--listen', '127.0.0.1'];
    site.start('0', { RRMQ_ADVERTISE: 'mq.example' }, flags);
    await answers(topic);
  });

  it('notifies systemd while it waits for peers and when it stops, even after a notification fails', async () => {
    await using site = new Site();
    const [notify, heard] = [site.folder.file('systemd-notify'), site.folder.file('heard')];
    writeFileSync(notify, '#!/bin/sh\necho "$1" >> "$NOTIFY_SOCKET"\nexit 1\n');
    chmodSync(notify, 0o755);
    writeFileSync(heard, '');
    const [own = '', other = ''] = (await addresses(2)).map(({ text }) => text);
    const RRMQ_PEERS = `${own},${other}`;
    const node = site.start('0', {
      RRMQ_PEERS,
      RRMQ_ADVERTISE: own,
      PATH: `${site.folder.path}:${process.env['PATH']}`,
      NOTIFY_SOCKET: heard,
      WATCHDOG_USEC: '300000',
    });
    const hears = (pattern: RegExp) =>
      until(`${pattern}`, () => pattern.test(readFileSync(heard, 'utf8')));
    await hears(/^READY=1\nSTATUS=Waiting for the cluster: .*\n(WATCHDOG=1\n){2}/);
    site.start('1', { RRMQ_PEERS, RRMQ_ADVERTISE: other });
    await hears(/STATUS=Running/);
    node.signal('SIGTERM');
    expect(await node.exited).toMatchObject({ code: 0 });
    await hears(/STOPPING=1/);
  });
});

describe("the image's listen address", () => {
  const dockerfile = readFileSync(
    new URL('../../../../deploy/Dockerfile', import.meta.url),
    'utf8',
  );
  const RRMQ_LISTEN = /RRMQ_LISTEN=(\S+)/.exec(dockerfile)?.[1] ?? '';
  const hasIpv6 = Object.values(networkInterfaces())
    .flat()
    .some((each) => each?.address === '::1');

  /** Makes binding fail as it does on a kernel without IPv6. */
  const NO_IPV6 = `process.binding('tcp_wrap').TCP.prototype.bind6 = () =>
    -require('node:os').constants.errno.EAFNOSUPPORT;`;

  (hasIpv6 ? it : it.skip)('serves peers over IPv6, and clients over both protocols', async () => {
    await using site = new Site();
    const ports = await freePorts(4);
    const peers = [0, 2].map((at) => `[::1]:${ports[at]}:${ports[at + 1]}`);
    for (const [index, RRMQ_ADVERTISE] of peers.entries())
      site.start(`node-${index}`, { RRMQ_LISTEN, RRMQ_ADVERTISE, RRMQ_PEERS: peers.join() });
    for (const host of ['[::1]', '127.0.0.1'])
      for (const port of [ports[0], ports[2]]) await answers(`http://${host}:${port}/v1/topics`);
  });

  it('serves IPv4 on a host without IPv6', async () => {
    await using site = new Site();
    const ports = await freePorts(2);
    const preload = site.folder.file('no-ipv6.cjs');
    writeFileSync(preload, NO_IPV6);
    const RRMQ_PEERS = `127.0.0.1:${ports.join(':')}`;
    site.start('node', { RRMQ_LISTEN, RRMQ_PEERS, NODE_OPTIONS: `--require ${preload}` });
    for (const port of ports) await answers(`http://127.0.0.1:${port}/readyz`);
    expect(await statusOf(`http://[::1]:${ports[0]}/readyz`)).toBeUndefined();
  });
});
