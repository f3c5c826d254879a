import { describe, expect, test } from '@jest/globals';
import { bufferOf } from '@rrmq/queue/internal';
import * as fc from 'fast-check';
import { fastParseMessages } from '../src/calls/publishing/message-fast-path.ts';
import { parseBySchema, parseMessage } from '../src/calls/publishing/new-messages.ts';
import { takeBodies } from '../src/json/content.ts';
import { parsePublish } from '../src/json/parse-json.ts';
import { ErrorReply } from '../src/replies/reply.ts';

const text = fc.oneof(
  { weight: 8, arbitrary: fc.string({ minLength: 1, maxLength: 90, size: 'max' }) },
  fc.string({ unit: 'binary', maxLength: 4 }),
);
const anything = fc.oneof(text, fc.double(), fc.constantFrom(null, true, [], {}, -1, 0, 1e12));

/** Generates mostly valid messages. */
const mostly = (right: fc.Arbitrary<unknown>) =>
  fc.oneof({ weight: 15, arbitrary: right }, anything);

const thousandths = fc.nat(1100).map((count) => count / 1000);

const message = fc.record(
  {
    body: fc.jsonValue({ maxDepth: 1 }),
    key: mostly(text),
    dedupId: mostly(text),
    priority: mostly(fc.integer({ min: -1, max: 10 })),
    delayMs: mostly(fc.oneof({ weight: 9, arbitrary: fc.nat(9) }, fc.nat())),
    ttlMs: mostly(fc.nat()),
    maxFailures: mostly(fc.constantFrom(1, 1000, 1001, null, 'unlimited')),
    backoff: mostly(
      fc.record(
        { initialMs: mostly(fc.nat(9)), maxMs: mostly(fc.nat(99)), jitter: mostly(thousandths) },
        { requiredKeys: [] },
      ),
    ),
    attributes: mostly(fc.dictionary(text, text, { maxKeys: 9 })),
  },
  { requiredKeys: ['body'] },
);

describe('messages on the fast path', () => {
  test('are parsed exactly as the schema parses them', () => {
    let taken = 0;
    fc.assert(
      fc.property(fc.array(message, { minLength: 1, maxLength: 2 }), (messages) => {
        const bySchema = messages.map((each) => parseBySchema(parsed(each)));
        expect(messages.map((each) => parseMessage(parsed(each)))).toEqual(bySchema);
        const usual = fastParseMessages(messagesOf({ messages }));
        if (usual === undefined) return;
        taken += 1;
        expect(bySchema.map(withText)).toEqual(usual.map(withText));
      }),
      { numRuns: 3000 },
    );
    expect(taken).toBeGreaterThan(100);
  });

  test('are parsed as the schema parses them if their bodies follow the JSON', () => {
    const sent = fc.record({
      fields: message,
      contentType: mostly(fc.constantFrom(undefined, 'application/json', 'image/png', ' a')),
      bytes: fc.oneof(fc.json({ maxDepth: 1 }), fc.constantFrom('', '{', '\uFEFF1')),
      extraBytes: mostly(fc.constant(0)),
    });
    let taken = 0;
    fc.assert(
      fc.property(fc.array(sent, { minLength: 1, maxLength: 2 }), (all) => {
        const messages = messagesOf({
          messages: all.map(({ fields, contentType, bytes, extraBytes }) => ({
            ...fields,
            body: undefined,
            contentType,
            bodyBytes: Buffer.byteLength(bytes) + Number(extraBytes),
          })),
        });
        const trailing = { bytes: Buffer.from(all.map(({ bytes }) => bytes).join('')) };
        const fast = fastParseMessages(messages, trailing);
        if (fast === undefined) return;
        taken += 1;
        const split = takeBodies({ messages }, trailing);
        if (split instanceof ErrorReply) throw new Error(split.detail);
        const bySchema = (split.body as { messages: unknown[] }).messages.map((each, index) =>
          parseBySchema(each, split.bodies.get(index)),
        );
        expect(fast.map(withText)).toEqual(bySchema.map(withText));
      }),
      { numRuns: 1600, seed: 1 },
    );
    expect(taken).toBeGreaterThan(50);
  });

  test.each([
    [{ body: 1, key: '🔑' }],
    [{ body: 1, priority: 10 }],
    [{ body: 1, other: 1 }],
    [{ body: 1, deliverAt: '2026-03-01T12:00:00Z' }],
    [{ bodyBase64: 'AAEC' }],
    [1],
  ])('fall back to the schema for %j', (unusual) => {
    expect(fastParseMessages(messagesOf({ messages: [{ body: 1 }, unusual] }))).toBeUndefined();
  });
});

/** Bodies are views of the request, so the surrounding bytes are ignored. */
function withText(result: ReturnType<typeof parseBySchema>): unknown {
  if (result instanceof ErrorReply) return result;
  return { ...result, body: bufferOf(result.body).toString() };
}

function parsed(body: unknown): unknown {
  const json = parsePublish(Buffer.from(JSON.stringify(body)));
  return json.kind === 'json' ? json.value : undefined;
}

const messagesOf = (body: object): unknown =>
  (parsed(body) as { readonly messages: unknown }).messages;
