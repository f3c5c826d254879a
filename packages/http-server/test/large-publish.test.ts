import { expect, it } from '@jest/globals';
import { TopicCalls, json, refusal } from './support/v1-topic-calls.ts';

const AS_JSON = { 'Content-Type': 'application/json' };

/** Larger than one scan slice. */
const rows = Array.from({ length: 60_000 }, (_, id) => ({ id, text: 'a "b" é' }));

it('A multi-megabyte publish is received unchanged', async () => {
  await using calls = await TopicCalls.start();
  const { status } = await calls.post('messages', { messages: [{ body: rows }, { body: 'é' }] });
  expect(status).toBe(201);
  const { text } = await calls.post('receive', { max: 2 });
  const { messages } = json(text) as { readonly messages: readonly { readonly body: unknown }[] };
  expect(messages.map(({ body }) => body)).toEqual([rows, 'é']);
});

it('A truncated multi-megabyte publish is rejected as invalid JSON', async () => {
  await using calls = await TopicCalls.start();
  const text = JSON.stringify({ body: rows }).slice(0, -1);
  expect(await refusal(calls.post('messages', text, AS_JSON))).toEqual([400, 'malformed-json']);
  expect(calls.batches()).toEqual([]);
});
