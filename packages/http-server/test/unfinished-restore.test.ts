import { describe, expect, it, jest } from '@jest/globals';
import { BACKUP_MEDIA_TYPE, v1Endpoints } from '@rrmq/contract';
import type { ClusterProblem } from '@rrmq/contract/internal';
import { term } from '@rrmq/raft/internal';
import { JOB, JobCalls, SLEEP } from './support/job-calls.ts';
import { startNode } from './support/node-under-test.ts';
import { bearerOf } from './support/v1-topic-calls.ts';

const MINUTE_MS = 60_000;
const TOPICS = ['orders', 'mails', 'failed'];
const NIGHTLY = { topic: 'mails', cron: '0 3 1 6 *' };
const UNFINISHED = { kind: 'restore-unfinished', severity: 'warning' };

type Act = (t: JobCalls) => Promise<unknown>;

/** Lets a minute pass, and returns the problems. */
async function listProblems(t: JobCalls, head?: object, query = ''): Promise<ClusterProblem[]> {
  await t.advance(MINUTE_MS);
  return v1Endpoints.listProblems.replies[200].parse(await t.get(`problems${query}`, head))
    .problems;
}

/** Returns a new node that has restored the three topics, a schedule, and what `prepare` has added. */
async function restore(prepare?: Act, query = ''): Promise<JobCalls> {
  const t = await JobCalls.start();
  await t.ok('PUT', 'schedules/nightly', NIGHTLY);
  await prepare?.(t);
  const { group, port } = t.node;
  await group.machine.flush();
  group.backup = group.machine.openSnapshot().chunks();
  const backup = await (await fetch(`http://127.0.0.1:${port}/v1/backup`)).arrayBuffer();
  await t.replaceNode();
  t.node.group.appliesRestores = true;
  // The node has already checked its topics when the restore replaces them.
  expect(await listProblems(t)).toEqual([]);
  await t.ok('POST', `backup${query}`, Buffer.from(backup), { 'Content-Type': BACKUP_MEDIA_TYPE });
  return t;
}

async function changeTopics(t: JobCalls, verb: 'pause' | 'resume', topics = TOPICS): Promise<void> {
  for (const topic of topics) await t.ok('POST', `topics/${topic}/${verb}`, { receiving: true });
}

