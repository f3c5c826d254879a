// Runs the commands in docs/operate against real nodes. Requires a build, Linux, and the ports that the pages use.
// The machines 10.0.0.N become the loopback addresses 127.0.0.N, each with its own working directory.
// The Docker, Kubernetes, systemd and single-server pages are covered by
// `pnpm test:long deploy` and `pnpm test:long systemd`.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';

const TIMEOUT_MS = 120_000;
const INITIAL_MACHINES = [1, 2, 3];
const OTHER_MACHINES = [2, 3, 4, 5, 6, 7];

const root = fileURLToPath(new URL('..', import.meta.url));
const folder = mkdtempSync(join(tmpdir(), 'rrmq-manual-'));
const env = {
  ...process.env,
  PATH: [join(folder, 'bin'), process.env['PATH']].join(delimiter),
  RRMQ_URL: INITIAL_MACHINES.map((machine) => `http://127.0.0.${machine}:7001`).join(),
};

/** @type {Set<number>} Process groups to kill on exit. */
const groups = new Set();

/** @type {Map<number, ReturnType<typeof shell>>} Running nodes, by machine. */
const nodes = new Map();

/** @param {number} machine */
const homeOf = (machine) => join(folder, `machine-${machine}`);

/** The shell code blocks of a page, which must all be used, in order. */
class Page {
  #blocks;

  /** @param {string} name */
  constructor(name) {
    const text = readFileSync(join(root, 'docs/operate', name), 'utf8');
    this.#blocks = [...text.matchAll(/^ *```sh\n([^]*?)^ *```/gm)].map(([, code = '']) =>
      code
        .replaceAll('10.0.0.', '127.0.0.')
        .replaceAll(/\\\n\s*/g, '')
        .replaceAll(/^ *#.*\n| +#.*|^ +/gm, '')
        .trim(),
    );
  }

  /** Returns the next block, which must contain `expected`. @param {string} expected */
  next(expected) {
    const block = this.#blocks.shift() ?? '';
    assert(block.includes(expected), `expected "${expected}" in the next code block:\n${block}`);
    return block;
  }

  /** Returns the first block that contains `expected`. @param {string} expected */
  find(expected) {
    const block = this.#blocks.find((each) => each.includes(expected));
    assert(block !== undefined, `expected "${expected}" in a code block`);
    return block;
  }

  finish() {
    assert.deepEqual(this.#blocks, [], 'some code blocks were not run');
  }
}

/** @param {string} script */
function shell(script, machine = 1) {
  const child = spawn('bash', ['-ec', script], { cwd: homeOf(machine), env, detached: true });
  const run = { child, output: '', exited: once(child, 'close').then(() => child.exitCode) };
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (text) => (run.output += String(text)));
  if (child.pid !== undefined) groups.add(child.pid);
  return run;
}

/** Runs a script in a shell that has the admin token, as deploy.md sets it. @param {string} script */
const executeWithToken = (script) => execute(`export RRMQ_TOKEN="$(cat admin.token)"\n${script}`);

/** Runs a script on machine 1 and returns its output. @param {string} script */
async function execute(script, expectedCode = 0) {
  console.log(`$ ${script.replaceAll('\n', '\n  ')}`);
  const run = shell(script);
  const code = await Promise.race([run.exited, setTimeout(TIMEOUT_MS, 'timeout', { ref: false })]);
  assert.equal(code, expectedCode, `unexpected exit code ${code}:\n${run.output}`);
  return run.output;
}

/**
 * Waits until a running command prints `pattern`, and returns the match.
 * @param {ReturnType<typeof shell>} run
 * @param {RegExp} pattern
 */
async function waitForOutput(run, pattern) {
  const deadlineMs = Date.now() + TIMEOUT_MS;
  for (;;) {
    const match = pattern.exec(run.output);
    if (match !== null) return match;
    assert(run.child.exitCode === null && Date.now() < deadlineMs, `no ${pattern}:\n${run.output}`);
    await setTimeout(50);
  }
}

/**
 * Starts a node, then waits until it has caught up and no membership change is in progress.
 * @param {number} machine
 * @param {string} command
 * @param {string[]} exported Commands that set variables in the node's shell.
 */
