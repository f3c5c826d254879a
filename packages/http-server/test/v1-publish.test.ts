import { describe, expect, it } from '@jest/globals';
import { DELAY_MS_MAX, headers } from '@rrmq/contract';
import { TopicCalls, json, refusal } from './support/v1-topic-calls.ts';

describe('POST /v1/topics/{topic}/messages', () => {
  it('publishes one message', async () => {
    await using calls = await TopicCalls.start();
    const { status, text } = await calls.post('messages', { body: { n: 1 } });
    expect(status).toBe(201);
    expect(json(text)).toEqual({
      messages: [
        { id: '1-1', sequence: 1, publishedAt: '2026-01-01T00:00:00.000Z', duplicate: false },
      ],
    });
    const { messages } = await calls.receive();
    expect(messages[0]).toMatchObject({
      id: '1-1',
      sequence: 1,
      body: { n: 1 },
      contentType: 'application/json',
      priority: 4,
      attributes: {},
      publishedAt: '2026-01-01T00:00:00.000Z',
      deliveries: 1,
      failures: 0,
      leaseExpiresAt: '2026-01-01T00:00:30.000Z',
    });
    expect(messages[0]).not.toHaveProperty('key');
    expect(messages[0]).not.toHaveProperty('bodyBase64');
  });

  it('accepts JSON after a byte order mark', async () => {
    await using calls = await TopicCalls.start();
    const asJson = { 'Content-Type': 'application/json' };
    await calls.post('messages', '\uFEFF{"body":{"n":1}}', asJson);
    const bodyBase64 = Buffer.from('\uFEFF[2]').toString('base64');
    await calls.publish({ bodyBase64, contentType: 'application/json' });
    const received = await calls.post('receive', '\uFEFF{"max":2}', asJson);
    expect(json(received.text)).toMatchObject({ messages: [{ body: { n: 1 } }, { body: [2] }] });
    // An empty request waits for up to 20 seconds unless a message is ready.
    await calls.publish({ body: 3 });
    expect((await calls.post('receive', '\uFEFF', asJson)).status).toBe(200);
  });

  it('publishes several messages atomically, with every supported field', async () => {
    await using calls = await TopicCalls.start();
    await calls.publish({
      messages: [
        {
          body: 'late',
          key: 'cust-7',
          priority: 9,
          ttlMs: 60_000,
          dedupId: 'o-1',
          attributes: { ['__proto__']: 'x', b: 'é' },
        },
        { bodyBase64: 'AAEC', contentType: 'image/png', delayMs: 0 },
        { bodyBase64: 'AAEC' },
      ],
    });
    expect(calls.batches()).toEqual([['publish']]);
    const { messages } = await calls.receive();
    expect(messages).toMatchObject([
      { body: 'late', key: 'cust-7', priority: 9, dedupId: 'o-1' },
      { bodyBase64: 'AAEC', contentType: 'image/png' },
      { bodyBase64: 'AAEC', contentType: 'application/octet-stream' },
    ]);
    expect(messages[0]?.expiresAt).toBe('2026-01-01T00:01:00.000Z');
    expect(Object.entries(messages[0]?.attributes ?? {})).toEqual([
      ['__proto__', 'x'],
      ['b', 'é'],
    ]);
    expect(messages[1]).not.toHaveProperty('body');
  });

  it.each([
    null,
    '',
    '\ud800 \u0000 "\\',
    [],
    { ['__proto__']: { deep: [1.5e300, -0.1, true] } },
    'x'.repeat(10_000),
  ])('returns the JSON %.40j unchanged', async (body) => {
    await using calls = await TopicCalls.start();
    const { text } = await calls.post('messages', { body });
    expect(json(text)).toHaveProperty('messages');
    const received = await calls.post('receive', { waitMs: 0 });
    expect(received.text).toContain(`,"body":${JSON.stringify(body)}}]}`);
  });

  it('publishes raw bytes of any type, described by headers', async () => {
    await using calls = await TopicCalls.start();
    const bytes = Buffer.from([0, 255, 254, 10]);
    const { status } = await calls.post('messages', bytes, {
      'Content-Type': 'image/png; q=1',
      [headers.key]: Buffer.from('Zoë').toString('latin1'),
      [headers.priority]: '7',
      [headers.ttlMs]: '5000',
      [headers.dedupId]: 'd-1',
    });
    expect(status).toBe(201);
    const { messages } = await calls.receive();
    expect(messages[0]).toMatchObject({
      bodyBase64: bytes.toString('base64'),
      contentType: 'image/png; q=1',
      key: 'Zoë',
      priority: 7,
      expiresAt: '2026-01-01T00:00:05.000Z',
      dedupId: 'd-1',
    });
  });

  it('treats other JSON media types and empty bodies as raw content', async () => {
    await using calls = await TopicCalls.start();
    await calls.post('messages', '{"a":1}', { 'Content-Type': 'application/vnd.x+json' });
    await calls.post('messages', Buffer.alloc(0), { 'Content-Type': 'text/plain' });
    const { messages } = await calls.receive();
    expect(messages).toMatchObject([
      { bodyBase64: 'eyJhIjoxfQ==', contentType: 'application/vnd.x+json' },
      { bodyBase64: '', contentType: 'text/plain' },
    ]);
  });

  it('delays messages that have a later delivery time', async () => {
    await using calls = await TopicCalls.start();
    const { messages } = {
      messages: [
        { body: 1, delayMs: 5000 },
        { body: 2, deliverAt: '2026-01-01T01:00:05.5+01:00' },
        { body: 3, deliverAt: '1969-01-01T00:00:00Z' },
      ],
    };
    await calls.publish({ messages });
    await calls.post('messages', 'x', { 'Content-Type': 'a/b', [headers.delayMs]: '70' });
    const { messages: delayed } = await calls.peek('state=delayed');
    expect(delayed.map(({ sequence, until }) => [sequence, until])).toEqual([
      [1, '2026-01-01T00:00:05.000Z'],
      [2, '2026-01-01T00:00:05.500Z'],
      [4, '2026-01-01T00:00:00.070Z'],
    ]);
  });

  it('adds a message with a known dedupId only once, and reports the duplicate', async () => {
    await using calls = await TopicCalls.start();
    await calls.publish({ body: 1, dedupId: 'a' });
    calls.node.group.nowMs += 1000;
    const mixed = await calls.post('messages', {
      messages: [
        { body: 2, dedupId: 'b' },
        { body: 3, dedupId: 'a' },
        { body: 4, dedupId: 'b' },
        { body: 5 },
      ],
    });
    expect(mixed.status).toBe(201);
    const at = ['2026-01-01T00:00:00.000Z', '2026-01-01T00:00:01.000Z'];
    expect(json(mixed.text)['messages']).toEqual([
      { id: '1-2', sequence: 2, publishedAt: at[1], duplicate: false },
      { id: '1-1', sequence: 1, publishedAt: at[0], duplicate: true },
      { id: '1-2', sequence: 2, publishedAt: at[1], duplicate: true },
      { id: '1-3', sequence: 3, publishedAt: at[1], duplicate: false },
    ]);
    const again = await calls.post('messages', { body: 1, dedupId: 'a' });
    expect([again.status, json(again.text)]).toMatchObject([200, { messages: [{ id: '1-1' }] }]);
  });

  it('responds with ranges if the client prefers them', async () => {
    await using calls = await TopicCalls.start();
    await calls.publish({ messages: [{ body: 1, dedupId: 'a' }, { body: 2 }] });
    calls.node.group.nowMs += 1000;
    const messages = [{ body: 3 }, { body: 4 }, { body: 1, dedupId: 'a' }, { body: 5 }];
    const minimal = { Prefer: 'respond-async, Return="minimal"; x=1' };
    const { status, text, headers: head } = await calls.post('messages', { messages }, minimal);
    expect([status, head['preference-applied']]).toEqual([201, 'return=minimal']);
    const at = ['2026-01-01T00:00:00.000Z', '2026-01-01T00:00:01.000Z'];
    expect(json(text)['ranges']).toEqual([
      { id: '1-3', sequence: 3, count: 2, publishedAt: at[1], duplicate: false },
      { id: '1-1', sequence: 1, count: 1, publishedAt: at[0], duplicate: true },
      { id: '1-5', sequence: 5, count: 1, publishedAt: at[1], duplicate: false },
    ]);
    const again = await calls.post('messages', { body: 1, dedupId: 'a' }, minimal);
    expect([again.status, json(again.text)]).toMatchObject([200, { ranges: [{ id: '1-1' }] }]);
  });

  it.each(['return=representation', 'return=representation, return=minimal', 'minimal', ''])(
    'responds in full for the preference "%s"',
    async (prefer) => {
      await using calls = await TopicCalls.start();
      const { text, headers: head } = await calls.post('messages', { body: 1 }, { Prefer: prefer });
      expect(json(text)).toMatchObject({ messages: [{ id: '1-1', sequence: 1 }] });
      expect(head).not.toHaveProperty('preference-applied');
    },
  );

  it('applies a repeated producer sequence number once', async () => {
    await using calls = await TopicCalls.start();
    const step = (sequence: number, epoch = 1) => ({
      'Producer-Id': 'p',
      'Producer-Epoch': String(epoch),
      'Producer-Sequence': String(sequence),
    });
    const body = { messages: [{ body: 1 }, { body: 2 }] };
    const first = await calls.post('messages', body, step(1));
    const again = await calls.post('messages', body, step(1));
    expect([first.status, again.status]).toEqual([201, 200]);
    expect(json(again.text)).toMatchObject({
      messages: [
        { id: '1-1', duplicate: true },
        { id: '1-2', duplicate: true },
      ],
    });
    const gap = calls.post('messages', body, step(3));
    expect(await refusal(gap)).toEqual([409, 'producer-sequence-gap']);
    const reused = calls.post('messages', { body: 1 }, step(1));
    expect(await refusal(reused)).toEqual([422, 'producer-step-reused']);
    await calls.post('messages', body, step(1, 2));
    const fenced = calls.post('messages', body, step(2));
    expect(await refusal(fenced)).toEqual([409, 'producer-fenced']);
    const half = calls.post('messages', body, { 'Producer-Id': 'p' });
    expect(await refusal(half)).toEqual([400, 'invalid-parameter']);
    const both = calls.post('messages', { body: 1, dedupId: 'x' }, step(2, 2));
    expect(await refusal(both)).toEqual([400, 'invalid-parameter']);
  });

  it('runs once per idempotency key', async () => {
    await using calls = await TopicCalls.start();
    const key = { 'Idempotency-Key': 'k-1' };
    const first = await calls.post('messages', { body: 1 }, key);
    calls.node.group.nowMs += 5000;
    const again = await calls.post('messages', { body: 1 }, key);
    expect(again).toMatchObject({ status: first.status, text: first.text });
    const other = calls.post('messages', { body: 2 }, key);
    expect(await refusal(other)).toEqual([422, 'key-reused']);
    expect((await calls.receive()).messages).toHaveLength(1);
  });

  it('returns the stored result for an idempotency key even after the topic is deleted', async () => {
    await using calls = await TopicCalls.start();
    const key = { 'Idempotency-Key': 'k-1' };
    await calls.post('messages', { body: 1 }, key);
    await calls.node.call('DELETE', '/v1/topics/orders');
    const again = await calls.post('messages', { body: 1 }, key);
    expect([again.status, json(again.text)]).toMatchObject([201, { messages: [{ id: '1-1' }] }]);
    const other = calls.post('messages', { body: 1 }, { 'Idempotency-Key': 'k-2' });
    expect(await refusal(other)).toEqual([404, 'unknown-topic']);
  });

  it('is rejected if delivery is more than a year away', async () => {
    await using calls = await TopicCalls.start();
    const inAYear = calls.node.group.nowMs + DELAY_MS_MAX;
    const at = (time: number) => ({ body: 1, deliverAt: new Date(time).toISOString() });
    const one = await calls.post('messages', at(inAYear + 100_000));
    expect([one.status, json(one.text)['detail']]).toEqual([
      400,
      `deliverAt must be at most ${DELAY_MS_MAX} ms in the future.`,
    ]);
    const messages = [at(0), at(inAYear + 100_000)];
    const several = await calls.post('messages', { messages });
    expect(json(several.text)['detail']).toMatch(/^messages\.1\.deliverAt must be/);
    expect((await calls.post('messages', { messages: [at(inAYear)] })).status).toBe(201);
  });

  it('is rejected entirely if one message is too large', async () => {
    await using calls = await TopicCalls.start({ limits: { maxMessageBytes: 3 } });
    const publish = calls.post('messages', { messages: [{ body: 1 }, { body: 1000 }] });
    expect(await refusal(publish)).toEqual([413, 'message-too-large']);
    expect((await calls.receive()).messages).toEqual([]);
  });

  it('gets a retryable error when the topic is full', async () => {
    await using calls = await TopicCalls.start({ limits: { maxMessages: 1 } });
    await calls.publish({ body: 1 });
    const { status, text, headers: head } = await calls.post('messages', { body: 2 });
    expect([status, head['retry-after']]).toEqual([429, '1']);
    expect(json(text)).toMatchObject({ code: 'topic-full', retryable: true, outcome: 'none' });
  });

  it('is accepted when the topic needs more evictions than one entry allows', async () => {
    await using calls = await TopicCalls.start({ limits: { overflow: 'drop-oldest' } });
    const messages = Array.from({ length: 1000 }, () => ({ body: 1 }));
    await calls.publish({ messages });
    await calls.publish({ body: 2 });
    await calls.node.call('PATCH', '/v1/topics/orders', { limits: { maxMessages: 1 } });
    expect((await calls.post('messages', { body: 3 })).status).toBe(201);
    await calls.node.group.run({ kind: 'advance' });
    const stats = calls.node.group.machine.stats('orders');
    expect(stats).toMatchObject({ ready: 1, discarded: { overflow: 1001 } });
  });

  it('reports an unknown topic without writing to the log', async () => {
    await using calls = await TopicCalls.start();
    const publish = calls.node.call('POST', '/v1/topics/nowhere/messages', { body: 1 });
    expect(await refusal(publish)).toEqual([404, 'unknown-topic']);
    expect(calls.batches()).toEqual([]);
  });

  it.each<[unknown, string]>([
    [
      {},
      'A message must have either "body" or "bodyBase64". Wrap the content like this: {"body": ...}.',
    ],
    [
      { order: 1 },
      'A message must have either "body" or "bodyBase64". Wrap the content like this: {"body": ...}.',
    ],
    [{ body: 1, bodyBase64: '' }, 'body or bodyBase64 is required, but not both.'],
    [{ bodyBase64: 'A' }, 'bodyBase64 must be base64 with padding.'],
    [
      { bodyBase64: 'ew==', contentType: 'application/json' },
      'bodyBase64 must contain valid UTF-8 JSON when contentType is "application/json".',
    ],
    [
      { body: 1, contentType: 'text/plain' },
      'contentType must be application/json when body is set (use bodyBase64 for other content).',
    ],
    [{ body: 1, Key: 'x' }, 'The body has an unknown field: "Key".'],
    [{ body: 1, key: '' }, 'key must not be empty.'],
    [{ body: 1, key: 'é'.repeat(129) }, 'key must be at most 256 bytes in UTF-8.'],
    [{ body: 1, key: '\ud800' }, 'key must be well-formed Unicode.'],
    [{ body: 1, priority: 10 }, 'priority must be an integer from 0 to 9.'],
    [{ body: 1, delayMs: 4e10 }, 'delayMs must be a number of at most 31536000000 (one year).'],
    [{ body: 1, deliverAt: 'soon' }, 'deliverAt must be a timestamp such as 2026-03-01T12:00:00Z.'],
    [
      { body: 1, delayMs: 1, deliverAt: '2026-01-01T00:00:00Z' },
      'deliverAt cannot be combined with delayMs.',
    ],
    [{ messages: [] }, 'messages must not be empty.'],
    [{ messages: {} }, 'messages must be an array of messages.'],
    [
      { messages: [{ body: 1 }, { key: 'k' }] },
      'messages.1.body or bodyBase64 is required, but not both.',
    ],
    [{ messages: [{ body: 1 }], max: 1 }, 'The body has an unknown field: "max".'],
    [[], 'The body must be an object.'],
  ])('rejects %j with an explanation', async (body, detail) => {
    await using calls = await TopicCalls.start();
    const { status, text } = await calls.post('messages', body);
    expect([status, json(text)['code'], json(text)['detail']]).toEqual([
      400,
      'invalid-body',
      detail,
    ]);
  });

  it('keeps a body byte for byte, including large numbers, duplicate keys and whitespace', async () => {
    await using calls = await TopicCalls.start();
    const body = '{ "n":12345678901234567890, "x":1e400,"z":-0 , "f":1.10,"f":"\\u00e9"}';
    const { status } = await calls.post('messages', `{"key":"k","body" : ${body} }`, {
      'Content-Type': 'application/json',
    });
    expect(status).toBe(201);
    const { text } = await calls.post('receive', { waitMs: 0 });
    expect(text).toContain(`"body":${body}`);
  });

  it.each<[string, string | undefined, number, string]>([
    ['nothing', undefined, 400, 'invalid-body'],
    ['a form', 'application/x-www-form-urlencoded', 415, 'unsupported-media-type'],
  ])('rejects %s as unintended', async (_, type, status, code) => {
    await using calls = await TopicCalls.start();
    const head = type === undefined ? {} : { 'Content-Type': type };
    const publish = calls.post('messages', type === undefined ? '' : '{"body":1}', head);
    expect(await refusal(publish)).toEqual([status, code]);
  });

  it('rejects JSON that is nested too deeply', async () => {
    await using calls = await TopicCalls.start();
    const deep = `{"body":${'['.repeat(1_000_000)}${']'.repeat(1_000_000)}}`;
    const publish = calls.post('messages', deep, { 'Content-Type': 'application/json' });
    expect(await refusal(publish)).toEqual([400, 'invalid-body']);
  });

  it('rejects too many messages and too many attributes', async () => {
    await using calls = await TopicCalls.start();
    const messages = Array.from({ length: 1001 }, () => ({ body: 1 }));
    const many = Object.fromEntries(messages.slice(0, 65).map((_, at) => [String(at), '']));
    for (const body of [
      { messages },
      { body: 1, attributes: many },
      { body: 1, attributes: { a: 'x'.repeat(16_384) } },
      { body: 1, attributes: { a: 1 } },
      { body: 1, attributes: [] },
    ]) {
      expect(await refusal(calls.post('messages', body))).toEqual([400, 'invalid-body']);
    }
  });

  it.each<[object, string]>([
    [{ [headers.priority]: '10' }, 'The RRMQ-Priority header must be an integer from 0 to 9.'],
    [
      { [headers.delayMs]: 'x' },
      'The RRMQ-Delay-Ms header must be a number of at most 31536000000 (one year).',
    ],
    [{ [headers.key]: '\xff' }, 'The RRMQ-Key header must be valid UTF-8.'],
    [
      { 'RRMQ-Attribute-Large': 'x'.repeat(16_384) },
      'The RRMQ-Attribute-* header must be an object with at most 64 string values and at most 16384 bytes of names and values.',
    ],
    [{ 'RRMQ-Attribute-Name': '\xff' }, 'The "rrmq-attribute-name" header must be valid UTF-8.'],
    [
      { 'Content-Type': `a/${'b'.repeat(300)}` },
      'The Content-Type header must be a media type of at most 256 characters.',
    ],
  ])('rejects raw bytes with %j', async (head, detail) => {
    await using calls = await TopicCalls.start();
    const answer = await calls.post('messages', Buffer.from('x'), {
      'Content-Type': 'a/b',
      ...head,
    });
    expect([answer.status, json(answer.text)['detail']]).toEqual([400, detail]);
  });

  it.each([
    ['in base64', (bytes: number) => ({ bodyBase64: Buffer.alloc(bytes).toString('base64') })],
    ['as JSON', (bytes: number) => ({ body: 'x'.repeat(bytes - 2), key: 'k' })],
  ])('accepts a body of exactly the size limit %s', async (_, messageOf) => {
    await using calls = await TopicCalls.start({}, { bodyBytesMax: 6400 });
    expect((await calls.post('messages', messageOf(6400))).status).toBe(201);
    const halves = { messages: [messageOf(3200), messageOf(3201)] };
    for (const body of [messageOf(6401), halves, { ...messageOf(6400), key: 'k'.repeat(100) }])
      expect(await refusal(calls.post('messages', body))).toEqual([413, 'body-too-large']);
  });

  it('rejects bodies that are too large or truncated', async () => {
    await using calls = await TopicCalls.start({}, { bodyBytesMax: 100 });
    const large = calls.post('messages', { body: 'x'.repeat(100) });
    expect(await refusal(large)).toEqual([413, 'body-too-large']);
    const half = calls.post('messages', '{"body":', { 'Content-Type': 'application/json' });
    expect(await refusal(half)).toEqual([400, 'malformed-json']);
  });
});

