import { describe, expect, it } from '@jest/globals';
import { type PutSchedule, scheduleEtag, subscriptionEtag } from '@rrmq/queue/internal';
import { type Script, describeRules } from '../support/script.ts';

const MISMATCH = { ok: false, code: 'version-mismatch' };

const message = { contentType: 'text/plain', body: 'tick' };
const definition = { topic: 't', timing: { everyMs: 1000 }, catchUp: true, message };
const expected = { etag: scheduleEtag(definition, message) };
const absent = { etag: undefined };

const put = (t: Script, more: Partial<PutSchedule> = {}) =>
  t.run({ kind: 'put-schedule', name: 's', ...definition, nextAt: t.at, ...more });

const pause = {
  kind: 'pause-schedule',
  name: 's',
  paused: true,
  nextAt: undefined,
  version: 1,
} as const;

describeRules('a conditional change', (start) => {
  it('creates a schedule only if none is expected', async () => {
    const t = await start();
    expect(put(t, { expected })).toEqual(MISMATCH);
    expect(put(t, { expected: absent })).toMatchObject({ created: true });
    expect(put(t, { expected: absent })).toEqual(MISMATCH);
  });

  it('succeeds after the schedule has run and has been paused', async () => {
    const t = await start();
    put(t);
    const due = [{ name: 's', version: 1, dueAt: t.at, isMissed: false, nextAt: t.at + 1000 }];
    expect(t.run({ kind: 'advance-schedules', due })).toMatchObject({ steps: 1 });
    expect(t.run({ ...pause, expected }).ok).toBe(true);
    expect(t.run({ kind: 'delete-schedule', name: 's', expected }).ok).toBe(true);
  });

  it.each<Partial<PutSchedule>>([
    { topic: 'u' },
    { timing: { everyMs: 2000 } },
    { catchUp: false },
    { overlap: 'skip' },
    { managed: true },
    { message: { ...message, body: 'tock' } },
    { message: { ...message, job: { maxFailures: 2 } } },
  ])('fails after the schedule was replaced with %j', async (change) => {
    const t = await start();
    t.create('u');
    put(t);
    expect(put(t, { ...change, expected }).ok).toBe(true);
    const before = t.schedules();
    expect(put(t, { expected })).toEqual(MISMATCH);
    expect(t.run({ ...pause, expected })).toEqual(MISMATCH);
    expect(t.run({ kind: 'delete-schedule', name: 's', expected })).toEqual(MISMATCH);
    expect(t.schedules()).toEqual(before);
  });

  it('fails after the schedule was deleted and created with other content', async () => {
    const t = await start();
    put(t);
    t.run({ kind: 'delete-schedule', name: 's', expected });
    put(t, { message: { ...message, body: 'tock' } });
    expect(put(t, { expected })).toEqual(MISMATCH);
  });

  it('replaces or deletes only the expected subscription', async () => {
    const t = await start();
    t.create('u');
    const pair = { topic: 'u', source: 't' };
    const first = { kind: 'subscribe', ...pair, filter: [], whenFull: 'refuse' } as const;
    const second = { ...first, whenFull: 'dead-letter' } as const;
    const [ofFirst, ofSecond] = [
      { etag: subscriptionEtag(first) },
      { etag: subscriptionEtag(second) },
    ];
    expect(t.run({ ...first, expected: ofFirst })).toEqual(MISMATCH);
    expect(t.run({ ...first, expected: absent }).ok).toBe(true);
    expect(t.run({ ...second, expected: absent })).toEqual(MISMATCH);
    t.publish('copied');
    expect(t.run({ ...second, expected: ofFirst }).ok).toBe(true);
    expect(t.run({ kind: 'unsubscribe', ...pair, expected: ofFirst })).toEqual(MISMATCH);
    expect(t.run({ kind: 'unsubscribe', ...pair, expected: ofSecond }).ok).toBe(true);
  });
});

describe('ETags', () => {
  it('are the same in every release, because logs contain them', () => {
    const timing = { cron: '30 2 * * *', timeZone: 'Europe/Berlin' };
    const report = { contentType: 'application/json', body: '{"report":"sales"}' };
    expect(scheduleEtag({ topic: 'orders', timing, catchUp: true }, report)).toBe(
      'lQU8dBONdojQtEYu7ZQKdA',
    );
    const filter = [{ name: 'country', values: ['de', 'at'] }];
    expect(subscriptionEtag({ filter, whenFull: 'dead-letter' })).toBe('pSAWWreAe839JZ3PUyfJPE');
  });
});
