import { setTimeout as delay } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { describe, expect, it, jest } from '@jest/globals';
import { connect, type Delivery, type HandlerConsumer, type RrmqClient } from '@rrmq/client';
import type { DeliveryBody } from '@rrmq/contract/internal';
import { until } from './support/fixture.ts';
import { json, V1Node } from './support/v1-node.ts';

interface Asked {
  readonly max?: number;
  readonly settle?: Settle;
}

interface Settle {
  readonly ack?: readonly string[];
  readonly release?: readonly string[];
  readonly extend?: readonly { readonly token: string }[];
}

type Given = Partial<Pick<DeliveryBody, 'maxCrashes' | 'reportStart' | 'crashRisk'>>;

/** Starts a node that delivers these messages once, rejects acks if `isOver` is set, and records settlements in order. */
async function nodeWith(given: readonly Given[], isOver = false, topic: object = {}) {
  const settled: string[] = [];
  let isAsked = false;
  const node = await V1Node.startAlone(({ call, body, headers }, response) => {
    const asked = JSON.parse(body) as Asked & Settle;
    const {
      ack = [],
      release = [],
      extend = [],
    } = call.endsWith('receive') ? (asked.settle ?? {}) : asked;
    const answers = [
      ...ack.map((token) => ['ack', token, !isOver] as const),
      ...release.map((token) => ['release', token, true] as const),
      ...extend.map(({ token }) => ['extend', token, true] as const),
    ];
    // A slow test run can make the consumer confirm its prefetched messages, which these tests do not check.
    const isConfirmation = headers['prefer'] === 'fetch=ahead';
    if (!isConfirmation) for (const [kind, token] of answers) settled.push(`${kind} ${token}`);
    const isFirst = call.endsWith('receive') && !isAsked;
    isAsked ||= isFirst;
    const messages = (isFirst ? given : []).map((each, at) => ({
      id: `1-${at}`,
      token: String(at),
      body: at,
      deliveries: 1,
      failures: 0,
      ...each,
    }));
    const answer = {
      settled: answers.map(([, token, ok]) => ({
        token,
        ok,
        ...(ok ? {} : { code: 'lease-lost' }),
      })),
      maxFailures: 3,
      ...topic,
      messages,
    };
    setTimeout(() => json(response, 200, answer), isFirst || answers.length > 0 ? 0 : 20);
  });
  return { node, settled };
}

const options = { leaseMs: 30_000, prefetch: 10 };

describe('a job whose lease ends while the process is blocked', () => {
  it.each([
    ['delivery', 'receive', 30_000, 2600],
    ['confirmation', 'settle', 1000, 1100],
  ])(
    'does not start if its %s was waiting to be read',
    async (_title, unread, leaseMs, blockMs) => {
      // The clock jumps while no timer runs and no socket is read.
      const now = performance.now.bind(performance);
      let blockedMs = 0;
      using _ = jest.spyOn(performance, 'now').mockImplementation(() => now() + blockedMs);
      const block = (ms: number): void => void (blockedMs += ms);
      const jobs = [0, 1].map((at) => ({ id: `1-${at}`, token: `${at}`, body: at, deliveries: 1 }));
      let [hasEnded, isRefused] = [false, false];
      await using node = await V1Node.startAlone(({ call, body }, response) => {
        const asked = JSON.parse(body) as Asked & Settle;
        const { ack = [], release = [], extend = [] } = asked.settle ?? asked;
        const isExtended = extend.some(({ token }) => token === '1');
        const settled = [...ack, ...release, ...extend.map(({ token }) => token)].map((token) =>
          hasEnded && token === '1' ? { token, ok: false, code: 'cancelled' } : { token, ok: true },
        );
        isRefused ||= settled.some(({ ok }) => !ok);
        const messages = call.endsWith('receive') ? jobs.splice(0) : [];
        const answer = (): void => json(response, 200, { settled, messages, maxFailures: 3 });
        if (messages.length + settled.length === 0) return void setTimeout(answer, 20);
        answer();
        if (hasEnded || !(unread === 'receive' ? messages.length > 0 : isExtended)) return;
        hasEnded = true;
        block(blockMs);
      });
      await using client = connect([node.url]);
      const started: unknown[] = [];
      const handler = ({ body }: Delivery): void => {
        started.push(body);
        // The second job then needs a confirmation.
        if (unread === 'settle') block(150);
      };
      const consumer = client
        .topic('t')
        .consume(handler, { ...options, leaseMs, onError: () => 0 });
      await until(() => isRefused);
      await consumer.stop();
      expect(started).not.toContain(1);
    },
  );
});

