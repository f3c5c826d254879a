import { describe, expect, it } from '@jest/globals';
import { TopicCalls, json, refusal } from './support/v1-topic-calls.ts';

/** A follower with one message, and the group it lags behind, which has three. */
async function start() {
  const [calls, ahead] = [await TopicCalls.start(), await TopicCalls.start()];
  for (const each of [calls, ahead]) await each.publish({ body: 'first' });
  for (const body of ['second', 'third']) await ahead.publish({ body });
  // After a flush, bodies are read from the log.
  await calls.node.group.machine.flush();
  calls.node.group.overrides = { role: 'follower' };
  return { calls, ahead, [Symbol.asyncDispose]: () => dispose(calls, ahead) };
}

async function dispose(...all: readonly TopicCalls[]): Promise<void> {
  for (const each of all) await each[Symbol.asyncDispose]();
}

const all = ['first', 'second', 'third'];

describe('while a snapshot replaces the state of a node', () => {
  it.each([
    ['messages', 'linearizable', all],
    ['messages', 'local', all],
    ['messages/1-1', 'linearizable', ['first']],
    ['messages/1-1', 'local', ['first']],
  ])('GET …/%s, %s, waits for the new state', async (what, consistency, bodies) => {
    await using nodes = await start();
    const { calls, ahead } = nodes;
    const adopt = await calls.node.group.install(ahead.node.group);
    const waiting = calls.get(`${what}?consistency=${consistency}`);
    const late = calls.get(`${what}?consistency=${consistency}&timeoutMs=20`);
    expect(await refusal(late)).toEqual([503, 'index-not-reached']);
    await adopt();
    const { status, text } = await waiting;
    expect(status).toBe(200);
    const { messages = [json(text)] } = json(text);
    expect(messages).toEqual(bodies.map((body) => expect.objectContaining({ body })));
  });
});
