import { expect, it } from '@jest/globals';
import { type Script, type Settings, describeRules } from '../support/script.ts';

function crash(t: Script): void {
  t.receive(1, { leaseMs: 1000 });
  t.pass(1000).advance();
}

describeRules('crashes', (start) => {
  it('counts crashes apart from failures, and resets them in a redrive', async () => {
    const t = await start({ maxFailures: 1, maxCrashes: 2 });
    t.publish('a');
    crash(t);
    expect(t.message('a')).toMatchObject({ state: 'ready', failures: 0, crashes: 1 });
    crash(t);
    expect(t.message('a')).toMatchObject({ state: 'dead', failures: 0, crashes: 2 });
    expect(t.message('a').history.map(({ kind }) => kind)).toEqual([
      'lease-expired',
      'lease-expired',
    ]);
    t.run({ kind: 'redrive', topic: 't' });
    crash(t);
    expect(t.message('a')).toMatchObject({ state: 'ready', crashes: 1 });
  });

  it('prefers the limit of the message, and does not count an expired prefetch', async () => {
    const t = await start({ maxCrashes: 5 });
    t.publish({ text: 'a', job: { maxCrashes: 1 } });
    t.receive(1, { leaseMs: 1000, prefetch: true });
    t.pass(1000).advance();
    expect(t.states()).toEqual({ a: 'ready' });
    crash(t);
    expect(t.states()).toEqual({ a: 'dead' });
  });
});

function crashUnreported(t: Script): void {
  t.receive(1, { leaseMs: 1000, prefetch: true });
  t.pass(1000).advance();
}

describeRules('unreported crashes', (start) => {
  it('counts one toward the limit, but not as a failure, and says so in the history', async () => {
    const t = await start({ maxFailures: 1, maxCrashes: 3 });
    t.publish('a');
    crashUnreported(t);
    expect(t.message('a')).toMatchObject({
      state: 'ready',
      failures: 0,
      crashes: 1,
      history: [{ kind: 'lease-expired', reason: expect.stringContaining('may not have run') }],
    });
    expect(t.stats().failed).toBe(0);
    crash(t);
    expect(t.message('a')).toMatchObject({ state: 'ready', crashes: 2 });
    crash(t);
    expect(t.message('a')).toMatchObject({ state: 'dead', crashes: 3 });
  });

  it('counts only a first crash, so that a job never dies without having started', async () => {
    const t = await start({ maxCrashes: 3 });
    t.publish('a');
    for (let i = 0; i < 4; i += 1) crashUnreported(t);
    expect(t.message('a')).toMatchObject({ state: 'ready', crashes: 1, history: [{}] });
    crash(t);
    crashUnreported(t);
    expect(t.message('a')).toMatchObject({ state: 'ready', crashes: 2 });
  });

  it.each([
    [{}, {}, undefined],
    [{ maxCrashes: 1 }, {}, undefined],
    [{ maxCrashes: 2 }, {}, undefined],
    [{ maxCrashes: 3 }, { maxCrashes: 2 }, undefined],
    [{ maxCrashes: 3 }, { dedupUntil: 'started' }, undefined],
    [{ maxCrashes: 3 }, { dedupUntil: 'finished' }, 1],
    [{ maxCrashes: 1 }, { maxCrashes: 3 }, 1],
    [{}, { maxCrashes: 3 }, 1],
  ] as const)('with %j on the topic and %j on the job, counts %s', async (topic, job, crashes) => {
    const t = await start(topic);
    t.publish({ text: 'a', dedupId: 'd', job: { maxFailures: 1, ...job } });
    crashUnreported(t);
    expect([t.message('a').state, t.message('a').crashes]).toEqual(['ready', crashes]);
  });

  it('counts one after a failure, and again after a redrive', async () => {
    const t = await start({ maxCrashes: 3 });
    t.publish('a');
    t.receive();
    t.nack('a');
    t.pass(60_000).advance();
    crashUnreported(t);
    expect(t.message('a')).toMatchObject({ failures: 1, crashes: 1 });
    t.receive();
    t.reject('a');
    t.run({ kind: 'redrive', topic: 't' });
    crashUnreported(t);
    expect(t.message('a')).toMatchObject({ state: 'ready', failures: 0, crashes: 1 });
  });

  it('keeps a job alive if its limit is lowered to 1 while it is prefetched', async () => {
    const t = await start({ maxCrashes: 3 });
    t.publish('a');
    t.receive(1, { leaseMs: 1000, prefetch: true });
    t.update({ maxCrashes: 1 });
    t.pass(1000).advance();
    expect([t.message('a').state, t.message('a').crashes]).toEqual(['ready', undefined]);
  });

  it('takes the crash back if the worker extends the lease late', async () => {
    const t = await start({ maxCrashes: 3, lateAcks: true });
    t.publish('a');
    crashUnreported(t);
    t.settle({ action: 'extend', token: t.delivery('a').token });
    expect([t.message('a').state, t.message('a').crashes]).toEqual(['leased', undefined]);
  });
});

