import { describe, expect, it } from '@jest/globals';
import { type NewMessage, type QueueResult, decodeCommand, encodeCommand } from '@rrmq/queue';
import type { NewStep } from '@rrmq/queue/internal';
import { type Script, describeRules } from '../support/script.ts';

interface Step extends Partial<Pick<NewStep, 'topic' | 'runAnyway'>> {
  readonly after?: readonly string[];
  readonly fields?: Partial<NewMessage>;
}

/** Publishes a flow in which the body of each message is the name of its step. */
function publishFlow(t: Script, steps: Record<string, Step>, retentionMs = 60_000): QueueResult {
  const names = Object.keys(steps);
  const list = Object.entries(steps).map(([name, step]): NewStep => {
    const { topic = 't', after = [], runAnyway = false, fields } = step;
    const message = { contentType: 'text/plain', body: name, ...fields };
    return { name, topic, after: after.map((each) => names.indexOf(each)), runAnyway, message };
  });
  return t.run({ kind: 'publish-flow', steps: list, retentionMs });
}

const CHAIN = { a: {}, b: { after: ['a'] }, c: { after: ['b'] } };

const fanOut = (count: number): Record<string, Step> => ({
  root: {},
  ...Object.fromEntries(Array.from({ length: count }, (_, i) => [`s${i}`, { after: ['root'] }])),
});

const reasonOf = (t: Script, text: string, topic = 't') =>
  t.message(text, topic).history.at(-1)?.reason;

/** Receives and acks messages until none is ready, and returns their texts. */
function drain(t: Script): string[] {
  const texts = t.receive(100);
  for (const text of texts) t.ack(text);
  return texts.length === 0 ? [] : [...texts, ...drain(t)];
}