describe('Attributes', () => {
  it('of raw bytes are headers with case-insensitive names', async () => {
    await using calls = await TopicCalls.start();
    await calls.post('messages', Buffer.from('x'), {
      'Content-Type': 'text/plain',
      'RRMQ-Attribute-Customer-Id': '7',
      'RRMQ-Attribute-name': Buffer.from('Zoë').toString('latin1'),
    });
    const { messages } = await calls.receive();
    expect(messages[0]?.attributes).toEqual({ 'customer-id': '7', name: 'Zoë' });
  });
});

describe('Option headers on a JSON publish', () => {
  it('apply to each message that does not set the same option', async () => {
    await using calls = await TopicCalls.start();
    const messages = [{ body: 'later' }, { body: 'now', delayMs: 0, attributes: { a: 'own' } }];
    const given = {
      [headers.delayMs]: '3600000',
      [headers.priority]: '7',
      'RRMQ-Attribute-a': 'header',
      'RRMQ-Attribute-b': 'header',
    };
    await calls.post('messages', { messages }, given);
    expect((await calls.receive({ max: 2 })).messages).toMatchObject([
      { body: 'now', priority: 7, attributes: { a: 'own', b: 'header' } },
    ]);
  });

  it('cannot give several messages one deduplication ID', async () => {
    await using calls = await TopicCalls.start();
    const messages = [{ body: 1 }, { body: 2 }];
    const reply = calls.post('messages', { messages }, { [headers.dedupId]: 'same' });
    expect(await refusal(reply)).toEqual([400, 'invalid-parameter']);
  });
});

