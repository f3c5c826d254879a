import { expect, it, jest } from '@jest/globals';
import { FEATURES } from '@rrmq/contract/features';
import {
  JOB_RESULTS_BYTES_MAX,
  BODY_SIZED_RESULT_BYTES_MAX,
  RESULT_BYTES_MAX,
  TYPED_RESULT_BYTES_MAX,
} from '../../src/limits.ts';
import { Flows } from '../../src/state/jobs/flows.ts';
import { type Script, describeRules } from '../support/script.ts';
import { SUSPEND, call, step, withLeasedJob } from '../support/step-updates.ts';

const SMALL = '1'.repeat(RESULT_BYTES_MAX);
const LARGE = `${SMALL}1`;
const LARGEST = '1'.repeat(BODY_SIZED_RESULT_BYTES_MAX);

function completeChild(t: Script, name: string, result: string): void {
  t.record('job', [call(name)], SUSPEND);
  t.receive(1, { topic: 'u' });
  expect(t.settle({ action: 'ack', token: t.delivery(name).token, result }, 'u').ok).toBe(true);
  expect(t.receive()).toEqual(['job']);
}

describeRules('large results', (start) => {
  it.each([
    [FEATURES.largeResults - 1, false],
    [FEATURES.largeResults, true],
  ])('are accepted at version %i: %s', async (version, isAccepted) => {
    const t = await withLeasedJob(start)({}, version);
    const { token } = t.delivery('job');
    const send = (result: string) => [
      t.record('job', [step('a', result)]).ok,
      t.run({ kind: 'settle', topic: 't', settle: [{ action: 'ack', token, result }] }).ok,
    ];
    expect(send(LARGE)).toEqual([isAccepted, isAccepted]);
  });

  it.each([
    [FEATURES.bodySizedResults - 1, 2 ** 20, true],
    [FEATURES.bodySizedResults - 1, 2 ** 20 + 1, false],
    [FEATURES.bodySizedResults, 8 * 2 ** 20, true],
    [FEATURES.bodySizedResults, 8 * 2 ** 20 + 1, false],
  ])('at version %i can have %i bytes: %s', async (version, bytes, isAccepted) => {
    const t = await withLeasedJob(start)({}, version);
    const { token } = t.delivery('job');
    const result = '1'.repeat(bytes);
    expect([
      t.record('job', [step('a', result)]).ok,
      t.run({ kind: 'settle', topic: 't', settle: [{ action: 'ack', token, result }] }).ok,
    ]).toEqual([isAccepted, isAccepted]);
  });

  it.each([
    [FEATURES.typedResults - 1, false],
    [FEATURES.typedResults, true],
  ])('can have types beyond their limit at version %i: %s', async (version, isAccepted) => {
    const t = await withLeasedJob(start)({}, version);
    const { token } = t.delivery('job');
    const result = `#1\0${'1'.repeat(TYPED_RESULT_BYTES_MAX - 1)}`;
    expect([
      t.record('job', [step('a', result)]).ok,
      t.record('job', [step('b', '!{}')]).ok,
      t.run({ kind: 'settle', topic: 't', settle: [{ action: 'ack', token, result }] }).ok,
    ]).toEqual([isAccepted, isAccepted, isAccepted]);
  });

  it('are deleted without being read', async () => {
    const t = await withLeasedJob(start)();
    t.record('job', [step('a', LARGE)]);
    t.reject('job');
    using reads = jest.spyOn(Flows.prototype, 'result');
    t.run({ kind: 'redrive', topic: 't', sequences: [1], fromStep: 'a' });
    expect(reads.mock.results.filter(({ value }) => value !== undefined)).toHaveLength(0);
    expect(t.flows.result(1, 1)).toBeUndefined();
  });

  it('of steps and children share a total until a redrive forgets them', async () => {
    const t = await withLeasedJob(start)();
    const count = JOB_RESULTS_BYTES_MAX / BODY_SIZED_RESULT_BYTES_MAX;
    for (let at = 1; at < count; at += 1) t.record('job', [step(`${at}`, LARGEST)]);
    completeChild(t, 'fits', LARGEST);
    expect(t.flows.result(1, count)?.length).toBe(BODY_SIZED_RESULT_BYTES_MAX);
    expect(t.record('job', [call('never'), step('a', LARGE)])).toEqual({
      ok: false,
      code: 'results-too-large',
    });
    expect(t.states('u')).toEqual({});

    completeChild(t, 'dropped', LARGE);
    expect(t.flows.step(1, count + 1)).toMatchObject({
      resultDropped: true,
      durable: { phase: 'failed' },
    });
    expect(t.flows.result(1, count + 1)).toBeUndefined();
    // Neither a repeated result nor a small one counts.
    expect(t.record('job', [step('1', LARGEST), step('small', SMALL)]).ok).toBe(true);

    t.reject('job');
    t.run({ kind: 'redrive', topic: 't', sequences: [1], fromStep: 'fits' });
    t.receive();
    expect(t.record('job', [step('a', LARGEST)]).ok).toBe(true);
    expect(t.record('job', [step('b', LARGE)]).ok).toBe(false);
  });
});
