import { describe, expect, it } from '@jest/globals';
import {
  ERROR_TEXT_LENGTH_MAX,
  type Problem,
  type ProblemCode,
  type V1EndpointName,
  parseErrorHeader,
} from '@rrmq/contract';
import { trialOf } from './support/error-trials.ts';
import { type Answer, startNode } from './support/node-under-test.ts';
import { sampleRequests } from './support/sample-requests.ts';
import { attempt } from './support/trial.ts';

function detailOf({ text }: Answer): string {
  // An open stream reports the error in its last event.
  const [, ended] = /^event: end\ndata: (.*)$/m.exec(text) ?? [];
  return (JSON.parse(ended ?? text) as Problem).detail;
}

const headerTextOf = ({ headers }: Answer): string =>
  parseErrorHeader(String(headers['rrmq-error']))?.text ?? '';

/** An endpoint, an error code, and what the detail must mention. */
const cases: [V1EndpointName, ProblemCode, string[]][] = [
  ['getTopic', 'unknown-topic', ['Topic "unknown"', 'PUT /v1/topics/unknown']],
  ['publishMessages', 'unknown-topic', ['Topic "unknown"']],
  ['receive', 'unknown-topic', ['Topic "unknown"']],
  ['streamMessages', 'unknown-topic', ['Topic "unknown"']],
  ['peekMessages', 'unknown-topic', ['Topic "unknown"']],
  ['putSchedule', 'unknown-topic', ['Topic "unknown"']],
  ['runSchedule', 'unknown-topic', ['Topic "orders"']],
  ['putTopic', 'topic-exists', ['Topic "orders"', 'PATCH /v1/topics/orders']],
  ['patchTopic', 'version-mismatch', ['Topic "orders"', 'GET /v1/topics/orders']],
  ['patchTopic', 'keyed-backlog', ['topic "orders"', 'keys.byPriority']],
  ['publishMessages', 'paused', ['Publishing to topic "orders"', '/v1/topics/orders/resume']],
  ['runSchedule', 'paused', ['Publishing to topic "orders"']],
  ['receive', 'paused', ['Receiving from topic "orders"']],
  ['publishMessages', 'topic-full', ['Topic "orders"', 'nothing was published']],
  ['patchMessage', 'topic-full', ['job "1-1"', 'topic "orders"', 'limits.maxBytes']],
  ['publishMessages', 'message-too-large', ['topic "orders"', 'limits.maxMessageBytes']],
  ['patchMessage', 'message-too-large', ['topic "orders"', 'nothing was changed']],
  ['publishMessages', 'too-many-copies', ['topic "orders"', 'fewer jobs']],
  ['publishMessages', 'key-reused', ['key "k"']],
  ['publishMessages', 'producer-sequence-gap', ['producer "p"', 'number 2']],
  ['publishMessages', 'producer-fenced', ['Producer "p"', 'epoch above 1']],
  ['publishMessages', 'producer-step-reused', ['Producer "p"', 'number 1']],
  ['publishMessages', 'partly-published', ['resend from line 1001']],
  ['publishMessages', 'forbidden', ['"publish" scope', 'topic "orders"']],
  ['streamMessages', 'nothing-settled', ['topic "orders"']],
  ['getMessage', 'unknown-message', ['Job "1-99"', 'topic "orders"']],
  ['patchMessage', 'unknown-message', ['Job "1-99"', 'topic "orders"']],
  ['cancelMessage', 'unknown-message', ['Job "1-99"', 'topic "orders"']],
  ['patchMessage', 'not-waiting', ['Job "1-1"', 'topic "orders"']],
  ['purgeTopic', 'in-progress', ['Topic "orders"', 'purge']],
  ['redrive', 'in-progress', ['Topic "orders"', 'DELETE /v1/topics/orders/dead/redrive']],
  ['redrive', 'unknown-target', ['Target topic "unknown"']],
  ['changeMessages', 'unknown-target', ['Target topic "unknown"']],
  ['cancelRedrive', 'no-redrive', ['Topic "orders"']],
  ['subscribe', 'unknown-source', ['Source topic "unknown"']],
  ['subscribe', 'subscription-loop', ['Topic "orders"', 'itself']],
  ['subscribe', 'too-many-subscriptions', ['"orders" to "source"']],
  ['subscribe', 'member-outdated', ['version 10', 'Upgrade node 2']],
  ['unsubscribe', 'unknown-subscription', ['Topic "orders"', '"unknown"']],
  ['getSchedule', 'unknown-schedule', ['Schedule "unknown"']],
  ['getSchedule', 'forbidden', ['schedule "orders"']],
  ['putSchedule', 'too-many-schedules', ['schedule "orders"']],
  ['getTopic', 'invalid-parameter', ['"unheard"', 'consistency']],
];

