import { expect, it } from '@jest/globals';
import { type KeySettings, type StepUpdate, defaultKeySettings } from '@rrmq/queue/internal';
import { type Script, type Settings, describeRules } from '../support/script.ts';
import { JOB, SUSPEND, call, retried, signal, withLeasedJob } from '../support/step-updates.ts';

const NEW_TOPIC: Settings = { holdsKeysDuringCalls: true };
const WAIT: StepUpdate = { kind: 'signal', name: 'ok' };
const SLEEP: StepUpdate = { kind: 'sleep', name: 'nap', durationMs: 5000 };
const RETRY = retried('save', 5000);

const withKeys = (keys: Partial<KeySettings>): Settings => ({
  ...NEW_TOPIC,
  keys: { ...defaultKeySettings, ...keys },
});

/** Acks the messages of both topics until none is deliverable, and returns their texts. */
function drain(t: Script): string[] {
  const texts = ['t', 'u'].flatMap((topic) =>
    t.receive(10, { topic }).map((text) => {
      t.settle({ action: 'ack', token: t.delivery(text).token }, topic);
      return text;
    }),
  );
  return texts.length === 0 ? [] : [...texts, ...drain(t)];
}

describeRules('the key of a suspended job', (start) => {
  /** Starts with the leased message `job`, and the ready message `other` of the same key. */
  async function leased(settings: Settings, version?: number): Promise<Script> {
    const t = await withLeasedJob(start)(settings, version);
    t.publish({ text: 'other', key: 'k' });
    return t;
  }

  it.each<[string, Settings, StepUpdate[], boolean]>([
    ['a retry', NEW_TOPIC, [RETRY], true],
    ['a retry in a stored topic', {}, [RETRY], true],
    ['a retry with byPriority', withKeys({ byPriority: true }), [RETRY], true],
    ['a retry beside a signal wait', NEW_TOPIC, [RETRY, WAIT], true],
    ['a retry with a concurrency of 2', withKeys({ concurrency: 2 }), [RETRY], false],
    ['a child', NEW_TOPIC, [call('a')], true],
    ['a child with a timeout', NEW_TOPIC, [call('a'), SLEEP], true],
    ['a child, a retry and a signal wait', NEW_TOPIC, [call('a'), RETRY, WAIT], true],
    ['a child beside a signal wait', NEW_TOPIC, [call('a'), WAIT], false],
    ['a child in a stored topic', {}, [call('a')], false],
    ['a child with byPriority', withKeys({ byPriority: true }), [call('a')], false],
    ['a child with a concurrency of 2', withKeys({ concurrency: 2 }), [call('a')], false],
    ['a sleep', NEW_TOPIC, [SLEEP], false],
    ['a signal wait', NEW_TOPIC, [WAIT], false],
    [
      'a child and a signal wait with holdWhileWaiting',
      withKeys({ holdWhileWaiting: true }),
      [call('a'), WAIT],
      true,
    ],
  ])('is blocked or free during %s', async (_, settings, steps, isBlocked) => {
    const t = await leased(settings);
    t.publish({ text: 'third', key: 'k' });
    expect(t.record('job', steps, SUSPEND)).toMatchObject({ suspended: true });
    expect(t.receive(10).length).toBe(isBlocked ? 0 : (settings.keys?.concurrency ?? 1));
  });

  it('is free during a retry in cluster version 24', async () => {
    const t = await leased({}, 24);
    t.record('job', [RETRY], SUSPEND);
    expect(t.receive()).toEqual(['other']);
  });

  it.each<[string, (t: Script) => unknown, string[]]>([
    ['the backoff ends', (t) => t.pass(5000).advance(), ['job', 'other']],
    [
      'the job is cancelled',
      (t) => t.run({ kind: 'remove', ...JOB, sequences: [1], state: 'all' }),
      ['other'],
    ],
    ['the job is purged', (t) => t.run({ kind: 'purge', topic: 't', state: 'waiting' }), ['other']],
    [
      'the job expires',
      (t) => [
        t.run({ kind: 'change-message', ...JOB, sequence: 1, ttlMs: 1 }),
        t.pass(1).advance(),
      ],
      ['other'],
    ],
  ])('is unblocked after a retry when %s', async (_, end, order) => {
    const t = await leased({});
    t.record('job', [RETRY], SUSPEND);
    end(t);
    expect(drain(t)).toEqual(order);
  });

  it('stays blocked if a change delays the job beyond its retry', async () => {
    const t = await leased({});
    t.record('job', [RETRY], SUSPEND);
    t.run({ kind: 'change-message', ...JOB, sequence: 1, delayMs: 10 });
    t.pass(5000).advance();
    expect(drain(t)).toEqual([]);
    t.pass(10).advance();
    expect(drain(t)).toEqual(['job', 'other']);
  });

  it.each([
    ['new', NEW_TOPIC, ['a', 'job', 'other']],
    ['stored', {}, ['other', 'a', 'job']],
  ])('lets a child of that key run beside a retry in a %s topic', async (_, settings, order) => {
    const t = await leased(settings);
    t.record('job', [call('a', { key: 'k' }, 't'), RETRY], SUSPEND);
    const before = drain(t);
    t.pass(5000).advance();
    expect([...before, ...drain(t)]).toEqual(order);
  });

  it('is lent to a grandchild that was called through another topic', async () => {
    const t = await leased(NEW_TOPIC);
    t.update(NEW_TOPIC, 'u');
    t.record('job', [call('middle', { key: 'k' })], SUSPEND);
    t.receive(1, { topic: 'u' });
    t.record('middle', [call('grandchild', { key: 'k' }, 't')], { ...SUSPEND, topic: 'u' });
    expect(drain(t)).toEqual(['grandchild', 'middle', 'job', 'other']);
  });

  it('is freed when the job goes from a call to a signal wait, and held again for its next call', async () => {
    const t = await leased(NEW_TOPIC);
    t.record('job', [call('a', { key: 'k' }, 't')], SUSPEND);
    t.ack(t.receive()[0] ?? '');
    expect(t.receive()).toEqual(['job']);
    t.record('job', [WAIT], SUSPEND);
    expect(drain(t)).toEqual(['other']);
    signal(t);
    t.publish({ text: 'later', key: 'k' });
    t.receive();
    t.record('job', [call('b')], SUSPEND);
    expect(drain(t)).toEqual(['b', 'job', 'later']);
  });

  it('is freed when a child of that key waits for a signal', async () => {
    const t = await leased(NEW_TOPIC);
    t.record('job', [call('a', { key: 'k' }, 't')], SUSPEND);
    t.receive();
    t.record('a', [WAIT], SUSPEND);
    expect(drain(t)).toEqual(['other']);
  });

  it.each([
    ['one topic', 't', 'l'],
    ['two topics', 'u', 'k'],
  ])("is freed if two jobs in %s call children with each other's key", async (_, topic, key) => {
    const t = await leased(NEW_TOPIC);
    t.update(NEW_TOPIC, 'u');
    t.publishTo(topic, { text: 'rival', key });
    t.receive(1, { topic });
    t.record('job', [call('a', { key }, topic)], SUSPEND);
    t.record('rival', [call('b', { key: 'k' }, 't')], { ...SUSPEND, topic });
    expect(drain(t)).toEqual(['a', 'job', 'other', 'b', 'rival']);
  });

  it('is freed if a grandchild closes such a cycle', async () => {
    const t = await leased(NEW_TOPIC);
    t.publish({ text: 'rival', key: 'l' });
    t.receive();
    t.record('job', [call('a', { key: 'l' }, 't')], SUSPEND);
    t.record('rival', [call('middle')], SUSPEND);
    expect(t.receive()).toEqual([]);
    t.receive(1, { topic: 'u' });
    t.record('middle', [call('b', { key: 'k' }, 't')], { ...SUSPEND, topic: 'u' });
    expect(drain(t)).toEqual(['a', 'job', 'other', 'b', 'middle', 'rival']);
  });

  it("stays held if a child only waits for another job's key", async () => {
    const t = await leased(NEW_TOPIC);
    t.publish({ text: 'rival', key: 'l' });
    t.receive();
    t.record('rival', [call('b')], SUSPEND);
    t.record('job', [call('a', { key: 'l' }, 't')], SUSPEND);
    expect(drain(t)).toEqual(['b', 'rival', 'a', 'job', 'other']);
  });
});
