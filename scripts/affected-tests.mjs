/**
 * Prints the test folders and files that changes to the given files can affect, one per line. Many
 * tests run built programs or read documents, which imports do not show. The selection therefore
 * follows packages, and errs toward running too much.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { attempt } from './packing/commands.mjs';
import { readPackages, root } from './packing/workspace.mjs';

/** The tests of these packages run no code except that of the package and its dependencies. */
const SELF_CONTAINED = new Set([
  'apps/dashboard',
  'apps/simulator',
  'packages/backups',
  'packages/contract',
  'packages/http-server',
  'packages/queue',
  'packages/raft',
  'packages/sqs',
]);

/** These tests check all files of the repository. */
const ALWAYS = ['test/docs.test.ts', 'test/repository.test.ts'];

/** For each kind of file outside the TypeScript packages, what the tests that use it mention. */
const MENTIONS = [
  { files: /\.md$|^(?:docs|site)\//, text: String.raw`\.md\b|docs[/'-]` },
  { files: /^packages\/python\//, text: 'python|handler-rules' },
  { files: /^\.github\//, text: String.raw`\.github/` },
  { files: /^deploy\//, text: "deploy[/']" },
  { files: /^examples\//, text: "examples[/']" },
];

/** For each app that only its own tests exercise, what those tests mention if they are in another folder. */
const APP_MENTIONS = new Map([
  ['apps/bench', 'apps/bench'],
  ['apps/cli', String.raw`/cli/(bin|dist|src|test)|@rrmq/cli\b|program: 'rrmq'|npx rrmq`],
  ['apps/dashboard', String.raw`apps/dashboard|/ui\b`],
  ['apps/simulator', 'apps/simulator'],
]);

const packages = readPackages().filter(({ folder }) => folder.includes('/'));

/** @param {string} file */
const findOwner = (file) => packages.find(({ folder }) => file.startsWith(`${folder}/`));

/**
 * Returns the test folders of a package, of its dependents, and of the packages that run programs.
 * @param {string} name
 */
function listDependentTests(name) {
  const names = new Set([name]);
  for (const each of names)
    for (const { manifest } of packages)
      if (each in { ...manifest.dependencies, ...manifest.devDependencies })
        names.add(manifest.name);
  return packages
    .filter(({ folder, manifest }) => names.has(manifest.name) || !SELF_CONTAINED.has(folder))
    .map(({ folder }) => `${folder}/test/`);
}

/**
 * Returns the tests that match a pattern, or that import a helper that does.
 * @param {string} pattern
 */
function listMentions(pattern) {
  const paths = ['test/*.ts', '*/test/*.ts'];
  const { stdout } = attempt('git', ['grep', '--untracked', '-ilE', pattern, '--', ...paths]);
  const files = String(stdout).split('\n').filter(Boolean);
  return files.length === 0 ? [] : listTests('--findRelatedTests', ...files);
}

/** @param {string[]} selection The arguments with which Jest selects the tests. */
function listTests(...selection) {
  const args = ['node_modules/jest/bin/jest.js', '--listTests', '--json', ...selection];
  const { status, stdout, stderr } = attempt(process.execPath, args, { stdio: 'pipe' });
  if (status !== 0) throw new Error(`Jest could not list the tests: ${String(stderr)}`);
  const paths = /** @type {string[]} */ (JSON.parse(String(stdout)));
  return paths.map((path) => path.slice(root.length).replaceAll('\\', '/'));
}

/** @param {string[]} changed */
function selectTests(changed) {
  const selected = [...ALWAYS];
  /** @type {Set<string>} */
  const patterns = new Set();
  let needsSmokeTests = false;
  for (const file of changed) {
    const owner = findOwner(file);
    const appMention = APP_MENTIONS.get(owner?.folder ?? '');
    const mention = MENTIONS.find(({ files }) => files.test(file));
    if (file.endsWith('.test.ts')) selected.push(file);
    else if (mention !== undefined) patterns.add(mention.text);
    else if (owner === undefined || owner.folder === 'packages/test-support')
      selected.push('test/', ...packages.map(({ folder }) => `${folder}/test/`));
    else if (file.startsWith(`${owner.folder}/test/`)) {
      selected.push(`${owner.folder}/test/`);
      patterns.add(`${owner.folder.split('/')[1]}/test/`);
    } else if (appMention !== undefined) {
      selected.push(`${owner.folder}/test/`);
      patterns.add(appMention);
      needsSmokeTests = true;
    } else selected.push('test/', ...listDependentTests(owner.manifest.name));
  }
  if (needsSmokeTests) selected.push(...listTests('--selectProjects', 'smoke'));
  if (patterns.size > 0) selected.push(...listMentions([...patterns].join('|')));
  return [...new Set(selected)].filter((path) => existsSync(join(root, path))).toSorted();
}

console.log(selectTests(process.argv.slice(2)).join('\n'));