describeRules('a flow', (start) => {
  it('starts a step when all of its dependencies have completed, and keeps their results', async () => {
    const t = await start();
    expect(publishFlow(t, { sum: { after: ['a', 'b'] }, a: {}, b: {} })).toMatchObject({
      flow: 1,
      messages: [{ sequence: 1 }, { sequence: 2 }, { sequence: 3 }],
    });
    expect(t.stats()).toMatchObject({ ready: 2, waiting: 1, delayed: 0 });
    expect(t.receive(9)).toEqual(['a', 'b']);
    t.ack('a', { result: '2' });
    expect(t.message('sum')).toMatchObject({ state: 'waiting', waitingFor: 1 });
    t.ack('b');
    expect(t.receive(9)).toEqual(['sum']);
    expect(t.delivery('sum').message.job).toEqual({ step: { flow: 1, position: 0, name: 'sum' } });
    expect([1, 2].map((at) => t.flows.result(1, at)?.toString())).toEqual(['2', undefined]);
    t.pass(5).ack('sum');
    expect(t.flows.find(1)).toMatchObject({ state: 'completed', completed: 3, finishedAt: t.at });
  });

  it.each([
    ['unknown-topic', 'missing'],
    ['topic-full', 'small'],
  ])('publishes nothing if one topic fails with %s', async (code, topic) => {
    const t = await start();
    t.create('small', { limits: { maxMessages: 1 } });
    const result = publishFlow(t, { a: {}, b: { topic }, c: { topic, after: ['b'] } });
    expect(result).toEqual({ ok: false, code, topic });
    expect([t.states(), t.flows.find(1)]).toEqual([{}, undefined]);
  });

  it('starts the delay of a step when its wait ends', async () => {
    const t = await start();
    publishFlow(t, { a: {}, b: { after: ['a'], fields: { delayMs: 500 } } });
    expect(t.nextDue()).toBeUndefined();
    t.pass(9000).pop();
    expect(t.message('b')).toMatchObject({ state: 'delayed', until: t.at + 500 });
  });

  it.each<[string, (t: Script) => unknown]>([
    ['became a dead letter', (t) => t.reject(t.receive()[0] ?? '')],
    [
      'was cancelled',
      (t) => t.run({ kind: 'remove', topic: 't', topicNumber: 1, sequences: [1], state: 'all' }),
    ],
    ['was purged', (t) => t.run({ kind: 'purge', topic: 't', state: 'ready' })],
    ['was dropped because its topic was full', (t) => t.publish('other')],
    ['expired', (t) => t.pass(100)],
    ['was deleted with its topic', (t) => t.run({ kind: 'delete-topic', topic: 't' })],
  ])('fails the dependents of a step that %s', async (verb, act) => {
    const limits = { maxMessages: 1, overflow: 'drop-oldest' } as const;
    const t = await start({ ttlMs: 100, onExpiry: 'discard', limits });
    t.create('u');
    publishFlow(t, { a: {}, b: { topic: 'u', after: ['a'] }, c: { topic: 'u', after: ['b'] } });
    act(t);
    t.advance();
    expect(t.states('u')).toEqual({ b: 'dead', c: 'dead' });
    expect(reasonOf(t, 'b', 'u')).toBe(`Dependency "a" (message 1-1) ${verb}.`);
    expect(reasonOf(t, 'c', 'u')).toBe('Dependency "b" (message 2-1) became a dead letter.');
    expect(t.flows.find(1)).toMatchObject(
      verb === 'was cancelled'
        ? { state: 'cancelled', failed: 2, cancelled: 1 }
        : { state: 'failed', failed: 3 },
    );
  });

  it('runs a step with runAnyway once, when every dependency has finished in any way', async () => {
    const t = await start();
    publishFlow(t, { a: {}, b: {}, cleanup: { after: ['a', 'b'], runAnyway: true } });
    t.receive(2);
    t.reject('a');
    t.run({ kind: 'redrive', topic: 't' });
    expect(drain(t)).toEqual(['a']);
    t.reject('b');
    expect(drain(t)).toEqual(['cleanup']);
  });

  it('resumes when the failed step is redriven, and never starts a step early', async () => {
    const t = await start();
    publishFlow(t, CHAIN);
    t.receive();
    t.reject('a', { reason: 'no such file' });
    expect(t.flows.step(1, 0)).toMatchObject({ state: 'dead', reason: 'no such file' });
    expect(t.run({ kind: 'redrive', topic: 't' })).toMatchObject({ moved: 1 });
    expect(t.states()).toEqual({ a: 'ready', b: 'dead', c: 'dead' });
    expect(t.flows.find(1)).toMatchObject({ state: 'running', finishedAt: undefined });
    expect(drain(t)).toEqual(['a', 'b', 'c']);
    expect(t.flows.find(1)).toMatchObject({ state: 'completed', completed: 3, failed: 0 });
  });

  it('continues a wide fan-out over several entries', async () => {
    const t = await start();
    t.run({ kind: 'set-budget', limits: { steps: 20, bytes: 4_194_304, resultBytes: 0 } });
    publishFlow(t, fanOut(50));
    t.pop();
    expect(t.stats()).toMatchObject({ ready: 10, waiting: 40 });
    expect(t.nextDue()).toBe(t.at);
    expect([t.advance(), t.advance()]).toEqual([20, 20]);
    expect(t.stats()).toMatchObject({ ready: 50, waiting: 0 });
  });

  it('is kept while it has a dead letter, and for retentionMs afterwards', async () => {
    const t = await start();
    publishFlow(t, { a: {} }, 500);
    t.reject(t.receive()[0] ?? '');
    t.pass(9000).advance();
    t.run({ kind: 'purge', topic: 't', state: 'dead' });
    t.pass(499).advance();
    expect(t.flows.step(1, 0)?.state).toBe('removed');
    t.pass(1).advance();
    expect([t.flows.find(1), t.flows.step(1, 0)]).toEqual([undefined, undefined]);
    expect(t.flows.counts).toEqual({ running: 0, completed: 0, failed: 0, cancelled: 0 });
  });

  it('leaves no dead letters when it is cancelled', async () => {
    const t = await start();
    publishFlow(t, { ...CHAIN, d: { after: ['c'], runAnyway: true } });
    t.pop();
    t.receive();
    expect(t.run({ kind: 'cancel-flow', flow: 1 })).toMatchObject({ cancelled: 3 });
    t.advance();
    expect(t.states()).toEqual({});
    expect(t.ack('b')).toEqual({ ok: false, code: 'cancelled' });
    expect(t.run({ kind: 'cancel-flow', flow: 2 })).toEqual({ ok: false, code: 'unknown-flow' });
  });
});

