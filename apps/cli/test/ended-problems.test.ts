import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { until } from '@rrmq/test-support/until';
import { FakeNode } from './support/fake-node.ts';
import { RealNodes } from './support/real-nodes.ts';
import { rrmq } from './support/shell.ts';

const PROGRAM = fileURLToPath(new URL('../bin/rrmq.js', import.meta.url));
const TERMINAL = { isTerminal: true, env: { NO_COLOR: '1' } };
const COMPLETE = "The leader's record is complete since ";

describe('an outage that has ended', () => {
  const TOPICS = ['orders', "Ann's moved jobs"];
  const OUTAGE = Array.from({ length: 20 }, (_, n) => `outage ${n}`);
  /** Enough successes to replace all the recent jobs that the rules count. */
  const SUCCESSES = Array.from({ length: 300 }, () => 'fine');
  let real: RealNodes;

  /** The outage has two errors, of which one contains an ID and needs quotes in a shell. */
  function toError(body: unknown): string {
    if (body === 'unrelated') return 'The card is invalid';
    return /[05]$/.test(String(body)) ? `The $HOME of ${String(body)} isn't there` : 'It is down';
  }

  async function runJobs(name: string, bodies: readonly string[], verb: 'ack' | 'reject') {
    const topic = real.client.topic(name);
    await topic.publishMany(bodies.map((body) => ({ body })));
    for (let left = bodies.length; left > 0;) {
      const jobs = await topic.receive({ max: 100 });
      await Promise.all(
        jobs.map((job) => (verb === 'ack' ? job.ack() : job.reject(toError(job.body)))),
      );
      left -= jobs.length;
    }
  }

  async function playOutage(topic: string): Promise<void> {
    const list = () => real.client.problems({ topic, ended: 10 });
    await runJobs(topic, [...OUTAGE, 'unrelated'], 'reject');
    await until('the alarm', async () => (await list()).total > 0);
    await runJobs(topic, SUCCESSES, 'ack');
    await until('the recovery', async () => {
      const { total, ended } = await list();
      return total === 0 && ended?.total !== 0;
    });
    await runJobs(topic, ['later'], 'reject');
  }

  /** Runs a command line in a shell, as a user who has copied it would. */
  function runInShell(line: string) {
    const env = { NODE: process.execPath, PROGRAM, RRMQ_URL: real.url };
    const script = `rrmq() { "$NODE" "$PROGRAM" "$@"; }; ${line}`;
    return promisify(execFile)('/bin/sh', ['-c', script], { env });
  }

  beforeAll(async () => {
    real = await RealNodes.start();
    const { topics } = real.client;
    await Promise.all([topics.create('orders'), topics.create('parked')]);
    await topics.create("Ann's moved jobs", { deadLetterTo: { topic: 'parked' } });
    for (const topic of TOPICS) await runJobs(topic, ['earlier'], 'reject');
    // Deaths that are only seconds apart are one outage, unless a restart has cleared the counts.
    real.cluster.node(0).signal('SIGTERM');
    await real.cluster.node(0).exited;
    await real.cluster.startAll();
    await Promise.all(TOPICS.map(playOutage));
  }, 120_000);

  afterAll(() => real[Symbol.asyncDispose]());

  it('is not listed by default, and fails no check', async () => {
    expect(await real.run(['problems', 'orders'])).toEqual({ code: 0, out: '', err: '' });
    expect(await real.run(['problems', 'orders', '--ended', '--check'])).toMatchObject({ code: 0 });
  });

  it.each(TOPICS)('in %s has a command that redrives exactly its jobs', async (topic) => {
    const args = ['problems', topic, '--ended'];
    const screen = (await real.run(args, TERMINAL)).out;
    expect(screen).toMatch(/^ended \S+ ago: jobs-\w+ for .*It is down/s);
    expect(screen).toContain(COMPLETE);
    // The job from before the restart could have been part of this outage.
    expect(screen.replaceAll('\n', ' ')).toMatch(/before this leader took over.*not included/);
    const [, command = ''] = /^ {2}\$ (rrmq dead redrive .*)$/m.exec(screen) ?? [];

    const piped = await real.run(args);
    const json = await real.run([...args, '-o', 'json']);
    const [problem] = JSON.parse(json.out) as { endedAt: string }[];
    expect(problem).toMatchObject({ topic, action: 'redrive', command });
    expect(piped.out.split('\n')[0]?.split('\t').slice(6)).toEqual([problem?.endedAt, command]);
    for (const { err } of [piped, json]) expect(err).toContain(COMPLETE);

    await runInShell(command);
    expect((await real.bodies(topic)).map(String).toSorted()).toEqual(OUTAGE.toSorted());
  });
});

describe('rrmq problems --ended', () => {
  const since = '2026-01-01T10:00:00.000Z';
  const endedAt = '2026-01-01T11:00:00.000Z';
  const base = {
    id: 'a',
    severity: 'warning',
    summary: 'It failed.',
    title: 'It failed.',
    adviceItems: [],
    since,
    topic: 't',
  };
  const paused = {
    ...base,
    kind: 'topic-paused',
    advice: 'Resume it.',
    command: 'rrmq topic resume t',
  };
  let node: FakeNode;

  beforeEach(async () => {
    node = await FakeNode.start();
  });

  afterEach(() => node.close());

  function serve(past: readonly object[], current: readonly object[] = []): void {
    const problems = past.map((problem) => ({ ...problem, endedAt }));
    const ended = { problems, total: problems.length, completeSince: since };
    node.v1 = () => ({ status: 200, body: { problems: current, total: current.length, ended } });
  }

  const run = (flags: string[], around = {}) =>
    rrmq(['problems', '--ended', ...flags], { url: node.url, ...around });

  it('omits advice that applied only while the problem lasted', async () => {
    serve([paused]);
    const screen = (await run([], TERMINAL)).out;
    expect(screen).toContain('topic-paused for 1h');
    expect(screen).not.toMatch(/resume/i);
  });

  it('checks the current problems without listing them', async () => {
    serve([], [paused]);
    expect(await run(['--check'])).toMatchObject({ code: 1, out: '' });
    expect((await run([], TERMINAL)).out).toContain(`No ended problems.\n\n${COMPLETE}`);
  });
});