async function start(machine, command, exported = []) {
  console.log(`machine ${machine}$ ${command}`);
  // Every loopback address belongs to this host, so a node cannot find its own entry in --peers.
  const needsAddress = command.includes('--peers') && !command.includes('--advertise');
  const advertise = needsAddress ? `--advertise 127.0.0.${machine}` : '';
  const run = shell([...exported, `exec ${command} ${advertise}`].join('\n'), machine);
  nodes.set(machine, run);
  const [, host, port] = await waitForOutput(
    run,
    /"event":"listening".*?"ip":"([\d.]+)","port":(\d+)/,
  );
  const isTls = command.includes('--tls-ca');
  const curl = `curl -sf ${isTls ? '--cacert ca.crt https' : 'http'}://${host}:${port}`;
  const token = '-H "Authorization: Bearer $(cat admin.token)"';
  const isSettled = `${curl}/v1/cluster ${token} | grep '"isSettled":true' | grep -v promoting`;
  const poll = `until ${curl}'/readyz?for=rollout' && ${isSettled}; do sleep 0.2; done`;
  const timeout = setTimeout(TIMEOUT_MS, 'timeout', { ref: false });
  const code = await Promise.race([shell(poll).exited, timeout]);
  assert.equal(code, 0, `the node on machine ${machine} did not catch up:\n${run.output}`);
}

/** @param {string} command */
const startCluster = (command) =>
  Promise.all(INITIAL_MACHINES.map((machine) => start(machine, command)));

async function stop(machines = [...nodes.keys()]) {
  for (const machine of machines) {
    const run = nodes.get(machine);
    nodes.delete(machine);
    run?.child.kill('SIGTERM');
    await run?.exited;
  }
}

/** Stops all nodes and deletes their data. */
async function destroyCluster() {
  await stop();
  for (const machine of [1, ...OTHER_MACHINES])
    rmSync(join(homeOf(machine), 'rrmq-data'), { recursive: true, force: true });
}

/** Copies files from machine 1 to the other machines. @param {string} files */
const distribute = (files) =>
  execute(`for n in ${OTHER_MACHINES.join(' ')}; do cp -p ${files} ../machine-$n; done`);

/** Grows a single server to three nodes. @param {Page} page @param {string} startCommand */
async function testGrowth(page, startCommand) {
  await start(1, startCommand.replace(/--peers \S+/, '--peers 127.0.0.1'));
  await executeWithToken('rrmq topic create orders && rrmq publish orders hello');
  const clusterCommand = page.next('--join-only');
  await Promise.all([2, 3].map((machine) => start(machine, clusterCommand)));
  assert.equal((await execute(page.next('cluster status'))).match(/\tvoter\b/g)?.length, 3);

  await stop([1]);
  assert.match(await executeWithToken('rrmq peek orders'), /hello/);
  await start(1, clusterCommand);
  assert.match(await executeWithToken('rrmq cluster status | cut -f 1 | xargs'), /^1 2 3$/m);
  await destroyCluster();
}

/** Leaves the first cluster running and returns the command that starts its nodes. */
async function testDeploy() {
  const page = new Page('deploy.md');
  await execute(new Page('security.md').next('openssl rand'));
  await distribute('cluster.secret admin.token');
  const startCommand = page.next('--peers');
  const publish = page.next('rrmq publish');
  await testGrowth(page, startCommand);
  await startCluster(startCommand);
  await execute(publish);
  page.finish();
  return startCommand;
}

async function testMonitoring() {
  const page = new Page('monitoring.md');
  assert.match(await execute(page.next('/metrics')), /"ready":true[^]*rrmq_raft_leader/);
  const problems = new Page('problems.md');
  await executeWithToken(`rrmq topic create emails\n${problems.find('--alert-dead-share')}`);
  await executeWithToken(problems.find('--ended'));
  await executeWithToken(problems.find('check=critical'));
  const events = shell(`exec ${page.next('/v1/cluster/events')}`);
  await waitForOutput(events, /event: status/);
  events.child.kill('SIGTERM');
  page.finish();
}

async function testTroubleshooting() {
  const page = new Page('troubleshooting.md');
  assert.match(await executeWithToken(page.next('rrmq status')), /"ready":true/);
  await executeWithToken(page.next('--dry-run'));
  await executeWithToken(page.next('rrmq dead ls'));
  page.finish();
}

