import { describe, expect, it } from '@jest/globals';
import { logIndex, logTime } from '@rrmq/raft';
import { JOB, JobCalls } from './support/job-calls.ts';

const [HOUR_MS, ERROR_MS] = [3_600_000, 30 * 86_400_000];

describe.each(['a jump', 'a restart'])('after the correction of %s to a wrong time', (cause) => {
  /** Publishes one job an hour before the error, and one after the correction. */
  async function start() {
    const t = await JobCalls.start();
    const { group } = t.node;
    const { machine } = group;
    const next = () => logIndex(machine.appliedIndex + 1);
    await t.publish();
    const before = Date.parse(String((await t.get(JOB))['publishedAt']));
    group.nowMs += HOUR_MS + ERROR_MS;
    if (cause === 'a restart') machine.termStart(logTime(group.nowMs), ERROR_MS, next());
    else machine.clocksSet(logTime(group.nowMs), { steppedMs: ERROR_MS, aheadMs: 0 }, next());
    machine.clocksSet(logTime(group.nowMs), { steppedMs: 0, aheadMs: ERROR_MS }, next());
    await t.publish();
    const after = (hours: number): string => new Date(before + hours * HOUR_MS).toISOString();
    return Object.assign(t, { after });
  }

  it('jobs show their real times, and are found by them', async () => {
    await using t = await start();
    const both = [{ publishedAt: t.after(0) }, { publishedAt: t.after(1) }];
    const since = async (hours: number) =>
      (await t.get(`topics/orders/messages?since=${t.after(hours)}`))['messages'];
    expect(await since(-1)).toMatchObject(both);
    expect(await since(0.5)).toMatchObject(both.slice(1));
  });

  it('a purge selects jobs by their real age', async () => {
    await using t = await start();
    const purge = async (hours: number) =>
      (await t.ok('POST', 'topics/orders/purge', { olderThanMs: hours * HOUR_MS }))['purged'];
    expect([await purge(2), await purge(0.5)]).toEqual([0, 1]);
    await t.advance(HOUR_MS);
    expect(await purge(0.5)).toBe(1);
  });
});
