import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { availableParallelism, cpus, loadavg, release, totalmem, type } from 'node:os';
import { dirname, join } from 'node:path';
import { formatCell, formatTable, MIB, type Row } from './figures.ts';
import { flag, type OptionsOf } from './flags.ts';
import { within } from './waiting.ts';

export const RUN_FLAGS = {
  json: flag.path('Write the results to this JSON file'),
  directory: flag.path('Directory for temporary data (default: apps/bench/rrmq-data)'),
};
export type RunOptions = OptionsOf<typeof RUN_FLAGS>;

export const PACKAGE_DIRECTORY = join(dirname(process.argv[1] ?? '.'), '..');

/** Timeout for each cleanup step, so that a step that hangs does not block the others. */
const CLEAN_UP_MS_MAX = 10_000;
const SIGNAL_EXIT_CODES = { SIGINT: 130, SIGTERM: 143, SIGHUP: 129 };

/** One benchmark run, with its temporary directory, cleanup steps and report. */
export class Run {
  readonly directory: string;
  readonly tables: (readonly Row[])[] = [];
  /** Failure messages. If there are any, the process exits with code 1. */
  readonly failures: string[] = [];
  readonly #cleanUps: (() => unknown)[] = [];
  #cleaned: Promise<void> | undefined;

  /**
   * @param parent Where to create the run's directory. The default is inside the package, because the system's
   * temporary directory may not be on a real disk.
   */
  constructor(parent = join(PACKAGE_DIRECTORY, 'rrmq-data')) {
    mkdirSync(parent, { recursive: true });
    this.directory = mkdtempSync(join(parent, 'bench-'));
    // A server that runs as another user must be able to reach its own subdirectory.
    chmodSync(this.directory, 0o711);
    this.defer(() => rmSync(this.directory, { recursive: true, force: true, maxRetries: 3 }));
  }

  get hasEnded(): boolean {
    return this.#cleaned !== undefined;
  }

  /** Creates a unique subdirectory in the run's directory. */
  folder(name: string): string {
    return mkdtempSync(join(this.directory, `${name}-`));
  }

  /** Registers a cleanup step that runs no matter how the benchmark ends. Steps run in reverse order of registration. */
  defer(cleanUp: () => unknown): void {
    this.#cleanUps.push(cleanUp);
  }

  /** Calls `work` with a nested `Run`, then cleans up the processes and data of the nested `Run`. */
  async withChildRun<Result>(work: (child: Run) => Promise<Result>): Promise<Result> {
    const child = new Run(this.directory);
    this.defer(() => child.cleanUp());
    return work(child).finally(() => child.cleanUp());
  }

  cleanUp(): Promise<void> {
    return (this.#cleaned ??= this.#cleanUpAll());
  }

  async #cleanUpAll(): Promise<void> {
    for (let step = this.#cleanUps.pop(); step; step = this.#cleanUps.pop()) {
      await within(CLEAN_UP_MS_MAX, 'a cleanup step', Promise.resolve().then(step)).catch(
        console.error,
      );
    }
  }

  /** Shows a progress line on the terminal. The next output overwrites the line. */
  progress(text: string): void {
    const { stderr } = process;
    if (stderr.isTTY) stderr.write(`\r\u001B[2K${text.slice(0, stderr.columns - 1)}`);
  }

  print(text: string): void {
    this.progress('');
    console.log(`${text}\n`);
  }

  table(rows: readonly Row[]): void {
    if (rows.length === 0) return;
    this.tables.push(rows);
    this.print(formatTable(rows));
  }

  /** Records a failure. The run continues, but will exit with code 1. */
  fail(reason: string): void {
    this.failures.push(reason);
    this.print(`! ${reason}`);
  }
}

/** Runs a benchmark, cleans up and exits the process. Cleanup also runs after Ctrl-C or an uncaught exception. */
export async function runAndExit(
  bench: string,
  options: RunOptions,
  work: (run: Run) => Promise<void>,
): Promise<void> {
  const run = new Run(options.directory);
  const exit = (code: number, why?: unknown) => {
    // Ignore errors once cleanup has started, because cleanup kills processes that may still be in use.
    if (run.hasEnded) return;
    if (why !== undefined) console.error(why);
    void run.cleanUp().then(() => process.exit(code));
  };
  for (const [signal, code] of Object.entries(SIGNAL_EXIT_CODES)) {
    process.on(signal, () => exit(code, `\nReceived ${signal}. Cleaning up.`));
  }
  process.on('uncaughtException', (error) => exit(1, error));

  const environment = readEnvironment();
  run.print(formatEnvironment(environment));
  try {
    await work(run);
    if (options.json !== undefined) {
      const { tables, failures } = run;
      writeJson(options.json, { bench, environment, options, tables, failures });
      run.print(`Wrote the results to ${options.json}.`);
    }
    exit(run.failures.length === 0 ? 0 : 1);
  } catch (error) {
    exit(1, error);
  }
}

export function writeJson(file: string, content: object): void {
  writeFileSync(file, `${JSON.stringify(content, undefined, 2)}\n`);
}

/** Returns the version of an installed package. */
export function versionOf(name: string): string {
  return (createRequire(import.meta.url)(`${name}/package.json`) as { version: string }).version;
}

/** Returns the software versions, hardware and system load that affect the results. */
function readEnvironment() {
  return {
    rrmq: versionOf('rrmq-node'),
    node: process.version,
    v8: process.versions.v8,
    system: `${type()} ${release()}`,
    cores: availableParallelism(),
    cpu: cpus()[0]?.model.trim() ?? 'unknown',
    memoryBytes: totalmem(),
    load1m: loadavg()[0] ?? 0,
    at: new Date().toISOString(),
  };
}

function formatEnvironment(environment: ReturnType<typeof readEnvironment>): string {
  const { rrmq, node, system, cores, cpu, memoryBytes, load1m } = environment;
  return [
    `rrmq-node ${rrmq}, Node.js ${node}, ${system}`,
    `${cores} cores (${cpu}), ${formatCell(memoryBytes / MIB)} MiB of memory, load average ${load1m.toFixed(2)} before the run`,
  ].join('\n');
}