describe('a lost lease', () => {
  it('is reported to onError when a handler finishes too late', async () => {
    const { node } = await nodeWith([{}], true);
    await using only = node;
    await using client = connect([only.url]);
    const told: unknown[] = [];
    let lost: Delivery | undefined;
    const onError = (error: unknown, delivery: Delivery): void => {
      told.push(error);
      lost = delivery;
    };
    client.topic('t').consume(() => undefined, { ...options, onError });
    await until(() => told.length > 0);
    expect(told).toMatchObject([{ code: 'lease-lost' }]);
    expect([lost?.id, lost?.signal.aborted, lost?.signal.reason]).toEqual(['1-0', true, told[0]]);
  });

  it('is reported with the original delivery for each of many messages', async () => {
    const given = Array.from({ length: 100 }, () => ({}));
    const { node } = await nodeWith(given, true);
    await using only = node;
    await using client = connect([only.url]);
    const told: unknown[] = [];
    const onError = (_: unknown, { id, body }: Delivery): void => void told.push([id, body]);
    client.topic('t').consume(() => undefined, { ...options, onError });
    await until(() => told.length === given.length);
    // Several ack requests are in flight concurrently and can complete in any order.
    expect(new Set(told)).toEqual(new Set(given.map((_, at) => [`1-${at}`, at])));
  });

  it('is reported to onError for a loop that does not await its acks', async () => {
    const { node } = await nodeWith([{}, {}], true);
    await using only = node;
    await using client = connect([only.url]);
    const told: string[] = [];
    const onError = (_: unknown, { id }: Delivery): void => void told.push(id);
    for await (const delivery of client.topic('t').consume({ ...options, onError })) {
      void delivery.ack();
      if (delivery.id === '1-1') break;
    }
    expect(told.toSorted()).toEqual(['1-0', '1-1']);
  });

  it('is reported once when the handler awaits its own ack', async () => {
    const { node } = await nodeWith([{}], true);
    await using only = node;
    const client = connect([only.url]);
    const told: unknown[] = [];
    let isOver = false;
    const handler = async (delivery: Delivery): Promise<void> => {
      await delivery.ack().finally(() => (isOver = true));
    };
    client.topic('t').consume(handler, { ...options, onError: (error) => told.push(error) });
    await until(() => isOver);
    await client.close();
    expect(told).toMatchObject([{ code: 'lease-lost' }]);
  });
});

