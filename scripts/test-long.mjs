// Builds the project and runs one long test. `pnpm test:long` without arguments lists the tests.
import { parseArgs } from 'node:util';
import { exitOnError, pnpm, run, turbo } from './packing/commands.mjs';

/**
 * @typedef {object} LongTest
 * @property {string} description
 * @property {boolean} [readsSources] Whether the test needs no build.
 * @property {(args: string[]) => void} start
 */

/**
 * Runs a Node.js program in the repository.
 * @param {string[]} args
 * @returns {void}
 */
const node = (...args) => void run(process.execPath, args, { stdio: 'inherit' });

/**
 * Runs Jest tests with default variables, which the environment can override.
 * @param {string} path
 * @param {Record<string, string>} defaults
 * @returns {void}
 */
const jest = (path, defaults) =>
  pnpm(['run', 'jest', path, '--verbose'], { env: { ...defaults, ...process.env } });

/**
 * Describes a test in `apps/node/test/chaos`. Each key of `defaults` is a flag that takes a whole number.
 * @param {string} file
 * @param {string} description
 * @param {Record<string, number>} defaults
 * @returns {LongTest}
 */
function chaos(file, description, defaults) {
  const flags = Object.entries(defaults);
  /** @type {Record<string, { type: 'string', default: string }>} */
  const options = Object.fromEntries(
    flags.map(([name, value]) => [name, { type: 'string', default: String(value) }]),
  );
  return {
    description: `${description} (${flags.map(([name, value]) => `--${name} ${value}`).join(' ')})`,
    start(args) {
      const variables = Object.entries(parseArgs({ args, options }).values).map(([name, value]) => {
        if (!/^\d+$/.test(value))
          throw new Error(`--${name} must be a whole number, but it is "${value}".`);
        return /** @type {const} */ ([`RRMQ_CHAOS_${name.toUpperCase().replace('-', '_')}`, value]);
      });
      jest(`apps/node/test/chaos/${file}.test.ts`, Object.fromEntries(variables));
    },
  };
}

/** Starts the programs that replay the recorded logs on other builds of the queue. */
const REPLAYS = 'packages/queue/test/support/replays/launch.mjs';

/** @type {Readonly<Record<string, LongTest>>} */
const TESTS = {
  mixed: chaos('mixed', 'Every /v1 feature, with kills and restores', { minutes: 30, seed: 1 }),
  combined: chaos(
    'combined',
    'Agents, fan-outs, batches and shared limits, with deploys and kills',
    {
      rounds: 20,
      seed: 1,
    },
  ),
  kills: chaos('kill-storm', 'Leader kills under load', { rounds: 20 }),
  salvage: chaos('single-damage', 'Damaged files on a single server', { trials: 200, seed: 1 }),
  forwarding: chaos('forwarding-storm', 'Leader kills while followers forward', {
    rounds: 24,
    'round-ms': 5000,
  }),
  schedules: chaos('workflows', 'Leader kills with schedules and key limits', { rounds: 30 }),
  flows: chaos('flow-storm', '200 flows with leader and worker kills', { rounds: 30, seed: 1 }),
  'fan-outs': chaos('fan-out-storm', '120 wide fan-outs with leader and worker kills', {
    rounds: 30,
  }),
  steps: chaos('step-storm', '500 durable jobs with leader and worker kills', { rounds: 30 }),
  healing: chaos('healing', 'Damaged files on one node of three', { rounds: 200, seed: 1 }),
  mutants: {
    description: 'Known bugs that the simulator must detect (see --help)',
    start: (args) => node('apps/simulator/dist/main.js', 'mutants', ...args),
  },
  handlers: {
    description: '200,000 generated durable handlers in the worker simulator (see --help)',
    readsSources: true,
    start: (args) => node('packages/client/test/support/generated-handlers/launch.mjs', ...args),
  },
  problems: {
    description:
      'The list of problems against 1,000 generated workloads, half of them with an outage',
    readsSources: true,
    start: () => jest('packages/client/test/e2e/problems.test.ts', { RRMQ_WORKLOADS: '1000' }),
  },
  repairs: {
    description: 'Every sequence of four faults and repairs, in a model of the membership',
    readsSources: true,
    start: () => jest('packages/raft/test/founding/repairs.test.ts', { RRMQ_REPAIR_DEPTH: '4' }),
  },
  requests: {
    description: '1,000 generated requests per endpoint, from a new seed',
    start: () =>
      jest('packages/http-server/test/fuzz.test.ts', {
        RRMQ_FUZZ_RUNS: '1000',
        RRMQ_FUZZ_SEED: String(Math.floor(Date.now() / 1000)),
      }),
  },
  recordings: {
    description: 'Every recorded log of every cluster version',
    start: () => jest('packages/queue/test/recorded-logs.test.ts', { RRMQ_TEST_LONG: '1' }),
  },
  compare: {
    description: 'The results and stored data of two builds, for every recorded log (see --help)',
    readsSources: true,
    start: (args) => node(REPLAYS, 'compare', ...args),
  },
  'former-rules': {
    description: 'Former queue rules whose removal the recorded logs must detect (see --help)',
    readsSources: true,
    start: (args) => node(REPLAYS, 'former-rules', ...args),
  },
  bench: {
    description: 'A short run of the benchmark commands',
    start: () => jest('apps/bench/test/programs.test.ts', { RRMQ_TEST_LONG: '1' }),
  },
  install: {
    description: 'The manifests and types of the packages, and every way to install them',
    start() {
      turbo(['verify:package']);
      jest('apps/node/test/e2e/tarballs.test.ts', { RRMQ_TEST_INSTALLS: 'all' });
    },
  },
  'node-versions': {
    description: 'Real clusters on Node.js 20.19, 22, 24 and 26',
    start: (args) => node('scripts/node-versions.mjs', ...args),
  },
  manual: {
    description: 'The cluster commands in the manual',
    start: (args) => node('scripts/test-manual.mjs', ...args),
  },
  deploy: {
    description: 'The container and Kubernetes files (needs root)',
    start: (args) => node('scripts/test-deploy.mjs', ...args),
  },
  systemd: {
    description: 'The systemd units (needs root)',
    start(args) {
      node('scripts/pack.mjs');
      node('scripts/systemd/main.mjs', ...args);
    },
  },
};

exitOnError(() => {
  const [name = '', ...args] = process.argv.slice(2);
  const test = Object.hasOwn(TESTS, name) ? TESTS[name] : undefined;
  if (test !== undefined) {
    if (test.readsSources !== true) turbo(['build', 'types']);
    return test.start(args);
  }
  const rows = Object.entries(TESTS).map(
    ([each, { description }]) => `  ${each.padEnd(15)}${description}`,
  );
  const usage = ['Usage: pnpm test:long <test> [options]', '', ...rows].join('\n');
  if (name !== '' && name !== '--help')
    throw new Error(`There is no test named "${name}".\n\n${usage}`);
  console.log(usage);
});
