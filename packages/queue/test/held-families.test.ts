// Runs random trees of jobs that share a key. The checks use only the names of the jobs, which are their paths in the tree.
import { describe, expect, it } from '@jest/globals';
import { MemoryStoreHost, VERSION_MAX } from '@rrmq/queue';
import { defaultKeySettings } from '@rrmq/queue/internal';
import * as fc from 'fast-check';
import { HELD_JOBS_MAX, RECORDED_STEPS_MAX, RESULT_BYTES_MAX } from '../src/limits.ts';
import { walkStore } from '../src/verify/store-walk.ts';
import { chunksOf, openMachine } from './support/commands.ts';
import { openMachineTarget } from './support/machine-target.ts';
import { Script } from './support/script.ts';
import { SUSPEND, call, step } from './support/step-updates.ts';
import { logOf } from './support/test-log.ts';

const ROOTS = ['t0', 't1', 't2', 't3'];
const LARGE = '1'.repeat(RESULT_BYTES_MAX + 1);

const topicOf = (path: string): string => path.at(-2) ?? '';
/** Returns the nearest ancestor in topic `t`. */
const hostOf = (path: string): string => /^.*t\d(?=.)/.exec(path)?.[0] ?? '';

async function runFamilies(concurrency: number, choices: number[]): Promise<void> {
  const choose = (count: number): number => (choices.pop() ?? 0) % count;
  let host = new MemoryStoreHost();
  const target = await openMachineTarget({ host });
  const t = new Script(target);
  const rate = choose(3) === 1 ? { limit: 1, periodMs: 1500, burst: 2 } : null;
  t.run({ kind: 'raise-version', version: VERSION_MAX });
  t.create('t', { keys: { ...defaultKeySettings, concurrency, rate, holdWhileWaiting: true } });
  t.create('u');
  const options = () => ({ key: 'k', priority: choose(10), delayMs: choose(3) * 1000 });
  t.publish(...ROOTS.map((text) => ({ text, ...options() })));
  const [unfinished, started] = [new Set(ROOTS), new Set<string>()];

  function handle(path: string): void {
    const [topic, { token }] = [topicOf(path), t.delivery(path)];
    const count = started.has(path) || path.length > 6 ? 0 : choose(4);
    const children = Array.from({ length: count }, (_, at) => `${path}${'ttu'[choose(3)]}${at}`);
    for (const name of children) unfinished.add(name);
    started.add(path);
    const calls = children.map((name) => call(name, options(), topicOf(name)));
    t.record(path, [step('a', choose(20) === 1 ? LARGE : '1'), ...calls], { topic });
    const rivals = [...started].filter(
      (each) => topicOf(each) === 't' && hostOf(each) === hostOf(path),
    );
    expect(rivals.length).toBeLessThanOrEqual(concurrency);
    if (choose(4) === 1) t.settle({ action: 'release', token, delayMs: choose(3) * 1000 }, topic);
    else if ([...unfinished].some((each) => each.slice(0, -2) === path))
      t.record(path, [], { ...SUSPEND, topic });
    else {
      t.settle({ action: 'ack', token }, topic);
      for (const set of [started, unfinished]) set.delete(path);
    }
  }

  for (let round = 0; round < 2000 && unfinished.size > 0; round += 1) {
    for (const path of [...t.receive(1 + choose(4)), ...t.receive(1, { topic: 'u' })]) handle(path);
    t.pass(1000).advance();
    const event = choose(10);
    if (event !== 1 && event !== 2) continue;
    const { machine } = target;
    await machine.flush();
    const { problem } = await walkStore(await host.open(1, logOf(host)), async () => undefined);
    expect(problem).toBeUndefined();
    if (event === 1) target.replace(await openMachine({ host }));
    else {
      host = new MemoryStoreHost();
      target.restore(await openMachine({ host }), await chunksOf(machine), machine);
    }
  }
  expect([...unfinished]).toEqual([]);
}

describe('families of jobs with a held key', () => {
  it.each([
    [HELD_JOBS_MAX - 1, '0'],
    [HELD_JOBS_MAX, 'other'],
  ])('continue after %i children with the message "%s"', async (length, next) => {
    const t = new Script(await openMachineTarget());
    t.run({ kind: 'raise-version', version: VERSION_MAX });
    t.create('t', { keys: { ...defaultKeySettings, holdWhileWaiting: true } });
    t.publish({ text: 'job', key: 'k' }, { text: 'other', key: 'k' });
    t.receive();
    const calls = Array.from({ length }, (_, at) => call(`${at}`, { key: 'k' }, 't'));
    while (calls.length > 0) t.record('job', calls.splice(0, RECORDED_STEPS_MAX));
    t.record('job', [], SUSPEND);
    expect(t.receive()).toEqual([next]);
  });

  it('all finish without interleaving, across restarts and restores', async () => {
    const choices = fc.array(fc.noBias(fc.nat(59)), { maxLength: 400, size: 'max' });
    await fc.assert(fc.asyncProperty(fc.integer({ min: 1, max: 3 }), choices, runFamilies), {
      numRuns: Number(process.env['RRMQ_MODEL_RUNS'] ?? 15),
    });
  });
});
