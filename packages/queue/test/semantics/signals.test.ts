import { expect, it } from '@jest/globals';
import { describeRules } from '../support/script.ts';
import { APPROVAL, resultOf, signal } from '../support/step-updates.ts';

describeRules('a signal', (start) => {
  it('is refused if its job does not exist', async () => {
    const t = await start();
    expect(signal(t)).toEqual({ ok: false, code: 'unknown-message' });
  });

  it('does not reach the job with the same sequence in a recreated topic', async () => {
    const t = await start();
    t.run({ kind: 'delete-topic', topic: 't' });
    t.create('t');
    t.publish('job');
    expect(signal(t)).toEqual({ ok: false, code: 'unknown-message' });
    expect(t.flows.find(1)).toBeUndefined();
  });

  it('leaves a dead letter without steps dead, and is kept for its redrive', async () => {
    const t = await start();
    t.bury('job');
    expect(signal(t, '42')).toMatchObject({ created: true });
    expect([t.states(), t.flows.step(1, 0)?.state]).toEqual([{ job: 'dead' }, 'dead']);
    t.run({ kind: 'redrive', topic: 't' });
    expect(t.receive()).toEqual(['job']);
    t.record('job', [APPROVAL]);
    expect(resultOf(t, 1)).toBe('42');
  });

  it('is deleted with its dead letter', async () => {
    const t = await start();
    t.publish('job');
    signal(t);
    t.receive();
    t.reject('job');
    expect(resultOf(t, 1)).toBe('1');
    t.run({ kind: 'purge', topic: 't', state: 'dead' });
    t.advance();
    expect([t.flows.find(1), resultOf(t, 1)]).toEqual([undefined, undefined]);
  });
});