describe('The trace context of a publish', () => {
  const traceparent = '00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01';
  const other = '00-4bf92f3577b34da6a3ce929d0e0e4736-53995c3f42cd8ad8-00';

  async function attributesOf(calls: TopicCalls) {
    return (await calls.receive()).messages.map(({ attributes }) => attributes);
  }

  it('is kept with each message that has none of its own', async () => {
    await using calls = await TopicCalls.start();
    const own = { traceparent: other, tracestate: 'own=1' };
    const messages = [
      { body: 1 },
      { body: 2, attributes: { a: 'b', tracestate: 'of=nothing' } },
      { body: 3, attributes: own },
    ];
    await calls.publish({ messages }, { traceparent, tracestate: 'congo=t61' });
    const context = { traceparent, tracestate: 'congo=t61' };
    expect(await attributesOf(calls)).toEqual([context, { a: 'b', ...context }, own]);
  });

  it('is kept with raw bytes', async () => {
    await using calls = await TopicCalls.start();
    await calls.post('messages', 'x', { 'Content-Type': 'text/plain', traceparent });
    expect(await attributesOf(calls)).toEqual([{ traceparent }]);
  });

  it.each([
    ['malformed', { traceparent: '00-x' }],
    ['all zeros', { traceparent: `00-${'0'.repeat(32)}-00f067aa0ba902b7-01` }],
    ['without a parent', { tracestate: 'congo=t61' }],
  ])('is ignored when it is %s', async (_, head) => {
    await using calls = await TopicCalls.start();
    await calls.publish({ body: 1 }, head);
    expect(await attributesOf(calls)).toEqual([{}]);
  });

  it('is omitted if it would exceed the attribute limits of a message', async () => {
    await using calls = await TopicCalls.start();
    const many = Object.fromEntries(Array.from({ length: 64 }, (_, at) => [`a${at}`, '']));
    await calls.publish({ body: 1, attributes: many }, { traceparent });
    expect(await attributesOf(calls)).toEqual([many]);
  });

  it('does not turn a retry with an idempotency key into a different publish', async () => {
    await using calls = await TopicCalls.start();
    const key = { 'Idempotency-Key': 'k-1' };
    const first = await calls.publish({ body: 1 }, { ...key, traceparent });
    expect(await calls.publish({ body: 1 }, { ...key, traceparent: other })).toEqual(first);
  });
});

