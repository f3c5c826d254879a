import { expect, it } from '@jest/globals';
import { FEATURES } from '@rrmq/contract/features';
import { VERSION_MAX } from '@rrmq/queue';
import { type Script, type Settings, describeRules } from '../support/script.ts';
import { JOB, signal, step, withLeasedJob } from '../support/step-updates.ts';

const UNCOUNTED = FEATURES.countedJobData - 1;
const TEXT = '1'.repeat(10_000);
const retain = (maxBytes: number): Settings => ({ retention: { maxBytes } });

function emit(t: Script, text: string): void {
  const items = [{ kind: 'value', value: Buffer.from(TEXT) }] as const;
  const jobs = [{ token: t.delivery(text).token, offset: 0, items }];
  t.run({ kind: 'append-output', topic: 't', jobs });
}

/** Completes jobs that each have a step result and output of 10 KB. */
function completeJobs(t: Script, ...texts: string[]): void {
  for (const text of texts) {
    t.pass(1).publish(text);
    t.receive();
    t.record(text, [step('tool', TEXT)]);
    emit(t, text);
    t.ack(text);
  }
}

/** Returns the sizes of a topic's job data in whole multiples of 10 KB, without those that are empty. */
const sizesOf = (t: Script, topic = 't') =>
  Object.fromEntries(
    Object.entries(t.stats(topic).jobData ?? {})
      .filter(([, bytes]) => bytes > 0)
      .map(([part, bytes]) => [part, Math.floor(bytes / TEXT.length)]),
  );

const historyOf = (t: Script) => t.completed().map(({ message }) => message.body.toString());

