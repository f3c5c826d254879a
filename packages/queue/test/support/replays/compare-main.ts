// Proves that a refactoring changes nothing, by replaying the recorded logs on the builds before and after it.
import { parseArgs } from 'node:util';
import { VERSIONS, readLogs } from '../recordings.ts';
import { findDifference, traceLog } from './log-trace.ts';
import { parseCount, runProgram } from './program.ts';
import { ROOT, buildQueue } from './queue-build.ts';

const USAGE = `Usage: pnpm test:long compare [options]

Replays the recorded logs on two builds of the queue, and fails if their results or stored data differ.

  --base <source>     The first build, as a commit or the folder of a checkout (default: HEAD)
  --changed <source>  The second build (default: the working tree)
  --versions <list>   Comma-separated cluster versions whose logs to replay (default: all)
  --sample <n>        Replay only every nth random log (default: 1)
  --checkpoints <n>   Number of times per log that the stores are flushed and compared (default: 4)`;

/** A broken build usually differs in most logs, and a few of them are enough to find the cause. */
const DIFFERENCES_MAX = 10;

function parseVersion(text: string): number {
  if (VERSIONS.includes(Number(text))) return Number(text);
  throw new Error(`Version "${text}" has no recorded logs. Choose from ${VERSIONS.join(', ')}.`);
}

await runProgram(USAGE, async () => {
  const { values } = parseArgs({
    options: {
      base: { type: 'string', default: 'HEAD' },
      changed: { type: 'string', default: ROOT },
      versions: { type: 'string' },
      sample: { type: 'string', default: '1' },
      checkpoints: { type: 'string', default: '4' },
    },
  });
  const versions = values.versions?.split(',').map(parseVersion) ?? VERSIONS;
  const sample = parseCount('sample', values.sample);
  const checkpoints = parseCount('checkpoints', values.checkpoints);
  const base = await buildQueue(values.base);
  const changed = await buildQueue(values.changed);
  let compared = 0;
  let differences = 0;
  for (const version of versions) {
    for (const { title, entries } of readLogs(version, sample)) {
      const difference = findDifference(
        await traceLog(base, entries, checkpoints),
        await traceLog(changed, entries, checkpoints),
      );
      compared += 1;
      if (difference === undefined) continue;
      console.error(`The builds disagree on the log "${title}": ${difference}.`);
      differences += 1;
      if (differences === DIFFERENCES_MAX) return false;
    }
    console.log(`After version ${version}, ${differences} of ${compared} logs differ.`);
  }
  return differences === 0;
});
