import { THIS_RELEASE } from '../program.ts';
import type { Engine, WorkerSpec } from './scenario.ts';
import { WorkerProcess } from './worker-process.ts';

/** Provides the processes for the workers of one engine. */
export class Host implements Disposable {
  readonly url: string;
  readonly engine: Engine;
  readonly #earlierRelease: string | undefined;
  readonly #shared = new Map<WorkerSpec['release'], WorkerProcess>();

  /** `earlierRelease` is the directory of a build whose SDK a scenario can ask for. */
  constructor(engine: Engine, url: string, earlierRelease?: string) {
    this.url = url;
    this.engine = engine;
    this.#earlierRelease = earlierRelease;
  }

  /** Returns the process that all scenarios share. */
  share(release: WorkerSpec['release']): WorkerProcess {
    const process = this.#shared.get(release) ?? this.spawn(release, this.url);
    this.#shared.set(release, process);
    return process;
  }

  /** Starts a process that the caller must dispose of. */
  spawn(release: WorkerSpec['release'], url: string, onCrash?: () => void): WorkerProcess {
    const directory = release === 'earlier' ? this.#earlierRelease : THIS_RELEASE;
    if (directory === undefined) throw new Error('This test has no build of an earlier release.');
    return new WorkerProcess(this.engine, directory, url, onCrash);
  }

  [Symbol.dispose](): void {
    for (const each of this.#shared.values()) each[Symbol.dispose]();
  }
}
