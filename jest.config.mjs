/** Tests that need no build and start no server process. `npm test` runs them. */
const UNIT = [
  'packages/backups/test/addresses',
  'packages/client/test/{calls,dns-cache,errors,exact-json,failure-text,job-batcher,message-codec,options}',
  'packages/client/test/{prefetch-size,raw-json,receive-window,response-parser,response-shapes,utf8}',
  'packages/contract/test/*',
  'packages/http-server/test/{accept-header,body-writer,open-responses,receive-lanes,recent-max}',
  'packages/http-server/test/v1-publish',
  'packages/queue/test/semantics/*',
  'packages/queue/test/{cache,checksum,encoding,matched-set,result-encoding}',
  'packages/queue/test/{sequence-set,sip-hash,sorted-list,state-hash,topic-record}',
  'packages/raft/test/{core,driver,founding,log}/*',
  'packages/sqs/test/{protocols,queues}',
  'apps/bench/test/{ledger,measurement}',
  'apps/cli/test/{drawing,hint-names,settings-file,suggestions,time-bounds}',
  'apps/dashboard/test/*',
  'apps/node/test/{config-file,event-log,join-flags,log-format,node-failure,settings}',
  'apps/simulator/test/{job-audit,timeline}',
];

/** The other tests of `npm test`: a short simulation, a real cluster that loses its leader, and the integrations. */
export const SMOKE = [
  'apps/node/test/e2e/{first-start,receive,retries}',
  'apps/simulator/test/short-run',
  'packages/nestjs/test/e2e/nestjs',
  'packages/outbox/test/e2e/basics',
];

/** The slow tests that every change must pass. With `npm test` and the static checks, they must fit into 15 minutes. */
const CORE = [
  'apps/node/test/e2e/{python-checks,python-sdk,upgrade}',
  'apps/simulator/test/seed-sample',
  'packages/client/test/e2e/handler-rules',
  'packages/queue/test/{command-encoding,former-rules,scripted-logs}',
  'test/{api-docs,docs,entry-files,generated-docs,limits,message-options,python-contract,repository}',
];

/** Tests with browsers, proxies, other languages and runtimes, and of the guides, the CLI and the packaging. */
const ECOSYSTEM = [
  'apps/bench/test/{programs,e2e/*}',
  'apps/cli/test/{backup-choice,backup-missing,backup-open,scratch-directories}',
  'apps/cli/test/{cascades,completion,config,control-characters,exact-bodies,hints,incidents,job-output}',
  'apps/cli/test/{many-subscribers,notices,reference,steps,top,topic-losses,work}',
  'apps/node/test/chaos/combined',
  'apps/node/test/e2e/{*-example,api-examples,conversations-guide,guides,rescue-recipes,standby-runbook}',
  'apps/node/test/e2e/{dashboard,dashboard-*,monitoring,proxies,sqs-*,tools,web-pages,windows}',
  'apps/node/test/e2e/{foreign-clients,languages,other-runtimes,python-oldest,root-api-clients}',
  'apps/node/test/e2e/{python-agents,raft-package,tarballs}',
  'packages/client/test/e2e/{reference,runtimes}',
  'packages/{nestjs,outbox}/test/e2e/*',
  'test/{node-range,python-wheels,release,site}',
];

/** Long tests of Raft, the queue, the HTTP server and the step engine, which mostly compute. */
const ENGINE = [
  // Random campaigns
  'apps/simulator/test/{campaign,fifo-monitor,lease-monitor,lease-search,mutants,simulator}',
  'packages/client/test/e2e/{consumer-properties,generated-*,problems}',
  'packages/http-server/test/{fuzz,generated/*,generated-*,message-fast-path}',
  'packages/queue/test/{changed-messages,deferred-rows,flushing,held-families,job-records,journaled-rows}',
  'packages/queue/test/{key-histories,machine,mixed-bodies,model,packed-dedup,ready-times,restore,runs}',
  'packages/queue/test/{semantics/rate-windows,snapshot,some-jobs,sound-stores,watched-jobs,write-back}',
  'packages/raft/test/{core/chaos,log/log-crash,scenarios/*}',
  'packages/raft/test/replica/{cluster,errors,simulate,upgrades}',
  'packages/sqs/test/{malformed-input,signature-fuzz}',

  // Exhaustive sweeps
  'packages/http-server/test/{error-details,identity-table,reason-grouping,unused-input,v1-errors}',
  'packages/http-server/test/overtaken-requests',
  'packages/queue/test/{crafted-backups,every-row,planted-damage,recorded-logs}',

  // Large data and slow connections
  'packages/http-server/test/{fast-http,slow-clients,transfers,v1-backup,v1-large-results,wait-costs}',
  'packages/queue/test/{backlog,bounded-reads,deleted-topics,entry-budget,job-footprint,store-compactor,wide-calls}',
  'packages/queue/test/semantics/{dead-letters,durable-steps,key-review,settling,step-records,time}',
];

