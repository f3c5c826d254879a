import { describe, expect, it } from '@jest/globals';
import { BYTES_CODING, splitPayload } from '@rrmq/contract/internal';
import { TopicCalls, json, refusal } from './support/v1-topic-calls.ts';

const CODED = { 'Content-Type': 'application/json', 'Content-Encoding': BYTES_CODING };
const READS = { 'Accept-Encoding': `gzip, ${BYTES_CODING}` };

/** Builds a publish body in `BYTES_CODING`. */
const coded = (body: object, ...bodies: readonly string[]): Buffer => {
  const text = JSON.stringify(body);
  return Buffer.from(`${Buffer.byteLength(text)}\n${text}${bodies.join('')}`);
};

describe('A publish with raw bodies after the JSON', () => {
  it('gives each message its own bytes', async () => {
    await using calls = await TopicCalls.start();
    const image = { bodyBytes: 3, contentType: 'image/png', key: 'é' };
    const messages = [image, { body: { n: 1 } }, { bodyBytes: 0 }, { bodyBytes: 2 }];
    const answer = await calls.post('messages', coded({ messages }, 'abc', 'de'), CODED);
    expect([answer.status, answer.headers['accept-encoding']]).toEqual([201, undefined]);
    const received = await calls.receive();
    expect(received.messages).toMatchObject([
      { bodyBase64: 'YWJj', contentType: 'image/png', key: 'é' },
      { body: { n: 1 }, contentType: 'application/json' },
      { bodyBase64: '', contentType: 'application/octet-stream' },
      { bodyBase64: 'ZGU=' },
    ]);
  });

  it('can contain a single message with a JSON body', async () => {
    await using calls = await TopicCalls.start();
    const message = { bodyBytes: 5, contentType: 'application/json' };
    await calls.post('messages', coded(message, '[1.0]'), CODED);
    expect((await calls.post('receive')).text).toContain('"body":[1.0]');
    const wrong = await calls.post('messages', coded(message, '[1.0}'), CODED);
    expect(json(wrong.text)).toMatchObject({ code: 'invalid-body' });
    expect(wrong.text).toContain('bodyBytes must contain valid UTF-8 JSON');
  });

  it('can contain JSON larger than one scan slice', async () => {
    await using calls = await TopicCalls.start();
    const text = JSON.stringify({ é: Array.from({ length: 60_000 }, (_, n) => `${n} é "x"`) });
    const large = { bodyBytes: Buffer.byteLength(text), contentType: 'application/json' };
    const messages = [{ bodyBytes: 2 }, { ...large, key: 'k' }, large];
    await calls.post('messages', coded({ messages }, 'ab', text, text), CODED);
    const received = await calls.receive();
    const body: unknown = JSON.parse(text);
    expect(received.messages).toMatchObject([{ bodyBase64: 'YWI=' }, { body, key: 'k' }, { body }]);
    const cut = `${text.slice(0, -1)} `;
    const wrong = await calls.post('messages', coded({ messages }, 'ab', text, cut), CODED);
    expect(json(wrong.text)).toMatchObject({ code: 'invalid-body' });
    expect(wrong.text).toContain('messages.2.bodyBytes must contain valid UTF-8 JSON');
  });

  it.each([
    ['more than there is', coded({ messages: [{ bodyBytes: 2 }, { bodyBytes: 2 }] }, 'abc')],
    ['less than there is', coded({ bodyBytes: 2 }, 'abc')],
    ['no number', coded({ bodyBytes: '2' }, 'ab')],
    ['half a byte', coded({ bodyBytes: 1.5 }, 'ab')],
    ['less than nothing', coded({ messages: [{ bodyBytes: -1 }, { bodyBytes: 3 }] }, 'ab')],
    ['bytes of two kinds', coded({ bodyBytes: 2, bodyBase64: 'YWI=' }, 'ab')],
    ['a body of two kinds', coded({ bodyBytes: 2, body: 1 }, 'ab')],
    ['a JSON that is cut off', Buffer.from('99\n{"bodyBytes":0}')],
    ['no length', Buffer.from('{"bodyBytes":0}')],
    ['nothing', Buffer.alloc(0)],
  ])('is rejected when it has %s', async (_, body) => {
    await using calls = await TopicCalls.start();
    expect(await refusal(calls.post('messages', body, CODED))).toEqual([400, 'invalid-body']);
    expect(calls.batches()).toEqual([]);
  });

  it('is rejected immediately when it exceeds the size limit', async () => {
    await using calls = await TopicCalls.start({}, { bodyBytesMax: 100 });
    const body = coded({ bodyBytes: 100 }, 'x'.repeat(100));
    expect(await refusal(calls.post('messages', body, CODED))).toEqual([413, 'body-too-large']);
  });

  it('is advertised to clients that ask, and unsupported on other endpoints', async () => {
    await using calls = await TopicCalls.start();
    const { headers } = await calls.post('messages', { body: 1 }, READS);
    expect(headers['accept-encoding']).toBe(BYTES_CODING);
    const gzip = await calls.post('messages', 'x', { ...CODED, 'Content-Encoding': 'gzip' });
    expect([gzip.status, gzip.headers['accept-encoding']]).toEqual([415, BYTES_CODING]);
    const settle = await calls.post('settle', coded({ ack: [] }), CODED);
    expect([settle.status, settle.headers['accept-encoding']]).toEqual([415, undefined]);
  });
});

