import { expect, it } from '@jest/globals';
import { type Script, type Settings, describeRules } from '../support/script.ts';

const TASKS: Settings = { maxFailuresSource: 'default', runsTasks: true };

const fail = (t: Script): void => {
  t.receive();
  t.nack('a', { delayMs: 0 });
};

const crash = (t: Script): void => {
  t.receive(1, { leaseMs: 1000 });
  t.pass(1000).advance();
};

/** Returns how often the message runs before it is a dead letter. */
function countRuns(t: Script, run: (t: Script) => void): number {
  let runs = 0;
  for (; runs < 20 && t.message('a').state !== 'dead'; runs += 1) run(t);
  return runs;
}

describeRules('the default attempts of tasks', (start) => {
  it.each<[Settings, object, number, number]>([
    [TASKS, {}, 1, 3],
    [{ ...TASKS, maxCrashes: 1 }, {}, 1, 1],
    [TASKS, { maxFailures: 4 }, 4, 3],
    [TASKS, { maxCrashes: 2 }, 1, 2],
    [{ maxFailuresSource: 'default' }, {}, 10, 10],
    [{ maxFailuresSource: 'request', runsTasks: true }, {}, 10, 10],
    [{ runsTasks: true }, {}, 10, 10],
    [{ maxFailures: 2, runsTasks: true }, {}, 2, 2],
  ])('with %j and %j, allows %i failures or %i crashes', async (settings, job, ...expected) => {
    const runs: number[] = [];
    for (const run of [fail, crash]) {
      const t = await start(settings);
      t.publish({ text: 'a', ...(Object.keys(job).length > 0 && { job }) });
      runs.push(countRuns(t, run));
    }
    expect(runs).toEqual(expected);
  });

  it('apply to the jobs that were published before the first worker', async () => {
    const t = await start({ maxFailuresSource: 'default' });
    t.publish('a');
    t.update(TASKS);
    expect(countRuns(t, fail)).toBe(1);
  });

  it('count the first crash of a job whose start was not reported', async () => {
    const t = await start(TASKS);
    t.publish('a');
    t.receive(1, { leaseMs: 1000, prefetch: true });
    t.pass(1000).advance();
    expect(countRuns(t, crash)).toBe(2);
  });
});
