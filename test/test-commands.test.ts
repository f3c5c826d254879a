import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { environmentForPnpm } from '@rrmq/test-support/release';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { files, read, root } from './repository-files.ts';

const testedFolders = files
  .filter((file) => /^(?:packages|apps)\/[^/]+\/package\.json$/.test(file))
  .map((file) => dirname(file))
  .filter((folder) => files.some((file) => file.startsWith(`${folder}/test/`)));

/** Runs the `test` script of a package whose quick tests need no build, and returns its exit code and its last line. */
function testBackups(...args: string[]): [number | null, string | undefined] {
  const { status, stdout } = spawnSync(
    process.execPath,
    ['../../scripts/test-package.mjs', ...args],
    {
      cwd: join(root, 'packages/backups'),
      env: { ...environmentForPnpm(), RRMQ_FAILED_STEPS: '' },
      encoding: 'utf8',
    },
  );
  return [status, stdout.trim().split('\n').at(-1)];
}

describe("a package's test script", () => {
  it.each(testedFolders)('exists in %s', (folder) => {
    expect(JSON.parse(read(`${folder}/package.json`))).toMatchObject({
      scripts: { test: 'node ../../scripts/test-package.mjs' },
    });
  });

  it('succeeds after it has run tests', () => {
    expect(testBackups()).toEqual([0, expect.stringMatching(/^[1-9]\d* passed, 0 failed$/)]);
  });

  it('fails if a test fails', () => {
    using folder = new TempFolder();
    const file = folder.file('failing.cjs');
    writeFileSync(file, "it('fails', () => expect(1).toBe(2));");
    expect(testBackups(`--setupFilesAfterEnv=${file}`)).toEqual([
      1,
      expect.stringMatching(/ passed, 1 failed$/),
    ]);
  });
});

it("turns off Turborepo's telemetry in the scripts behind npm start and npm test", () => {
  const script = `
    import { run } from './scripts/packing/commands.mjs';
    console.log(run(process.execPath, ['--print', 'process.env.TURBO_TELEMETRY_DISABLED']));`;
  const { stdout } = spawnSync(process.execPath, ['--input-type=module', '--eval', script], {
    cwd: root,
    env: { ...process.env, TURBO_TELEMETRY_DISABLED: undefined },
    encoding: 'utf8',
  });
  expect(stdout).toBe('1\n');
});
