/**
 * Builds the project and runs a long campaign from `apps/node/test/chaos`, for example `pnpm chaos --rounds 20`.
 * `--round-ms` sets the minimum duration of a round, and `--test` selects the test. `--seed` seeds `flow-storm` and
 * `mixed`, and `--minutes` sets the duration of `mixed`.
 */
import { spawnSync } from 'node:child_process';
import { parseArgs } from 'node:util';

const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '30' },
    rounds: { type: 'string', default: '20' },
    'round-ms': { type: 'string', default: '0' },
    seed: { type: 'string', default: '1' },
    test: { type: 'string', default: 'kill-storm' },
  },
});
for (const name of /** @type {const} */ (['minutes', 'rounds', 'round-ms', 'seed'])) {
  if (/^\d+$/.test(values[name])) continue;
  console.error(`--${name} must be a whole number, but it is "${values[name]}".`);
  process.exit(2);
}
const env = {
  ...process.env,
  RRMQ_CHAOS_MINUTES: values.minutes,
  RRMQ_CHAOS_ROUNDS: values.rounds,
  RRMQ_CHAOS_ROUND_MS: values['round-ms'],
  RRMQ_CHAOS_SEED: values.seed,
};
const shell = process.platform === 'win32'; // On Windows, pnpm is a .cmd file.

for (const args of [['build:js'], ['jest', `apps/node/test/chaos/${values.test}`, '--verbose']]) {
  const { status } = spawnSync('pnpm', ['run', ...args], { stdio: 'inherit', shell, env });
  if (status !== 0) process.exit(status ?? 1);
}
