import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { NODE_ENV } from './cluster/cluster.ts';
import { median, Samples } from './figures.ts';
import { flag, type OptionsOf } from './flags.ts';
import { orderRound } from './load/measurement.ts';
import { PACKAGE_DIRECTORY, type Run } from './run.ts';
import { stopwatch } from './waiting.ts';

export const IMPORT_FLAGS = {
  rounds: flag.count('Number of rounds, each of which starts every process', 1000).or(10),
  from: flag.path('Path to a built checkout of another RRMQ commit whose SDK is also measured'),
};

const PRINT_CPU_MS =
  'const { user, system } = process.cpuUsage(); console.log((user + system) / 1000);';

/** Times processes that import one library and exit. The libraries take turns. */
export async function runImports(
  run: Run,
  { rounds, from }: OptionsOf<typeof IMPORT_FLAGS>,
): Promise<void> {
  const importing = (name: string, cwd = PACKAGE_DIRECTORY) => ({ code: `import '${name}';`, cwd });
  const programs = Object.entries({
    RRMQ: importing('@rrmq/client'),
    ...(from === undefined ? {} : { before: importing('@rrmq/client', join(from, 'apps/bench')) }),
    BullMQ: importing('bullmq'),
    nothing: { code: '', cwd: PACKAGE_DIRECTORY },
  });
  const [tookMs, cpuMs] = [new Samples(), new Samples()];
  for (let done = 0; done < rounds; done++) {
    run.progress(`Starting processes (${done + 1} of ${rounds})`);
    for (const [name, { code, cwd }] of orderRound(programs, done)) {
      const args = ['--input-type=module', '--eval', code + PRINT_CPU_MS];
      const elapsedMs = stopwatch();
      const { stdout } = await promisify(execFile)(process.execPath, args, { cwd, env: NODE_ENV });
      tookMs.add(name, elapsedMs());
      cpuMs.add(name, Number(stdout));
    }
  }
  const ratioOf = (samples: Samples, name: string) =>
    median(samples.of('RRMQ').map((ms, index) => ms / (samples.of(name)[index] ?? NaN)));
  run.table(
    programs.map(([name]) => ({
      'process that imports': name,
      ms: median(tookMs.of(name)),
      ratio: ratioOf(tookMs, name),
      'CPU ms': median(cpuMs.of(name)),
      'CPU ratio': ratioOf(cpuMs, name),
    })),
  );
}
