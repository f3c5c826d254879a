import { expect, it } from '@jest/globals';
import { type PutSchedule, subscriptionEtag } from '@rrmq/queue/internal';
import { type Script, describeRules } from '../support/script.ts';

const message = { contentType: 'text/plain', body: 'tick' };
const definition = { name: 's', topic: 't', timing: { everyMs: 1000 }, catchUp: true, message };
const subscription = { topic: 'u', source: 't', filter: [], whenFull: 'refuse' } as const;

const put = (t: Script, more: Partial<PutSchedule> = {}) =>
  t.run({ kind: 'put-schedule', ...definition, nextAt: t.at, ...more });

describeRules('the mark of a managed definition', (start) => {
  it.each<Partial<PutSchedule>>([{}, { overlap: 'skip' }])(
    'stays on a schedule with %j through a run and a pause',
    async (options) => {
      const t = await start();
      put(t, { ...options, managed: true });
      const due = [{ name: 's', version: 1, dueAt: t.at, isMissed: false, nextAt: t.at + 1000 }];
      expect(t.run({ kind: 'advance-schedules', due })).toMatchObject({ steps: 1 });
      t.run({ kind: 'pause-schedule', name: 's', paused: true, nextAt: undefined, version: 1 });
      expect(t.schedules()).toMatchObject([{ ...options, managed: true, paused: true }]);
    },
  );

  it('is set and removed without changing anything else of a schedule', async () => {
    const t = await start();
    put(t);
    const [before] = t.schedules();
    put(t.pass(500), { managed: true });
    expect(t.schedules()).toEqual([{ ...before, managed: true }]);
    put(t);
    expect(t.schedules()).toEqual([before]);
  });

  it('is part of the ETag of a subscription', async () => {
    const t = await start();
    t.create('u');
    const managed = { ...subscription, managed: true } as const;
    const expected = { etag: subscriptionEtag(managed) };
    const unsubscribe = { kind: 'unsubscribe', topic: 'u', source: 't', expected } as const;
    t.run({ kind: 'subscribe', ...subscription });
    expect(t.run(unsubscribe)).toEqual({ ok: false, code: 'version-mismatch' });
    t.run({ kind: 'subscribe', ...managed });
    expect(t.run(unsubscribe).ok).toBe(true);
  });
});
