/**
 * Tests the build on other Node.js versions, which it downloads with npm. Usage: `node scripts/node-versions.mjs
 * [--all] [version ...]`. Exits with 1 if a test failed, or with 2 if a version is not available on this
 * machine.
 */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { parseArgs } from 'node:util';
import { fetchNode } from './packing/commands.mjs';
import { root } from './packing/workspace.mjs';

const RECOMMENDED = readFileSync(join(root, '.node-version'), 'utf8').trim();

/** The oldest version that `engines` allows, and every later LTS line. */
const VERSIONS = ['20.19.0', '22', '24', RECOMMENDED];

/** @param {string[]} names */
const e2e = (...names) => names.map((name) => `apps/node/test/e2e/${name}.test.ts`);

/** Tests that use real clusters: failover, TLS and tokens, backups, the SDK, the CLI and the tarball. */
const USUAL = [
  ...e2e('leadership', 'retries', 'locks', 'backup', 'stream', 'tarballs', 'memory-budget'),
  'packages/client/test/e2e/consume.test.ts',
  'apps/node/test/compiled-program.test.ts',
  'apps/cli/test/tls.test.ts',
];

/**
 * @param {string} version
 * @param {readonly string[]} tests
 * @returns {{ version: string, outcome: 'passed' | 'failed' | 'skipped' }}
 */
function tryVersion(version, tests) {
  let node;
  try {
    node = fetchNode(version);
  } catch (error) {
    console.error(`Node.js ${version} is not available on this machine: ${String(error)}`);
    return { version, outcome: 'skipped' };
  }
  const flags = ['--experimental-vm-modules', '--no-warnings=ExperimentalWarning'];
  const jest = ['node_modules/jest/bin/jest.js', ...tests, '--reporters=default'];
  // Scripts with a shebang line use the first `node` on the PATH.
  const env = { ...process.env, PATH: [dirname(node.path), process.env.PATH].join(delimiter) };
  console.log(`Node.js ${node.found}`);
  const { status } = spawnSync(node.path, [...flags, ...jest], {
    cwd: root,
    env,
    stdio: 'inherit',
  });
  return { version: node.found, outcome: status === 0 ? 'passed' : 'failed' };
}

const { values, positionals } = parseArgs({
  options: { all: { type: 'boolean' } },
  allowPositionals: true,
});
const results = (positionals.length > 0 ? positionals : VERSIONS).map((version) =>
  tryVersion(version, values.all === true ? [] : USUAL),
);
for (const { version, outcome } of results) console.log(`Node.js ${version}: ${outcome}`);
const outcomes = results.map(({ outcome }) => outcome);
if (outcomes.includes('failed')) process.exitCode = 1;
else if (outcomes.includes('skipped')) process.exitCode = 2;
