import { describe, expect, it } from '@jest/globals';
import { TopicCalls, refusal } from './support/v1-topic-calls.ts';

const key = (name: string) => ({ 'Idempotency-Key': name });

describe('idempotent receives on a full disk', () => {
  it('drain the topic, and their results replace older results instead of using more space', async () => {
    await using calls = await TopicCalls.start();
    for (const digit of '1234567890') await calls.publish({ body: digit.repeat(1_000_000) });
    const receive = async (name: string) =>
      (await calls.receive({ max: 3 }, key(name))).messages.map(({ id }) => id);
    expect([await receive('a'), await receive('b')]).toEqual([
      ['1-1', '1-2', '1-3'],
      ['1-4', '1-5', '1-6'],
    ]);

    calls.node.group.behaviour = 'disk-full';
    expect(await refusal(calls.post('messages', { body: 1 }, key('p')))).toEqual([
      507,
      'disk-full',
    ]);
    expect([await receive('c'), await receive('c'), await receive('b')]).toEqual([
      ['1-7', '1-8', '1-9'],
      ['1-7', '1-8', '1-9'],
      ['1-4', '1-5', '1-6'],
    ]);
    // Only two results fit in 8 MiB, so the oldest request runs again.
    expect(await receive('a')).toEqual(['1-10']);
  });
});
