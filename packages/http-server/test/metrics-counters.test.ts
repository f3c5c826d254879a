import { describe, expect, it } from '@jest/globals';
import { TopicCalls } from './support/v1-topic-calls.ts';

/** Returns the values of the given series, with `undefined` for a series that is not reported. */
async function scrape({ node }: TopicCalls, ...series: string[]): Promise<(number | undefined)[]> {
  const lines = (await node.call('GET', '/metrics')).text.split('\n');
  return series.map((name) => {
    const line = lines.find((each) => each.startsWith(`${name} `));
    return line === undefined ? undefined : Number(line.slice(name.length));
  });
}

describe('counters that outlive a deletion', () => {
  it('count schedule runs, even if the schedule is deleted before the next scrape', async () => {
    await using t = await TopicCalls.start();
    const series = [
      'rrmq_schedule_runs_handled_total{outcome="published"}',
      'rrmq_schedule_runs_handled_total{outcome="refused"}',
      'rrmq_schedule_runs{outcome="published"}',
    ];
    const schedule = { topic: 'orders', message: { body: 1 }, everyMs: 3_600_000 };
    const call = (method: string, path = '', body?: object) =>
      t.node.call(method, `/v1/schedules/s${path}`, body);
    expect(await scrape(t, ...series)).toEqual([0, 0, 0]);
    await call('PUT', '', schedule);
    await call('POST', '/run');
    await call('PUT', '', { ...schedule, everyMs: 7_200_000 });
    expect(await scrape(t, ...series)).toEqual([1, 0, 1]);
    await call('POST', '/run');
    await call('DELETE');
    await call('PUT', '', schedule);
    await call('POST', '/run');
    expect(await scrape(t, ...series)).toEqual([3, 0, 1]);
  });

  it('count copies, even if the subscription is deleted before the next scrape', async () => {
    await using t = await TopicCalls.start();
    const series = ['rrmq_topic_copied_total{topic="orders"}', 'rrmq_topic_copies{topic="orders"}'];
    const subscription = '/v1/topics/audit/subscriptions/orders';
    await t.node.call('PUT', '/v1/topics/audit', {});
    await t.node.call('PUT', subscription, {});
    expect(await scrape(t, ...series)).toEqual([0, 0]);
    await t.publish({ messages: [{ body: 1 }, { body: 2 }] });
    await t.node.call('DELETE', subscription);
    expect(await scrape(t, ...series)).toEqual([2, undefined]);
    await t.node.call('PUT', subscription, {});
    await t.publish({ body: 3 });
    expect(await scrape(t, ...series)).toEqual([3, 1]);
  });
});
