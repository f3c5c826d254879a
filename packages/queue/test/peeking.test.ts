import { describe, expect, it } from '@jest/globals';
import type { Command, MessageState, QueueMachine } from '@rrmq/queue';
import { RECEIVE_BYTES_MAX } from '@rrmq/queue/internal';
import { create, openMachine, run } from './support/commands.ts';

const LARGE = Buffer.alloc(1_048_576);

const publishLarge = (delayMs: number): Command => ({
  kind: 'publish',
  topic: 't',
  producer: undefined,
  messages: [{ contentType: '', body: LARGE, delayMs, key: 'k' }],
});

const receive: Command = {
  kind: 'receive',
  topic: 't',
  max: 1000,
  settle: [],
  secret: Buffer.alloc(16, 1),
};

function pagesOf(machine: QueueMachine, state: MessageState, limit: number): number[][] {
  const pages: number[][] = [];
  for (let after: number | undefined = 0; after !== undefined;) {
    const page = machine.peek('t', { state, after, limit });
    pages.push(page?.messages.map(({ message }) => message.sequence) ?? []);
    after = page?.next;
  }
  return pages;
}

describe('peeking at a topic', () => {
  it('reads no more body bytes per page than a receive returns, counting skipped messages', async () => {
    const machine = await openMachine();
    run(machine, create('t'));
    for (let i = 0; i < 10; i += 1) run(machine, publishLarge(1000));
    run(machine, publishLarge(0));
    const perPage = RECEIVE_BYTES_MAX / LARGE.length;
    const pages = pagesOf(machine, 'ready', 1000);
    expect(pages).toHaveLength(Math.ceil(11 / perPage));
    expect(pages.flat()).toEqual([11]);
  });

  it('lists leased messages by sequence, regardless of when they were leased', async () => {
    const machine = await openMachine();
    run(machine, create('t'));
    const messages = [9, 1, 5, 1, 9].map((priority) => ({ contentType: '', body: 'x', priority }));
    run(machine, { kind: 'publish', topic: 't', producer: undefined, messages });
    run(machine, receive);
    expect(pagesOf(machine, 'leased', 2).flat()).toEqual([1, 2, 3, 4, 5]);
  });
});
