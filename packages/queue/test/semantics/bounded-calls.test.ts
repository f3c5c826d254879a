import { expect, it } from '@jest/globals';
import { type Script, type Settings, describeRules } from '../support/script.ts';
import {
  APPROVAL,
  SUSPEND,
  durableOf,
  settleChild,
  signal,
  step,
  withLeasedJob,
} from '../support/step-updates.ts';

const CALLS = { kind: 'calls', name: 'all' } as const;
const TOTAL = 6;

/** Sends all children to topic `u`, and returns how many are published. */
function addChildren(t: Script) {
  const messages = Array.from({ length: TOTAL }, (_, at) => ({ contentType: '', body: `${at}` }));
  const { token } = t.delivery('job');
  const page = { topic: 't', token, step: CALLS.name, to: 'u', from: 0, messages };
  const result = t.run({ kind: 'add-children', ...page });
  return result.ok ? result.kind === 'children-added' && result.published : result.code;
}

const awaitRoom = (t: Script, bytes = 1) =>
  t.record('job', [], { ...SUSPEND, awaitRoom: [{ topic: 'u', bytes }] });

const setClosed = (t: Script, closed: boolean) => t.record('job', [{ ...CALLS, closed }]);

/** Lets up to `limitMs` pass, and returns the time after which the job was delivered again. */
function measureWait(t: Script, limitMs = 60_000): number | undefined {
  const since = t.at;
  while ((t.nextDue() ?? Infinity) <= since + limitMs) {
    t.at = Math.max(t.at, t.nextDue() ?? 0);
    t.advance();
    if (t.receive().includes('job')) return t.at - since;
  }
  return undefined;
}

