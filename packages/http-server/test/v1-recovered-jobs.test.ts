import { expect, it } from '@jest/globals';
import { JobCalls } from './support/job-calls.ts';

it('refuses a number of earlier deliveries that a later move could overflow', async () => {
  await using t = await JobCalls.start();
  const publish = (deliveries: number) => {
    const publishedAt = '2025-12-31T23:59:59.000Z';
    const origin = { topic: 'mails', id: '2-1', publishedAt, deliveries, reason: '' };
    const messages = [{ body: 1, recovered: { origin } }];
    return t.send('POST', 'topics/orders/messages', { messages });
  };
  expect(await publish(Number.MAX_SAFE_INTEGER)).toMatchObject({ code: 'invalid-body' });
  expect(await publish(2 ** 32 - 1)).toMatchObject({ messages: [{ duplicate: false }] });
});
