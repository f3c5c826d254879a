import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { NODE_ENV } from '../cluster/cluster.ts';
import { PACKAGE_DIRECTORY, type Run } from '../run.ts';
import { poll } from '../waiting.ts';
import type { FinishedJob, FleetJob, WorkerSettings } from './fleet-worker.ts';

/** The worker processes of one measurement, and the jobs that they have finished. */
export class Workers {
  /** The finished jobs of each worker that is ready. */
  readonly #jobs: FinishedJob[][] = [];
  #failure: Error | undefined;

  /** Starts `count` processes, which are killed when the run ends. */
  static async start(
    run: Run,
    count: number,
    settings: WorkerSettings,
    python: string,
  ): Promise<Workers> {
    const workers = new Workers();
    for (let index = 0; index < count; index++) workers.#spawn(run, settings, python);
    await workers.#until('the workers to start', () => workers.#jobs.length === count);
    return workers;
  }

  /** The number of jobs that the least busy worker has finished. */
  get fewestJobs(): number {
    return Math.min(...this.#jobs.map(({ length }) => length));
  }

  finished(label: FleetJob['label']): FinishedJob[] {
    if (this.#failure !== undefined) throw this.#failure;
    return this.#jobs.flat().filter((job) => job.label === label);
  }

  async untilFinished(label: FleetJob['label'], count: number): Promise<FinishedJob[]> {
    await this.#until(`${count} ${label} jobs`, () => this.finished(label).length >= count);
    return this.finished(label);
  }

  async #until(what: string, isDone: () => boolean): Promise<void> {
    await poll(what, () => {
      if (this.#failure !== undefined) throw this.#failure;
      return isDone();
    });
  }

  #spawn(run: Run, settings: WorkerSettings, python: string): void {
    const isPython = settings.library.startsWith('python');
    const program = isPython ? python : process.execPath;
    const args = isPython
      ? [join(PACKAGE_DIRECTORY, 'python/fleet_worker.py')]
      : [process.argv[1] ?? '', 'fleet-worker'];
    const checkout = settings.from ?? join(PACKAGE_DIRECTORY, '../..');
    const child = spawn(program, [...args, JSON.stringify(settings)], {
      env: { ...NODE_ENV, PYTHONPATH: join(checkout, 'packages/python/src') },
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    const closed = new Promise((resolve) => child.on('close', resolve));
    run.defer(() => child.kill('SIGKILL') && closed);
    const fail = (cause: unknown) => {
      const advice = isPython ? " Set --python to an interpreter with the SDK's dependencies." : '';
      this.#failure ??= new Error(`A ${settings.library} worker failed.${advice}`, { cause });
    };
    child.on('error', fail).on('exit', fail);
    const jobs: FinishedJob[] = [];
    createInterface(child.stdout).on('line', (line) => {
      if (line === 'ready') this.#jobs.push(jobs);
      else jobs.push(JSON.parse(line) as FinishedJob);
    });
  }
}