describeRules('a call into a bounded topic', (start) => {
  /** Returns a script whose leased job has filled topic `u` with its first children. */
  async function filled(
    limits: Settings['limits'] = { maxMessages: 4 },
    settings?: Settings,
  ): Promise<Script> {
    const t = await withLeasedJob(start)(settings);
    t.update({ limits }, 'u');
    const children = { topic: 'u', total: TOTAL, settle: false, largestBytes: 1 };
    t.record('job', [{ ...CALLS, children }]);
    addChildren(t);
    return t;
  }

  it.each([
    ['never, while the topic is full', 0, undefined],
    ['after five seconds, if the topic has little room', 1, 5000],
    ['at the first check, if the topic is half empty', 2, 1000],
  ])('wakes its job %s', async (_, finished, waitMs) => {
    const t = await filled();
    expect(awaitRoom(t)).toMatchObject({ suspended: true });
    expect(t.flows.find(1)?.awaitedTopics).toEqual(['u']);
    for (let count = 0; count < finished; count += 1) settleChild(t, 'ack');
    expect(measureWait(t)).toBe(waitMs);
  });

  it('wakes its job only when the body fits', async () => {
    const t = await filled({ maxBytes: 4 });
    awaitRoom(t, 3);
    settleChild(t, 'ack');
    settleChild(t, 'ack');
    expect(measureWait(t)).toBeUndefined();
    settleChild(t, 'ack');
    expect(measureWait(t)).toBeLessThanOrEqual(30_000);
  });

  it('suspends a job that has no step, and wakes it when the topic is deleted', async () => {
    const t = await withLeasedJob(start)();
    t.update({ limits: { maxMessages: 1 } }, 'u');
    t.publishTo('u', 'other');
    expect(awaitRoom(t)).toMatchObject({ suspended: true });
    expect(measureWait(t)).toBeUndefined();
    t.run({ kind: 'delete-topic', topic: 'u' });
    expect(measureWait(t)).toBeLessThanOrEqual(30_000);
  });

  it('checks less often during a long wait', async () => {
    const t = await filled();
    awaitRoom(t);
    measureWait(t, 600_000);
    expect((t.nextDue() ?? 0) - t.at).toBe(30_000);
  });

  it('stops waiting for room when another step wakes the job', async () => {
    const t = await filled();
    t.record('job', [APPROVAL]);
    awaitRoom(t);
    signal(t);
    expect(t.receive()).toEqual(['job']);
    expect(t.flows.find(1)?.awaitedTopics).toBeUndefined();
    t.record('job', [], SUSPEND);
    settleChild(t, 'ack');
    settleChild(t, 'ack');
    expect(measureWait(t)).toBeUndefined();
  });

  it('keeps the key of its job while no child is live', async () => {
    const t = await filled({ maxMessages: 1 }, { holdsKeysDuringCalls: true });
    t.publish({ text: 'next', key: 'k' });
    awaitRoom(t);
    settleChild(t, 'ack');
    t.advance();
    expect(t.receive()).toEqual(['job']);
    awaitRoom(t);
    expect(t.receive()).toEqual([]);
  });

  it('holds the key of its job if the topic has refused the first child', async () => {
    const t = await withLeasedJob(start)({ holdsKeysDuringCalls: true });
    t.update({ limits: { maxMessages: 1 } }, 'u');
    t.publishTo('u', 'other');
    t.publish({ text: 'next', key: 'k' });
    awaitRoom(t);
    expect(t.receive()).toEqual([]);
    t.update({ limits: { maxMessages: 2 } }, 'u');
    t.at += 1000;
    t.advance();
    expect(t.receive()).toEqual(['job']);
  });

  /** Returns a script whose job holds its key, and waits for room in its own topic, which `other` has filled. */
  async function awaitingOwnTopic(other: { text: string; key?: string }): Promise<Script> {
    const limits = { maxMessages: 3 };
    const t = await filled({ maxMessages: 1 }, { holdsKeysDuringCalls: true, limits });
    t.publish({ text: 'next', key: 'k' });
    awaitRoom(t);
    settleChild(t, 'ack');
    t.advance();
    expect(t.receive()).toEqual(['job']);
    t.publish(other);
    t.record('job', [], { ...SUSPEND, awaitRoom: [{ topic: 't', bytes: 1 }] });
    return t;
  }

  it('frees the key of its job if the full topic has only jobs that wait for their keys', async () => {
    const t = await awaitingOwnTopic({ text: 'last', key: 'k' });
    expect(t.receive()).toEqual([]);
    t.at += 1000;
    t.advance();
    expect(t.receive()).toEqual(['next']);
    t.ack('next');
    t.at += 5000;
    t.advance();
    expect(t.receive()).toEqual(['job']);
  });

  it('keeps the key of its job while another job of the full topic is ready or running', async () => {
    const t = await awaitingOwnTopic({ text: 'other' });
    for (const delivered of [['other'], []]) {
      t.at += 1000;
      t.advance();
      expect(t.receive()).toEqual(delivered);
    }
  });

  it('keeps the key of its job while another job of the full topic waits for a retry', async () => {
    const t = await awaitingOwnTopic({ text: 'other' });
    expect(t.receive()).toEqual(['other']);
    t.nack('other', { delayMs: 3000 });
    t.at += 1000;
    t.advance();
    expect(t.receive()).toEqual([]);
    t.at += 2000;
    t.advance();
    expect(t.receive(2)).toEqual(['other']);
  });

  it('keeps the key of its job while another job of the full topic waits for the rate of its key', async () => {
    const t = await awaitingOwnTopic({ text: 'other', key: 'slow' });
    const rate = { limit: 1, periodMs: 3000, burst: 1 };
    const keys = { concurrency: 1, rate, exceptions: [] };
    t.update({ holdsKeysDuringCalls: true, limits: { maxMessages: 3 }, keys });
    t.advance();
    expect(t.receive()).toEqual(['other']);
    t.ack('other');
    t.publish({ text: 'later', key: 'slow' });
    t.at += 1000;
    t.advance();
    expect(t.receive()).toEqual([]);
    t.at += 2000;
    t.advance();
    expect(t.receive(2)).toEqual(['later']);
  });

  it('leaves out its unpublished children when it is closed, and no longer follows the others', async () => {
    const t = await filled();
    setClosed(t, true);
    settleChild(t, 'reject');
    settleChild(t, 'ack');
    expect(addChildren(t)).toBe(4);
    const counts = { total: 6, completed: 1, failed: 1, leftOut: 2 };
    expect(t.flows.step(1, 1)?.children).toMatchObject({ ...counts, published: 4 });
    expect(t.flows.find(1)?.children).toMatchObject(counts);
    expect(durableOf(t)).toMatchObject({ phase: 'completed', closed: true, order: 1 });
    t.ack('job');
    t.advance();
    expect(t.receive(10, { topic: 'u' })).toEqual(['2', '3']);
  });

  it('is not closed once all of its children are published', async () => {
    const t = await filled({ maxMessages: TOTAL });
    setClosed(t, true);
    expect(durableOf(t)?.phase).toBe('pending');
    expect(t.flows.find(1)?.children?.leftOut).toBeUndefined();
  });

  it.each([
    ['stays closed after a redrive', undefined, 4, 2],
    ['continues after a redrive that forgets the race', 'race', 5, undefined],
  ])('%s', async (_, fromStep, published, leftOut) => {
    const t = await filled();
    t.record('job', [step('race'), { ...CALLS, closed: true }]);
    settleChild(t, 'ack');
    t.settle({ action: 'reject', token: t.delivery('job').token });
    t.run({ kind: 'redrive', topic: 't', sequences: [1], ...(fromStep && { fromStep }) });
    t.advance();
    expect(t.receive()).toEqual(['job']);
    expect(addChildren(t)).toBe(published);
    expect(t.flows.find(1)?.children?.leftOut).toBe(leftOut);
  });

  it('continues when it is reopened', async () => {
    const t = await filled();
    setClosed(t, true);
    settleChild(t, 'ack');
    setClosed(t, false);
    expect(addChildren(t)).toBe(5);
    expect(durableOf(t)).toMatchObject({ phase: 'pending', order: 0 });
  });
});