// `v1-crash-risk.test.ts` tests which jobs the leader marks.
describe('a job with a crash risk', () => {
  const REPORTED = { reportStart: true } as const;

  /** Returns the settlements that the node had received when each handler started. */
  async function listBeforeStarts(given: readonly Given[], topic?: object): Promise<string[][]> {
    const { node, settled } = await nodeWith(given, false, topic);
    await using only = node;
    await using client = connect([only.url]);
    const before: string[][] = [];
    client.topic('t').consume(() => before.push([...settled]), options);
    await until(() => before.length === given.length);
    return before;
  }

  it('is announced before it is handled if the leader asks for that', async () => {
    const before = await listBeforeStarts([{}, REPORTED, {}]);
    expect(before).toEqual([[], ['ack 0', 'extend 1'], ['ack 0', 'extend 1']]);
  });

  it('is not announced only because it has maxCrashes', async () => {
    expect(await listBeforeStarts([{}, { maxCrashes: 4 }], { maxCrashes: 3 })).toEqual([[], []]);
  });

  it.each<[string, Given, object]>([
    ['its topic', {}, { maxCrashes: 3 }],
    ['it', { maxCrashes: 3 }, {}],
  ])(
    'has its outcome sent before the next job starts, if %s has maxCrashes',
    async (_title, next, topic) => {
      const before = await listBeforeStarts([REPORTED, next, next], topic);
      expect(before[1]).toContain('ack 0');
      expect(before[2]).not.toContain('extend 2');
    },
  );

  it('runs alone if it is a suspect', async () => {
    const suspect = { crashRisk: 'suspect' } as const;
    const { node } = await nodeWith([suspect, suspect]);
    await using only = node;
    await using client = connect([only.url]);
    const events: string[] = [];
    const handler = async (): Promise<void> => {
      events.push('start');
      await delay(50);
      events.push('end');
    };
    client.topic('t').consume(handler, { ...options, concurrency: 2 });
    await until(() => events.length === 4);
    expect(events).toEqual(['start', 'end', 'start', 'end']);
  });

  it('is announced after the extension that marks it as prefetched has ended', async () => {
    const suspect = { ...REPORTED, crashRisk: 'suspect', deliveries: 3, failures: 0 };
    const jobs = [0, 1].map((at) => ({ ...suspect, id: `1-${at}`, token: `${at}`, body: at }));
    const marks: string[] = [];
    let [hasFirstStarted, delayed] = [false, 0];
    await using node = await V1Node.startAlone(async ({ call, body, headers }, response) => {
      const asked = JSON.parse(body) as Asked & Settle;
      const { ack = [], extend = [] } = asked.settle ?? asked;
      const extended = extend.map(({ token }) => token);
      const isAhead = headers['prefer'] === 'fetch=ahead';
      if (extended.includes('1') && isAhead && hasFirstStarted) {
        delayed++;
        await delay(300);
        delayed--;
      }
      if (extended.includes('1')) marks.push(isAhead ? 'prefetched' : 'started');
      const settled = [...ack, ...extended].map((token) => ({ token, ok: true }));
      const messages = call.endsWith('receive') ? jobs.splice(0) : [];
      if (messages.length + settled.length === 0) await delay(20);
      json(response, 200, { settled, messages, maxFailures: 3 });
    });
    await using client = connect([node.url]);
    let atStart: object | undefined;
    const handler = async ({ body }: Delivery): Promise<void> => {
      hasFirstStarted = true;
      if (body === 0) await until(() => delayed > 0);
      else atStart = { mark: marks.at(-1), delayed };
    };
    client.topic('t').consume(handler, { ...options, leaseMs: 3000, concurrency: 2 });
    await until(() => atStart !== undefined);
    expect(atStart).toEqual({ mark: 'started', delayed: 0 });
  });

  it.each<[Given, boolean]>([
    [REPORTED, true],
    [{ ...REPORTED, crashRisk: 'once' }, true],
    [{ ...REPORTED, crashRisk: 'last-chance' }, true],
    [{ ...REPORTED, crashRisk: 'at-risk' }, false],
  ])('%j runs beside its like, and is marked as started: %s', async (given, isMarked) => {
    const { node, settled } = await nodeWith([given, given]);
    await using only = node;
    await using client = connect([only.url]);
    const before: boolean[] = [];
    const handler = async (): Promise<void> => {
      before.push(settled.includes('extend 0'));
      await until(() => before.length === 2);
    };
    const errors: unknown[] = [];
    const onError = (error: unknown): unknown => errors.push(error);
    client.topic('t').consume(handler, { ...options, concurrency: 2, onError });
    await until(() => before.length === 2);
    expect([before[1], errors]).toEqual([isMarked, []]);
  });
});

