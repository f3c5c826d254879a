import { expect, it } from '@jest/globals';
import { CALL, JOB, JobCalls, type Json } from './support/job-calls.ts';
import { SUSPEND, leaseNew, listSteps } from './support/step-calls.ts';

const message = 'Error: The card was declined.\nTry another one.';
const stack = '    at charge (/app/worker.js:3:9)\nCaused by: Error: 402';
const reason = `${message}\n${stack}`;

async function startWithDeadLetter(given = reason): Promise<JobCalls> {
  const t = await JobCalls.start({ copyDeadTo: { topic: 'failed' } });
  await t.settle('reject', await leaseNew(t), { reason: given });
  return t;
}

it('splits the reason of a job, its history, its status and its copy', async () => {
  await using t = await startWithDeadLetter();
  const failure = { message, stack };
  expect(await t.get(JOB)).toMatchObject({ failure, history: [{ reason, ...failure }] });
  using events = await t.watch(JOB);
  expect(await events.next()).toMatchObject({ reason, failure });
  expect(await t.receive('failed')).toMatchObject({ origin: { reason, failure } });
});

it('accepts the origin of a copy for a new job', async () => {
  await using t = await startWithDeadLetter();
  const { origin } = (await t.receive('failed')) as Json;
  const messages = [{ body: 1, recovered: { origin } }];
  const published = await t.send('POST', 'topics/failed/messages', { messages });
  expect(published).toMatchObject({ messages: [{ duplicate: false }] });
});

it.each([reason, 'x'.repeat(256), 'x'.repeat(4096)])(
  'keeps a list without stacks and below twice its size, in case %#',
  async (given) => {
    await using t = await startWithDeadLetter(given);
    const page = await t.get('topics/orders/messages?state=dead');
    const start = expect.stringContaining(given.slice(0, message.length));
    expect(page).toMatchObject({ messages: [{ failure: { message: start } }] });
    const text = JSON.stringify(page);
    const without = JSON.stringify(page, (key, value: unknown) =>
      key === 'failure' || key === 'message' ? undefined : value,
    );
    expect(text).not.toContain('"stack"');
    expect(text.length).toBeLessThan(2 * without.length);
  },
);

it('gives a step, a flow and a list of children the message of a child', async () => {
  await using t = await JobCalls.start();
  const token = await leaseNew(t);
  const calls = { name: 'all', kind: 'calls' };
  await t.record(token, [CALL, { ...calls, children: { topic: 'mails', total: 1 } }]);
  const children = { token, name: 'all', topic: 'mails', from: 0, messages: [{ body: 1 }] };
  await t.ok('POST', 'topics/orders/steps/children', children);
  await t.record(token, [calls], SUSPEND);
  for (let count = 0; count < 2; count += 1)
    await t.ok('POST', 'topics/mails/reject', { tokens: [await t.lease('mails')], reason });

  const failed = { reason, failure: { message } };
  expect((await listSteps(t)).steps).toMatchObject([failed, failed]);
  expect(await t.get(`${JOB}/children?step=all`)).toMatchObject({ children: [failed] });
  const { ownFlow } = await t.get(JOB);
  expect(await t.get(`flows/${String(ownFlow)}`)).toMatchObject({ steps: [{}, failed, failed] });
});
