import { describe, expect, it } from '@jest/globals';
import { decodeCommand, encodeCommand } from '@rrmq/queue';
import type { NewFlow, NewStep } from '@rrmq/queue/internal';
import { describeRules } from '../support/script.ts';

const step = (name: string, topic = 't', after: readonly number[] = []): NewStep => ({
  name,
  topic,
  after,
  runAnyway: false,
  message: { contentType: 'text/plain', body: name },
});

const flow = (...steps: NewStep[]): NewFlow => ({ steps, retentionMs: 60_000 });
const batch = (...flows: (NewFlow | undefined)[]) =>
  ({ kind: 'publish-flow-batch', flows }) as const;

describeRules('a batch of flows', (start) => {
  it('publishes separate flows in order, each with its own options', async () => {
    const t = await start();
    const named = { ...flow(step('c')), retentionMs: 5, identity: { name: 'import', key: 'k' } };
    expect(t.run(batch(flow(step('a'), step('b', 't', [0])), undefined, named))).toMatchObject({
      flows: [
        { flow: 1, messages: [{ sequence: 1 }, { sequence: 2 }] },
        undefined,
        { flow: 2, messages: [{ sequence: 3 }] },
      ],
    });
    expect([...t.flows.findBy('key', 'k')]).toMatchObject([{ number: 2, name: 'import' }]);
    expect(t.receive(9)).toEqual(['a', 'c']);
    t.ack('c');
    t.ack('a');
    t.pass(5).advance();
    expect([t.flows.find(1)?.state, t.flows.find(2)]).toEqual(['running', undefined]);
    expect(t.receive(9)).toEqual(['b']);
  });

  it.each([
    ['unknown-topic', 'missing'],
    ['topic-full', 'small'],
    ['message-too-large', 'tiny'],
  ])('publishes the other flows if one fails with %s', async (code, topic) => {
    const t = await start();
    t.create('small', { limits: { maxMessages: 1 } });
    t.create('tiny', { limits: { maxMessageBytes: 1 } });
    const failing = flow(step('b'), step('cc', topic), step('dd', topic));
    expect(t.run(batch(flow(step('a')), failing, flow(step('e'))))).toMatchObject({
      flows: [{ flow: 1 }, { ok: false, code, topic }, { flow: 2 }],
    });
    expect(t.receive(9)).toEqual(['a', 'e']);
  });

  it('gives the last room in a topic to the earliest flows that fit', async () => {
    const t = await start({ limits: { maxMessages: 2 } });
    const flows = [flow(step('a')), flow(step('b'), step('c')), flow(step('d')), flow(step('e'))];
    expect(t.run(batch(...flows))).toMatchObject({
      flows: [{ flow: 1 }, { code: 'topic-full' }, { flow: 2 }, { code: 'topic-full' }],
    });
  });

  it('finds the duplicate of an earlier flow in the same batch', async () => {
    const t = await start();
    const unique = (name: string) => ({ ...flow(step(name)), identity: { dedupId: 'd' } });
    expect(t.run(batch(unique('a'), unique('b'), flow(step('c'))))).toMatchObject({
      flows: [{ flow: 1 }, { kind: 'flow-repeated', flow: 1 }, { flow: 2 }],
    });
    expect(t.receive(9)).toEqual(['a', 'c']);
  });

  it('repeats every outcome for its idempotency key, even after a refused flow would fit', async () => {
    const t = await start();
    const command = batch(flow(step('a')), flow(step('b', 'later')));
    const first = t.run({ kind: 'once', key: 'k', command });
    t.create('later');
    expect(t.run({ kind: 'once', key: 'k', command })).toEqual(first);
    expect([t.flows.find(1)?.size, t.flows.find(2)]).toEqual([1, undefined]);
  });
});

describe('the size of a batch of flows', () => {
  const steps = (count: number) => Array.from({ length: count }, (_, at) => step(`s${at}`));
  const flows = (count: number) => Array.from({ length: count }, () => flow(step('a')));
  /** Has 5,000 dependencies. */
  const dense = flow(
    ...steps(100),
    ...steps(50).map(({ name }) => step(`after ${name}`, 't', [...steps(100).keys()])),
  );

  it.each([
    ['flows', flows(100), flow(step('a'))],
    ['steps', [flow(...steps(500)), flow(...steps(500))], flow(step('a'))],
    ['dependencies', [dense, dense], flow(step('a'), step('b', 't', [0]))],
  ])('has a limit on its total number of %s', (_, largest, extra) => {
    expect(decodeCommand(encodeCommand(batch(...largest)))).toBeDefined();
    expect(decodeCommand(encodeCommand(batch(...largest, extra)))).toBeUndefined();
  });
});