describe('messages prefetched behind a slow handler', () => {
  it('are released for other consumers, and no more are fetched', async () => {
    let given = 0;
    const over = new Set<string>();
    await using node = await V1Node.startAlone(({ call, body }, response) => {
      const asked = JSON.parse(body) as Asked & Settle;
      const isReceive = call.endsWith('receive');
      const { ack = [], release = [], extend = [] } = isReceive ? (asked.settle ?? {}) : asked;
      const tokens = [...ack, ...release];
      for (const token of tokens) over.add(token);
      const messages = Array.from({ length: isReceive ? (asked.max ?? 1) : 0 }, () => {
        given += 1;
        return { id: `1-${given}`, token: String(given), deliveries: 1, failures: 0 };
      });
      const settled = [...tokens, ...extend.map(({ token }) => token)];
      json(response, 200, { settled: settled.map((token) => ({ token, ok: true })), messages });
    });
    await using client = connect([node.url]);
    let handled = 0;
    let end: (() => void) | undefined;
    const handler = (): unknown =>
      ++handled < 1000 ? undefined : new Promise<void>((resolve) => (end = resolve));
    client.topic('t').consume(handler, { leaseMs: 30_000 });
    await until(() => end !== undefined);
    const waited = given - over.size;
    await until(() => given - over.size === 1);
    expect([waited > 1, handled]).toEqual([true, 1000]);
    end?.();
  });
});

describe('messages that were handled', () => {
  it('are mostly freed before their acks complete', async () => {
    const given = [...Array(1000).keys()].map((at) => ({ id: `1-${at}`, token: `${at}` }));
    let [isGiven, isAcked] = [false, false];
    let answer = (): void => undefined;
    const answering = new Promise<void>((resolve) => (answer = resolve));
    await using node = await V1Node.startAlone(async ({ call, body }, response) => {
      const asked = JSON.parse(body) as Asked & Settle;
      const acked = (call.endsWith('receive') ? asked.settle?.ack : asked.ack) ?? [];
      const messages = isGiven ? [] : given.map((each) => ({ ...each, body: { is: each.id } }));
      isGiven = true;
      isAcked ||= acked.length > 0;
      const extended = asked.extend?.map(({ token }) => token);
      if (extended === undefined && isAcked) await answering;
      json(response, 200, {
        settled: (extended ?? acked).map((token) => ({ token, ok: true })),
        messages,
      });
    });
    await using client = connect([node.url]);
    const bodies: WeakRef<object>[] = [];
    const handler = ({ body }: Delivery<object>) => void bodies.push(new WeakRef(body));
    client.topic<object>('t').consume(handler, options);
    await until(() => isAcked && bodies.length === given.length);
    setFlagsFromString('--expose-gc');
    const collect = runInNewContext('gc') as () => void;
    // The engine may retain recently used objects.
    await new Promise(setImmediate);
    collect();
    expect(bodies.filter((body) => body.deref() !== undefined).length).toBeLessThan(100);
    answer();
  });
});

type Stop = (consumer: HandlerConsumer, client: RrmqClient) => Promise<void>;

describe('a handler', () => {
  it.each<[string, Stop]>([
    ['stop', (consumer) => consumer.stop()],
    ['dispose of', (consumer) => consumer[Symbol.asyncDispose]()],
    ['close the client of', (_, client) => client.close()],
  ])('can %s its consumer, which settles its message and releases the others', async (_, stop) => {
    const { node, settled } = await nodeWith([{}, {}, {}]);
    await using only = node;
    const client = connect([only.url]);
    let [begun, ended] = [0, 0];
    const handler = async (): Promise<void> => {
      begun += 1;
      await until(() => begun === 2);
      await stop(consumer, client);
      ended += 1;
    };
    const consumer: HandlerConsumer = client
      .topic('t')
      .consume(handler, { ...options, concurrency: 2 });
    await consumer.done;
    await client.close();
    expect([ended, settled.toSorted()]).toEqual([2, ['ack 0', 'ack 1', 'release 2']]);
  });

  it('is awaited by any other caller that stops its consumer', async () => {
    const { node, settled } = await nodeWith([{}, {}]);
    await using only = node;
    await using client = connect([only.url]);
    let end: (() => void) | undefined;
    const handler = () => new Promise<void>((resolve) => (end = resolve));
    const consumer = client.topic('t').consume(handler, options);
    await until(() => end !== undefined);
    const before: string[][] = [];
    const stopped = consumer.stop().then(() => before.push([...settled]));
    await until(() => settled.includes('release 1'));
    end?.();
    await stopped;
    expect(before).toEqual([['release 1', 'ack 0']]);
  });
});
