import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { RealNodes } from './support/real-nodes.ts';
import { runUntilRefused } from './support/refusals.ts';

let real: RealNodes;
let folder: string;

beforeAll(async () => {
  [real, folder] = await Promise.all([RealNodes.start(), mkdtemp(join(tmpdir(), 'rrmq-cli-'))]);
});

afterAll(async () => {
  await real[Symbol.asyncDispose]();
  await rm(folder, { recursive: true });
});

const message = { body: 'tick' };

describe('rrmq backup restore', () => {
  it('holds back deliveries and schedules until rrmq backup resume', async () => {
    const { topics, schedules } = real.client;
    const file = join(folder, 'a.backup');
    // More schedules than one log entry resumes.
    const names = Array.from({ length: 102 }, (_, n) => `s${n}`);
    const daily = { topic: 't', everyMs: 86_400_000, message };
    await Promise.all([topics.create('t'), topics.create('off')]);
    await Promise.all(names.map((name) => schedules.put(name, daily)));
    await Promise.all([
      topics.pause('off', { both: true }),
      schedules.pause('s0'),
      real.client.topic('t').publish('a'),
    ]);
    await real.run(['backup', 'save', file]);
    await Promise.all([
      topics.delete('t'),
      topics.delete('off'),
      ...names.map((name) => schedules.delete(name)),
    ]);

    expect(await real.run(['backup', 'restore', file])).toEqual({
      code: 0,
      out: '2\t1\n',
      err: expect.stringMatching(
        /Paused 101 schedules and receiving from 1 topic.*rrmq backup resume/,
      ),
    });
    await schedules.put('s1', { topic: 't', at: new Date(1000), catchUp: false, message });
    expect(await schedules.get('s1')).toMatchObject({ paused: true, pausedByRestore: true });
    expect((await topics.get('t')).paused).toEqual({
      publishing: false,
      receiving: true,
      byRestore: true,
    });
    const popped = await fetch(`${real.url}/message/t`);
    expect(popped.status).toBe(404);
    expect(popped.headers.get('RRMQ-Error')).toMatch(/by a restore.*POST \/v1\/backup\/resume/);
    const receive = async (topic: string) =>
      (
        await runUntilRefused(() =>
          real.run(['receive', topic, '--wait', '1ms', '--timeout', '1s']),
        )
      ).err;
    expect(await receive('t')).toMatch(
      /^error: Receiving from topic "t" is paused by a restore\..*\nnext: Review .*`rrmq backup resume`/,
    );
    expect(await receive('off')).toContain('`rrmq topic resume off`');

    expect(await real.run(['backup', 'resume'])).toEqual({
      code: 0,
      out: '1\t101\n',
      err: expect.stringContaining('one-time schedule "s1" has passed'),
    });
    expect(await real.client.topic('t').receive({ max: 9 })).toMatchObject([{ body: 'a' }]);
    expect((await topics.get('off')).paused).toEqual({ publishing: true, receiving: true });
    expect((await schedules.get('s0')).paused).toBe(true);
    expect(await real.client.backup.resume()).toEqual({ topics: 0, schedules: 0, skipped: [] });
  });
});
