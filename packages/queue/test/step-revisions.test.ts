import { describe, expect, it } from '@jest/globals';
import { VERSION_MAX } from '@rrmq/queue';
import { RECENT_CHANGES_MAX, RECORDED_STEPS_MAX } from '../src/limits.ts';
import { CountingHost } from './support/counting-host.ts';
import { openMachineTarget } from './support/machine-target.ts';
import { Script } from './support/script.ts';
import { SUSPEND, call, failed, settleChild, step } from './support/step-updates.ts';

/** Starts a machine with a leased job that has `count` completed steps, all of which are in the store. */
async function withSteps(count: number) {
  const host = new CountingHost();
  const target = await openMachineTarget({ host });
  const [t, { machine }] = [new Script(target), target];
  t.run({ kind: 'raise-version', version: VERSION_MAX });
  for (const topic of ['t', 'u']) t.create(topic);
  t.publish('job');
  t.receive();
  const steps = Array.from({ length: count }, (_, at) => step(`${at}`));
  while (steps.length > 0) t.record('job', steps.splice(0, RECORDED_STEPS_MAX));
  await machine.flush();
  return { t, host, machine, revision: () => machine.flows.find(1)?.revision ?? 0 };
}

describe('the revision of a job', () => {
  it('finds the changed steps, also beyond the list of recent changes', async () => {
    const count = RECENT_CHANGES_MAX + 2;
    const { machine, revision } = await withSteps(count);
    const { flows } = machine;
    expect(revision()).toBe(count);
    for (let after = 0; after <= count + 1; after += 1)
      expect(flows.positions(1, after)).toEqual(flows.positions(1).slice(after + 1));
  });

  it('does not rise when a request is repeated', async () => {
    const { t, revision } = await withSteps(1);
    const retried = { ...failed('run', 'a', false), retry: { attempt: 1, inMs: 50 } };
    const updates = [retried, failed('run', 'b', true), { ...call('c'), after: 1 }, step('0')];
    const record = () => t.record('job', updates, { optional: [{ kind: 'run', name: '0' }] });
    record();
    const before = revision();
    record();
    expect(revision()).toBe(before);
  });

  it('lets a child cost the same number of reads after 10 steps and after 1,000', async () => {
    const readsAfter = async (count: number): Promise<number> => {
      const { t, host, machine, revision } = await withSteps(count);
      const before = revision();
      return host.readsOf(() => {
        t.record('job', [call('child')], SUSPEND);
        settleChild(t, 'ack');
        expect([t.receive(), machine.flows.positions(1, before)]).toEqual([['job'], [count + 1]]);
      });
    };
    expect(await readsAfter(1000)).toBe(await readsAfter(10));
  });

  it('belongs to a history that a new secret ends', async () => {
    const { t, machine } = await withSteps(1);
    const { history } = machine;
    t.record('job', [step('more')]);
    expect(machine.history).toBe(history);
    t.run({ kind: 'renew-secret', secret: Buffer.alloc(16) });
    expect(machine.history).not.toBe(history);
  });
});
