import { describe, expect, it } from '@jest/globals';
import { schedulePageSchema, scheduleSchema } from '@rrmq/contract/internal';
import { encodeCommand } from '@rrmq/queue';
import { SCHEDULES_MAX } from '@rrmq/queue/internal';
import { TopicCalls, bearerOf, json, refusal } from './support/v1-topic-calls.ts';

const PATH = '/v1/schedules/s';
const untimed = { topic: 'orders', message: { body: 1 } };
const hourly = { ...untimed, everyMs: 3_600_000 };

async function call({ node }: TopicCalls, method: string, path: string, body?: unknown) {
  return scheduleSchema.parse(json((await node.call(method, path, body)).text));
}

const inHours = ({ node }: TopicCalls, hours: number) =>
  new Date(node.group.nowMs + hours * 3_600_000).toISOString();

/** Pauses the schedule, resumes it later and returns its next run time. */
async function pauseFor(t: TopicCalls, hours: number): Promise<string | null> {
  expect(await call(t, 'POST', `${PATH}/pause`)).toMatchObject({ nextAt: null, next: [] });
  t.node.group.nowMs += hours * 3_600_000;
  return (await call(t, 'POST', `${PATH}/resume`)).nextAt;
}

describe('schedules', () => {
  it('report the limit on their number in a dry run', async () => {
    await using t = await TopicCalls.start();
    const message = { contentType: '', body: '' };
    const rest = { topic: 'orders', timing: { at: 1 }, catchUp: true, message, nextAt: 1 };
    const names = Array.from({ length: SCHEDULES_MAX }, (_, n) => `s${n}`);
    await Promise.all(
      names.map((name) => t.node.group.run({ kind: 'put-schedule', name, ...rest })),
    );
    expect((await t.node.call('PUT', `${PATH}?dryRun=true`, hourly)).text).toContain(
      'too-many-schedules',
    );
    expect((await t.node.call('PUT', `${PATH}0?dryRun=true`, hourly)).status).toBe(200);
  });

  it('publish the body null if they have no message', async () => {
    await using t = await TopicCalls.start();
    const { etag } = await call(t, 'PUT', PATH, { ...hourly, message: undefined });
    await t.node.call('POST', `${PATH}/run`);
    expect(json((await t.get('messages/1-1')).text)['body']).toBeNull();
    expect((await call(t, 'PUT', PATH, { ...hourly, message: { body: null } })).etag).toBe(etag);
  });

  it('keep their message byte for byte, and list their runs newest first', async () => {
    await using t = await TopicCalls.start();
    const body = '"body":{ "n": 9007199254740993 }';
    const text = `{"message":{"key":"k",${body}},"topic":"orders","cron":"@daily"}`;
    const put = await t.node.call('PUT', PATH, text, { 'Content-Type': 'application/json' });
    expect(put.text).toContain(body);
    for (const _ of [1, 2]) await t.node.call('POST', `${PATH}/run`);
    expect((await t.get('messages/1-2')).text).toContain(body);
    const { runs, next, timeZone } = await call(t, 'GET', PATH);
    expect([runs.map(({ messageId }) => messageId), next.length, timeZone]).toEqual([
      ['1-2', '1-1'],
      10,
      'UTC',
    ]);
  });

  it('keep their run times after another PUT and after a pause', async () => {
    await using t = await TopicCalls.start();
    const [first, third] = [inHours(t, 1), inHours(t, 3)];
    await call(t, 'PUT', PATH, hourly);
    t.node.group.nowMs += 1000;
    expect((await call(t, 'PUT', PATH, hourly)).nextAt).toBe(first);
    expect([await pauseFor(t, 0.5), await pauseFor(t, 2)]).toEqual([first, third]);
  });

  it('keep the run times of an interval that replaced another timing', async () => {
    await using t = await TopicCalls.start();
    await call(t, 'PUT', PATH, { ...hourly, everyMs: 86_400_000 });
    t.node.group.nowMs += 1234;
    const { next } = await call(t, 'PUT', PATH, hourly);
    expect(await pauseFor(t, 2.5)).toBe(next[2]);
  });

  it('resume with the first cron time after the pause', async () => {
    await using t = await TopicCalls.start();
    const { next } = await call(t, 'PUT', PATH, { ...untimed, cron: '@hourly' });
    expect([await pauseFor(t, 0), await pauseFor(t, 3)]).toEqual([next[0], next[3]]);
  });

  it('skip a single run that was due during a pause, even after another PUT', async () => {
    await using t = await TopicCalls.start();
    const once = { ...untimed, at: inHours(t, 1) };
    await call(t, 'PUT', PATH, once);
    expect([await pauseFor(t, 0.5), await pauseFor(t, 1)]).toEqual([once.at, null]);
    expect((await call(t, 'PUT', PATH, once)).nextAt).toBeNull();
  });

  it('keep @midnight as it was written', async () => {
    await using t = await TopicCalls.start();
    expect((await call(t, 'PUT', PATH, { ...untimed, cron: '@midnight' })).cron).toBe('@midnight');
  });

  it('support a dry run, which shows the run times and writes nothing', async () => {
    await using t = await TopicCalls.start();
    expect((await call(t, 'PUT', `${PATH}?dryRun=true`, hourly)).nextAt).toBe(inHours(t, 1));
    expect(t.batches()).toEqual([]);
  });

  it('keep a time zone that an earlier release accepted, but cannot switch to one', async () => {
    await using t = await TopicCalls.start();
    const timing = { cron: '0 9 * * *', timeZone: 'BST' };
    const message = { contentType: '', body: 'tick' };
    const stored = { name: 's', topic: 'orders', timing, catchUp: true, message, nextAt: 1 };
    t.node.group.propose(encodeCommand({ kind: 'put-schedule', ...stored }), () => undefined);
    const put = (path: string, timeZone: string) =>
      refusal(t.node.call('PUT', path, { ...untimed, ...timing, timeZone }));
    expect([await put(PATH, 'BST'), await put(PATH, 'AST'), await put(`${PATH}2`, 'BST')]).toEqual([
      [200, undefined],
      [400, 'invalid-body'],
      [400, 'invalid-body'],
    ]);
  });

  it('use the time zone data that the node reports', async () => {
    await using t = await TopicCalls.start();
    const { text } = await t.node.call('GET', '/v1/node');
    expect(json(text)['timeZoneData']).toBe(process.versions['tz']);
  });

  it('are listed by name, page by page, and by topic', async () => {
    await using t = await TopicCalls.start();
    await t.node.call('PUT', '/v1/topics/other', {});
    for (const name of ['c', 'a%2F%C3%A9', 'b']) {
      await call(t, 'PUT', `/v1/schedules/${name}`, {
        ...hourly,
        topic: name === 'b' ? 'other' : 'orders',
      });
    }
    const page = async (query: string) => {
      const { text } = await t.node.call('GET', `/v1/schedules?${query}`);
      const { schedules, nextCursor } = schedulePageSchema.parse(json(text));
      return [...schedules.map(({ name }) => name), nextCursor];
    };
    expect(await page('limit=2')).toEqual(['a/é', 'b', 'b']);
    expect(await page('limit=2&cursor=b')).toEqual(['c', null]);
    expect(await page('topic=orders&limit=2')).toEqual(['a/é', 'c', null]);
  });

  it('require scopes for their topic, and cannot be taken over with scopes for another', async () => {
    await using t = await TopicCalls.start();
    const { node } = t;
    await node.call('PUT', '/v1/topics/other', {});
    const [manager, owner, other] = [
      await bearerOf(node, 'manage:orders'),
      await bearerOf(node, 'manage:orders', 'publish:orders'),
      await bearerOf(node, 'manage:other', 'publish:other'),
    ];
    const statuses = [
      await node.call('PUT', PATH, hourly, manager),
      await node.call('PUT', PATH, hourly, owner),
      await node.call('POST', `${PATH}/run`, undefined, manager),
      await node.call('POST', `${PATH}/pause`, undefined, manager),
      await node.call('PUT', PATH, { ...hourly, topic: 'other' }, other),
      await node.call('GET', PATH, undefined, other),
    ].map(({ status }) => status);
    expect(statuses).toEqual([403, 201, 403, 200, 403, 403]);
    const { text } = await node.call('GET', '/v1/schedules', undefined, other);
    expect(json(text)['schedules']).toEqual([]);
  });

  it('are listed with their messages only for a token that may get them', async () => {
    await using t = await TopicCalls.start();
    await t.node.call('PUT', PATH, hourly);
    for (const scopes of [
      ['manage'],
      ['read'],
      ['publish'],
      ['manage', 'read'],
      ['manage', 'publish'],
    ]) {
      const bearer = await bearerOf(t.node, ...scopes.map((each) => `${each}:orders`));
      const own = await t.node.call('GET', PATH, undefined, bearer);
      const { text } = await t.node.call('GET', '/v1/schedules?messages=true', undefined, bearer);
      const [listed] = schedulePageSchema.parse(json(text)).schedules;
      expect(listed?.name).toBe('s');
      expect(listed?.message).toEqual(json(own.text)['message']);
      expect(listed?.message !== undefined).toBe(scopes.length === 2);
    }
    expect((await t.node.call('GET', '/v1/schedules')).text).not.toContain('"message"');
  });

  it('are listed in shorter pages if their messages are large', async () => {
    await using t = await TopicCalls.start();
    const message = { body: 'x'.repeat(60_000) };
    for (let n = 10; n < 30; n++) await t.node.call('PUT', PATH + n, { ...hourly, message });
    const read = async (query: string) =>
      schedulePageSchema.parse(
        json((await t.node.call('GET', `/v1/schedules?messages=true${query}`)).text),
      );
    const first = await read('');
    const second = await read(`&cursor=${first.nextCursor}`);
    expect([first.schedules.length, second.schedules.length, second.nextCursor]).toEqual([
      18,
      2,
      null,
    ]);
  });

  it('have names of 256 bytes at most', async () => {
    await using t = await TopicCalls.start();
    const answer = t.node.call('PUT', PATH + 's'.repeat(256), hourly);
    expect(await refusal(answer)).toEqual([400, 'invalid-parameter']);
  });

  it.each([
    [{ cron: '* * * * *' }, 'exactly one of cron, everyMs and at'],
    [{ everyMs: undefined }, 'exactly one of cron, everyMs and at'],
    [{ timeZone: 'UTC' }, 'timeZone can only be used with cron'],
    [{ everyMs: 999 }, 'everyMs must be'],
    [{ everyMs: undefined, cron: '0 25 * * *' }, 'cron expression "0 25 * * *" is invalid'],
    [{ message: {} }, 'message.body or bodyBase64'],
    [{ message: { body: 1, dedupId: 'd' } }, 'message has an unknown field: "dedupId"'],
    [{ message: { body: 'x'.repeat(65_535) } }, 'at most 65536 bytes'],
    [
      { message: { body: 1, attributes: { a: 'x'.repeat(16_000) } } },
      'message.attributes must have at most',
    ],
  ])('reject an invalid body (%#)', async (wrong, words) => {
    await using t = await TopicCalls.start();
    const { text } = await t.node.call('PUT', PATH, { ...hourly, ...wrong });
    expect(json(text)['detail']).toContain(words);
  });
});