/** The remaining tests of real nodes and of the SDK. */
const CLUSTER = [
  'apps/node/test/{chaos,e2e}/*',
  'packages/*/test/e2e/*',
  'packages/client/test/slow-connections',
];

/** Power cuts of a virtual machine. */
const POWER = ['apps/node/test/power/*'];

/** A test file belongs to the first suite that matches it. `scripts/test-parts.json` assigns the suites to the parts of CI. */
const SUITES = Object.entries({
  smoke: SMOKE,
  core: CORE,
  ecosystem: ECOSYSTEM,
  engine: ENGINE,
  cluster: CLUSTER,
  power: POWER,
  unit: UNIT,
  integration: ['test/**/*'],
});

/** The suites of `npm test` and of each package's `test` script. */
export const QUICK_SUITES = ['unit', 'smoke'];

/** Jest would insert `<rootDir>` into a regular expression without escaping it. */
const ROOT = import.meta.dirname.replaceAll('\\', '/').replaceAll(/[$()*+.?[\]^{|}]/g, '\\$&');

/**
 * Matches the folders with these names in the repository, but not the folders that contain it.
 * @param {string[]} names
 */
const ownFolders = (...names) => [`^${ROOT}/(?:.+/)?(?:${names.join('|')})/`];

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
  runner: '<rootDir>/scripts/test-runner.mjs',
  testEnvironment: '<rootDir>/scripts/test-environment.mjs',
  testEnvironmentOptions: { customExportConditions: ['@rrmq/source', 'node', 'node-addons'] },
  // `--findRelatedTests` ignores export conditions, so it needs these mappings to follow imports between packages.
  moduleNameMapper: {
    '^@rrmq/test-support/(.+)$': '<rootDir>/packages/test-support/src/$1.ts',
    '^@rrmq/queue/testing$': '<rootDir>/packages/queue/test/checks/index.ts',
    '^@rrmq/raft/testing/internal$': '<rootDir>/packages/raft/test/internal.ts',
    '^@rrmq/([a-z-]+)(/[a-z]+)?$': '<rootDir>/packages/$1/src$2/index.ts',
  },
  extensionsToTreatAsEsm: ['.ts'],
  modulePathIgnorePatterns: ownFolders('dist', 'out', '\\.turbo'),
  coveragePathIgnorePatterns: ownFolders('node_modules', 'dist', 'test', 'test-support', 'scripts'),
  transform: {
    '^.+\\.ts$': /** @type {[string, Record<string, unknown>]} */ ([
      '@swc/jest',
      {
        jsc: { target: 'es2022', parser: { syntax: 'typescript', decorators: true } },
        module: { type: 'es6' },
        // Inline maps would triple the text that each test file has to parse.
        sourceMaps: true,
      },
    ]),
  },
});

/** @type {import("jest").Config} */
const config = {
  projects: SUITES.map(([name, patterns], index) => {
    const taken = SUITES.slice(0, index).flatMap(([, earlier]) => earlier);
    return suite(name, [...patterns.map(include), ...taken.map(exclude)]);
  }),
  reporters: ['default', '<rootDir>/scripts/count-reporter.mjs'],
  coverageProvider: 'v8',
  coverageReporters: ['text-summary', 'lcov'],
  // Some tests start real clusters, so more workers would only slow them down.
  maxWorkers: 2,
  // This is a last resort for hung tests. Tests that wait for a condition have shorter timeouts with clearer errors.
  testTimeout: 600_000,
  // Jest never frees native ESM modules (about 4 MB per test file), so restart workers that have grown.
  workerIdleMemoryLimit: '512MB',
};

export default config;