describe('a paused restore', () => {
  it('is one problem, however long its jobs wait, until its advice is followed', async () => {
    await using t = await restore((source) => source.publish());
    await t.ok('PATCH', 'topics/orders', { alerts: { maxWaitMs: MINUTE_MS } });
    await listProblems(t);
    // A long wait is reported only if a worker is there.
    await t.send('POST', 'topics/orders/receive', { waitMs: 0 }, { 'RRMQ-Worker': 'w1' });
    const problems = await listProblems(t);
    expect(problems).toMatchObject([
      {
        ...UNFINISHED,
        summary:
          'A restore is unfinished, and still pauses the deliveries and sleeping jobs of 3 topics, as well as 1 schedule.',
        advice: expect.stringMatching(/jobs and tokens.*signals.*backup resume.*explicit pause/),
        command: 'rrmq backup resume',
      },
    ]);
    // A notice cuts off longer advice.
    expect(problems[0]?.advice.length).toBeLessThanOrEqual(300);
    await t.ok('POST', 'backup/resume');
    await t.settle('ack', (await t.receive())?.token ?? '');
    expect(await listProblems(t)).toEqual([]);
  });

  it('stays a problem while only a schedule is paused, even if it is declared again', async () => {
    await using t = await restore();
    await changeTopics(t, 'resume');
    await t.ok('PUT', 'schedules/nightly', NIGHTLY);
    await t.ok('PUT', 'schedules/nightly', { ...NIGHTLY, topic: 'orders' }, { 'If-Match': '*' });
    expect(await listProblems(t)).toMatchObject([
      { summary: 'A restore is unfinished, and still pauses 1 schedule.' },
    ]);
    await t.ok('POST', 'schedules/nightly/resume');
    expect(await listProblems(t)).toEqual([]);
  });

  it('stays a problem while only a sleeping job is held', async () => {
    await using t = await restore(async (source) => {
      await source.publish();
      await source.record((await source.receive())?.token ?? '', [SLEEP], { suspend: true });
    });
    await t.ok('POST', 'schedules/nightly/resume');
    await changeTopics(t, 'resume', ['mails', 'failed']);
    expect(await listProblems(t)).toMatchObject([
      { summary: expect.stringMatching(/sleeping jobs of 1 topic\.$/) },
    ]);
    expect(await t.state(JOB)).toBe('waiting');
    await changeTopics(t, 'pause', ['orders']);
    await t.advance(1000);
    expect(await t.state(JOB)).toBe('waiting');
    expect(await t.get('topics/orders')).toMatchObject({ paused: { holdsTimers: true } });
    await changeTopics(t, 'resume', ['orders']);
    await t.advance(1000);
    expect(await t.state(JOB)).toBe('ready');
  });

  it('ends with explicit pauses, which a later resume of the restore keeps', async () => {
    await using t = await restore();
    await t.ok('POST', 'schedules/nightly/pause');
    await changeTopics(t, 'pause', ['mails', 'failed']);
    await t.ok('POST', 'topics/orders/resume', { publishing: true });
    await t.ok('PATCH', 'topics/orders', { alerts: { maxUnattendedMs: null } });
    expect(await listProblems(t)).toMatchObject([UNFINISHED]);
    await changeTopics(t, 'pause', ['orders']);
    expect(await listProblems(t)).toEqual([]);
    expect(await t.ok('POST', 'backup/resume')).toEqual({ topics: 0, schedules: 0, skipped: [] });
    expect(await t.get('schedules/nightly')).toMatchObject({ paused: true });
    expect(await t.get('topics/orders')).toMatchObject({ paused: { receiving: true } });
  });

  it('ends when its topics and schedules are deleted, even if their names are reused', async () => {
    await using t = await restore();
    expect(await listProblems(t)).toMatchObject([UNFINISHED]);
    await t.ok('DELETE', 'schedules/nightly');
    for (const topic of TOPICS) await t.ok('DELETE', `topics/${topic}`);
    await t.ok('PUT', 'topics/orders', {});
    expect(await listProblems(t)).toEqual([]);
  });

  it.each(['restart', 'failover'])('is still a problem after a %s', async (event) => {
    await using t = await restore();
    await changeTopics(t, 'resume', ['orders']);
    const [before] = await listProblems(t);
    await using successor = new JobCalls(await startNode());
    const { group } = successor.node;
    group.appliesRestores = true;
    if (event === 'failover') group.applyLogOf(t.node.group);
    else await group.install(t.node.group).then((activate) => activate());
    group.overrides = { term: term(4) };
    group.nowMs = t.node.group.nowMs;
    expect(before?.summary).toMatch(/2 topics, as well as 1 schedule/);
    expect(await listProblems(successor)).toMatchObject([{ summary: before?.summary }]);
  });

  it('explains the pause to a limited token, without names or counts', async () => {
    await using t = await restore();
    expect(await listProblems(t, await bearerOf(t.node, 'receive:mails'))).toEqual([
      {
        ...UNFINISHED,
        id: expect.any(String),
        since: expect.any(String),
        summary: 'A restore is unfinished, so the topics and schedules that it paused do not run.',
        advice: expect.not.stringMatching(/orders|failed|nightly|\d/),
        adviceItems: [{ code: 'fix', text: expect.not.stringMatching(/orders|failed|nightly|\d/) }],
        title: expect.not.stringMatching(/orders|failed|nightly|\d/),
        command: 'rrmq backup resume',
      },
    ]);
  });

  it('is listed only for the topics that it concerns, and for their tokens', async () => {
    await using t = await restore();
    // The topic "mails" still has a paused schedule.
    await changeTopics(t, 'resume', ['mails', 'failed']);
    const expected = { orders: [UNFINISHED], mails: [UNFINISHED], failed: [] };
    for (const [topic, problems] of Object.entries(expected)) {
      const token = await bearerOf(t.node, `publish:${topic}`);
      expect(await listProblems(t, token)).toMatchObject(problems);
      expect(await listProblems(t, {}, `?topic=${topic}`)).toMatchObject(problems);
    }
  });

  it('is the cause in the diagnosis of a topic and of its job', async () => {
    await using t = await restore((source) => source.publish());
    for (const path of ['topics/orders', JOB]) {
      expect(await t.get(`${path}/diagnosis`)).toMatchObject({
        cause: 'paused',
        command: 'rrmq backup resume',
      });
    }
  });

  it('reads no idle topic again', async () => {
    await using t = await restore();
    await listProblems(t);
    const { group } = t.node;
    group.nowMs += MINUTE_MS;
    await t.get('history');
    const topic = jest.spyOn(group.machine, 'topic');
    const reads = jest.spyOn(group.machine, 'topicsPausedByRestore');
    expect(await t.get('problems')).toMatchObject({ problems: [UNFINISHED] });
    expect(reads).toHaveBeenCalled();
    expect(topic).not.toHaveBeenCalled();
  });
});

describe('a restore without a pause', () => {
  it('is no problem, even if the backup contains explicit pauses', async () => {
    await using t = await restore(async (source) => {
      await source.ok('POST', 'schedules/nightly/pause');
      await changeTopics(source, 'pause');
    }, '?paused=false');
    expect(await listProblems(t)).toEqual([]);
  });
});

describe('a restore that has not loaded its backup', () => {
  it('is a problem after a grace period, until it is discarded', async () => {
    await using t = new JobCalls(await startNode());
    const { group } = t.node;
    group.appliesRestores = true;
    await group.run({ kind: 'restore-begin', backupId: 'b', text: '' });
    expect(await listProblems(t)).toEqual([]);
    expect(await listProblems(t)).toMatchObject([
      { ...UNFINISHED, advice: expect.stringContaining('rrmq backup restore FILE" again') },
    ]);
    await group.run({ kind: 'restore-chunk', number: 0, chunk: new Uint8Array(0) });
    expect(await listProblems(t)).toEqual([]);
  });
});
