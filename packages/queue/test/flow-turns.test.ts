import { describe, expect, it } from '@jest/globals';
import { FEATURES } from '@rrmq/contract/features';
import { VERSION_MAX } from '@rrmq/queue';
import { ANCESTOR_BYTES_PER_READ, ANCESTOR_READS_MAX, DEADLOCK_DELAY_MS } from '../src/limits.ts';
import { findViolations } from './checks/invariants.ts';
import { callChildren, cancel, finishTasks, lowerBudget } from './support/families.ts';
import { fanOut } from './support/fan-outs.ts';
import { Life } from './support/life.ts';
import { Script } from './support/script.ts';
import { SUSPEND, call } from './support/step-updates.ts';

/** Leases a job of topic `t` that has 60 children in topic `u`. */
async function startFamily(version = VERSION_MAX) {
  const life = await Life.begin({});
  const t = new Script(life.target);
  t.run({ kind: 'raise-version', version });
  for (const topic of ['t', 'u', 'v']) t.create(topic);
  t.publish('job');
  t.receive();
  const nap = { kind: 'sleep', name: 'nap', durationMs: 100 } as const;
  callChildren(t, 'job', 60, { steps: [nap] });
  return { life, t };
}

describe('a cancellation that takes turns', () => {
  it.each(['reopen', 'move', 'restore'] as const)(
    'continues after the event "%s"',
    async (event) => {
      const { life, t } = await startFamily();
      lowerBudget(t);
      cancel(t, 1);
      t.pass(100).advance();
      await (event === 'restore' ? life.restore(false) : life.meet(event));
      expect(findViolations(life.target.machine)).toEqual([]);
      expect([t.receive(1, { topic: 'u' }), t.stats('u').ready > 0]).toEqual([[], true]);
      finishTasks(t);
      expect([t.stats('u').ready, t.flows.find(1)]).toEqual([0, undefined]);
      expect(findViolations(life.target.machine)).toEqual([]);
    },
  );

  it('closes the topic of the children only until it continues by the new rules', async () => {
    const { life, t } = await startFamily(FEATURES.flowTurns - 1);
    const { machine } = life.target;
    lowerBudget(t);
    t.ack('job');
    t.run({ kind: 'cancel-flow', flow: 1 });
    t.run({ kind: 'raise-version', version: VERSION_MAX });
    expect(machine.isPurging('u')).toBe(true);
    t.advance();
    expect([machine.isPurging('u'), t.receive(1, { topic: 'u' })]).toEqual([false, []]);
    expect(t.stats('u').ready).toBeGreaterThan(0);
  });

  it('does not delay the search for deadlocks that the cancelled job has started', async () => {
    const t = new Script((await Life.begin({})).target);
    t.run({ kind: 'raise-version', version: VERSION_MAX });
    t.create('t', { holdsKeysDuringCalls: true });
    t.create('u');
    t.publish(...['wide', 'a', 'b'].map((key) => ({ text: key, key })));
    t.receive(3);
    callChildren(t, 'wide', 1000);
    t.record('wide', [], SUSPEND);
    // The search of a suspension ends before it reaches the first child.
    const followers = Array.from({ length: 300 }, () => 'follower');
    fanOut(t, 'a', ['b', ...followers]);
    fanOut(t, 'b', ['a', ...followers]);
    expect(t.receive(10)).toEqual(['a>follower']);
    lowerBudget(t);
    cancel(t, 1);
    for (let left = 5; left > 0; left -= 1) t.pass(DEADLOCK_DELAY_MS).advance();
    expect([t.receive(10).length, t.stats('u').ready > 0]).toEqual([1, true]);
  });

  it('holds back a job with more ancestors than one command can read', async () => {
    const { t } = await startFamily();
    // Large ancestors use up the reads sooner.
    const body = 'x'.repeat(29 * ANCESTOR_BYTES_PER_READ);
    t.publishTo('v', 'first');
    for (let left = ANCESTOR_READS_MAX / 30 + 2; left >= 0; left -= 1) {
      const [text = ''] = t.receive(1, { topic: 'v' });
      const child = call('link', left === 0 ? {} : { body }, 'v');
      t.record(text, [child], { topic: 'v', suspend: true });
    }
    lowerBudget(t);
    cancel(t, 1);
    expect(t.receive(1, { topic: 'v' })).toEqual([]);
    finishTasks(t);
    expect(t.receive(1, { topic: 'v' })).toEqual(['link']);
  });
});