describeRules('dead-letter retention', (start) => {
  it('removes the letters that died first, also from before the setting', async () => {
    const t = await start();
    t.publish('a', 'b', 'c');
    t.receive(3);
    for (const text of ['c', 'a', 'b']) t.pass(1).reject(text);
    t.update({ deadRetention: { maxMessages: 2 } });
    t.advance();
    expect([t.states(), t.stats().deadRemoved]).toEqual([{ a: 'dead', b: 'dead' }, 1]);
    expect(t.nextDue()).toBeUndefined();
  });

  it('counts the age from the death', async () => {
    const t = await start({ deadRetention: { maxAgeMs: 5000 } });
    t.publish('a');
    t.pass(10_000).receive();
    t.reject('a');
    t.pass(4999).advance();
    expect(t.states()).toEqual({ a: 'dead' });
    t.pass(1).advance();
    expect([t.states(), t.nextDue()]).toEqual([{}, undefined]);
  });
});

const COPY = { copyDeadTo: { topic: 'copies' } };

const DEATHS: [string, Settings, (t: Script) => unknown][] = [
  ['a failure', { maxFailures: 1 }, (t) => [t.receive(), t.nack('a')]],
  ['a crash', { maxCrashes: 1 }, crash],
  ['a rejection', {}, (t) => [t.receive(), t.reject('a')]],
  ['an expiry', { ttlMs: 1000 }, (t) => t.pass(1000).advance()],
  ['an overflow', { limits: { maxMessages: 1, overflow: 'dead-letter' } }, (t) => t.publish('b')],
];

describeRules('copies of dead letters', (start) => {
  it.each(DEATHS)('copies a job that dies of %s, even to a paused topic', async (_, more, kill) => {
    const t = await start({ ...COPY, ...more });
    t.create('copies');
    t.run({ kind: 'pause-topic', topic: 'copies', publishing: true });
    t.publish({ text: 'a', key: 'k', dedupId: 'd', attributes: [['name', 'n']] });
    kill(t);
    expect([t.states()['a'], t.states('copies')]).toEqual(['dead', { a: 'ready' }]);
    const { key, attributes, dedupId, expiresAt, job } = t.message('a', 'copies').message;
    expect([key, attributes, dedupId, expiresAt]).toEqual([
      'k',
      [['name', 'n']],
      undefined,
      undefined,
    ]);
    expect(job?.deadCopy).toMatchObject({ topic: 't', sequence: 1, dedupId: 'd' });
  });

  it('copies a job that is discarded at once or moved to a dead-letter topic', async () => {
    const t = await start({ ...COPY, deadRetention: { maxMessages: 0 } });
    for (const topic of ['copies', 'parked']) t.create(topic);
    t.bury('a');
    t.advance();
    t.update({ ...COPY, deadLetterTo: { topic: 'parked', restartTtl: false } });
    t.bury('b');
    expect([t.states(), t.states('parked'), t.states('copies')]).toEqual([
      {},
      { b: 'ready' },
      { a: 'ready', b: 'ready' },
    ]);
  });

  it('never copies a copy, and counts the copies that had no target', async () => {
    const t = await start(COPY);
    t.bury('a');
    t.create('copies', { maxFailures: 1, copyDeadTo: { topic: 't' } });
    t.bury('b');
    t.receive(1, { topic: 'copies', leaseMs: 0 });
    expect([t.stats().deadCopiesLost, t.stats().published]).toEqual([1, 2]);
    expect(t.states('copies')).toEqual({ b: 'dead' });
  });
});
