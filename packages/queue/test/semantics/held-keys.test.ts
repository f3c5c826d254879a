import { expect, it } from '@jest/globals';
import { VERSION_MAX } from '@rrmq/queue';
import { type KeySettings, defaultKeySettings } from '@rrmq/queue/internal';
import { HELD_JOBS_MAX, KEY_CLAIMS_MAX, RECORDED_STEPS_MAX } from '../../src/limits.ts';
import { openMachineTarget } from '../support/machine-target.ts';
import { Script, type Settings, describeRules } from '../support/script.ts';
import { JOB, SUSPEND, call, signal, step, withLeasedJob } from '../support/step-updates.ts';

const WAIT = { kind: 'signal', name: 'ok' } as const;

const holding = (keys: Partial<KeySettings> = {}): Settings => ({
  keys: { ...defaultKeySettings, holdWhileWaiting: true, ...keys },
});
const child = (name: string) => call(name, { key: 'k' }, 't');
const wait = (t: Script, text: string) => t.record(text, [WAIT], SUSPEND);
const change = (t: Script, fields: object) =>
  t.run({ kind: 'change-message', ...JOB, sequence: 1, ...fields });

/** Acks messages until none is deliverable, and returns their texts. */
function drain(t: Script): string[] {
  const texts = t.receive(10);
  for (const text of texts) t.ack(text);
  return texts.length === 0 ? [] : [texts.join('+'), ...drain(t)];
}

