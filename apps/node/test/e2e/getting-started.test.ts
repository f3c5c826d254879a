// Follows the README, the quick start and the Express guide against real clusters.
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { describe, expect, it } from '@jest/globals';
import { freePortRow, freePorts } from '@rrmq/test-support/free-ports';
import { THIS_RELEASE } from '@rrmq/test-support/program';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { STEADY_LEADER, TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { rrmq } from '../support/rrmq.ts';
import { windowsEnvironment } from '../support/windows.ts';

const read = (page: string): string => readFileSync(join(THIS_RELEASE, page), 'utf8');

/** Links the packages into a project. `scripts/test-quick-start.mjs` and the release rehearsal really install them. */
function install(folder: TempFolder): void {
  const links = {
    '@rrmq/client': 'packages/client',
    '.bin/rrmq': 'apps/cli/bin/rrmq.js',
    express: 'examples/node_modules/express',
  };
  for (const [name, target] of Object.entries(links)) {
    const link = folder.file(`node_modules/${name}`);
    mkdirSync(dirname(link), { recursive: true });
    symlinkSync(join(THIS_RELEASE, target), link);
  }
}

const FOLLOW_PAGE = `
  import { followPage } from './scripts/release/quick-start.mjs';
  const [, page, cwd] = process.argv;
  await followPage(page, { cwd, env: process.env });`;

/** Follows a page in a new project with a cluster on free ports, and rejects if the page's output does not appear. */
async function follow(page: string, system: 'Linux' | 'Windows' = 'Linux'): Promise<void> {
  using folder = new TempFolder();
  install(folder);
  const port = await freePortRow(3, 100);
  const filledIn = page
    .replace(/^npm start\b.*/m, 'npx rrmq dev')
    .replaceAll(/^npm .*\n/gm, '')
    .replace(/^npx rrmq dev$/m, `$& --base-port ${port}`)
    .replaceAll(/:700([1-3])/g, (_port, node) => `:${port + Number(node) - 1}`);
  const args = ['--input-type=module', '--eval', FOLLOW_PAGE, filledIn, folder.path];
  const rules = system === 'Windows' ? windowsEnvironment(folder) : {};
  const env = { ...process.env, ...rules, RRMQ_URL: `http://127.0.0.1:${port}` };
  await promisify(execFile)(process.execPath, args, { cwd: THIS_RELEASE, env });
}

/** The commands of this section share one shell, so it has its own test. */
const CURL_SECTION = /^## A queue with curl$.*?(?=^## )/ms;

/** Defines a shell function that waits until one of the given ports belongs to a leader, and sets `url` to that node. */
const FIND_LEADER = `
  find_leader() {
    while sleep 0.2; do
      for port in "$@"; do
        url=http://127.0.0.1:$port
        curl -s $url/status | grep Leader && return
      done
    done
  }`;

/** Runs a script in a project that has `rrmq-node` and the given `config.json`, and returns the JSON objects that it prints. */
async function runWithConfig(config: string, script: string): Promise<string[]> {
  using folder = new TempFolder();
  mkdirSync(folder.file('node_modules/.bin'), { recursive: true });
  // pnpm's launcher finds the server relative to its own path, so a link to it would not work.
  const launcher = join(THIS_RELEASE, 'examples/node_modules/.bin/rrmq-node');
  const wrapper = `#!/bin/sh\necho $$ > node-$2.pid\nexec "${launcher}" "$@" ${STEADY_LEADER.join(' ')}\n`;
  writeFileSync(folder.file('node_modules/.bin/rrmq-node'), wrapper, { mode: 0o755 });
  writeFileSync(folder.file('config.json'), config);
  const guarded = [`trap 'kill $(cat node-*.pid); wait' EXIT`, FIND_LEADER, script].join('\n');
  // If the project lacks the command, npx must not download a package of that name.
  const env = { ...process.env, npm_config_yes: 'false' };
  const options = { cwd: folder.path, env, timeout: 120_000 };
  const { stdout } = await promisify(execFile)('bash', ['-c', guarded], options);
  return stdout.match(/\{.*?\}/g) ?? [];
}

describe('the first pages', () => {
  it.each(['README.md', 'docs/getting-started/quick-start.md'])(
    '%s prints the output that it shows',
    async (page) => {
      expect(read(page)).toContain('```text\nSent an email to ada@example.com\n');
      await expect(follow(read(page).replace(CURL_SECTION, ''))).resolves.toBeUndefined();
    },
  );

  it("the README's curl commands publish a message and take it", async () => {
    const port = await freePortRow(1, 100);
    const section = (CURL_SECTION.exec(read('README.md'))?.[0] ?? '').replaceAll(
      /\b7[23]00\b/g,
      (digits) => String(port + Number(digits) - 7200),
    );
    const [config = '', start = '', requests = ''] = Array.from(
      section.matchAll(/^```\w+\n(.*?)\n```$/gms),
      ([, code]) => code,
    );
    expect(start).toContain('rrmq-node config.json 0');
    const script = `${start} > node.log &\nfind_leader ${port}\n${requests}`;
    expect(await runWithConfig(config, script)).toEqual([
      expect.stringContaining('"Leader"'),
      '{"success":true}',
      '{"success":true}',
      /prints `(.*)`/.exec(section)?.[1],
    ]);
  });

  it('with three nodes in the list, a message survives the death of the leader', async () => {
    const first = await freePortRow(3, 100);
    const ports = [first, first + 1, first + 2];
    const addresses = ports.map((port) => ({ ip: '127.0.0.1', port, internal_port: port + 100 }));
    const script = `
      for i in 0 1 2; do node_modules/.bin/rrmq-node config.json $i > node-$i.log & done
      find_leader ${ports.join(' ')}
      curl -X PUT $url/topic -d '{"topic":"greetings"}'
      curl -X PUT $url/message -d '{"topic":"greetings","message":"hello"}'
      curl $url/topic
      leader=node-$((port - ${first})).pid
      kill -9 $(cat $leader) && rm $leader
      find_leader ${ports.join(' ')}
      curl $url/message/greetings`;
    expect(await runWithConfig(JSON.stringify({ addresses }), script)).toEqual([
      expect.stringContaining('"Leader"'),
      '{"success":true}',
      '{"success":true}',
      '{"success":true,"topics":["greetings"]}',
      expect.stringContaining('"Leader"'),
      '{"success":true,"message":"hello"}',
    ]);
  });

  it('the quick start works with the rules of Windows', async () => {
    const suggestion = '```text\n  npx rrmq topic create demo --url http://127.0.0.1:7001\n```\n';
    const page = read('docs/getting-started/quick-start.md') + suggestion;
    await expect(follow(page, 'Windows')).resolves.toBeUndefined();
  });

  it('fails a page whose output does not appear', async () => {
    const page = '```sh\nnode --print 6*7\n```\n\n```text\n43\n```\n';
    await expect(follow(`# Answer\n\n${page}`)).rejects.toThrow(/No command printed:\n43\n/);
  });
});

describe('the Express guide', () => {
  /** Starts one of the guide's programs. `stop` resolves to the exit code after SIGTERM. */
  function start(file: string, cwd: string, env: NodeJS.ProcessEnv) {
    const child = spawn(process.execPath, [file], { cwd, env, stdio: 'inherit' });
    const exited = once(child, 'exit');
    const stop = async (signal: NodeJS.Signals = 'SIGTERM'): Promise<unknown> => {
      child.kill(signal);
      return (await exited)[0];
    };
    return {
      stop,
      async [Symbol.asyncDispose](): Promise<void> {
        await stop('SIGKILL');
      },
    };
  }

  it.each([
    ['creates the topic', ['publish', 'read', 'manage']],
    ['finds the topic', ['publish', 'read']],
  ])(
    'starts during an outage, sends its token, %s, accepts a job before a worker runs, reports its status, and stops on SIGTERM',
    async (_, kinds) => {
      await using cluster = await TestCluster.plan(1, STEADY_LEADER);
      const adminToken = 't'.repeat(32);
      cluster.env = { RRMQ_ADMIN_TOKEN: adminToken, RRMQ_REQUIRE_TOKENS: 'true' };
      await cluster.startAll();
      const run = (...args: string[]) => rrmq(cluster.urls, args, cluster.env);
      const created = await run(
        'token',
        'create',
        'web',
        ...kinds.map((kind) => `${kind}:reports`),
      );
      const receiver = await run('token', 'create', 'worker', 'receive:reports');
      if (!kinds.includes('manage')) await run('topic', 'create', 'reports', '--retention', '1d');
      const { folder } = cluster;
      install(folder);
      const guide = read('docs/guides/express-and-nextjs.md');
      for (const [, name = '', code = ''] of guide.matchAll(/`([\w.]+)`:\n\n```js\n(.*?)^```$/gms))
        writeFileSync(folder.file(name), code);
      const [port] = await freePorts(1);
      const env = {
        RRMQ_URL: cluster.url(0),
        RRMQ_TOKEN: created.stdout.trim(),
        PORT: String(port),
      };
      const url = `http://127.0.0.1:${port}/reports`;

      cluster.node(0).signal('SIGSTOP');
      await using server = start('server.mjs', folder.path, env);
      await until('the server', () => fetch(url).catch(() => undefined)).finally(() =>
        cluster.node(0).signal('SIGCONT'),
      );
      expect((await fetch(`${url}/none`)).status).toBe(404);
      const accepted = await fetch(url, {
        method: 'POST',
        headers: { 'Content-Type': 'application/json' },
        body: '{"month":"may"}',
      });
      expect(accepted.status).toBe(202);
      const { id } = (await accepted.json()) as { id: string };
      const getStatus = async () =>
        (await (await fetch(`${url}/${id}`)).json()) as { state: string };
      expect(await getStatus()).toEqual({ state: 'ready' });

      await using worker = start('worker.mjs', folder.path, {
        ...env,
        RRMQ_TOKEN: receiver.stdout.trim(),
      });
      await until('the job', async () => (await getStatus()).state === 'completed');
      expect(await getStatus()).toMatchObject({ result: { file: 'report-may.pdf' } });
      expect([await server.stop(), await worker.stop()]).toEqual([0, 0]);
    },
  );
});
