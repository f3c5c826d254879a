import { describe, expect, it } from '@jest/globals';
import { Incidents } from '../src/notices/incidents.ts';
import type { Problem } from '../src/problems/problems.ts';
import { JobCalls, type Json } from './support/job-calls.ts';
import { startNode } from './support/node-under-test.ts';

const MINUTE_MS = 60_000;

/** Plays one character per minute, where x lists the problem. Returns the minutes of its notices. */
function play(kind: Problem['fields']['kind'], timeline: string): string[] {
  const incidents = new Incidents();
  const place = kind.startsWith('disk') || kind === 'node-down' ? { node: 2 } : { topic: 'orders' };
  const fields = {
    kind,
    severity: 'warning',
    title: () => '',
    summary: '',
    advice: '',
    ...place,
  } as const;
  return Array.from(timeline).flatMap((state, minute) => {
    const problems = state === 'x' ? [{ id: String(minute), since: 0, graceMs: 0, fields }] : [];
    return incidents
      .observe({ term: 1, now: minute * MINUTE_MS, problems })
      .map(({ endedAt }) => `${minute} ${endedAt ? 'resolved' : 'firing'}`);
  });
}

const quiet = (minutes: number): string => '.'.repeat(minutes);

describe.each(['disk-low', 'disk-slow', 'job-stuck', 'backlog-growing', 'topic-full'] as const)(
  'a flapping %s',
  (kind) => {
    it('gets one early recovery, and the last one after 30 quiet minutes', () => {
      expect(play(kind, `xx${quiet(28)}`.repeat(4) + quiet(10))).toEqual([
        '1 firing',
        '3 resolved',
        '31 firing',
        '122 resolved',
      ]);
    });

    it('continues through signs that are too brief for a notice', () => {
      const timeline = `xx${quiet(20)}x${quiet(20)}xx${quiet(31)}`;
      expect(play(kind, timeline)).toEqual(['1 firing', '3 resolved', '44 firing', '75 resolved']);
    });

    it('recovers promptly again in a later outage', () => {
      const timeline = `xx${quiet(30)}xx..`;
      expect(play(kind, timeline)).toEqual(['1 firing', '3 resolved', '33 firing', '35 resolved']);
    });
  },
);

it('announces each return of a node promptly', () => {
  expect(play('node-down', 'xx..xx..')).toEqual([
    '1 firing',
    '3 resolved',
    '5 firing',
    '7 resolved',
  ]);
});

describe('a dead worker', () => {
  async function start(settings: object = {}) {
    const seen: string[] = [];
    const postNotice = async (notice: object): Promise<undefined> => {
      for (const { kind, status } of (notice as { problems: Json[] }).problems)
        seen.push(`${String(kind)} ${String(status)}`);
    };
    const t = new JobCalls(await startNode({}, { postNotice }));
    const alerts = { maxDeadShare: null, maxWaitMs: MINUTE_MS };
    await t.ok('PUT', 'topics/orders', { ttlMs: 4 * MINUTE_MS, alerts, ...settings });
    const pass = async (minutes: number, act?: () => Promise<unknown>) => {
      for (let step = 0; step < 3 * minutes; step += 1) {
        await act?.();
        await t.advance(20_000);
        await t.get('problems');
      }
    };
    const work = async () => {
      const job = await t.receive('orders', { 'RRMQ-Worker': 'w1' });
      if (job !== undefined) await t.settle('ack', job.token);
    };
    /** Returns the notices since the previous call. */
    const take = () => seen.splice(0).toSorted();
    return Object.assign(t, { pass, work, take });
  }

  const FIRING = ['backlog-growing firing', 'no-worker firing'];
  const RESOLVED = ['backlog-growing resolved', 'no-worker resolved'];

  it.each([
    ['expire', async () => undefined],
    ['are purged', (t: JobCalls) => t.ok('POST', 'topics/orders/purge', {})],
  ])('is not resolved when its jobs %s, but promptly when it is back', async (_, remove) => {
    await using t = await start();
    for (let outage = 0; outage < 2; outage += 1) {
      for (let job = 0; job < 3; job += 1) {
        await t.publish();
        await t.pass(3);
        await remove(t);
        await t.pass(5);
      }
      expect(t.take()).toEqual(FIRING);
      await t.pass(2, t.work);
      expect(t.take()).toEqual(RESOLVED);
    }
  });

  it('is resolved only once by a worker that keeps leaving', async () => {
    await using t = await start({ alerts: { maxWaitMs: null } });
    for (let visit = 0; visit < 3; visit += 1) {
      await t.publish();
      await t.pass(3);
      await t.work();
      await t.pass(3);
    }
    expect(t.take()).toEqual(['no-worker firing', 'no-worker firing', 'no-worker resolved']);
  });

  it.each([
    ['30 minutes without a job', 31, async () => undefined],
    ['the deletion of its topic', 2, (t: JobCalls) => t.ok('DELETE', 'topics/orders')],
  ])('is resolved after %s', async (_, minutes, end) => {
    await using t = await start();
    await t.publish();
    await t.pass(4);
    expect(t.take()).toEqual(FIRING);
    await end(t);
    await t.pass(minutes);
    expect(t.take()).toEqual(RESOLVED);
  });
});
