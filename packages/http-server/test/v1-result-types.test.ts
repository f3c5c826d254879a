import { describe, expect, it } from '@jest/globals';
import { FEATURES } from '@rrmq/contract/features';
import { parseLeaseToken } from '../src/calls/consuming/settlements.ts';
import { JOB, JobCalls } from './support/job-calls.ts';
import { leaseNew, listSteps } from './support/step-calls.ts';

const TYPED = { result: ['1970-01-01'], resultTypes: { js: { Date: [1] } } };
const REQUIRED = { ...TYPED, typesRequired: true };
const STEP = { name: 'total', kind: 'run' };
const DROPPED = { droppedResult: { reason: 'It is a response.' } };

describe('the types of a result', () => {
  it('come back beside its JSON, and count toward the size of its topic', async () => {
    await using t = await JobCalls.start();
    const sizes: unknown[] = [];
    for (const fields of [TYPED, { result: TYPED.result }]) {
      await t.settle('ack', await leaseNew(t), fields);
      sizes.push(
        ((await t.get('topics/orders'))['stats'] as Record<string, number>)['completedBytes'],
      );
    }
    const [typed = 0, both = 0] = sizes as number[];
    expect(2 * typed - both).toBe(JSON.stringify(TYPED.resultTypes).length + 2);
    const job = await t.get(JOB);
    expect(job).toMatchObject(TYPED);
    expect(job).not.toHaveProperty('droppedResult');
    expect(await t.get('topics/orders/messages?state=completed&preview=3')).toMatchObject({
      messages: [{ resultBytes: 14, resultPreview: '["1' }, { resultBytes: 14 }],
    });
  });

  it('are listed with a step, and the flag that the SDKs of release 0.2.0 send has no effect', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    const results = [TYPED, REQUIRED, DROPPED];
    await t.record(
      token,
      results.map((fields, at) => ({ ...STEP, name: `${at}`, ...fields })),
    );
    const { steps } = (await listSteps(t)) as { steps: Record<string, unknown>[] };
    expect(steps).toMatchObject([TYPED, TYPED, { ...DROPPED, phase: 'completed' }]);
    expect(steps.filter((each) => 'resultDropped' in each)).toEqual([]);
    await t.settle('ack', token, REQUIRED);
    const job = await t.get(JOB);
    expect(job).toMatchObject(TYPED);
    expect(job).not.toHaveProperty('droppedResult');
  });

  it.each(['', '?types=true'])(
    'reach a dependent step from the form that release 0.2.0 has stored, with the query "%s"',
    async (query) => {
      await using t = await JobCalls.start();
      const steps = [
        { name: 'a', topic: 'mails', body: 1 },
        { name: 'b', topic: 'orders', body: 2, after: ['a'] },
      ];
      await t.ok('POST', 'flows', { messages: steps });
      const result = Buffer.from(
        `$${JSON.stringify(TYPED.resultTypes)}\0${JSON.stringify(TYPED.result)}`,
      );
      const ack = { action: 'ack', ...parseLeaseToken(await t.lease('mails')), result } as const;
      await t.node.group.run({ kind: 'settle', topic: 'mails', settle: [ack] });
      await t.advance(0);
      const { dependencies } = (await t.get(`${JOB}/dependencies${query}`)) as {
        dependencies: object[];
      };
      expect(dependencies).toMatchObject([TYPED]);
      expect(dependencies[0]).not.toHaveProperty('droppedResult');
    },
  );

  it.each([TYPED, DROPPED])('need a newer cluster: %j', async (fields) => {
    await using t = await JobCalls.start({}, {}, FEATURES.typedResults - 1);
    const refusal = await t.record(await leaseNew(t), [{ ...STEP, ...fields }]);
    expect(refusal).toMatchObject({ code: 'member-outdated' });
  });
});
