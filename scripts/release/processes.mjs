// Runs the servers that a rehearsal needs.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { setTimeout } from 'node:timers/promises';

/** Long enough for a server to start on an overloaded machine. */
const START_MS_MAX = 120_000;

/**
 * @typedef {object} Server
 * @property {string} script The shell command that starts the server.
 * @property {string} cwd
 * @property {NodeJS.ProcessEnv} env
 * @property {string} log The file that receives the server's output.
 * @property {RegExp} ready Matches the output once the server has started.
 */

/**
 * Starts a server, passes its output so far to `use`, and then stops it as Ctrl-C would.
 * @param {Server} server
 * @param {(output: string) => void | Promise<void>} use
 * @returns {Promise<void>}
 */
export async function withServer({ script, cwd, env, log, ready }, use) {
  const file = openSync(log, 'w');
  const child = spawn('bash', ['-c', script], {
    cwd,
    env,
    detached: true,
    stdio: ['ignore', file, file],
  });
  closeSync(file);
  const exited = once(child, 'exit');
  /** @returns {void} */
  const stop = () => {
    if (child.pid !== undefined && child.exitCode === null) process.kill(-child.pid, 'SIGINT');
  };
  // The server has its own process group, so it does not get the terminal's Ctrl-C.
  process.on('SIGINT', stop);
  try {
    const endMs = performance.now() + START_MS_MAX;
    while (!ready.test(readFileSync(log, 'utf8'))) {
      if (child.exitCode !== null || performance.now() > endMs) {
        throw new Error(`The command "${script}" did not start:\n${readFileSync(log, 'utf8')}`);
      }
      await setTimeout(100);
    }
    await use(readFileSync(log, 'utf8'));
  } finally {
    process.off('SIGINT', stop);
    stop();
    await exited;
  }
}
