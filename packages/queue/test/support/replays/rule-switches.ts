// Builds the state machine once, with a switch around each former rule. A build for each rule would take minutes.
import { type QueueBuild, ROOT, bundleQueue, loadBundle } from './queue-build.ts';
import type { Rule } from './rule-sites.ts';

interface Switches {
  /** The name of the rule that is disabled. */
  disabled: string | undefined;
  /** Collects the rules whose expression has had another value than the one that disables them. */
  readonly used: Set<string>;
}

export interface SwitchedBuild extends QueueBuild {
  readonly switches: Switches;
  /** The rules in the state machine. The others are in code that only the leader or the HTTP server runs. */
  readonly included: ReadonlySet<Rule>;
}

const SWITCH = `
export const switches = { disabled: undefined, used: new Set() };
function switchRule(name, disabledValue, value) {
  if (value !== disabledValue) switches.used.add(name);
  return name === switches.disabled ? disabledValue : value;
}
`;

function insertSwitches(source: string, rules: readonly Rule[]): string {
  const insertions = rules.flatMap(({ name, disabledValue, start, end }) => [
    { offset: start, text: `switchRule(${JSON.stringify(name)}, ${disabledValue}, ` },
    { offset: end, text: ')' },
  ]);
  const bytes = Buffer.from(source);
  let patched = '';
  let copied = 0;
  for (const { offset, text } of insertions.toSorted((a, b) => a.offset - b.offset)) {
    patched += bytes.toString('utf8', copied, offset) + text;
    copied = offset;
  }
  return patched + bytes.toString('utf8', copied);
}

export async function buildWithSwitches(
  sources: ReadonlyMap<string, string>,
  rules: readonly Rule[],
): Promise<SwitchedBuild> {
  const patched = new Map<string, string>();
  for (const [file, source] of sources) {
    const own = rules.filter((rule) => rule.file === file);
    if (own.length > 0) patched.set(file, insertSwitches(source, own));
  }
  const code = await bundleQueue(ROOT, patched);
  const build = (await loadBundle(SWITCH + code)) as Omit<SwitchedBuild, 'included'>;
  const included = new Set(rules.filter(({ name }) => code.includes(JSON.stringify(name))));
  return { ...build, included };
}
