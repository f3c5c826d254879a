import { describe, expect, it } from '@jest/globals';
import { v1Endpoints } from '@rrmq/contract';
import { FEATURES } from '@rrmq/contract/features';
import { WAIT_DESCRIPTION_BYTES_MAX } from '@rrmq/contract/internal';
import { JOB, JobCalls, RUN, SIGNAL } from './support/job-calls.ts';
import { SUSPEND, leaseNew, listSteps, signal } from './support/step-calls.ts';

const description = { tool: 'refund', amount: 12 };
const ASKING = { ...SIGNAL, description };
const LARGEST = 'x'.repeat(WAIT_DESCRIPTION_BYTES_MAX - 2);

const largestWaits = (length: number) =>
  Array.from({ length }, (_, at) => ({ ...SIGNAL, name: `w${at}`, description: LARGEST }));

describe('the description of a wait', () => {
  it('appears in every read of a waiting job', async () => {
    await using t = await JobCalls.start();
    await t.record(await leaseNew(t), [ASKING], SUSPEND);
    const job = { waitsFor: [{ name: SIGNAL.name, kind: 'signal', description }] };
    expect(await t.get(JOB)).toMatchObject(job);
    expect(await t.get('topics/orders/messages?state=waiting')).toMatchObject({ messages: [job] });
    expect(await t.get('search?state=waiting')).toMatchObject({ messages: [job] });
    expect(await listSteps(t)).toMatchObject({ steps: [{ description }] });
  });

  it('reaches a watcher while the job is leased, and only until the signal arrives', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    using stream = await t.watch(JOB);
    await stream.next();
    await t.record(token, [ASKING]);
    expect(await stream.next()).toMatchObject({ state: 'leased', steps: [{ description }] });
    await signal(t);
    expect(await stream.next()).not.toHaveProperty('steps.0.description');
    expect(await listSteps(t)).toMatchObject({ steps: [{ phase: 'completed', description }] });
  });

  it('keeps its digits, and its line breaks do not split an event', async () => {
    await using t = await JobCalls.start();
    const steps = '[{"name":"a","kind":"signal","description": {\r\n"id":12345678901234567891\n}}]';
    const body = `{"token":"${await leaseNew(t)}","suspend":true,"steps":${steps}}`;
    await t.ok('POST', 'topics/orders/steps', body, { 'Content-Type': 'application/json' });
    using stream = await t.watch(JOB);
    expect(await stream.next()).toHaveProperty('steps.0.description.id');
    expect((await t.node.call('GET', `/v1/${JOB}`)).text).toContain('12345678901234567891');
  });

  it.each([
    ['an array', { ...SIGNAL, description: [] }],
    ['a number', { ...SIGNAL, description: 1 }],
    ['null', { ...SIGNAL, description: null }],
    ['too large', { ...SIGNAL, description: `${LARGEST}x` }],
    ['on a function', { ...RUN, description }],
  ])('is refused if it is %s', async (_, step) => {
    await using t = await JobCalls.start();
    const refusal = await t.record(await leaseNew(t), [step]);
    expect(refusal).toMatchObject({ status: 400 });
    expect(JSON.stringify(refusal)).toContain('steps.0.description');
    expect(await listSteps(t)).toMatchObject({ steps: [] });
  });

  it('needs a newer cluster', async () => {
    await using t = await JobCalls.start({}, {}, FEATURES.waitDescriptions - 1);
    expect(await t.record(await leaseNew(t), [ASKING])).toMatchObject({ code: 'member-outdated' });
  });

  it.each(['', '&order=oldest'])('ends a page early, and no job is skipped: %j', async (order) => {
    await using t = await JobCalls.start();
    for (let count = 0; count < 6; count++)
      await t.record(await leaseNew(t), largestWaits(20), SUSPEND);
    const readPage = async (query: string) =>
      v1Endpoints.peekMessages.replies[200].parse(
        await t.get(`topics/orders/messages?state=waiting${order}${query}`),
      );
    const first = await readPage('');
    const second = await readPage(`&cursor=${first.nextCursor}`);
    const ids = [first, second].map(({ messages }) => messages.map(({ sequence }) => sequence));
    expect([ids, second.nextCursor]).toEqual([
      [
        [1, 2, 3, 4],
        [5, 6],
      ],
      null,
    ]);
  });

  it('gives way to the steps in a watch event that is too large', async () => {
    await using t = await JobCalls.start();
    await t.record(await leaseNew(t), largestWaits(70));
    using stream = await t.watch(JOB);
    const event = await stream.next();
    expect(event).toMatchObject({ truncated: true });
    expect(event['steps']).toHaveLength(70);
    expect(event).not.toHaveProperty('steps.0.description');
  });
});
