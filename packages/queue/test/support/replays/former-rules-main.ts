// Proves that the recorded logs protect the former rules, by disabling each rule and expecting a log to fail.
import { writeFileSync } from 'node:fs';
import { relative } from 'node:path';
import { parseArgs } from 'node:util';
import { VERSIONS } from '../recordings.ts';
import { parseCount, runProgram } from './program.ts';
import { CATCHING_LOGS, EXCEPTIONS, readCatchingLogs } from './rule-lists.ts';
import { RuleSearch } from './rule-search.ts';
import { type Rule, SOURCES, findRules, readSources } from './rule-sites.ts';
import { buildWithSwitches } from './rule-switches.ts';

const USAGE = `Usage: pnpm test:long former-rules [options]

Disables each former rule of the queue in turn. Fails if no recorded log notices, or if a log catches a listed exception.

  --only <pattern>   Test only the rules whose name matches this regular expression
  --skip-exceptions  Leave out the exceptions, which take most of the time
  --sample <n>       Search only every nth random log (default: 1)
  --record           Save the log that catches each rule, so that later runs try it first`;

/** Returns what is wrong with a rule, given the title of the log that has caught it. */
function findProblem({ name, file }: Rule, title: string | undefined): string | undefined {
  const rule = `the rule "${name}" in ${relative(SOURCES, file)}`;
  if (name in EXCEPTIONS)
    return title && `The log "${title}" catches ${rule}. Remove the rule from the exceptions.`;
  return title === undefined
    ? `No log catches ${rule}. Record a scripted log, or list the rule as an exception.`
    : undefined;
}

/** Updates the list of catching logs, and drops the rules that no longer exist. */
function saveCatches(all: readonly Rule[], catches: Readonly<Record<string, string>>): void {
  const names = all.map(({ name }) => name).filter((name) => !(name in EXCEPTIONS));
  const saved = Object.fromEntries(names.toSorted().map((name) => [name, catches[name]]));
  writeFileSync(CATCHING_LOGS, `${JSON.stringify(saved, undefined, 2)}\n`);
}

await runProgram(USAGE, async () => {
  const { values } = parseArgs({
    options: {
      only: { type: 'string', default: '' },
      'skip-exceptions': { type: 'boolean', default: false },
      sample: { type: 'string', default: '1' },
      record: { type: 'boolean', default: false },
    },
  });
  const sample = parseCount('sample', values.sample);
  const sources = readSources();
  const all = findRules(sources);
  const rules = all
    .filter(({ name }) => new RegExp(values.only).test(name))
    .filter(({ name }) => !(values['skip-exceptions'] && name in EXCEPTIONS));
  if (rules.length === 0) throw new Error(`No rule matches "${values.only}".`);
  const known = readCatchingLogs();
  const search = new RuleSearch(await buildWithSwitches(sources, all), rules);
  await search.tryKnownLogs(known);
  await search.tryScriptedLogs();
  for (const version of VERSIONS) {
    await search.tryVersion(version, sample);
    console.log(`After version ${version}, logs catch ${search.catches.size} rules.`);
  }
  if (values.record) {
    for (const { name } of rules) delete known[name];
    saveCatches(all, { ...known, ...Object.fromEntries(search.catches) });
  }
  const problems = rules.flatMap((rule) => findProblem(rule, search.catches.get(rule.name)) ?? []);
  for (const problem of problems) console.error(problem);
  const exceptions = rules.filter(({ name }) => name in EXCEPTIONS).length;
  console.log(`${rules.length} rules: ${search.catches.size} caught, ${exceptions} exceptions.`);
  return problems.length === 0;
});
