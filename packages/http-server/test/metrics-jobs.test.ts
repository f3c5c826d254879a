import { describe, expect, it } from '@jest/globals';
import { TopicCalls } from './support/v1-topic-calls.ts';

describe('/metrics', () => {
  it('reports completed and waiting messages, flows and the run time that an ack reports', async () => {
    await using calls = await TopicCalls.start({ retention: { maxMessages: 10 } });
    const step = { topic: 'orders', body: 123 };
    const messages = [
      { ...step, name: 'a' },
      { ...step, name: 'b', after: ['a'] },
      { ...step, name: 'c', after: ['b'] },
    ];
    await calls.node.call('POST', '/v1/flows', { messages });
    const [first] = (await calls.receive()).messages;
    await calls.settle({ tokens: [first?.token], result: 'ok', runMs: 1500 }, 'ack');
    const { text } = await calls.node.call('GET', '/metrics');
    expect(text.split('\n')).toEqual(
      expect.arrayContaining([
        'rrmq_topic_messages{topic="orders",state="waiting"} 1',
        'rrmq_topic_completed_messages{topic="orders"} 1',
        'rrmq_topic_completed_bytes{topic="orders"} 7',
        'rrmq_topic_run_seconds_sum{topic="orders"} 1.5',
        'rrmq_flows{state="running"} 1',
        'rrmq_flows{state="failed"} 0',
        'rrmq_schedule_runs{outcome="skipped"} 0',
      ]),
    );
  });
});
