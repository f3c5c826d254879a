/**
 * Regenerates the terminal captures in docs/captures: `node scripts/captures/main.mjs [--base-port 7301]`.
 *
 * Starts a temporary cluster. Requires tmux and a build. Run it on an idle machine, because the captures show real
 * timings.
 */
import { spawn } from 'node:child_process';
import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { terminalSvg } from './terminal-svg.mjs';
import { COLUMNS, Terminal } from './terminal.mjs';

const { values } = parseArgs({ options: { 'base-port': { type: 'string', default: '7301' } } });
const basePort = Number(values['base-port']);
const program = fileURLToPath(new URL('../../apps/cli/bin/rrmq.js', import.meta.url));
const pictures = fileURLToPath(new URL('../../docs/captures/', import.meta.url));
const folder = mkdtempSync(join(tmpdir(), 'rrmq-captures-'));
const env = {
  ...process.env,
  PATH: `${folder}${delimiter}${process.env.PATH}`,
  RRMQ_URL: [0, 1, 2].map((node) => `http://127.0.0.1:${basePort + node}`).join(','),
  LC_ALL: 'C.UTF-8',
  TERM: 'xterm-256color',
};
/** @type {import('node:child_process').ChildProcess[]} */
const children = [];

/**
 * Runs `rrmq` in the background until this script exits.
 * @param {readonly string[]} args
 */
function run(args) {
  const child = spawn(process.execPath, [program, ...args], {
    env,
    cwd: folder,
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  children.push(child);
  return child;
}

/**
 * Publishes messages at a rate that rises and falls.
 * @param {string} topic
 * @param {number} perSecond
 * @param {number} phase
 */
function traffic(topic, perSecond, phase) {
  const { stdin } = run(['publish', topic, '--lines']);
  stdin.on('error', () => undefined); // The pipe breaks during shutdown.
  let id = 0;
  const begun = performance.now();
  return setInterval(() => {
    const wave = 1 + Math.sin((performance.now() - begun) / 4000 + phase);
    for (let left = (perSecond * wave) / 10; left > 0; left--) stdin.write(`{"id":${id++}}\n`);
  }, 100);
}

/**
 * @param {string} name
 * @param {readonly string[]} lines
 */
function save(name, lines) {
  writeFileSync(join(pictures, `${name}.svg`), terminalSvg(lines, COLUMNS));
  console.log(`docs/captures/${name}.svg`);
}

/**
 * Runs commands to completion and saves the resulting screen.
 * @param {Terminal} terminal
 * @param {string} name
 * @param {readonly string[]} lines
 */
async function capture(terminal, name, lines) {
  await terminal.run('clear');
  for (const line of lines) await terminal.run(line);
  const shown = await terminal.shows(/\$/);
  save(name, shown.slice(0, -1)); // Drops the trailing prompt.
}

/** @param {Terminal} terminal */
async function captureAll(terminal) {
  await terminal.run('rrmq topic create orders invoices emails');
  await capture(terminal, 'status', ['rrmq status', 'rrmq cluster status']);
  await capture(terminal, 'error', ['rrmq publish ordres hello']);
  await capture(terminal, 'bench', ['rrmq bench put']);
  await capture(terminal, 'failover', [`rrmq bench failover --base-port ${basePort + 10}`]);

  await terminal.run(`seq 1 400000 | sed 's/.*/{"id":&}/' > orders.jsonl; clear`);
  terminal.type('rrmq publish orders --jsonl -f orders.jsonl');
  save('progress', await terminal.shows(/ [3-9]\d%/));
  terminal.press('C-c');
  await terminal.ended();
  await terminal.run('rrmq topic delete orders --yes; rrmq topic create orders');

  const flows = [traffic('orders', 800, 0), traffic('invoices', 120, 2), traffic('emails', 40, 4)];
  for (const topic of ['orders', 'invoices']) run(['consume', topic]);
  terminal.type('rrmq top');
  await delay(30_000); // Collects enough history for the sparklines.
  save('top', await terminal.shows(/orders/));
  terminal.press('q');
  for (const flow of flows) clearInterval(flow);
}

mkdirSync(pictures, { recursive: true });
writeFileSync(join(folder, 'rrmq'), `#!/bin/sh\nexec "${process.execPath}" "${program}" "$@"\n`);
chmodSync(join(folder, 'rrmq'), 0o755);
const cluster = run(['dev', '--base-port', String(basePort), '--data-dir', join(folder, 'data')]);
const terminal = new Terminal({ ...env, HOME: folder }, 24);
try {
  await terminal.begin();
  await terminal.run(`cd ${folder}; until rrmq status > /dev/null 2>&1; do sleep 0.2; done`);
  await captureAll(terminal);
} finally {
  terminal.end();
  const ended = new Promise((resolve) => cluster.once('exit', resolve));
  for (const child of children) child.kill();
  await ended;
  rmSync(folder, { recursive: true, force: true });
}
