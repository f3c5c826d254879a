/**
 * Runs the table in `handler-rules/scenarios` through every engine, with real worker processes and a real queue.
 * `RRMQ_SCENARIOS` selects tests with a regular expression for their titles, such as `^asyncio signals`.
 */
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { startConnected } from '../../../../apps/node/test/support/embedded.ts';
import { ScenarioRun } from './handler-rules/scenario-run.ts';
import { ENGINES, RULES, readScenarios } from './handler-rules/scenario.ts';
import { WorkerProcess } from './handler-rules/worker-process.ts';

/** Scenarios mostly wait, so many run at once. Jest's own concurrency is limited to five tests. */
const LANES_PER_ENGINE = 20;

const scenarios = readScenarios();
const engines = process.env['RRMQ_TEST_PYTHON'] === '1' ? ENGINES : (['typescript'] as const);
const selection = new RegExp(process.env['RRMQ_SCENARIOS'] ?? '');
const tests = engines
  .flatMap((engine) =>
    scenarios
      .filter(({ except }) => except[engine] === undefined)
      .map((scenario) => ({
        engine,
        scenario,
        title: `${engine} ${scenario.subject}: ${scenario.title}`,
      })),
  )
  .filter(({ title }) => selection.test(title));

/** Returns a function that runs tasks in order, up to `lanes` at a time. */
function createLimiter(lanes: number): (task: () => Promise<string>) => Promise<string> {
  const waiting: (() => void)[] = [];
  let free = lanes;
  return async (task) => {
    if (free-- <= 0) await new Promise<void>((resolve) => waiting.push(resolve));
    try {
      return await task();
    } finally {
      free++;
      waiting.shift()?.();
    }
  };
}

describe('the table of scenarios', () => {
  it.each(ENGINES)('covers exactly the known rules in %s', (engine) => {
    const played = scenarios.filter(({ except }) => except[engine] === undefined);
    expect(new Set(played.flatMap(({ rules }) => rules))).toEqual(new Set(Object.keys(RULES)));
  });
});

describe('a handler', () => {
  let connected: Awaited<ReturnType<typeof startConnected>>;
  const processes: WorkerProcess[] = [];
  const deviations = new Map<string, Promise<string>>();

  beforeAll(async () => {
    connected = await startConnected();
    const { client, queue } = connected;
    for (const engine of new Set(tests.map((each) => each.engine))) {
      const host = { engine, url: queue.url, shared: new WorkerProcess(engine, queue.url) };
      processes.push(host.shared);
      const limit = createLimiter(LANES_PER_ENGINE);
      for (const { title, scenario } of tests.filter((each) => each.engine === engine))
        deviations.set(
          title,
          limit(() => new ScenarioRun(client, host, scenario).play()),
        );
    }
  });

  afterAll(async () => {
    await Promise.all(deviations.values());
    for (const each of processes) each[Symbol.dispose]();
    await connected[Symbol.asyncDispose]();
  });

  it.each(tests.map(({ title }) => title))('%s', async (title) => {
    const deviation = await deviations.get(title);
    if (deviation !== '') throw new Error(deviation);
  });
});
