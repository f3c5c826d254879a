import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, realpathSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { files, read, root } from './repository-files.ts';

const PARTS = JSON.parse(read('scripts/test-parts.json')) as Record<string, string[]>;

/** The part `required` also calls `npm test`, which runs these suites. */
const QUICK_SUITES = ['unit', 'smoke'];

const JEST = join(root, 'node_modules/jest/bin/jest.js');

function listTests(suites: string[], checkout = root): string[] {
  const args = [JEST, '--listTests', '--json', '--selectProjects', ...suites];
  const json = execFileSync(process.execPath, args, {
    cwd: checkout,
    encoding: 'utf8',
    stdio: 'pipe',
  });
  return (JSON.parse(json) as string[]).map((path) => relative(checkout, path));
}

/** Creates a checkout that has Jest's configuration, but no tests. */
function copyConfiguration(checkout: string): void {
  for (const file of ['package.json', 'jest.config.mjs', 'scripts'])
    cpSync(join(root, file), join(checkout, file), { recursive: true });
  symlinkSync(join(root, 'node_modules'), join(checkout, 'node_modules'));
}

it.each(['out/rrmq', 'dist/rrmq', '.turbo/rrmq', 'c++ (old)/rrmq'])(
  'finds the tests, but no copies in build output, in a clone at %s',
  (path) => {
    using folder = new TempFolder();
    const checkout = folder.file(path);
    const test = 'packages/backups/test/addresses.test.ts';
    copyConfiguration(checkout);
    for (const copy of [test, join('out', test)]) cpSync(join(root, test), join(checkout, copy));
    expect(listTests(QUICK_SUITES, realpathSync(checkout))).toEqual([test]);
  },
);

it('runs the tests that compute, then those on real clocks, and then each solitary one', () => {
  using folder = new TempFolder();
  const checkout = folder.file('rrmq');
  const log = folder.file('events');
  copyConfiguration(checkout);
  const tests = [
    ['solitary', 'apps/node/test/chaos/a'],
    ['solitary', 'apps/node/test/e2e/python-a'],
    ['timed', 'apps/node/test/e2e/a'],
    ['timed', 'packages/queue/test/a', '/** @real-clock It measures a delay. */'],
    ['computing', 'packages/queue/test/b'],
    ['computing', 'packages/raft/test/log/a'],
  ];
  for (const [kind, path, header = ''] of tests) {
    const file = join(checkout, `${path}.test.ts`);
    mkdirSync(dirname(file), { recursive: true });
    const source = `${header}
      import { appendFileSync } from 'node:fs';
      it.each(['begin', 'end'])('%s', (event) =>
        appendFileSync(${JSON.stringify(log)}, event + ' ${kind}\\n'));`;
    writeFileSync(file, source);
  }
  const args = ['--experimental-vm-modules', JEST, '--no-cache'];
  execFileSync(process.execPath, args, { cwd: checkout, stdio: 'pipe' });
  const events = readFileSync(log, 'utf8').trim().split('\n');
  expect(events.map((event) => event.split(' ')[1])).toEqual(
    ['computing', 'timed', 'solitary'].flatMap((kind) => [kind, kind, kind, kind]),
  );
  expect(events.slice(-4).map((event) => event.split(' ')[0])).toEqual([
    'begin',
    'end',
    'begin',
    'end',
  ]);
});

describe('the parts of CI', () => {
  it('run each test file exactly once', () => {
    const listed = [QUICK_SUITES, ...Object.values(PARTS)].flatMap((suites) => listTests(suites));
    const tests = files.filter((file) => /\.(?:test|spec)\.[cm]?[jt]sx?$/.test(file));
    expect(listed.toSorted()).toEqual(tests.toSorted());
  });

  it('have quick tests for every package that has tests', () => {
    const listPackages = (paths: readonly string[]): Set<string> =>
      new Set(paths.flatMap((path) => /^((?:packages|apps)\/[^/]+)\/test\//.exec(path)?.[1] ?? []));
    expect(listPackages(listTests(QUICK_SUITES))).toEqual(listPackages(files));
  });

  it('all run on GitHub', () => {
    expect(read('.github/workflows/ci.yml')).toContain(`part: [${Object.keys(PARTS).join(', ')}]`);
  });

  it('are listed if an argument names none of them', () => {
    const { status, stderr } = spawnSync('bash', ['.ci/run', 'engin'], {
      cwd: root,
      encoding: 'utf8',
    });
    expect(stderr).toContain(Object.keys(PARTS).join(' '));
    expect(status).toBe(2);
  });
});
