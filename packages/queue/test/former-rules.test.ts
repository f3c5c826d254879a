// Keeps the lists of `pnpm test:long former-rules` complete, without replaying any log.
import { basename } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { EXCEPTIONS, readCatchingLogs } from './support/replays/rule-lists.ts';
import { findRules, findRulesIn, readSources } from './support/replays/rule-sites.ts';
import { buildWithSwitches } from './support/replays/rule-switches.ts';

const sources = readSources();
const rules = findRules(sources);

/** Matches text that may be a version check. It is independent of the parser that finds the rules. */
const SUSPECT =
  /(?<![\w.#])has(?:\((?![^)]*\): )| as \w+(?=,| }))|\bversion [<>]=? \S+| [<>]=? (?:[\w.#]+\.)?version\b/g;

/** The suspects that do not select a rule by cluster version. */
const OTHER_COMPARISONS = [
  // These compare a version with the one that a command asks for, or that a release supports.
  'raise-version.ts: version > state.version;',
  'store-map.ts: version <= supported)',
  'version-raiser.ts: version >= queue.supportedVersion)',
  'version-raiser.ts: version <= queue.version)',
  // These are versions of a topic's settings.
  'costs.ts: version >= meter.version;',
  'rules.ts: version <= 1',
  'rules.ts: version > 1',
];

/** Returns the suspects of a file that neither overlap a rule nor decide whether the cluster serves. */
function listUnknownSuspects([file, source]: readonly [string, string]): string[] {
  const isInRule = (offset: number): boolean =>
    rules.some((rule) => rule.file === file && rule.start <= offset && offset < rule.end);
  return [...source.matchAll(SUSPECT)]
    .filter(({ index }) => !isInRule(Buffer.byteLength(source.slice(0, index))))
    .filter(([text]) => !text.includes('.servedVersionMin'))
    .map(([text]) => `${basename(file)}: ${text}`);
}

describe('the former rules', () => {
  it('each have a log that catches them or are an exception (update with `pnpm test:long former-rules --record`)', () => {
    const listed = [...Object.keys(readCatchingLogs()), ...Object.keys(EXCEPTIONS)];
    expect(rules.map(({ name }) => name).toSorted()).toEqual(listed.toSorted());
  });

  it('include everything that looks like a version check', () => {
    expect([...sources].flatMap(listUnknownSuspects).toSorted()).toEqual(
      OTHER_COMPARISONS.toSorted(),
    );
  });

  it('each get a switch in the state machine, unless they are an exception', async () => {
    const { included } = await buildWithSwitches(sources, rules);
    const missing = rules.filter((rule) => !included.has(rule) && !(rule.name in EXCEPTIONS));
    expect(missing).toEqual([]);
  });

  it.each([
    ["const f = () => !has(state, 'jobs');", 'f: jobs', "has(state, 'jobs')", true],
    ["class A { #m() { has(1, 'tags'); } }", 'A.#m: tags', "has(1, 'tags')", true],
    ['const f = () => v < FEATURES.jobs;', 'f: version comparison', 'v < FEATURES.jobs', false],
    ['function f() { state.budget.former?.countCopy(a + b); }', 'f: budget write', 'a + b', 0],
    ['function f() { budget.former?.countRead(size(a)); }', 'f: budget write', 'size(a)', 0],
  ])('are found in `%s`', (source, name, expression, disabledValue) => {
    const found = findRulesIn('file.ts', source).map((rule) => ({
      name: rule.name,
      expression: source.slice(rule.start, rule.end),
      disabledValue: rule.disabledValue,
    }));
    expect(found).toEqual([{ name, expression, disabledValue }]);
  });
});
