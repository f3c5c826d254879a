import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, realpathSync, symlinkSync } from 'node:fs';
import { join, relative } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { files, read, root } from './repository-files.ts';

const PARTS = JSON.parse(read('scripts/test-parts.json')) as Record<string, string[]>;

/** The part `required` also calls `npm test`, which runs these suites. */
const QUICK_SUITES = ['unit', 'smoke'];

function listTests(suites: string[], checkout = root): string[] {
  const args = [
    join(root, 'node_modules/jest/bin/jest.js'),
    '--listTests',
    '--json',
    '--selectProjects',
    ...suites,
  ];
  const json = execFileSync(process.execPath, args, {
    cwd: checkout,
    encoding: 'utf8',
    stdio: 'pipe',
  });
  return (JSON.parse(json) as string[]).map((path) => relative(checkout, path));
}

it.each(['out/rrmq', 'dist/rrmq', '.turbo/rrmq', 'c++ (old)/rrmq'])(
  'finds the tests, but no copies in build output, in a clone at %s',
  (path) => {
    using folder = new TempFolder();
    const checkout = folder.file(path);
    const test = 'packages/backups/test/addresses.test.ts';
    for (const file of ['package.json', 'jest.config.mjs', 'scripts', test])
      cpSync(join(root, file), join(checkout, file), { recursive: true });
    cpSync(join(root, test), join(checkout, 'out', test));
    symlinkSync(join(root, 'node_modules'), join(checkout, 'node_modules'));
    expect(listTests(QUICK_SUITES, realpathSync(checkout))).toEqual([test]);
  },
);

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