describe('A body with a Content-Encoding', () => {
  const unsupported = (coding: string) =>
    `Content-Encoding "${coding}" is not supported for this request. Send the body unencoded.`;

  it.each([
    ['text/plain', 'gzip', 415, unsupported('gzip')],
    ['application/json', 'br', 415, unsupported('br')],
    ['text/plain', 'Identity', 201, undefined],
  ])('of %s and %s gets status %i', async (type, encoding, status, detail) => {
    await using calls = await TopicCalls.start();
    const head = { 'Content-Type': type, 'Content-Encoding': encoding };
    const answer = await calls.post('messages', 'x', head);
    expect([answer.status, json(answer.text)['detail']]).toEqual([status, detail]);
  });
});

describe('Outcomes from the group', () => {
  it.each([
    ['not-leader', 307, 'not-leader', 'none'],
    ['overloaded', 503, 'overloaded', 'none'],
    ['disk-full', 507, 'disk-full', 'none'],
    ['too-large', 413, 'body-too-large', 'none'],
    ['stopping', 503, 'shutting-down', 'none'],
    ['lose-track', 504, 'not-committed-in-time', 'unknown'],
  ] as const)('%s gets %i %s', async (behaviour, status, code, outcome) => {
    await using calls = await TopicCalls.start();
    if (behaviour === 'not-leader') calls.node.group.follow();
    else calls.node.group.behaviour = behaviour;
    const answer = await calls.post('messages', { body: 1 });
    expect(answer.status).toBe(status);
    expect(json(answer.text)).toMatchObject({ code, outcome });
    const url = 'http://10.0.0.2:7002/v1/topics/orders/messages';
    expect(answer.headers['location']).toBe(status === 307 ? url : undefined);
  });

  it('a publish waits for an unconfirmed leader', async () => {
    await using calls = await TopicCalls.start();
    calls.node.group.behaviour = 'unconfirmed';
    const publish = calls.post('messages', { body: 1 });
    await new Promise((resolve) => setImmediate(resolve));
    calls.node.group.behaviour = 'commit';
    expect((await publish).status).toBe(201);
  });

  it('a publish that does not commit within the timeout has an unknown outcome', async () => {
    await using calls = await TopicCalls.start();
    calls.node.group.behaviour = 'hang';
    const publish = calls.post('messages', { body: 1 }, { [headers.timeoutMs]: '20' });
    expect(await refusal(publish)).toEqual([504, 'not-committed-in-time']);
  });
});
