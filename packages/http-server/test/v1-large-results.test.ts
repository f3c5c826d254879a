import { describe, expect, it } from '@jest/globals';
import { LARGE_RESULT_BYTES_MAX, TYPED_RESULT_BYTES_MAX } from '@rrmq/contract';
import { CALL, JOB, JobCalls, RUN } from './support/job-calls.ts';
import {
  LARGEST_RESULT as result,
  fillResults,
  leaseNew,
  listSteps,
} from './support/step-calls.ts';

describe('large results', () => {
  it('are listed in pages or by size, and are dropped from a child above the total', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    await t.record(token, [CALL, RUN, { ...RUN, name: 'longer', result: 123 }]);
    await fillResults(t, token);
    await t.complete(result, 'mails');
    const page = await listSteps(t);
    expect([page.steps.length, page.steps[3]?.result === result]).toEqual([4, true]);
    const sizes = await listSteps(t, '?maxResultBytes=2');
    expect(sizes.nextCursor).toBeNull();
    expect(sizes.steps.slice(0, 4)).toMatchObject([
      { state: 'failed', resultDropped: true, child: { state: 'completed' } },
      { result: 12 },
      { resultBytes: 3 },
      { resultBytes: LARGE_RESULT_BYTES_MAX },
    ]);
    const changes = await t.record(token, [], { afterRevision: 0 });
    for (const body of [sizes, changes, await t.get('flows/flow-1'), await t.get(JOB)])
      expect(JSON.stringify(body).length).toBeLessThan(50_000);
  });

  it('share a higher limit with their types', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    const typed = { ...RUN, result: 'x'.repeat(TYPED_RESULT_BYTES_MAX - 3), resultTypes: 1 };
    expect(await t.record(token, [{ ...typed, resultTypes: 12 }])).toMatchObject({
      code: 'invalid-body',
      field: 'steps.0.resultTypes',
    });
    await t.record(token, [typed]);
    const [step] = (await listSteps(t)).steps;
    expect([step?.result === typed.result, step?.resultTypes]).toEqual([true, 1]);
  });

  it('of many jobs are spread over several responses', async () => {
    await using t = await JobCalls.start();
    const medium = 'x'.repeat(2 ** 20 - 2);
    const ids = ['1-1', '1-2', '1-3', '1-4', '1-5'];
    for (const id of ids) {
      await t.publish({ body: id });
      await t.complete(medium);
    }
    const { unfinished } = await t.ok('POST', 'topics/orders/results', { ids });
    expect(unfinished).toEqual(['1-5']);
    expect(await t.ok('POST', 'topics/orders/results', { ids: unfinished })).toEqual({
      completed: [{ id: '1-5', result: medium }],
      unfinished: [],
    });
    expect((await t.get('topics/orders/messages?state=completed'))['messages']).toHaveLength(4);
  });
});