/** @param {string} startCommand @param {Page} lostNodes */
async function testScaleAndUpgrade(startCommand, lostNodes) {
  const page = new Page('scale-and-upgrade.md');
  const setup = page.next('export');
  await execute(setup);
  const exported = setup.split('\n').filter((line) => line.startsWith('export'));
  /** Runs a command in the shell in which the first block ran. @param {string} script */
  const asAdmin = (script) => execute([...exported, script].join('\n'));
  /** @param {number} machine @param {string} command */
  const startHere = (machine, command) => start(machine, command, exported);

  const old = nodes.get(1);
  await stop([1]);
  assert.equal(await old?.exited, 0);
  await startHere(1, `${startCommand} --hold-version current`);
  await asAdmin(page.next('for=rollout'));
  await asAdmin(page.next('cluster finalize'));

  const joinCommand = page.next('--join');
  await startHere(4, joinCommand);
  await stop([4]);
  await startHere(4, joinCommand);
  await asAdmin(page.next('cluster remove'));
  await stop([4]);

  // The manual describes these two ways to add a node without an example.
  await asAdmin('rrmq cluster add 127.0.0.5:7001:7101');
  await startHere(5, `${joinCommand} --ip 127.0.0.5 --port 7001 --internal-port 7101`);
  await startHere(6, `${startCommand} --advertise 127.0.0.6`);
  await asAdmin('rrmq cluster remove 5 6');
  await stop([5, 6]);
  await asAdmin(page.next('cluster transfer'));

  await stop([3]);
  await startHere(7, lostNodes.next('--replaces 3'));
  assert.match(await executeWithToken('rrmq cluster status | cut -f 1 | xargs'), /^1 2 7$/m);
  page.finish();
}

/** @param {string} startCommand @param {Page} lostNodes */
async function testBackupAndRecovery(startCommand, lostNodes) {
  const page = new Page('backup-and-recovery.md');
  await execute(page.next('backup save'));
  await destroyCluster();
  await startCluster(startCommand);
  await execute(page.next('backup restore'));
  await execute(page.next('backup resume'));
  // apps/node/test/e2e/rescue-recipes.test.ts runs these blocks.
  for (const words of ['backup open', 'backup missing', '--messages']) page.next(words);

  await stop();
  await execute(lostNodes.next('rrmq-node verify'));
  await execute(lostNodes.next('--confirm'));
  await start(1, startCommand);
  assert.match(await executeWithToken('rrmq peek orders'), /hello/);
  await destroyCluster();
  page.finish();
}

/** @param {string} startCommand */
async function testSecurity(startCommand) {
  const page = new Page('security.md');
  await execute(page.next('openssl rand'));
  await distribute('cluster.secret admin.token');
  await startCluster(startCommand);
  await execute(page.next('token create'));
  await execute('rrmq topic ls', 1);
  await execute(page.next('-keyout ca.key'));
  await execute(page.next('subjectAltName'));
  await distribute('ca.crt node.key node.crt');
  await stop();
  await startCluster(page.next('--tls-key'));
  await execute(page.next('--ca ca.crt'));
  await stop();
  page.finish();
}

function cleanUp() {
  for (const group of groups) {
    try {
      process.kill(-group, 'SIGKILL');
    } catch {
      // The process group has already exited.
    }
  }
  rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
}

process.on('exit', cleanUp).on('SIGINT', () => process.exit(1));
for (const machine of [1, ...OTHER_MACHINES]) mkdirSync(homeOf(machine));
mkdirSync(join(folder, 'bin'));
symlinkSync(join(root, 'apps/cli/bin/rrmq.js'), join(folder, 'bin/rrmq'));
symlinkSync(join(root, 'apps/node/bin/rrmq-node.js'), join(folder, 'bin/rrmq-node'));

const clusterCommand = await testDeploy();
await testMonitoring();
await testTroubleshooting();
const lostNodesPage = new Page('damaged-data.md');
await testScaleAndUpgrade(clusterCommand, lostNodesPage);
await testBackupAndRecovery(clusterCommand, lostNodesPage);
lostNodesPage.finish();
await testSecurity(clusterCommand);
new Page('proxies.md').finish();
console.log('All commands behaved as documented.');
