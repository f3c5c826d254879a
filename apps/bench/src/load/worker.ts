import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import type { Members } from '../cluster/server-process.ts';
import { type UsageReport, watchUsage } from '../machine/usage.ts';
import type { Run } from '../run.ts';
import type { ClientJob } from './client-load.ts';
import type { Jobs, WorkerMessage } from './jobs.ts';
import type { Measurement } from './measurement.ts';

type Input<Name extends keyof Jobs> = Parameters<Jobs[Name]>[0];
type Output<Name extends keyof Jobs> = Awaited<ReturnType<Jobs[Name]>>;

/**
 * A child process that runs one job at a time, so that each job's resource usage can be measured separately. The
 * process is killed when the run ends.
 */
export class Worker {
  readonly pid: number;
  readonly #child: ChildProcess;
  readonly #exited: Promise<unknown>;

  constructor(run: Run) {
    // JSON serialization would turn `NaN` and `Infinity` into `null`.
    this.#child = fork(process.argv[1] ?? '', ['worker'], {
      execArgv: [],
      serialization: 'advanced',
    });
    this.pid = this.#child.pid ?? 0;
    this.#exited = once(this.#child, 'exit');
    run.defer(() => this.#child.kill('SIGKILL') && this.#exited);
  }

  call<Name extends keyof Jobs>(
    name: Name,
    input: Input<Name>,
    onStart?: () => void,
    onEnd?: () => void,
  ): Promise<Output<Name>> {
    return new Promise((resolve, reject) => {
      const receive = (message: WorkerMessage) => {
        if (message.kind === 'started') return onStart?.();
        if (message.kind === 'ended') return onEnd?.();
        this.#child.off('message', receive);
        resolve(message.result as Output<Name>);
      };
      this.#exited.then(
        () => reject(new Error(`The worker process exited during the job "${name}".`)),
        reject,
      );
      this.#child.on('message', receive).send([name, input]);
    });
  }

  /** Runs a job and measures the servers' resource usage from its `onStart` call until its `onEnd` call or its end. */
  async measure<Name extends keyof Jobs>(
    servers: readonly { readonly pid: number }[],
    name: Name,
    input: Input<Name>,
  ): Promise<UsageReport & { readonly load: Output<Name> }> {
    const pids = servers.map(({ pid }) => pid);
    let read = watchUsage(pids, this.pid);
    let usage: UsageReport | undefined;
    const onStart = () => (read = watchUsage(pids, this.pid));
    const load = await this.call(name, input, onStart, () => (usage = read()));
    return { load, ...(usage ?? read()) };
  }

  /** Measures load sent through a system's client library. */
  measureClient(members: Members, job: Omit<ClientJob, 'ports'>): Promise<Measurement> {
    const ports = members.map(({ port }) => port);
    return this.measure(members, 'loadByClient', { ...job, ports });
  }
}
