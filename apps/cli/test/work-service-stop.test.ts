import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { until } from '@rrmq/test-support/until';
import { RealNodes } from './support/real-nodes.ts';

const PROGRAM = fileURLToPath(new URL('../bin/rrmq.js', import.meta.url));
const WAIT = 'echo $$; for i in $(seq 600); do sleep 0.05; done';

let real: RealNodes;
let count = 0;

beforeAll(async () => {
  real = await RealNodes.start();
});

afterAll(() => real[Symbol.asyncDispose]());

function listChildren(pid: number): number[] {
  const table = execFileSync('ps', ['-A', '-o', 'pid=,ppid='], { encoding: 'utf8' });
  const rows = table.split('\n').map((line) => line.trim().split(/\s+/).map(Number));
  return rows.flatMap(([child = 0, parent]) => (parent === pid ? [child] : []));
}

interface Processes {
  readonly command: number;
  readonly handler: number;
  readonly children: readonly number[];
}

/** Sends SIGTERM to the selected processes of a command that runs one job, and returns the topic's statistics. */
async function stop(script: string, select: (processes: Processes) => number[]) {
  const name = `t${++count}`;
  await real.client.topics.create(name, { maxFailures: 1 });
  await real.client.topic(name).publish('video');
  const args = [PROGRAM, '--url', real.url, 'work', name, '--', 'sh', '-c', script];
  const working = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'ignore'] });
  const exited = once(working, 'exit');
  let output = '';
  working.stdout.on('data', (data) => (output += String(data)));
  await until('the handler', () => output.includes('\n'));
  const command = Number(working.pid);
  for (const pid of select({ command, handler: Number(output), children: listChildren(command) }))
    process.kill(pid, 'SIGTERM');
  await exited;
  return (await real.client.topics.get(name)).stats;
}

(process.platform === 'win32' ? describe.skip : describe)(
  'rrmq work in a service that stops',
  () => {
    it.each([
      ['dies of the signal', WAIT],
      ['exits with an error', `trap 'exit 1' TERM; ${WAIT}`],
    ])('releases the job of a handler that %s', async (_, script) => {
      const stats = await stop(script, ({ command, children }) => [command, ...children]);
      expect(stats).toMatchObject({ ready: 1, failed: 0, dead: 0 });
    });

    it('releases the job of a handler that is signaled before the command', async () => {
      const stats = await stop(WAIT, ({ command, children }) => [
        ...children.toReversed(),
        command,
      ]);
      expect(stats).toMatchObject({ ready: 1, failed: 0, dead: 0 });
    });

    it('counts the failure of a handler if the other processes were not signaled', async () => {
      const stats = await stop(WAIT, ({ command, handler }) => [command, handler]);
      expect(stats).toMatchObject({ ready: 0, dead: 1 });
    });
  },
);
