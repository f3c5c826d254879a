import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { NODE_ENV } from '../cluster/cluster.ts';
import { PACKAGE_DIRECTORY, type Run } from '../run.ts';
import type { ProgramSettings } from './application.ts';

/** Lets a Python program import the SDK of this checkout. */
export const PYTHON_ENV = {
  ...NODE_ENV,
  PYTHONPATH: join(PACKAGE_DIRECTORY, '../../packages/python/src'),
};

interface Program {
  readonly pid: number;
  /** Resolves to the standard output when the program has exited with code 0. */
  readonly output: Promise<string>;
}

/** Starts a worker or a caller. */
export function startProgram(run: Run, settings: ProgramSettings, python: string): Program {
  const isPython = settings.library === 'python' || settings.library === 'celery';
  const args = isPython
    ? [join(PACKAGE_DIRECTORY, 'python/fan_out.py')]
    : [process.argv[1] ?? '', 'fan-out-program'];
  const advice = isPython ? ' Set --python to an interpreter with Celery and the SDK.' : '';
  return startProcessGroup(
    run,
    [isPython ? python : process.execPath, ...args, JSON.stringify(settings)],
    `The ${settings.library} ${settings.role} failed.${advice}`,
  );
}

/** Starts a program, which is killed with its child processes when the run ends. */
export function startProcessGroup(
  run: Run,
  [command, ...args]: readonly [string, ...string[]],
  failure: string,
): Program {
  const child = spawn(command, args, {
    env: PYTHON_ENV,
    stdio: ['ignore', 'pipe', 'inherit'],
    // The program gets a process group, because Celery's pool would outlive its killed parent.
    detached: true,
  });
  const output = Promise.all([text(child.stdout), once(child, 'close')]).then(([printed]) => {
    if (child.exitCode === 0) return printed;
    throw new Error(failure);
  });
  const ended = output.catch(() => undefined);
  run.defer(() => {
    const isRunning = child.exitCode === null && child.signalCode === null;
    if (isRunning && child.pid !== undefined) process.kill(-child.pid, 'SIGKILL');
    return ended;
  });
  return { pid: child.pid ?? NaN, output };
}
