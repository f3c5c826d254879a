import { describe, expect, it } from '@jest/globals';
import { type NewMessage, NodeStoreHost, QueueMachine } from '@rrmq/queue';
import { chunksOf, create, install, openMachine, run } from './support/commands.ts';
import { receiveOf } from './support/script.ts';
import { tempFolder } from './support/temp-folder.ts';
import { TestLog, openLogged } from './support/test-log.ts';

const COUNT = 40;

const large = (i: number): NewMessage => ({ contentType: 'a', body: Buffer.alloc(300_000, i) });
const small = (i: number): NewMessage => ({ contentType: 'a', body: Buffer.from(`small ${i}`) });

/** Opens a machine on LMDB whose messages still have their bodies in the log. */
async function openWith(messages: readonly NewMessage[]) {
  const counts = { largeReads: 0 };
  const host = new NodeStoreHost(tempFolder(), { beforeLargeRead: () => (counts.largeReads += 1) });
  const machine = new QueueMachine({ host });
  const log = new TestLog();
  await openLogged(machine, log);
  run(machine, create('t'));
  for (const message of messages)
    run(machine, { kind: 'publish', topic: 't', producer: undefined, messages: [message] });
  const index = await machine.flush();
  async function moveBodies() {
    machine.release(index);
    while (machine.neededFrom !== undefined) await host.rest();
    log.dropBefore(Infinity);
  }
  return { machine, counts, moveBodies, [Symbol.asyncDispose]: async () => machine.close() };
}

const findChanged = (machine: QueueMachine, messages: readonly NewMessage[]): number[] =>
  [...messages.keys()].filter(
    (i) => machine.message('t', i + 1)?.message.body.equals(messages[i]?.body as Buffer) !== true,
  );

describe('large bodies', () => {
  it('are read once when they move from the log into the store', async () => {
    await using opened = await openWith(Array.from({ length: COUNT }, (_, i) => large(i)));
    await opened.moveBodies();
    expect(opened.counts.largeReads).toBe(COUNT);
  });

  it('are read once for a snapshot', async () => {
    await using opened = await openWith(Array.from({ length: COUNT }, (_, i) => large(i)));
    await opened.moveBodies();
    opened.counts.largeReads = 0;
    await chunksOf(opened.machine);
    expect(opened.counts.largeReads).toBe(COUNT);
  });

  it('make the search for a blocked key read fewer messages', async () => {
    const message = { contentType: 'a', body: Buffer.alloc(4 * 2 ** 20), key: 'k' };
    await using opened = await openWith(Array.from({ length: 8 }, () => message));
    await opened.moveBodies();
    run(opened.machine, receiveOf(1));
    opened.counts.largeReads = 0;
    expect(opened.machine.obstacles.blockedKey('t')).toMatchObject({
      key: 'k',
      ready: 7,
      holder: 1,
    });
    expect(opened.counts.largeReads).toBeLessThanOrEqual(5);
  });

  it('are moved and copied intact between small bodies and blocks without a page', async () => {
    const messages = Array.from({ length: 300 }, (_, i): NewMessage => {
      // Large attributes keep these messages off the pages, through the first message of the third block.
      if (i >= 50 && i < 128) return { ...small(i), attributes: [['a', '.'.repeat(2000)]] };
      return (i + 1) % 16 === 0 ? large(i) : small(i);
    });
    await using opened = await openWith(messages);
    await opened.moveBodies();
    expect(findChanged(opened.machine, messages)).toEqual([]);
    const copy = await openMachine();
    await install(copy, await chunksOf(opened.machine), 2);
    expect(findChanged(copy, messages)).toEqual([]);
  });
});