describeRules('the data of jobs', (start) => {
  /** Starts a leased job with a step, a kept signal, a queued signal and output, each of 10 KB. */
  async function startJob(settings?: Settings): Promise<Script> {
    const t = await withLeasedJob(start)(settings);
    t.record('job', [step('first'), step('tool', TEXT)]);
    signal(t, TEXT);
    const payload = Buffer.from(TEXT);
    t.run({ kind: 'signal', ...JOB, sequence: 1, name: 'q', payload, append: true });
    emit(t, 'job');
    return t;
  }

  it('follows its job from state to state, and is gone a minute after the job', async () => {
    const t = await startJob(retain(1_000_000));
    expect(sizesOf(t)).toEqual({ live: 4 });
    t.reject('job');
    expect(sizesOf(t)).toEqual({ dead: 4 });
    t.run({ kind: 'redrive', topic: 't', sequences: [1] });
    expect(sizesOf(t)).toEqual({ live: 4 });
    t.receive();
    t.ack('job');
    expect(sizesOf(t)).toEqual({ completed: 4 });
    t.run({ kind: 'purge', topic: 't', state: 'completed' });
    expect(sizesOf(t)).toEqual({ lingering: 4 });
    t.pass(60_000).advance();
    expect(t.stats().jobData).toBeUndefined();
  });

  it('moves to a dead-letter topic, and does not count in a new topic of the same name', async () => {
    const t = await startJob({ deadLetterTo: { topic: 'u', restartTtl: false } });
    t.reject('job');
    expect([sizesOf(t), sizesOf(t, 'u')]).toEqual([{}, { live: 4 }]);
    t.run({ kind: 'delete-topic', topic: 'u' });
    t.create('u');
    t.advance();
    expect([sizesOf(t), sizesOf(t, 'u')]).toEqual([{}, {}]);
  });

  it('shrinks by the steps and signals that a redrive forgets', async () => {
    const t = await startJob();
    t.reject('job');
    t.run({ kind: 'redrive', topic: 't', sequences: [1], fromStep: 'tool' });
    t.advance();
    expect(t.stats().jobData?.live).toBeLessThan(4 * TEXT.length);
  });

  it('is the same whether a signal was queued before it was read, or went straight to its wait', async () => {
    const append = (t: Script) =>
      t.run({
        kind: 'signal',
        ...JOB,
        sequence: 1,
        name: 'q',
        payload: Buffer.from(TEXT),
        append: true,
      });
    const read = (t: Script) => t.record('job', [{ kind: 'signal', name: 'q#1', queue: 'q' }]);
    const sizes = [];
    for (const actions of [
      [append, read],
      [read, append],
    ]) {
      const t = await withLeasedJob(start)();
      for (const act of actions) expect(act(t)).toMatchObject({ ok: true });
      expect(sizesOf(t)).toEqual({ live: 1 });
      sizes.push(t.stats().jobData);
    }
    expect(sizes[0]).toEqual(sizes[1]);
  });

  it('never fills a topic', async () => {
    const t = await startJob({ limits: { maxBytes: 100, overflow: 'drop-oldest' } });
    t.publish('a', 'b');
    expect(t.record('job', [step('more', TEXT)])).toMatchObject({ ok: true });
    expect(t.states()).toEqual({ job: 'leased', a: 'ready', b: 'ready' });
  });

  it('counts toward the size limit of the history', async () => {
    const t = await start(retain(50_000));
    completeJobs(t, 'a', 'b', 'c', 'd');
    expect(historyOf(t)).toEqual(['d', 'c']);
  });

  it('includes the attributes and failure reasons of completed and dead messages', async () => {
    const t = await start(retain(5000));
    const attributes = [['note', 'x'.repeat(1996)]] as const;
    t.pass(1).publish(...['a', 'b', 'c', 'dead'].map((text) => ({ text, attributes })));
    t.receive(4);
    for (const text of ['a', 'b', 'c']) t.ack(text);
    t.reject('dead', { reason: 'x'.repeat(3000) });
    expect(historyOf(t)).toEqual(['c', 'b']);
    expect(t.stats().jobData).toMatchObject({ completed: 4000, dead: 5000 });
    for (const state of ['dead', 'completed'] as const) t.run({ kind: 'purge', topic: 't', state });
    expect(t.stats().jobData).toBeUndefined();
  });

  it('includes the results of a flow, which evict no history because that would not free them', async () => {
    const t = await start(retain(15_000));
    t.create('u');
    const steps = ['t', 'u'].map((topic) => ({
      name: topic,
      topic,
      after: [],
      runAnyway: false,
      message: { contentType: '', body: topic },
    }));
    t.run({ kind: 'publish-flow', steps, retentionMs: 1000 });
    t.receive();
    t.ack('t', { result: Buffer.from(TEXT) });
    expect([sizesOf(t), sizesOf(t, 'u'), historyOf(t)]).toEqual([
      { flows: 1 },
      { flows: 0 },
      ['t'],
    ]);
    t.run({ kind: 'cancel-flow', flow: 1 });
    t.pass(1000).advance();
    expect([sizesOf(t), sizesOf(t, 'u')]).toEqual([{}, {}]);
  });

  /** Completes four jobs without `countedJobData`, and then upgrades. */
  async function upgrade(): Promise<Script> {
    const t = await start(retain(50_000), UNCOUNTED);
    completeJobs(t, 'a', 'b', 'c', 'd');
    expect(t.stats().jobData).toBeUndefined();
    t.run({ kind: 'raise-version', version: VERSION_MAX });
    t.advance();
    return t;
  }

  it('is reported after an upgrade, and stays until newer jobs fill the limit', async () => {
    const t = await upgrade();
    expect([sizesOf(t), t.nextDue()]).toEqual([{ completed: 8 }, undefined]);
    t.update(retain(60_000));
    completeJobs(t, 'e', 'f');
    expect(historyOf(t)).toEqual(['f', 'e', 'd', 'c', 'b', 'a']);
    completeJobs(t, 'g');
    expect(historyOf(t)).toEqual(['g', 'f']);
  });

  it('counts in full after an upgrade once the limit is lowered', async () => {
    const t = await upgrade();
    t.update(retain(45_000));
    t.advance();
    expect(historyOf(t)).toEqual(['d', 'c']);
  });
});