describeRules('a key with holdWhileWaiting', (start) => {
  /** Starts with the leased message `job`, and the ready message `other` of the same key. */
  async function leased(settings = holding()): Promise<Script> {
    const t = await withLeasedJob(start)(settings);
    t.publish({ text: 'other', key: 'k', priority: 9 });
    return t;
  }

  it('stays blocked while its job waits, and does not block other keys', async () => {
    const t = await leased();
    wait(t, 'job');
    expect([t.available(), t.pop()]).toEqual([0, 'no-message']);
    t.publish({ text: 'free', key: 'l' });
    expect(drain(t)).toEqual(['free']);
    signal(t);
    expect(drain(t)).toEqual(['job', 'other']);
  });

  it.each(['receive', 'resume-job'])('prefers its job to an older message in a %s', async (how) => {
    const t = await start(holding());
    t.publish({ text: 'older', key: 'k', delayMs: 10 }, { text: 'job', key: 'k' });
    t.receive();
    wait(t, 'job');
    t.pass(10).advance();
    signal(t, '1', 'ok', 2);
    if (how === 'receive') t.receive(10, { sameKey: true });
    else t.run({ kind: 'resume-job', topic: 't', token: t.delivery('job').token });
    expect(t.states()).toEqual({ older: 'ready', job: 'leased' });
  });

  it('runs the children of its job one after another, ahead of older messages', async () => {
    const t = await leased();
    t.record('job', [child('a'), child('b')], SUSPEND);
    expect(t.receive(10)).toEqual(['a']);
    t.record('a', [child('grandchild')], SUSPEND);
    expect(drain(t)).toEqual(['grandchild', 'a', 'b', 'job', 'other']);
  });

  it('recognizes a descendant through another topic', async () => {
    const t = await leased();
    t.record('job', [call('middle')], SUSPEND);
    t.receive(1, { topic: 'u' });
    t.record('middle', [child('grandchild')], { ...SUSPEND, topic: 'u' });
    expect(drain(t)).toEqual(['grandchild']);
  });

  it('lets a parent continue while its child waits, and stays with a child that outlives it', async () => {
    const t = await leased();
    t.record('job', [child('a'), WAIT], SUSPEND);
    t.receive();
    wait(t, 'a');
    signal(t);
    expect(drain(t)).toEqual(['job']);
    signal(t, '1', 'ok', 3);
    expect(drain(t)).toEqual(['a', 'other']);
  });

  it('recognizes the child of a redriven job', async () => {
    const t = await leased();
    t.record('job', [child('a')], SUSPEND);
    for (const text of ['a', 'job']) {
      t.receive();
      t.reject(text);
    }
    expect(drain(t)).toEqual(['other']);
    t.run({ kind: 'redrive', topic: 't', sequences: [1] });
    t.advance();
    t.publish({ text: 'later', key: 'k' });
    expect(t.receive()).toEqual(['job']);
    t.record('job', [child('a')], SUSPEND);
    expect(drain(t)).toEqual(['a', 'job', 'later']);
  });

  it('has as many unfinished jobs as its concurrency, including those in a backoff', async () => {
    const t = await leased(holding({ concurrency: 2 }));
    t.publish({ text: 'third', key: 'k' });
    t.record('job', [step('a')]);
    t.nack('job');
    expect(t.receive(10)).toEqual(['other']);
    t.record('other', ['a', 'b', 'c'].map(child), SUSPEND);
    expect(drain(t)).toEqual(['a+b', 'c', 'other', 'third']);
  });

  it('applies its rate limit to children, but not to the resume of their parent', async () => {
    const t = await leased(holding({ rate: { limit: 1, periodMs: 1000, burst: 1 } }));
    t.record('job', [child('a')], SUSPEND);
    expect(drain(t)).toEqual([]);
    t.pass(1000).advance();
    expect(drain(t)).toEqual(['a', 'job']);
  });

  it.each<[string, (t: Script) => unknown]>([
    ['cancelled', (t) => t.run({ kind: 'remove', ...JOB, sequences: [1], state: 'all' })],
    ['purged', (t) => t.run({ kind: 'purge', topic: 't', state: 'waiting' })],
    ['rejected', (t) => [signal(t), t.receive(), t.reject('job')]],
    ['popped', (t) => [signal(t), t.pop()]],
  ])('is freed when its job is %s', async (_, end) => {
    const t = await leased();
    wait(t, 'job');
    end(t);
    expect(drain(t)).toEqual(['other']);
  });

  it('stays blocked while a change delays its job', async () => {
    const t = await leased();
    wait(t, 'job');
    signal(t);
    change(t, { delayMs: 10 });
    expect(drain(t)).toEqual([]);
    t.pass(10).advance();
    expect(drain(t)).toEqual(['job', 'other']);
  });

  it('is not held by a job that had steps before the setting was turned on', async () => {
    const t = await leased({});
    t.record('job', [child('a')]);
    t.update(holding());
    t.record('job', [child('a')], SUSPEND);
    expect(drain(t)).toEqual(['other', 'a', 'job']);
  });

  it("is freed at its job's next step once the setting is off", async () => {
    const t = await leased();
    wait(t, 'job');
    t.update({});
    expect(drain(t)).toEqual([]);
    signal(t);
    t.receive();
    t.record('job', [{ ...WAIT, name: 'next' }], SUSPEND);
    expect(drain(t)).toEqual(['other']);
  });

  it('runs descendants that are nested too deeply to hold it themselves', async () => {
    const t = await leased();
    const names = Array.from({ length: KEY_CLAIMS_MAX + 2 }, (_, at) => `level ${at}`);
    for (const [at, name] of names.entries()) {
      t.receive();
      t.record(names[at - 1] ?? 'job', [child(name)], SUSPEND);
    }
    expect(drain(t)).toEqual([...names.toReversed(), 'job', 'other']);
  });
});

// The reference model needs many seconds for this number of descendants.
it('the machine ends the hold of a job with more descendants than its key can track', async () => {
  const t = new Script(await openMachineTarget());
  t.run({ kind: 'raise-version', version: VERSION_MAX });
  t.create('t', holding());
  t.publish({ text: 'job', key: 'k' }, { text: 'other', key: 'k' });
  t.receive();
  const children = Array.from({ length: HELD_JOBS_MAX }, (_, at) => child(`child ${at}`));
  for (let at = 0; at < children.length; at += RECORDED_STEPS_MAX)
    expect(t.record('job', children.slice(at, at + RECORDED_STEPS_MAX)).ok).toBe(true);
  wait(t, 'job');
  expect(t.receive()).toEqual(['other']);
});
