import { describe, expect, it } from '@jest/globals';
import { EventClient } from './support/event-client.ts';
import { CALL, JOB, JobCalls, RUN, SIGNAL, SLEEP } from './support/job-calls.ts';
import { leaseNew } from './support/step-calls.ts';

const CONFLICT = {
  name: 'rrmq:conflict:1',
  kind: 'run',
  error: { message: 'The steps have changed.' },
  retryInMs: 0,
};

/** Receives the job from `topic`, records `steps` and rejects it. Returns its `stepsElsewhere`. */
async function visit(t: JobCalls, topic: string, steps: readonly object[] = []): Promise<boolean> {
  await t.advance(10);
  const { token = '', hasSteps, stepsElsewhere = false } = (await t.receive(topic)) ?? {};
  expect(hasSteps).toBe(true);
  if (steps.length > 0) await t.ok('POST', `topics/${topic}/steps`, { token, steps });
  await t.advance(10);
  await t.settle('reject', token, {}, topic);
  return stepsElsewhere;
}

async function start(step: object, settings: object, version: number): Promise<JobCalls> {
  const t = await JobCalls.start(settings, {}, version);
  await t.node.group.run({ kind: 'create-topic', topic: 'repairs' });
  const token = await leaseNew(t);
  await t.record(token, [step]);
  await t.settle('reject', token);
  return t;
}

it('remembers a child that the new topic has called through further redrives and moves', async () => {
  await using t = await start(RUN, {}, 28);
  await t.redrive({ to: 'repairs' });
  expect(await visit(t, 'repairs', [CALL])).toBe(true);
  await t.redrive({ to: 'failed' }, 'repairs');
  expect(await visit(t, 'failed')).toBe(true);
  await t.redrive({ to: 'repairs' }, 'failed');
  expect(await visit(t, 'repairs')).toBe(false);
});

/** Sends a redrive that version 27 can apply too. Only that version stores jobs without their calling topics. */
const redrive = (t: JobCalls, body: object = {}, topic = 'orders') =>
  t.redrive({ ...body, includeAnswered: true }, topic);

describe.each([27, 28])('the field stepsElsewhere with the data of version %i', (version) => {
  describe.each([RUN, CALL, SLEEP, SIGNAL])('for a step of the kind $kind', (step) => {
    const another = { ...step, name: 'another' };

    it('is absent after a redrive within the topic', async () => {
      await using t = await start(step, {}, version);
      await redrive(t);
      expect(await visit(t, 'orders')).toBe(false);
    });

    it('is set in a dead-letter topic until its handler records a call', async () => {
      await using t = await start(step, { deadLetterTo: { topic: 'failed' } }, version);
      expect(await visit(t, 'failed', [CONFLICT])).toBe(true);
      await redrive(t, {}, 'failed');
      expect(await visit(t, 'failed', [another])).toBe(true);
      await redrive(t, {}, 'failed');
      expect(await visit(t, 'failed')).toBe(false);
      await redrive(t, { to: 'orders' }, 'failed');
      expect(await visit(t, 'orders')).toBe(false);
    });

    it('is set after a redrive to another topic, and absent after the return', async () => {
      await using t = await start(step, {}, version);
      await redrive(t, { to: 'repairs' });
      expect(await visit(t, 'repairs')).toBe(true);
      await redrive(t, {}, 'repairs');
      expect(await visit(t, 'repairs')).toBe(true);
      await redrive(t, { to: 'orders' }, 'repairs');
      expect(await visit(t, 'orders')).toBe(false);
    });

    it('ends with the first call of the new topic', async () => {
      await using t = await start(step, {}, version);
      await redrive(t, { to: 'repairs' });
      await t.advance(10);
      const token = await t.lease('repairs');
      await t.ok('POST', 'topics/repairs/steps', { token, steps: [another] });
      await t.settle('release', token, {}, 'repairs');
      expect(await visit(t, 'repairs')).toBe(false);
    });
  });

  it('ignores a signal that no handler has asked for', async () => {
    await using t = await start(RUN, {}, version);
    await redrive(t, { to: 'repairs' });
    await t.advance(10);
    await t.ok('POST', `${JOB}/signals`, { name: 'go' });
    expect(await visit(t, 'repairs')).toBe(true);
  });

  it('is part of a streamed delivery', async () => {
    await using t = await start(RUN, { deadLetterTo: { topic: 'failed' } }, version);
    using client = await EventClient.open(t.node.port, '/v1/topics/failed/stream');
    await client.tokens(1);
    expect(client.messages).toMatchObject([{ hasSteps: true, stepsElsewhere: true }]);
  });
});