describe('The detail of an error', () => {
  it.each(cases)('of %s with code %s mentions %j', async (name, code, mentions) => {
    const detail = detailOf(
      await attempt(name, sampleRequests[name] ?? {}, trialOf(name, code) ?? {}),
    );
    for (const mention of mentions) expect(detail).toContain(mention);
    expect(detail).toMatch(/^[A-Z].*\.$/);
  });

  it('names the subscriber that blocked a publish, in both APIs', async () => {
    await using node = await startNode();
    await node.call('PUT', '/v1/topics/orders', {});
    await node.call('PUT', '/v1/topics/audit', {});
    await node.call('PUT', '/v1/topics/audit/subscriptions/orders', {});
    await node.call('POST', '/v1/topics/audit/pause', { publishing: true, receiving: true });
    const expected = 'topic "orders" because its subscriber "audit" is paused.';
    const v1 = await node.call('POST', '/v1/topics/orders/messages', { body: 1 });
    expect(detailOf(v1)).toContain(expected);
    const root = await node.call('PUT', '/message', { topic: 'orders', message: 'm' });
    expect(headerTextOf(root)).toContain(expected);
  });

  it('names an unknown token ID, but does not echo a secret sent in its place', async () => {
    await using node = await startNode();
    const id = '0123456789ab';
    expect(detailOf(await node.call('DELETE', `/v1/tokens/${id}`))).toContain(`"${id}"`);
    const whole = await node.call('DELETE', `/v1/tokens/rrmq_${id}_secret`);
    expect(detailOf(whole)).not.toContain('secret');
  });
});

describe('The field of a validation error', () => {
  it.each([
    ['PUT', 'topics/t', { leaseMs: 1 }, 'leaseMs'],
    ['PATCH', 'topics/t', { backoff: { maxMs: -1 } }, 'backoff.maxMs'],
    ['PATCH', 'topics/t', { backoff: { initialMs: 9000, maxMs: 10 } }, 'backoff.initialMs'],
    ['PATCH', 'topics/t', { backoff: { typo: null } }, 'backoff'],
    ['PATCH', 'topics/t', { deadLetterTo: { topic: 't' } }, 'deadLetterTo.topic'],
    ['PATCH', 'topics/t', { deadLetterTo: { topic: '' } }, 'deadLetterTo.topic'],
    [
      'POST',
      'topics/t/messages',
      { messages: [{ body: 1 }, { body: 2, key: 3 }] },
      'messages.1.key',
    ],
    ['PUT', 'schedules/s', { topic: 't', cron: 'timeZone' }, 'cron'],
    ['PUT', 'schedules/s', { topic: 't', cron: '@daily', timeZone: 'cron' }, 'timeZone'],
    ['GET', 'topics?limit=x', undefined, 'limit'],
    ['PUT', 'topics/t', [], undefined],
  ])('of %s %s with %j is %s', async (method, path, body, field) => {
    await using node = await startNode();
    await node.call('PUT', '/v1/topics/t', {});
    const { status, text } = await node.call(method, `/v1/${path}`, body);
    expect([status, (JSON.parse(text) as Problem).field]).toEqual([400, field]);
  });
});

describe('A topic name in an error', () => {
  it.each([
    ['a line break', 'a\r\nX-Other: 1', String.raw`"a\r\nX-Other: 1"`],
    ['quotes', 'say "hi"', String.raw`"say \"hi\""`],
    ['terminal escapes', '\u001b[2J\u009b\u202e', String.raw`"\u001b[2J\u009b\u202e"`],
    ['non-ASCII letters', 'café', '"café"'],
    ['4,096 characters', 'x'.repeat(4096), `"${'x'.repeat(64)}..."`],
    ['many emoji', `a${'😀'.repeat(1000)}`, `"a${'😀'.repeat(15)}..."`],
  ])('is shown safely when it has %s', async (_, topic, shown) => {
    await using node = await startNode();
    const v1 = await node.call('GET', `/v1/topics/${encodeURIComponent(topic)}`);
    expect(detailOf(v1)).toBe(
      `Topic ${shown} does not exist. Create it with PUT /v1/topics/{topic}.`,
    );
    const root = await node.call('PUT', '/message', { topic, message: 'm' });
    expect(root).toMatchObject({ status: 404, text: '{"success":false}' });
    const [, name = ''] =
      /^Topic (".*") does not exist\. Create it with PUT \/topic\.$/.exec(headerTextOf(root)) ?? [];
    expect(name).toMatch(/^[ -~]+$/);
    expect(JSON.parse(name)).toBe(JSON.parse(shown));
    expect(headerTextOf(root).length).toBeLessThan(ERROR_TEXT_LENGTH_MAX);
  });

  it('leaves space for the advice when there are two long names', async () => {
    await using node = await startNode();
    const [first, second] = ['a', 'b'].map((letter) => letter.repeat(4096));
    for (const topic of [first, second]) await node.call('PUT', `/v1/topics/${topic}`, {});
    await node.call('PUT', `/v1/topics/${first}/subscriptions/${second}`, {});
    const loop = await node.call('PUT', `/v1/topics/${second}/subscriptions/${first}`, {});
    expect(detailOf(loop)).toMatch(/Remove that subscription first\.$/);
  });
});
