/** Plays scenarios with Python's `rrmq.testing`, which runs one job to its end without a queue. */
import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable, Writable } from 'node:stream';
import { THIS_RELEASE } from '../program.ts';
import { createLimiter } from './limiter.ts';
import { type Observed, SETTINGS, compare, compareEffects, project } from './scenario-run.ts';
import type { Action, Engine, Expectation, Scenario } from './scenario.ts';

/** On the helper's clock, `until` outlasts the scenarios' short waits, and a stop outlasts every idle period. */
const UNTIL_MS = 10_000;
const STOP_MS = 1_000_000;

/** The helper shows only the values that are not superseded. */
type Outcome = Observed & { readonly output?: readonly unknown[] };

type Report =
  | { readonly effect: unknown }
  | { readonly error: string }
  | { readonly statuses: Record<string, Outcome> };

const listActions = ({ before, world }: Scenario): Action[] => [...before, ...world];

const uses = (scenario: Scenario, ...names: string[]): boolean =>
  listActions(scenario).some((action) => names.some((name) => name in action));

const listSettings = ({ settings, topics }: Scenario): string[] =>
  [settings, ...Object.values(topics).map((each) => each.settings)].flatMap((each) =>
    Object.keys(each ?? {}),
  );

const hasEnded = ({ state }: Expectation): boolean => state === 'completed' || state === 'dead';

/** The groups of scenarios that do not apply to the helper, each with the reason. */
const EXCLUSIONS: Record<string, (scenario: Scenario) => boolean> = {
  'It has no worker process to kill, freeze or meter.': ({ process }) => process !== undefined,
  'It has no operator who redrives, cancels, pauses or changes anything.': (each) =>
    uses(
      each,
      'redrive',
      'redriveAll',
      'accept',
      'cancel',
      'cancelKey',
      'purge',
      'delete',
      'pause',
      'update',
    ),
  'It has no worker whose context its handlers could have.': ({ rules }) =>
    rules.includes('context'),
  'It has no worker to pause or resize.': (each) => uses(each, 'pauseWorker', 'setConcurrency'),
  "It passes a hook's error to the test.": ({ rules }) => rules.includes('hook-errors'),
  'It has no other job that could be a duplicate.': ({ rules }) =>
    rules.includes('unique') || rules.includes('dead-duplicates'),
  'Its topics have no limits and no dead-letter topics, and it has no unconsumed ones.': (each) =>
    listSettings(each).some((name) => name !== 'maxFailures') ||
    Object.values(each.topics).some(({ consumed }) => consumed === false),
  'It has no node that stores why a result was dropped.': (each) => 'dropped' in each.expect,
  'It has no node that splits a reason.': (each) => 'failure' in each.expect,
  'It runs one version of a handler.': (each) =>
    listActions(each).some((action) => {
      const worker = 'deploy' in action ? action.deploy : 'start' in action ? action.start : {};
      return 'handler' in worker || 'handlers' in worker;
    }),
  'It has no worker that could stop in the middle of a run.': ({ rules }) => rules.includes('16'),
  'It runs a job to its end, so it shows no earlier state.': (each) => !hasEnded(each.expect),
  'It runs one job at a time, so no other job competes for a slot or a key.': (each) =>
    uses(each, 'publish') &&
    each.rules.some((rule) => ['1', '2', '3', '4', 'held-keys'].includes(rule)),
  "It always suspends a parent, because a child's handler needs the test's thread.": (each) =>
    each.rules.includes('1') && 'child' in each.topics,
  'A test cannot read the state of a running job, or signal it, to time its ordinary work.': (
    each,
  ) => uses(each, 'open') && uses(each, 'until', 'untilOutput', 'signal'),
};

export const explainExclusion = (scenario: Scenario): string | undefined =>
  Object.entries(EXCLUSIONS).find(([, applies]) => applies(scenario))?.[0];

/** Turns the order of the scenario's actions into times on the helper's clock. */
function scheduleSignals(scenario: Scenario): object[] {
  let afterMs = 0;
  return listActions(scenario).flatMap((action) => {
    if ('until' in action || 'untilEffect' in action || 'untilOutput' in action)
      afterMs += UNTIL_MS;
    if ('deploy' in action || 'stop' in action) afterMs += STOP_MS;
    if (!('signal' in action)) return [];
    const { signal, payload = signal, append, dedupId } = action;
    return [{ name: signal, payload, append, dedupId, afterMs }];
  });
}

function describe(scenario: Scenario): object {
  const topics = Object.entries({ ...scenario.topics, main: scenario }).map(
    ([name, topic]) => [name, { ...topic, settings: { ...SETTINGS, ...topic.settings } }] as const,
  );
  return {
    topics: Object.fromEntries(topics),
    key: scenario.key,
    message: scenario.message,
    signals: scheduleSignals(scenario),
    actions: listActions(scenario),
  };
}

/** Checks the final expectation, and those about the jobs that run after the scenario's own job. */
function check(scenario: Scenario, effects: unknown[], statuses: Record<string, Outcome>): void {
  const others = scenario.world
    .flatMap((action): Expectation[] => {
      if ('expect' in action) return [action.expect];
      return 'until' in action ? [action.until] : [];
    })
    .filter(({ job }) => job !== undefined);
  for (const expectation of [...others, scenario.expect]) {
    const { effects: all, effectsOneOf, runs, output, outputLog: _log, ...wanted } = expectation;
    if (output !== undefined) compare('output', statuses[wanted.job ?? 'job']?.output, output);
    compareEffects(effects, { effects: all, effectsOneOf, runs });
    compare(
      'status',
      project({ steps: [], ...statuses[wanted.job ?? 'job'], topic: 'main' }, wanted),
      wanted,
    );
  }
}

/** A process that plays one scenario after another, as pytest runs its tests. */
export class HelperHost implements Disposable {
  readonly #child: ChildProcessByStdio<Writable, Readable, null>;
  readonly #lines: AsyncIterator<string, undefined>;
  readonly #limit = createLimiter(1);

  constructor(engine: Engine) {
    const folder = join(THIS_RELEASE, 'packages/python');
    this.#child = spawn('python3', [join(folder, 'tests/rules_helper.py'), engine], {
      env: { ...process.env, PYTHONPATH: join(folder, 'src') },
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    // The end of the output reports a process that has exited.
    this.#child.stdin.on('error', () => undefined);
    this.#lines = createInterface(this.#child.stdout)[Symbol.asyncIterator]();
  }

  /** Resolves to a description of the first deviation from the scenario, or to an empty string. */
  play(scenario: Scenario): Promise<string> {
    const effects: unknown[] = [];
    return this.#limit(async () => {
      this.#child.stdin.write(`${JSON.stringify(describe(scenario))}\n`);
      for (;;) {
        const { value = '{"error":"The process exited."}' } = await this.#lines.next();
        const report = JSON.parse(value) as Report;
        if ('error' in report) throw new Error(report.error);
        if ('statuses' in report) return check(scenario, effects, report.statuses);
        effects.push(report.effect);
      }
    }).then(
      () => '',
      (error: unknown) => `${String(error)}\nEffects: ${JSON.stringify(effects.slice(-40))}`,
    );
  }

  [Symbol.dispose](): void {
    this.#child.kill('SIGKILL');
  }
}
