// Reading a large result copies it, so a response that does not contain one must not read it.
import { describe, expect, it, jest } from '@jest/globals';
import { JOB, JobCalls, RUN } from './support/job-calls.ts';
import { SUSPEND, getChanges, leaseNew } from './support/step-calls.ts';

const result = 'x'.repeat(2 ** 20);

/** Returns a list that receives the size of each result that requests read, until the next entry is applied. */
function watchReads({ node }: JobCalls): number[] {
  const { machine } = node.group;
  const { flows } = machine;
  const sizes: number[] = [];
  const note = (stored: Buffer | undefined): void => {
    if (stored !== undefined) sizes.push(stored.length);
  };
  const watched: typeof flows = {
    ...flows,
    result(...step) {
      note(flows.result(...step));
      return flows.result(...step);
    },
    child(...child) {
      note(flows.child(...child)?.result);
      return flows.child(...child);
    },
  };
  jest.spyOn(machine, 'flows', 'get').mockReturnValue(watched);
  return sizes;
}

describe('a large result', () => {
  it('is read for the list of steps, but not for the changes that omit it', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    await t.record(token, [{ ...RUN, result }]);
    const reads = watchReads(t);
    const changes = await getChanges(t, { jobs: [{ id: '1-1', afterRevision: 0 }] });
    expect([changes, reads]).toMatchObject([{ jobs: [{ id: '1-1' }] }, []]);
    await t.get(`${JOB}/steps`);
    expect(reads).toEqual([result.length + 2]);
  });

  it('is not read for a list of steps that the node has no room for', async () => {
    await using t = await JobCalls.start({}, { unsentBytesMax: 0 });
    await t.record(await leaseNew(t), [{ ...RUN, result }]);
    const reads = watchReads(t);
    expect([await t.state(`${JOB}/steps`), reads]).toEqual(['overloaded', []]);
  });

  it('of a child is not read for the diagnosis of its parent', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    const calls = { name: 'all', kind: 'calls' };
    await t.record(token, [{ ...calls, children: { topic: 'mails', total: 2 } }]);
    const children = { name: 'all', topic: 'mails', from: 0, messages: [{ body: 1 }, { body: 2 }] };
    await t.ok('POST', 'topics/orders/steps/children', { token, ...children });
    await t.record(token, [calls], SUSPEND);
    await t.complete(result, 'mails');
    const reads = watchReads(t);
    const diagnosis = JSON.stringify(await t.get(`${JOB}/diagnosis`));
    expect([diagnosis, reads]).toEqual([expect.stringContaining('waiting-for-steps'), []]);
  });
});
