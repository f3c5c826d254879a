// Checks the manual for coding assistants. The tests of the site, the tarballs and the wheels check that it ships.
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync, readdirSync } from 'node:fs';
import { posix } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { files, read, root } from './repository-files.ts';

const CODE_BLOCK = /^ *```[^]*?^ *```$/gm;
const USER_PAGES = files.filter((file) =>
  /^docs\/(?:getting-started|guides|operate|reference)\/.+\.md$/.test(file),
);

let folder: TempFolder;
const readOutput = (file: string): string => readFileSync(folder.file(file), 'utf8');

/** Returns the paths, from the output folder, of the files that a file links to. */
const listTargets = (file: string): string[] =>
  Array.from(
    readOutput(file)
      .replaceAll(CODE_BLOCK, '')
      .matchAll(/\]\((?![a-z]+:|#)([^)#\s]+)/g),
    ([, path = '']) => posix.join(posix.dirname(file), path),
  );

beforeAll(() => {
  folder = new TempFolder();
  const program = `
    import { writeAssistantManual } from './scripts/packing/assistant-manual.mjs';
    writeAssistantManual(process.argv[1], new Map([['SECURITY.md', '# Policy of the release']]));`;
  execFileSync(process.execPath, ['--input-type=module', '--eval', program, folder.path], {
    cwd: root,
  });
});
afterAll(() => folder[Symbol.dispose]());

it('starts the index with a title and a summary, and lists each page for users once', () => {
  expect(readOutput('llms.txt')).toMatch(/^# RRMQ\n\n> RRMQ .+\n\n/);
  const pages = listTargets('llms.txt').filter((file) => file.startsWith('manual/docs/'));
  expect(pages.toSorted()).toEqual(USER_PAGES.map((file) => `manual/${file}`).toSorted());
});

it('has no link to a missing file', () => {
  const written = readdirSync(folder.path, { recursive: true, encoding: 'utf8' });
  const targets = new Set(
    written.filter((file) => /\.(?:md|txt)$/.test(file)).flatMap(listTargets),
  );
  expect(targets.size).toBeGreaterThan(USER_PAGES.length);
  expect([...targets].filter((file) => !existsSync(folder.file(file)))).toEqual([]);
});

it('has every example unchanged in the single file, except those in comments', () => {
  const whole = readOutput('llms-full.txt');
  const examples = USER_PAGES.flatMap(
    (file) =>
      read(file)
        .replaceAll(/^<!--[^]*?-->$/gm, '')
        .match(CODE_BLOCK) ?? [],
  );
  expect(examples.length).toBeGreaterThan(100);
  expect(examples.filter((example) => !whole.includes(example))).toEqual([]);
  expect(whole).not.toContain('after-release');
});

it('has the source file that a guide tells the reader to copy', () => {
  const source = 'examples/ai-sdk/run-agent.ts';
  for (const file of ['llms.txt', 'manual/docs/guides/agents.md'])
    expect(listTargets(file)).toContain(`manual/${source}.md`);
  for (const file of ['llms-full.txt', `manual/${source}.md`])
    expect(readOutput(file).includes(read(source))).toBe(true);
});

it('uses the pages that a release has changed', () => {
  expect(readOutput('llms.txt')).toContain('- [Policy of the release](manual/SECURITY.md)\n');
});
