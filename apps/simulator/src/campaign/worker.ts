import { type ChildProcess, fork } from 'node:child_process';
import type { Report } from '../report.ts';
import { type RunOptions, runSeed } from '../scenario.ts';
import type { TimelineEvent } from '../timeline.ts';

/** Most objects in a simulation are short-lived, so a large young generation minimizes garbage collection time. */
const WORKER_FLAGS = [
  '--single-threaded-gc',
  '--min-semi-space-size=32',
  '--max-semi-space-size=64',
];

/** Timeout per seed. Even at a low priority on a busy machine, only a seed stuck in an infinite loop takes this long. */
const SEED_MS_MAX = 600_000;

/** A seed and the options to run it with. */
export interface SeedRequest extends Omit<RunOptions, 'log'> {
  readonly seed: number;
  readonly withTimeline?: boolean;
}

/** The outcome of a seed, with the CPU time used and, if the request asked for it, the seed's timeline. */
export type SeedResult = { readonly cpuMs: number; readonly timeline: readonly TimelineEvent[] } & (
  | { readonly ok: true; readonly report: Report }
  | { readonly ok: false; readonly error: string }
);

/** Runs a request in this process. */
export async function runRequest({
  seed,
  withTimeline,
  ...options
}: SeedRequest): Promise<SeedResult> {
  const before = process.cpuUsage();
  const timeline: TimelineEvent[] = [];
  const log = withTimeline ? (event: TimelineEvent) => void timeline.push(event) : undefined;
  const outcome = await runSeed(seed, { ...options, log }).then(
    (report) => ({ ok: true, report }) as const,
    (error: Error) => ({ ok: false, error: error.message }) as const,
  );
  const { user, system } = process.cpuUsage(before);
  return { ...outcome, timeline, cpuMs: (user + system) / 1_000 };
}

/** Runs the requests that the parent process sends. This is the child side of {@link Worker}. */
export function serveParent(): void {
  process.on(
    'message',
    (request: SeedRequest) => void runRequest(request).then((result) => process.send?.(result)),
  );
  // Ignore Ctrl-C. The parent handles it and waits for running seeds to finish.
  process.on('SIGINT', () => undefined);
}

const children = new Set<ChildProcess>();
process.once('exit', () => {
  for (const child of children) child.kill('SIGKILL');
});

/**
 * Runs requests one at a time in a child process. If the process exits or hangs, the current request fails and the next request
 * starts a new process.
 */
export class Worker implements Disposable {
  readonly #program: string;
  #child: ChildProcess | undefined;
  #lastRequest: Promise<unknown> = Promise.resolve();

  /** @param program Path of a simulator build. Defaults to the running program. */
  constructor(program = process.argv[1] ?? '') {
    this.#program = program;
  }

  run(request: SeedRequest): Promise<SeedResult> {
    const result = this.#lastRequest.then(() => send(this.#connect(), request));
    this.#lastRequest = result;
    return result;
  }

  #connect(): ChildProcess {
    if (this.#child !== undefined && children.has(this.#child)) return this.#child;
    const child = fork(this.#program, ['worker'], {
      execArgv: WORKER_FLAGS,
      serialization: 'advanced',
    });
    children.add(child);
    child.once('exit', () => children.delete(child));
    this.#child = child;
    return child;
  }

  [Symbol.dispose](): void {
    this.#child?.kill('SIGKILL');
  }
}

function send(child: ChildProcess, request: SeedRequest): Promise<SeedResult> {
  return new Promise((resolve) => {
    const timer = setTimeout(() => child.kill('SIGKILL'), SEED_MS_MAX);
    const finish = (result: SeedResult): void => {
      clearTimeout(timer);
      child.off('message', finish).off('exit', exited);
      resolve(result);
    };
    const exited = (code: number | null, signal: string | null): void => {
      const error = child.killed
        ? `The seed did not finish within ${SEED_MS_MAX / 1_000} seconds.`
        : `The worker process exited unexpectedly (${signal ?? `exit code ${code}`}).`;
      finish({ ok: false, error, cpuMs: 0, timeline: [] });
    };
    child.on('message', finish).on('exit', exited).send(request);
  });
}
