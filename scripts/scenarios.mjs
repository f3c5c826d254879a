/**
 * Prints the tests that cover each scenario in docs/internals/scenarios.md. Run it with `node scripts/scenarios.mjs`.
 *
 * A test claims a scenario by putting its ID in the title, and a transcript by putting it on the first line. The script
 * fails if a scenario is neither tested nor listed under "Left out", if it is both, or if an ID is unknown.
 */
import { readFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('..', import.meta.url));

const PAGE = 'docs/internals/scenarios.md';

const SCENARIO_ID = /\b[ERMSWLQ]\d\d\b/g;

/** Matches a list item such as `- E01: text`, including its indented continuation lines. */
const ITEM = /^- ([A-Z]\d\d): (.*(?:\n +.*)*)/gm;

/** @param {string} path */
function read(path) {
  return readFileSync(join(root, path), 'utf8');
}

/** @param {string} text */
function itemsOf(text) {
  return new Map(
    [...text.matchAll(ITEM)].map(([, id = '', item = '']) => [id, item.replaceAll(/\n +/g, ' ')]),
  );
}

/**
 * Lists the files in a folder recursively, as `/`-separated paths. Returns an empty list if the folder does not exist.
 *
 * @param {string} folder
 * @returns {string[]}
 */
function filesBelow(folder) {
  try {
    return readdirSync(join(root, folder), { withFileTypes: true }).flatMap((entry) => {
      const path = `${folder}/${entry.name}`;
      return entry.isDirectory() ? filesBelow(path) : [path];
    });
  } catch {
    return [];
  }
}

/**
 * Returns the possible test titles in a file: every single-line string outside a comment.
 *
 * @param {string} path
 */
function titlesIn(path) {
  const code = read(path)
    .replaceAll(/\/\*[\s\S]*?\*\//g, '')
    .replaceAll(/^\s*\/\/.*$/gm, '');
  const strings = code.match(/'(?:[^'\\\n]|\\.)*'|"(?:[^"\\\n]|\\.)*"|`(?:[^`\\\n]|\\.)*`/g) ?? [];
  return strings.map((string) => string.slice(1, -1));
}

/** Yields every test title and transcript heading, with the path of its file. */
function* allTitles() {
  for (const top of ['packages', 'apps']) {
    for (const { name } of readdirSync(join(root, top), { withFileTypes: true })) {
      for (const path of filesBelow(`${top}/${name}/test`)) {
        if (!path.endsWith('.ts')) continue;
        for (const title of titlesIn(path)) yield { path, title };
      }
    }
  }
  for (const path of filesBelow('packages/raft/scenarios')) {
    const [first = ''] = read(path).split('\n');
    yield { path, title: first.replace(/^# */, '') };
  }
}

const [described = '', , leftOutText = ''] = read(PAGE).split(
  /^## (?:Tested with limits|Left out)$/m,
);
const scenarios = itemsOf(described);
const leftOut = itemsOf(leftOutText);

/** @type {Map<string, string[]>} */
const tests = new Map();
for (const { path, title } of allTitles()) {
  for (const [id] of title.matchAll(SCENARIO_ID)) {
    tests.set(id, [...(tests.get(id) ?? []), `${path}: ${title}`]);
  }
}

/** @type {string[]} */
const errors = [];

for (const id of scenarios.keys()) {
  const found = tests.get(id) ?? [];
  const reason = leftOut.get(id);
  console.log(`${id} ${scenarios.get(id)}`);
  for (const test of found) console.log(`    ${test}`);
  if (reason !== undefined) console.log(`    left out: ${reason}`);
  if (found.length === 0 && reason === undefined)
    errors.push(`Scenario ${id} has no test. Add one, or list it under "Left out" in ${PAGE}.`);
  if (found.length > 0 && reason !== undefined)
    errors.push(`Scenario ${id} has a test. Remove it from "Left out" in ${PAGE}.`);
}
for (const id of [...tests.keys(), ...leftOut.keys()]) {
  if (!scenarios.has(id))
    errors.push(`Scenario ${id} is not defined. Add it to ${PAGE}, or correct the ID.`);
}

const tested = [...scenarios.keys()].filter((id) => tests.has(id)).length;
console.log(`\n${tested} of ${scenarios.size} scenarios are tested, ${leftOut.size} are left out`);
for (const line of errors) console.error(line);
process.exitCode = errors.length === 0 ? 0 : 1;
