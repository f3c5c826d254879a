import { describe, expect, it } from '@jest/globals';
import { TopicCalls, json, refusal } from './support/v1-topic-calls.ts';

const PATH = '/v1/topics/orders';
const ON = { keys: { byPriority: true } };
const OFF = { keys: { byPriority: false } };
const JOBS = [
  { body: 'import', key: 'ada', priority: 0 },
  { body: 'urgent', key: 'ada', priority: 9 },
];

describe('keys.byPriority', () => {
  it.each([
    [ON, 'urgent'],
    [OFF, 'import'],
  ])('with %j starts the %s job first', async (settings, body) => {
    await using t = await TopicCalls.start(settings);
    await t.publish({ messages: JOBS });
    expect((await t.receive()).messages).toMatchObject([{ body }]);
  });

  it.each([
    [{ keys: { holdWhileWaiting: true } }, 'keys.holdWhileWaiting'],
    [{ limits: { overflow: 'drop-oldest' } }, 'limits.overflow'],
  ])('refuses the patch %j', async (patch, setting) => {
    await using t = await TopicCalls.start(ON);
    const { status, text } = await t.node.call('PATCH', PATH, patch);
    expect([status, json(text)['detail']]).toEqual([400, expect.stringContaining(setting)]);
  });

  it.each(['', '?dryRun=true'])('cannot change while a key has a backlog%s', async (query) => {
    await using t = await TopicCalls.start(ON);
    await t.publish(JOBS[0] ?? {});
    const patch = (body: object) => t.node.call('PATCH', PATH + query, body);
    expect(await refusal(patch(OFF))).toEqual([409, 'keyed-backlog']);
    const reset = t.node.call('PUT', PATH + query, {}, { 'If-Match': '*' });
    expect(await refusal(reset)).toEqual([409, 'keyed-backlog']);
    expect((await patch({ keys: { concurrency: 3 } })).status).toBe(200);
    await t.receive();
    expect((await patch(OFF)).status).toBe(200);
  });

  it.each([
    [ON, '1-1', '1-2', 'has priority 0, but a job of its key with priority 9 starts first.'],
    [OFF, '1-2', '1-1', 'older job of its key with priority 0, because keys.byPriority is off.'],
  ])('with %j explains why job %s waits for job %s', async (settings, later, first, reason) => {
    await using t = await TopicCalls.start(settings);
    await t.publish({ messages: JOBS });
    const explain = async (id: string) => json((await t.get(`messages/${id}/diagnosis`)).text);
    expect((await explain(later))['summary']).toContain(reason);
    expect((await explain(first))['summary']).not.toContain('priority');
  });
});
