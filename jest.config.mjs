/** Tests that need no build and start no process. `npm run test:unit` runs them in under a minute. */
const UNIT = [
  'packages/contract/test/*',
  'packages/queue/test/semantics/*',
  'packages/raft/test/{core,driver,founding}/*',
  'apps/dashboard/test/*',
];

/** Real clusters, random campaigns and exhaustive sweeps. `npm run test:slow` runs them, and `npm test` runs the others. */
const SLOW = [
  'apps/node/test/{chaos,e2e}/*',
  'packages/*/test/e2e/*',
  'apps/bench/test/{programs,e2e/*}',
  'apps/cli/test/{cascades,config,control-characters,incidents,many-subscribers,reference,steps,topic-losses,work}',
  'apps/simulator/test/{campaign,mutants,simulator}',
  'packages/http-server/test/{fuzz,generated-cascades,reason-grouping,slow-clients,v1-backup,v1-errors,wait-costs}',
  'packages/queue/test/{crafted-backups,every-row,job-records,key-histories,model,sound-stores}',
  'packages/queue/test/{changed-messages,flushing,packed-dedup,planted-damage,ready-times,write-back}',
  'packages/queue/test/{job-footprint,recorded-logs,watched-jobs}',
  'packages/http-server/test/{transfers,unused-input}',
  'test/{release,site}',
  'packages/raft/test/log/log-crash',
  'packages/raft/test/replica/{cluster,errors,simulate,upgrades}',
  'packages/raft/test/scenarios/*',
];

/** Exceptions to `SLOW`, which give `npm test` a quick check of real clusters. */
const BASIC = [
  'apps/node/test/e2e/{first-start,start,root-api-clients,receive,retries,sqs-sdk}',
  'packages/client/test/e2e/{steps,generated-handlers}',
];

/** @param {string} pattern */
const include = (pattern) => `**/${pattern}.test.ts`;
/** @param {string} pattern */
const exclude = (pattern) => `!${include(pattern)}`;

/**
 * Defines a suite that runs tests as native ESM, compiles TypeScript with swc, and resolves workspace packages to their
 * sources (the @rrmq/source export condition).
 * @param {string} displayName
 * @param {string[]} testMatch
 */
const suite = (displayName, testMatch) => ({
  displayName,
  testMatch,
  testEnvironment: '<rootDir>/scripts/test-environment.mjs',
  testEnvironmentOptions: { customExportConditions: ['@rrmq/source', 'node', 'node-addons'] },
  // `--findRelatedTests` ignores export conditions, so it needs these mappings to follow imports between packages.
  moduleNameMapper: {
    '^@rrmq/([a-z-]+)(/[a-z]+)?$': '<rootDir>/packages/$1/src$2/index.ts',
  },
  extensionsToTreatAsEsm: ['.ts'],
  modulePathIgnorePatterns: ['/dist/', '/out/', '/.turbo/'],
  transform: {
    '^.+\\.ts$': /** @type {[string, Record<string, unknown>]} */ ([
      '@swc/jest',
      {
        jsc: { target: 'es2022', parser: { syntax: 'typescript', decorators: true } },
        module: { type: 'es6' },
        sourceMaps: 'inline',
      },
    ]),
  },
});

/** @type {import("jest").Config} */
const config = {
  projects: [
    suite('unit', UNIT.map(include)),
    // This suite is the remainder, so every test file belongs to a suite.
    suite('integration', [
      '<rootDir>/{packages,apps}/*/test/**/*.test.ts',
      '<rootDir>/test/**/*.test.ts',
      ...[...UNIT, ...SLOW].map(exclude),
      ...BASIC.map(include),
    ]),
    suite('slow', [...SLOW.map(include), ...BASIC.map(exclude)]),
  ],
  reporters: ['default', '<rootDir>/scripts/count-reporter.mjs'],
  // Some tests start real clusters, so more workers would only slow them down.
  maxWorkers: 2,
  // This is a last resort for hung tests. Tests that wait for a condition have shorter timeouts with clearer errors.
  testTimeout: 600_000,
  // Jest never frees native ESM modules (about 4 MB per test file), so restart workers that have grown.
  workerIdleMemoryLimit: '512MB',
};

export default config;