describe('the graph of a flow', () => {
  it.each([
    ['a step that depends on itself', [[0]]],
    ['a cycle', [[], [0, 2], [1]]],
    ['a repeated dependency', [[], [0, 0]]],
    ['an unknown dependency', [[], [2]]],
  ])('is malformed with %s', (_name, graph) => {
    const step = { topic: 't', runAnyway: false, message: { contentType: 'x', body: '' } };
    const steps = graph.map((after, position) => ({ ...step, name: `s${position}`, after }));
    const bytes = encodeCommand({ kind: 'publish-flow', steps, retentionMs: 0 });
    expect(decodeCommand(bytes)).toBeUndefined();
  });
});

describeRules('from version 12 on', (start) => {
  it.each([
    [11, 'failed'],
    [12, 'cancelled'],
  ])('a cancelled step cancels its flow (version %i: %s)', async (version, state) => {
    const t = await start({}, version);
    publishFlow(t, CHAIN);
    t.run({ kind: 'remove', topic: 't', topicNumber: 1, sequences: [1], state: 'all' });
    t.advance();
    expect(t.flows.find(1)?.state).toBe(state);
  });

  it.each([
    [11, 'ready'],
    [12, 'waiting'],
  ])(
    'a runAnyway step waits for indirect dependencies (version %i: %s)',
    async (version, state) => {
      const t = await start({}, version);
      publishFlow(t, {
        a: {},
        b: {},
        c: { after: ['a', 'b'] },
        d: { after: ['c'], runAnyway: true },
      });
      t.receive(2);
      t.reject('a');
      expect(t.message('d').state).toBe(state);
      t.ack('b');
      expect(t.message('d').state).toBe('ready');
    },
  );

  it('a step keeps its delay and its expiry when its dependency is redriven', async () => {
    const t = await start();
    publishFlow(t, { a: {}, b: { after: ['a'], fields: { delayMs: 3000, ttlMs: 9000 } } });
    const { expiresAt } = t.message('b').message;
    t.receive();
    t.reject('a');
    t.pass(1000).run({ kind: 'redrive', topic: 't' });
    t.pop();
    expect(t.message('b')).toMatchObject({ until: t.at + 3000, message: { expiresAt } });
  });

  it('a flow reserves its dedup ID for dedupMs and until it is done', async () => {
    const t = await start({ dedupMs: 1000 });
    const steps = [
      {
        name: 'a',
        topic: 't',
        after: [],
        runAnyway: false,
        message: { contentType: '', body: 'a' },
      },
    ];
    const command = {
      kind: 'publish-flow',
      steps,
      retentionMs: 0,
      identity: { name: 'import', key: 'k', dedupId: 'd' },
    } as const;
    t.run(command);
    t.pop();
    expect(t.pass(999).run(command)).toMatchObject({ kind: 'flow-repeated', flow: 1 });
    expect(t.pass(1).run(command)).toMatchObject({ kind: 'flow-published', flow: 2 });
    t.pass(5000).advance();
    expect(t.run(command)).toMatchObject({ kind: 'flow-repeated', flow: 2 });
    expect([...t.flows.findBy('key', 'k')]).toMatchObject([{ number: 2, name: 'import' }]);
  });
});
