// Runs the commands of docs/CLUSTER.md and docs/ADDRESSES.md as they stand there, in an empty folder. Needs a build, and their ports.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('..', import.meta.url));
const folder = mkdtempSync(join(tmpdir(), 'rrmq-manual-'));
const LIMIT_MS = 120_000;

/** @type {Set<number>} Process groups that were started here. */
const groups = new Set();

/** @type {Map<string, ReturnType<typeof shell>>} Nodes that run, by the command that started them. */
const nodes = new Map();

/** @param {string} script */
function shell(script) {
  const child = spawn('bash', ['-ec', script], { cwd: folder, detached: true });
  const run = { child, output: '', ended: once(child, 'exit').then(() => child.exitCode) };
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (text) => (run.output += String(text)));
  if (child.pid !== undefined) groups.add(child.pid);
  return run;
}

/** @param {string} script */
async function execute(script, expected = 0) {
  console.log(`$ ${script.replaceAll('\n', '\n  ')}`);
  const run = shell(script);
  const code = await Promise.race([run.ended, setTimeout(LIMIT_MS, 'none', { ref: false })]);
  if (code !== expected) throw new Error(`exit code ${code}:\n${run.output}`);
}

/** What a person does in a terminal of its own, and waits for before going on. @param {string} command */
async function serve(command) {
  console.log(`$ ${command}`);
  const run = shell(`exec ${command}`);
  nodes.set(command, run);
  const untilMs = Date.now() + LIMIT_MS;
  for (;;) {
    const [, port] = /"event":"listening".*?"port":(\d+)/.exec(run.output) ?? [];
    if (port !== undefined) return `http://127.0.0.1:${port}`;
    if (run.child.exitCode !== null || Date.now() > untilMs) throw new Error(run.output);
    await setTimeout(50);
  }
}

/** Until the node has caught up, and no change of members is under way. @param {string} url */
async function settled(url) {
  const script = `until curl -sf '${url}/readyz?for=rollout' && curl -s ${url}/v1/cluster | grep '"isSettled":true' | grep -v promoting; do sleep 0.2; done`;
  const ended = await Promise.race([shell(script).ended, setTimeout(LIMIT_MS, 1, { ref: false })]);
  if (ended !== 0) throw new Error(`${url} does not settle`);
}

/** @param {string} words */
async function stop(words) {
  for (const [command, { child, ended }] of nodes) {
    if (!command.includes(words)) continue;
    nodes.delete(command);
    child.kill('SIGTERM');
    await ended;
  }
}

/** What the page leaves to its reader. @param {string} line */
function filledIn(line) {
  const second = [...nodes].find(([command]) => command.endsWith('config.json 1'));
  return line
    .replace('<process id>', () => String(second?.[1].child.pid))
    .replace('<new release>', '.')
    .replace('<data directory>', () => {
      const cluster = readdirSync(join(folder, 'rrmq-data')).find((name) =>
        readdirSync(join(folder, 'rrmq-data', name)).includes('node-2'),
      );
      return `rrmq-data/${cluster}/node-0`;
    });
}

/** @param {string} line */
async function playLine(line) {
  if (line.includes('force-new-cluster')) {
    await stop('');
    await execute(line, line.includes('--confirm') ? 0 : 2);
    if (line.includes('--confirm'))
      await settled(await serve('node apps/node/bin/rrmq-node.js config.json 0'));
  } else if (line.endsWith('config.json 0')) {
    const urls = await Promise.all([0, 1, 2].map((index) => serve(line.replace(/0$/, `${index}`))));
    for (const url of urls) await settled(url);
  } else if (line.includes('rrmq-node.js')) {
    if (line.endsWith('rrmq-data/joined')) await stop('--join');
    if (line.includes('--replaces 3'))
      await Promise.all([stop('config.json 2'), stop('rrmq-data/joined')]);
    if (line.endsWith('config.json 1')) await stop('config.json 1');
    const url = await serve(line);
    await settled(url);
  } else await execute(line);
}

/** @param {string} page */
async function play(page) {
  const text = readFileSync(join(root, page), 'utf8');
  const blocks = [...text.matchAll(/^```(sh|json)\n([^]*?)^```/gm)];
  // A page whose nodes all run in the background is one session of a shell.
  if (blocks.every(([, , code]) => / &$/m.test(code))) {
    return execute(blocks.map(([, , code]) => code).join(''));
  }
  for (const { 1: language, 2: code, index } of blocks) {
    if (language === 'json') {
      const [, name = ''] = [...text.slice(0, index).matchAll(/`(\w+\.json)`/g)].at(-1) ?? [];
      writeFileSync(join(folder, name), code);
    } else if (/ & |^umask/m.test(code)) await execute(code);
    else {
      const lines = code
        .replaceAll(/\\\n\s*/g, '')
        .replaceAll(/\s*#.*/g, '')
        .split('\n');
      for (const line of lines.filter((each) => each !== '')) await playLine(filledIn(line));
    }
  }
  return stop('');
}

function cleanUp() {
  for (const group of groups) {
    try {
      process.kill(-group, 'SIGKILL');
    } catch {
      // It has ended by itself.
    }
  }
  rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
}

process.on('exit', cleanUp).on('SIGINT', () => process.exit(1));
symlinkSync(join(root, 'apps'), join(folder, 'apps'));
for (const page of ['docs/CLUSTER.md', 'docs/ADDRESSES.md']) await play(page);
console.log('All commands did what the pages say.');
