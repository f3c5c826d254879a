import { describe, expect, it } from '@jest/globals';
import { BACKUP_MEDIA_TYPE } from '@rrmq/contract';
import { INITIAL_BUDGET } from '@rrmq/queue/testing';
import { JobCalls } from './support/job-calls.ts';

const HOUR_MS = 3_600_000;
const HOURLY = { topic: 'orders', everyMs: HOUR_MS };

type Act = (t: JobCalls) => Promise<unknown>;

/** Returns a new node that has restored a backup, `outageMs` after it was saved. */
async function restore(outageMs: number, fill: Act, prepare?: Act): Promise<JobCalls> {
  const t = await JobCalls.start();
  await fill(t);
  const { group, port } = t.node;
  await group.machine.flush();
  group.backup = group.machine.openSnapshot().chunks();
  const backup = await (await fetch(`http://127.0.0.1:${port}/v1/backup`)).arrayBuffer();
  await t.replaceNode();
  t.node.group.appliesRestores = true;
  await t.advance(outageMs);
  await prepare?.(t);
  await t.ok('POST', 'backup', Buffer.from(backup), { 'Content-Type': BACKUP_MEDIA_TYPE });
  return t;
}

const putting =
  (body: object): Act =>
  (t) =>
    t.ok('PUT', 'schedules/s', body);

const puttingOneOff =
  (catchUp: boolean): Act =>
  (t) =>
    putting({ topic: 'orders', at: new Date(t.node.group.nowMs + HOUR_MS), catchUp })(t);

const countReady = ({ node }: JobCalls) => node.group.machine.stats('orders')?.ready;

const findSchedule = ({ node }: JobCalls) => node.group.machine.schedules.find('s');

describe.each(['backup/resume', 'schedules/s/resume'])('a restored schedule, with %s', (path) => {
  it('makes up one run into the paused topic, and does not repeat it after a purge', async () => {
    await using t = await restore(3.5 * HOUR_MS, putting(HOURLY));
    expect(countReady(t)).toBe(1);
    expect(await t.get('schedules/s')).toMatchObject({ pausedByRestore: true });
    expect(await t.send('POST', 'topics/orders/receive', {})).toMatchObject({ code: 'paused' });
    await t.ok('POST', 'topics/orders/purge', {});
    await t.ok('POST', path);
    expect(countReady(t)).toBe(0);
    const nextAt = t.node.group.nowMs + HOUR_MS / 2;
    expect(findSchedule(t)).toMatchObject({ paused: false, nextAt });
  });

  it('makes up one run for the review, even if it is declared again', async () => {
    await using t = await restore(0, putting(HOURLY));
    await t.advance(3.5 * HOUR_MS);
    await putting(HOURLY)(t);
    expect(countReady(t)).toBe(0);
    await t.ok('POST', path);
    expect(countReady(t)).toBe(1);
    expect(findSchedule(t)?.nextAt).toBe(t.node.group.nowMs + HOUR_MS / 2);
  });

  it('counts one missed run without catchUp', async () => {
    await using t = await restore(3.5 * HOUR_MS, putting({ ...HOURLY, catchUp: false }));
    await t.advance(2 * HOUR_MS);
    await t.ok('POST', path);
    expect(findSchedule(t)).toMatchObject({ paused: false, counts: { published: 0, missed: 1 } });
  });

  it('skips its runs if it was paused in the backup', async () => {
    await using t = await restore(3.5 * HOUR_MS, async (source) => {
      await putting(HOURLY)(source);
      await source.ok('POST', 'schedules/s/pause');
    });
    await t.ok('POST', path);
    expect(findSchedule(t)?.counts).toEqual({ published: 0, missed: 0, refused: 0 });
  });
});

describe('a restore', () => {
  it.each([
    { outageHours: 2, catchUp: true, ready: 1, skipped: [] },
    { outageHours: 0, catchUp: true, ready: 1, skipped: [] },
    { outageHours: 2, catchUp: false, ready: 0, skipped: ['s'] },
  ])('handles a one-off schedule: %j', async ({ outageHours, catchUp, ready, skipped }) => {
    await using t = await restore(outageHours * HOUR_MS, puttingOneOff(catchUp));
    await t.advance(2 * HOUR_MS);
    expect(await t.ok('POST', 'backup/resume')).toMatchObject({ schedules: 1, skipped });
    expect([countReady(t), findSchedule(t)?.nextAt]).toEqual([ready, undefined]);
  });

  it.each([
    { isRunManually: false, skipped: ['s'] },
    { isRunManually: true, skipped: [] },
  ])('names a one-off schedule whose run was refused: %j', async ({ isRunManually, skipped }) => {
    await using t = await restore(2 * HOUR_MS, async (source) => {
      await puttingOneOff(true)(source);
      await source.ok('POST', 'topics/orders/pause', { publishing: true });
    });
    expect(findSchedule(t)?.counts).toMatchObject({ published: 0, refused: 1 });
    await t.ok('POST', 'topics/orders/resume', { publishing: true });
    if (isRunManually) await t.ok('POST', 'schedules/s/run');
    expect(await t.ok('POST', 'backup/resume')).toMatchObject({ skipped });
  });

  it('makes up more runs than fit in one entry', async () => {
    const message = { body: 'x'.repeat(1000) };
    const limits = { ...INITIAL_BUDGET, bytes: 65_536 };
    await using t = await restore(
      1.5 * HOUR_MS,
      (source) =>
        Promise.all(
          Array.from({ length: 210 }, (_, n) =>
            source.ok('PUT', `schedules/s${n}`, { ...HOURLY, message }),
          ),
        ),
      ({ node }) => node.group.run({ kind: 'set-budget', limits }),
    );
    expect(countReady(t)).toBe(210);
    const entries = t.node.group.batches.flat().filter(({ kind }) => kind === 'advance-schedules');
    expect(entries.length).toBeGreaterThan(2);
  });

  it('is resumed on a full disk, and keeps the overdue run for later', async () => {
    await using t = await restore(0, putting(HOURLY));
    const { nextAt } = findSchedule(t) ?? {};
    await t.advance(2 * HOUR_MS);
    t.node.group.behaviour = 'disk-full';
    expect(await t.send('POST', 'backup/resume')).toMatchObject({ schedules: 1 });
    expect(findSchedule(t)).toMatchObject({ paused: false, nextAt, counts: { published: 0 } });
  });
});
