import { expect, it } from '@jest/globals';
import { type AcceptChanges, type AcceptedJob, defaultKeySettings } from '@rrmq/queue/internal';
import { type Script, describeRules } from '../support/script.ts';
import {
  APPROVAL,
  JOB,
  SUSPEND,
  call,
  durableOf,
  resultOf,
  retried,
  settleChild,
  step,
  withLeasedJob,
} from '../support/step-updates.ts';

const NAME = 'rrmq:conflict:1';
const CONFLICT = retried(NAME, 1000);
const RESULT = '{"accepted":1}';
const DEAD = { isDead: true } as const;
const PARKED = { topic: 'u', topicNumber: 2, parkedFrom: 't' };
const PARKS = { deadLetterTo: { topic: 'u', restartTtl: false } };

/** Returns the number of changed jobs, or the code of the refusal. */
function accept(t: Script, job: Partial<AcceptedJob> = {}, more: Partial<AcceptChanges> = {}) {
  const jobs = [{ sequence: 1, step: NAME, result: Buffer.from(RESULT), ...job }];
  const result = t.run({ kind: 'accept-changes', ...JOB, jobs, ...more });
  return result.ok ? result.kind === 'redriven' && result.moved : result.code;
}

describeRules('an accepted change', (start) => {
  const startJob = withLeasedJob(start);

  it.each<[string, string, (t: Script) => unknown]>([
    ['suspended', 'ready', () => undefined],
    ['ready', 'ready', (t) => t.pass(1000).advance()],
    ['leased', 'leased', (t) => [t.pass(1000).advance(), t.receive()]],
  ])('completes only the conflict step of a %s job, which is then %s', async (_, state, act) => {
    const t = await startJob();
    t.record('job', [CONFLICT, step('a'), APPROVAL], SUSPEND);
    act(t);
    const others = [durableOf(t, 2), durableOf(t, 3)];
    expect(accept(t)).toBe(1);
    expect([durableOf(t)?.phase, resultOf(t, 1)]).toEqual(['completed', RESULT]);
    expect([durableOf(t, 2), durableOf(t, 3)]).toEqual(others);
    expect(t.states()).toEqual({ job: state });
    expect(accept(t, { result: Buffer.from('2') })).toBe(0);
    t.pass(1000).advance();
    expect([durableOf(t)?.phase, resultOf(t, 1)]).toEqual(['completed', RESULT]);
  });

  it('keeps the job ahead of the others of its key', async () => {
    const t = await startJob({ keys: defaultKeySettings });
    t.publish({ text: 'next', key: 'k' });
    t.record('job', [CONFLICT], SUSPEND);
    accept(t);
    expect(t.receive(9)).toEqual(['job']);
  });

  it('skips a job without that open conflict', async () => {
    const t = await startJob();
    expect(accept(t)).toBe(0);
    t.record('job', [retried('a', 1000), step(NAME), retried('rrmq:conflict:2', 1000)]);
    expect([accept(t), accept(t, { step: 'a' }), accept(t, { sequence: 9 })]).toEqual([0, 0, 0]);
    expect(accept(t, { step: 'rrmq:conflict:2' })).toBe(1);
  });

  it('redrives a job only if the command expects it to be dead', async () => {
    const t = await startJob();
    t.record('job', [CONFLICT]);
    expect(accept(t, DEAD)).toBe(0);
    t.reject('job');
    expect([accept(t), resultOf(t, 1)]).toEqual([0, undefined]);
    expect([accept(t, DEAD), resultOf(t, 1)]).toEqual([1, RESULT]);
    expect(t.receive()).toEqual(['job']);
  });

  it('redrives the dead children of a dead job', async () => {
    const t = await startJob();
    t.record('job', [CONFLICT, call('child')]);
    settleChild(t, 'reject');
    t.reject('job');
    expect(accept(t, DEAD)).toBe(1);
    expect([t.states(), t.states('u')]).toEqual([{ job: 'ready' }, { child: 'ready' }]);
  });

  it.each([
    ['its topic', {}, {}],
    ['a dead-letter topic', PARKS, PARKED],
  ])('leaves a dead job in %s unchanged until it can return', async (_, settings, place) => {
    const t = await startJob(settings);
    t.record('job', [CONFLICT]);
    t.reject('job');
    t.run({ kind: 'pause-topic', topic: 't', publishing: true });
    expect([accept(t, DEAD, place), resultOf(t, 1)]).toEqual([0, undefined]);
    t.run({ kind: 'pause-topic', topic: 't', publishing: false });
    expect([accept(t, DEAD, place), resultOf(t, 1)]).toEqual([1, RESULT]);
    expect([t.states(), t.states('u')]).toEqual([{ job: 'ready' }, {}]);
  });

  it('leaves a job to the consumer of a dead-letter topic', async () => {
    const t = await startJob(PARKS);
    t.record('job', [CONFLICT]);
    t.reject('job');
    expect(accept(t, {}, { topic: 'u', topicNumber: 2 })).toBe(0);
    t.receive(1, { topic: 'u' });
    expect([accept(t, DEAD, PARKED), resultOf(t, 1)]).toEqual([0, undefined]);
  });

  it('is refused if one of its topics has been replaced or deleted', async () => {
    const t = await startJob();
    expect(accept(t, {}, { topicNumber: 9 })).toBe('unknown-topic');
    expect(accept(t, DEAD, { parkedFrom: 'gone' })).toBe('unknown-target');
  });
});
