import { describe, expect, it } from '@jest/globals';
import { CALL, JOB, JobCalls, RUN, SIGNAL, SLEEP } from './support/job-calls.ts';

const FLOW = { name: 'published', messages: [{ name: 'a', topic: 'failed', body: 1 }] };

describe('the list of flows', () => {
  it.each([CALL, RUN, SIGNAL, SLEEP])(
    'omits a job with a $kind step, whose own flow can still be read and canceled',
    async (step) => {
      await using t = await JobCalls.start();
      await t.ok('POST', 'flows', FLOW);
      await t.publish();
      await t.record(await t.lease(), [step]);
      const { ownFlow: id } = await t.get(JOB);
      const published = { name: FLOW.name };
      for (const query of ['', '?state=running', '?limit=1', '?includeJobs=false'])
        expect(await t.get(`flows${query}`)).toMatchObject({ flows: [published] });
      expect(await t.get('flows?includeJobs=true')).toMatchObject({ flows: [{ id }, published] });
      expect(await t.state(`flows/${String(id)}`)).toBe('running');
      await t.ok('DELETE', `flows/${String(id)}`);
      expect(await t.state(JOB)).toBe('unknown-message');
    },
  );

  it('keeps a published flow whose step has called a child', async () => {
    await using t = await JobCalls.start();
    await t.ok('POST', 'flows', { ...FLOW, messages: [{ name: 'a', topic: 'orders', body: 1 }] });
    await t.record(await t.lease(), [CALL]);
    expect(await t.get('flows')).toMatchObject({ flows: [{ name: FLOW.name }], nextCursor: null });
  });

  it('ends a page after 1,000 omitted flows, and continues from its cursor', async () => {
    await using t = await JobCalls.start();
    await t.ok('POST', 'flows', FLOW);
    const messages = Array.from({ length: 1000 }, (_, body) => ({ body }));
    await t.ok('POST', 'topics/orders/messages', { messages });
    // A signal that arrives before its wait is stored in the job's own flow.
    const signal = { kind: 'signal', topic: 'orders', topicNumber: 1, name: 'go' } as const;
    const payload = Buffer.from('null');
    for (let sequence = 1; sequence <= messages.length; sequence += 1)
      await t.node.group.run({ ...signal, sequence, payload });
    expect(await t.get('flows')).toEqual({ flows: [], nextCursor: '2' });
    expect(await t.get('flows?cursor=2')).toMatchObject({
      flows: [{ id: 'flow-1' }],
      nextCursor: null,
    });
  });
});