describe('A receive', () => {
  it.each([{}, { Prefer: 'return=minimal' }])(
    'sends raw bodies after the JSON to clients that support it: %j',
    async (prefer) => {
      await using calls = await TopicCalls.start();
      const text = 'y'.repeat(9000);
      const messages = [{ body: 'é' }, { bodyBytes: 9000 }, { body: text }, { bodyBytes: 1 }];
      await calls.post('messages', coded({ messages }, text, 'z'), CODED);
      const answer = await calls.post('receive', { max: 9 }, { ...READS, ...prefer });
      expect(answer.headers['content-encoding']).toBe(BYTES_CODING);
      const apart = splitPayload(Buffer.from(answer.text));
      expect(String(apart?.bodies)).toBe(`${text}"${text}"z`);
      const received = json(String(apart?.json))['messages'];
      expect(received).toMatchObject([
        { body: 'é' },
        { bodyBytes: 9000, contentType: 'application/octet-stream' },
        { bodyBytes: 9002, contentType: 'application/json' },
        { bodyBytes: 1 },
      ]);
    },
  );

  it('sends large JSON bodies the same way, including in batches', async () => {
    await using calls = await TopicCalls.start();
    const texts = ['y'.repeat(9000), 'é'.repeat(4000)];
    await calls.publish({ messages: texts.map((body) => ({ body })) });
    const prefer = { ...READS, Prefer: 'return=minimal' };
    const answer = await calls.post('receive', { max: 9 }, prefer);
    const apart = splitPayload(Buffer.from(answer.text));
    expect(String(apart?.bodies)).toBe(texts.map((text) => JSON.stringify(text)).join(''));
    expect(json(String(apart?.json))).toMatchObject({ messages: [{ bodyBytes: [9002, 8002] }] });
  });

  it('groups binary messages and sends smaller JSON as raw bytes only with bodies=raw', async () => {
    await using calls = await TopicCalls.start();
    const image = { bodyBytes: 2, contentType: 'image/png' };
    const text = 'y'.repeat(300);
    const receive = async (prefer: string) => {
      await calls.post('messages', coded({ messages: [image, image] }, 'ab', 'cd'), CODED);
      await calls.publish({ messages: [{ body: text, attributes: { a: 'b' } }, { body: 1 }] });
      const answer = await calls.post('receive', { max: 9 }, { ...READS, Prefer: prefer });
      const apart = splitPayload(Buffer.from(answer.text));
      const { messages } = JSON.parse(String(apart?.json)) as { messages: { token: string }[] };
      return { messages, bodies: String(apart?.bodies) };
    };
    expect(await receive('return=minimal')).toMatchObject({
      messages: [image, image, { body: text }, { body: 1 }],
      bodies: 'abcd',
    });
    const raw = await receive('return=minimal, bodies=raw');
    expect(raw).toMatchObject({
      messages: [{ ...image, bodyBytes: [2, 2] }, { bodyBytes: 302 }, { body: 1 }],
      bodies: `abcd"${text}"`,
    });
    const acked = await calls.post('ack', { tokens: [`${raw.messages[0]?.token}.0-1`] });
    expect(json(acked.text)).toMatchObject({ settled: [{ ok: true, count: 2 }] });
  });

  it('ignores bodies=raw from a client that does not accept the binary encoding', async () => {
    await using calls = await TopicCalls.start();
    await calls.publish({ messages: [{ bodyBase64: 'YQ==' }, { bodyBase64: 'Yg==' }] });
    const prefer = { Prefer: 'return=minimal, bodies=raw' };
    const { text } = await calls.post('receive', { max: 9 }, prefer);
    expect(json(text)).toMatchObject({
      messages: [{ bodyBase64: 'YQ==' }, { bodyBase64: 'Yg==' }],
    });
  });

  it('stays plain JSON when no message is binary or large', async () => {
    await using calls = await TopicCalls.start();
    await calls.publish({ body: 1 });
    const { headers, text } = await calls.post('receive', {}, READS);
    expect(headers).not.toHaveProperty('content-encoding');
    expect(json(text)).toMatchObject({ messages: [{ body: 1 }] });
  });
});
