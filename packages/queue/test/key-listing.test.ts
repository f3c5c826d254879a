import { describe, expect, it } from '@jest/globals';
import { type Command, type QueueMachine, VERSION_MAX } from '@rrmq/queue';
import { type PeekRange, type PeekedMessage, defaultKeySettings } from '@rrmq/queue/internal';
import { SimRandom } from '@rrmq/raft/testing';
import { machineAfter, run } from './support/commands.ts';
import { disturbed } from './support/key-trace.ts';
import { publishOf, receiveOf, settingsWith } from './support/script.ts';

const SEEDS = Array.from({ length: Number(process.env['RRMQ_KEY_RUNS'] ?? 4) }, (_, at) => at + 1);
const STATES = ['ready', 'all', 'leased', 'delayed', 'dead', 'completed'] as const;
const KEYS = ['deep', 'deep', 'deep', 'ä', 'b', 'c', 'd', 'e', 'f', 'g'] as const;
const RAISE: Command = { kind: 'raise-version', version: VERSION_MAX };

const createWith = (byPriority: boolean, concurrency: number | null): Command => ({
  kind: 'create-topic',
  topic: 't',
  settings: settingsWith({
    keys: { ...defaultKeySettings, concurrency, ...(byPriority && { byPriority }) },
    retention: { maxMessages: 300 },
  }),
});

function list(machine: QueueMachine, range: Omit<PeekRange, 'after'>): PeekedMessage[] {
  const found: PeekedMessage[] = [];
  for (let after: number | undefined = 0; after !== undefined;) {
    const page = machine.peek('t', { ...range, after });
    found.push(...(page?.messages ?? []));
    after = page?.next;
  }
  return found;
}

/** Compares the listings of some keys with a scan, and returns the states in which it found messages. */
function compareWithScan(machine: QueueMachine, random: SimRandom, nowMs: number): string[] {
  const since = random.pick([undefined, undefined, nowMs - random.between(0, 1000)]);
  const until = random.pick([undefined, undefined, nowMs - random.between(0, 500)]);
  return STATES.flatMap((state) =>
    (['oldest', 'newest'] as const).flatMap((order) => {
      const scanned = list(machine, { state, order, limit: 1000 });
      return ['deep', random.pick(KEYS), 'unused', 'long'.repeat(1000)].flatMap((key) => {
        const isWanted = ({ message, completion, death }: PeekedMessage): boolean => {
          const at = completion?.at ?? death?.at ?? message.publishedAt;
          return message.key === key && at >= (since ?? 0) && at < (until ?? Infinity);
        };
        const summarize = (messages: PeekedMessage[]): string[] =>
          messages
            .filter(isWanted)
            .map((each) => `${each.message.sequence} ${each.state} ${each.deliveries}`);
        const limit = random.pick([7, 200, 1000]);
        const found = summarize(list(machine, { state, order, limit, key, since, until }));
        expect({ state, order, found }).toEqual({ state, order, found: summarize(scanned) });
        return found.length > 0 ? [state] : [];
      });
    }),
  );
}

function somePublish(random: SimRandom): Command {
  const messages = Array.from({ length: random.between(1, 150) }, () => ({
    contentType: 'text/plain',
    body: 'x',
    ...(random.chance(0.9) && { key: random.pick(KEYS) }),
    ...(random.chance(0.3) && { priority: random.pick([0, 4, 9]) }),
    ...(random.chance(0.05) && { delayMs: random.pick([100, 60_000]) }),
  }));
  return { kind: 'publish', topic: 't', producer: undefined, messages };
}

function someSettlements(random: SimRandom, tokens: Uint8Array[]): Command {
  const settle = tokens.splice(random.between(0, tokens.length >> 1)).map((token) => ({
    action: random.pick(['ack', 'ack', 'ack', 'nack', 'release', 'reject'] as const),
    token,
  }));
  return { kind: 'receive', topic: 't', max: 50, settle, secret: Buffer.alloc(16, 1) };
}

function someRemoval(random: SimRandom, lastSequence: number): Command {
  const first = random.between(1, lastSequence + 1);
  const sequences = Array.from({ length: 20 }, (_, at) => first + 3 * at);
  return { kind: 'remove', topic: 't', topicNumber: 1, sequences, state: 'all' };
}

describe('listing the messages of a key', () => {
  it.each(SEEDS)('equals a scan across flushes and restarts, with seed %i', async (seed) => {
    const random = new SimRandom(seed);
    const { target, afterEntry } = await disturbed(seed);
    const tokens: Uint8Array[] = [];
    const seen = new Set<string>();
    let at = 1_000_000;
    async function apply(command: Command): Promise<void> {
      at += 20;
      const result = target.run(command, at);
      if (result.ok && result.kind === 'received')
        tokens.push(...result.deliveries.map(({ token }) => Buffer.from(token)));
      await afterEntry(command, at);
    }
    await apply(RAISE);
    await apply(createWith(seed % 2 === 0, seed % 4 < 2 ? null : 3));
    for (let round = 0; round < 18; round += 1) {
      await apply(somePublish(random));
      await apply(someSettlements(random, tokens));
      await apply(someRemoval(random, target.machine.lastSequence('t')));
      if (round % 3 < 2) continue;
      for (const state of compareWithScan(target.machine, random, at)) seen.add(state);
    }
    expect(seen).toEqual(new Set(STATES));
  });

  it.each([false, true])('skips the backlog of other keys if byPriority is %s', async (flag) => {
    const machine = await machineAfter([RAISE, createWith(flag, null)]);
    for (let batch = 0; batch < 5; batch += 1) {
      const jobs = Array.from({ length: 1000 }, (_, at) => ({ text: 'x', key: `${at % 500}` }));
      run(machine, publishOf('t', jobs));
    }
    await machine.flush();
    for (const state of ['ready', 'all'] as const)
      for (const order of ['oldest', 'newest'] as const)
        expect(list(machine, { state, order, limit: 1000, key: '7' })).toHaveLength(10);
  });

  it('finds the messages of a key among more leases than one page examines', async () => {
    const machine = await machineAfter([RAISE, createWith(false, null)]);
    for (let batch = 0; batch < 5; batch += 1) {
      const jobs = Array.from({ length: 1000 }, (_, at) => ({ text: 'x', key: `${at % 500}` }));
      run(machine, publishOf('t', jobs));
    }
    for (const max of [1000, 1000, 100]) run(machine, receiveOf(max));
    for (const order of ['oldest', 'newest'] as const) {
      const found = list(machine, { state: 'all', order, limit: 1000, key: '7' });
      expect(found.filter(({ state }) => state === 'leased')).toHaveLength(2100);
      expect(found.filter(({ message }) => message.key === '7')).toHaveLength(10);
    }
  });
});
