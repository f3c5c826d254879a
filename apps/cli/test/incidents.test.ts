// Stages incidents on one node with 100,000 completed jobs, and answers each question with one command.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { MessageFields, Topic, TopicSettings } from '@rrmq/client';
import { until } from '@rrmq/test-support/until';
import { RealNodes } from './support/real-nodes.ts';
import type { RunOptions } from './support/shell.ts';

const JOBS = 100_000;
const HOUR_MS = 3_600_000;
const retention = { completedMs: HOUR_MS, maxMessages: 2 * JOBS };
const onTerminal = { isTerminal: true, env: { NO_COLOR: '1' } };

let real: RealNodes;

const run = (line: string | string[], around?: RunOptions) =>
  real.run(['--timeout', '60s', ...(typeof line === 'string' ? line.split(' ') : line)], around);
const json = async (line: string): Promise<unknown> =>
  JSON.parse((await run(`${line} -o json`)).out);
const stats = async ({ name }: Topic) => (await real.client.topics.get(name)).stats;

async function create(name: string, settings: TopicSettings = {}): Promise<Topic> {
  await real.client.topics.create(name, { leaseMs: HOUR_MS, ...settings });
  return real.client.topic(name);
}

async function rejectReady(topic: Topic, reason: string): Promise<void> {
  const jobs = await topic.receive({ max: 1000 });
  await Promise.all(jobs.map((job) => job.reject(reason)));
}

async function fail(topic: Topic, count: number, reason: string, fields: MessageFields = {}) {
  const [first] = await topic.publishMany(
    Array.from({ length: count }, (_, body) => ({ body, ...fields })),
  );
  await rejectReady(topic, reason);
  return first?.id ?? '';
}

beforeAll(async () => {
  real = await RealNodes.start(1);
  const archive = await create('archive', { retention });
  const wanted = { key: 'customer-9', dedupId: 'doc-17', attributes: { region: 'eu' } };
  await archive.publishMany(
    Array.from({ length: JOBS }, (_, n) =>
      n === JOBS / 2 ? { body: { file: 'lease.pdf' }, ...wanted } : { body: n },
    ),
  );
  for (let done = 0; done < JOBS;) {
    const jobs = await archive.receive({ max: 1000 });
    await Promise.all(jobs.map((job) => job.ack()));
    done += jobs.length;
  }
});

afterAll(() => real[Symbol.asyncDispose]());

describe('finding a job', () => {
  it('starts with all completed jobs retained', async () => {
    expect(await json('topic show archive')).toMatchObject({ stats: { completed: JOBS } });
  });

  it.each([
    '1-50001 --exact',
    'doc-17 --exact',
    'customer-9 -n 1',
    '--key customer-9',
    '-a region=eu -n 1',
    'LEASE.pdf --since 1h',
  ])('searches all topics for %s', async (query) => {
    expect(await json(`search --all-topics ${query}`)).toMatchObject([
      { topic: 'archive', id: '1-50001', state: 'completed', body: { file: 'lease.pdf' } },
    ]);
  });

  it.each(['--state dead', '--until 1h'])('narrows a search with %s', async (flags) => {
    expect(await json(`search --all-topics customer-9 ${flags}`)).toEqual([]);
  });

  it('finds, awaits and cancels flows by their identity', async () => {
    const topic = await create('bills');
    const messages = [{ name: 'total', topic: 'bills', body: 1 }];
    const stdin = [JSON.stringify({ name: 'Invoice', attributes: { a: '1' }, messages })];
    const publish = (id: string) => run(`flow publish -k ada -a b=2 --dedup-id ${id}`, { stdin });
    expect(await publish('i1')).toEqual(await publish('i1'));
    const identity = { name: 'Invoice', key: 'ada', dedupId: 'i1', attributes: { a: '1', b: '2' } };
    expect(await json('flow ls --key ada')).toMatchObject([identity]);
    expect(await json('search --all-topics i1 --exact')).toMatchObject([
      { kind: 'flow', ...identity },
    ]);
    await (await topic.receive())[0]?.ack({ result: 42 });
    expect((await run('flow wait dedup:i1')).out).toBe('42\n');
    await publish('i2');
    await run('flow cancel dedup:i2 --yes');
    expect(await run('flow wait dedup:i2')).toMatchObject({
      code: 1,
      err: expect.stringContaining('was cancelled'),
    });
    expect((await run('flow show dedup:i2', onTerminal)).out).toContain(
      '0 failed, 1 cancelled.\nName: Invoice\nKey: ada',
    );
  });

  it('follows a job through redrives', async () => {
    const [first, second] = [await create('first', { retention }), await create('second')];
    const id = await fail(first, 1, 'offline', { dedupId: 'o1' });
    expect((await run('dead redrive first dedup:o1')).out).toBe('1\n');
    await rejectReady(first, 'still offline');
    expect(await run(`wait first ${id}`)).toMatchObject({
      code: 1,
      err: expect.stringContaining('still offline'),
    });
    expect((await run(`dead redrive first ${id} --to second`)).out).toBe('1\n');
    expect((await run('show first dedup:o1')).out).toContain(
      `redrives\t2\ncurrent topic\tsecond\n`,
    );
    await create('imported');
    const stdin = [(await run('peek second --export -')).out];
    expect(await run('publish imported --messages', { stdin })).toMatchObject({ code: 0, err: '' });
    const handler = [
      process.execPath,
      '-p',
      "['ID', 'ORIGINAL_ID', 'REDRIVES'].map((name) => process.env['RRMQ_' + name]).join()",
    ];
    expect((await run(['work', second.name, '--until-empty', '--', ...handler])).out).toContain(
      `${id},${id},2\n`,
    );
  });

  it('shows the steps of a job and sends the signal that it waits for', async () => {
    const topic = await create('documents', { retention });
    await using worker = topic.consume(async (job) => {
      await job.step('split', () => ({ pages: 2 }));
      await job
        .step('scan', () => Promise.reject(new Error('no scanner')), { maxFailures: 1 })
        .catch(() => undefined);
      return job.waitForSignal('approved');
    });
    const { id } = await topic.publish(1, { dedupId: 'd1' });
    await until('the wait', async () => (await topic.message(id)).state === 'waiting');
    const { out } = await run('show documents dedup:d1', onTerminal);
    expect(out).toMatch(/^split +run +completed +\+0ms +\d.*━.*\n.*result: \{"pages":2\}$/m);
    expect(out).toMatch(/^scan +run +failed \(caught\).*\n.*no scanner$/m);
    expect(out).toMatch(/^approved +signal +pending.*\n.*waiting for signal "approved"$/m);
    expect(await json(`signal documents ${id} early`)).toMatchObject({ duplicate: false });
    expect(await json(`signal documents ${id} early`)).toMatchObject({ duplicate: true });
    await run('signal documents dedup:d1 approved -', { stdin: ['{"by":"legal"}\n'] });
    expect((await run('wait documents dedup:d1')).out).toBe('{"by":"legal"}\n');
    await worker.stop();
    expect(await run(`signal documents ${id} late`)).toMatchObject({
      code: 1,
      err: expect.stringContaining('[signal-too-late]'),
    });
  });
});

describe('finding the cause', () => {
  it('groups root causes and retries them without their consequences', async () => {
    const [ocr] = [await create('ocr'), await create('merge'), await create('notify')];
    for (const page of [3, 41]) {
      await real.client.flows.publish([
        { name: 'a', topic: 'ocr', body: page },
        { name: 'b', topic: 'merge', body: 0, after: ['a'] },
        { name: 'c', topic: 'notify', body: 0, after: ['b'] },
      ]);
      await rejectReady(ocr, `page ${page} is unreadable`);
    }
    const reason = 'page * is unreadable';
    expect(await json('dead causes')).toMatchObject([
      { topic: 'ocr', reason, count: 2, blocked: 4 },
    ]);
    expect(await json('dead redrive --all-topics --dry-run')).toMatchObject({
      moved: 2,
      blocked: 4,
    });
    expect((await run(['dead', 'redrive', 'ocr', '--cause', reason])).out).toBe('2\n');
  });
});

describe('explaining a backlog', () => {
  const rate = { limit: 1, periodMs: HOUR_MS };
  const nothing = async (): Promise<void> => undefined;
  const lease = (topic: Topic) => topic.receive();
  const complete = async (topic: Topic) => (await lease(topic))[0]?.ack();
  const nack = async (topic: Topic) => (await lease(topic))[0]?.nack({ delayMs: HOUR_MS });
  const fillSubscriber = async (topic: Topic) => {
    await real.client.topics.subscribe(
      await create('small', { limits: { maxMessages: 1 } }),
      topic,
    );
    await topic.publish(1);
  };

  // The third column has one letter per message, which is its key.
  it.each<[string, TopicSettings, string, (topic: Topic) => Promise<unknown>, string]>([
    ['none', {}, 'a', complete, 'has no backlog'],
    ['no-consumer', {}, 'ab', nothing, '$ rrmq work'],
    ['workers-busy', {}, 'ab', lease, 'All workers are busy'],
    ['paused', {}, 'a', (topic) => real.client.topics.pause(topic), '$ rrmq topic resume'],
    ['rate-limit', { rate }, 'ab', complete, '--rate 2/'],
    ['concurrency-limit', { concurrency: 1 }, 'ab', lease, '--concurrency 2'],
    ['blocked-key', {}, 'aaa', nack, '--delay 0s'],
    ['dominant-key', {}, 'aaa', lease, '--for-key a --key-concurrency 2'],
    ['key-rate-limit', { keys: { rate } }, 'aa', complete, '--key-rate 2/'],
    ['retry-backoff', {}, 'a', nack, '--state retrying'],
    ['full-subscriber', {}, 'a', fillSubscriber, '$ rrmq topic show small'],
  ])('reports the cause %s', async (...[cause, settings, keys, stage, text]) => {
    const topic = await create(cause, settings);
    await topic.publishMany(keys.split('').map((key) => ({ body: 1, key })));
    await stage(topic);
    expect(await json(`topic show ${cause}`)).toMatchObject({ diagnosis: { cause } });
    expect((await run(`topic show ${cause}`, onTerminal)).out).toContain(text);
  });

  it('says why one job has not started', async () => {
    const { id } = await (await create('later')).publish(1, { delayMs: HOUR_MS });
    expect((await run(`show later ${id}`, onTerminal)).out).toContain(
      `$ rrmq change later ${id} --delay 0s`,
    );
  });
});

describe('retrying what failed', () => {
  it.each([
    '--reason bounce',
    '--cause bounce',
    '--key k1',
    '-a tier=gold',
    '--search bounce --in reason',
  ])('selects the same jobs with %s in every command', async (filter) => {
    const topic = await create(filter.replaceAll(/\W/g, ''));
    await fail(topic, 1, 'other');
    const id = await fail(topic, 1, 'bounce', { key: 'k1', attributes: { tier: 'gold' } });
    for (const which of [`${topic.name} ${filter}`, `--all-topics ${filter}`]) {
      expect(await json(`dead ls ${which}`)).toMatchObject([{ id }]);
      expect(await json(`dead ls ${which} --export -`)).toMatchObject({ id, body: 0 });
      expect((await run(`dead redrive ${which} --dry-run`)).out).toBe('1\n');
      expect(await run(`dead purge ${which}`)).toMatchObject({
        code: 2,
        err: expect.stringContaining('Purge 1 dead letter'),
      });
    }
    expect((await run(`dead purge --all-topics ${filter} --yes`)).out).toBe('1\n');
    expect((await stats(topic)).dead).toBe(1);
  });

  it.each([
    'dead redrive',
    'dead purge --yes',
    'dead purge ocr --all-topics --yes',
    'dead purge --all-topics --older-than 1h --yes',
    'dead purge --all-topics --reason= --yes',
    'dead redrive --all-topics --to ocr',
    'dead redrive ocr 1-1 --since 1h',
    'dead redrive --all-topics --since 1h --until 2h',
    'search --all-topics',
    'signal ocr 1-1 approved {by:legal}',
  ])('refuses `%s`', async (line) => {
    expect(await run(line)).toMatchObject({ code: 2, out: '' });
  });

  it.each<object>([
    { reasons: 'x' },
    { since: new Date(Number.NaN) },
    { key: null },
    { ids: ['1-1'] },
  ])('deletes nothing if the SDK gets %j', async (options) => {
    await expect(real.client.jobs.delete({ state: 'dead', ...options })).rejects.toMatchObject({
      code: 'invalid-parameter',
    });
  });

  it('skips a paused topic, keeps to --max, and stops on Ctrl-C', async () => {
    const [closed, open] = [await create('closed'), await create('open')];
    await fail(closed, 2, 'quota');
    await fail(open, 500, 'quota');
    await real.client.topics.pause(closed, { both: true });
    expect(await run('dead redrive --all-topics --reason quota --max 3')).toMatchObject({
      code: 1,
      out: '3\n',
      err: expect.stringContaining('"closed" did not accept 2 dead letters. [paused]'),
    });
    const stop = new AbortController();
    const running = run('dead redrive open --reason quota --rate 5', { stop: stop.signal });
    await until('a step', async () => (await stats(open)).ready > 3);
    stop.abort();
    const { code, err } = await running;
    expect(code).toBe(130);
    expect(err).toContain(`stopped after it moved ${(await stats(open)).ready - 3} dead letter`);
  });
});

describe('retrying what failed on three nodes', () => {
  beforeAll(async () => {
    await real[Symbol.asyncDispose]();
    real = await RealNodes.start(3);
  });

  it('retries each recent failure once, through a leader change', async () => {
    const [mail, sms] = [await create('mail'), await create('sms')];
    const { death } = await mail.message(await fail(mail, 1, 'old'));
    const since = new Date(Date.parse(death?.at ?? '') + 1).toISOString();
    for (const topic of [mail, sms]) await fail(topic, 1000, 'outage');
    const leader = await until('a leader', async () => {
      const nodes = await real.client.status();
      const index = nodes.findIndex((node) => node.reachable && /leader/i.test(node.role));
      return index === -1 ? undefined : index;
    });
    const running = run(`dead redrive --all-topics --since ${since} --rate 1000`, onTerminal);
    await until('a step', async () => (await stats(mail)).ready > 0);
    await real.cluster.node(leader).kill();
    await rejectReady(mail, 'outage');
    const { code, out, err } = await running;
    expect(err).toMatch(/^Since \d{4}-.* ago\)$/m);
    expect(out).toMatch(/^mail +1000 +1000\nsms +1000 +1000\nMoved 2,000 dead letters/m);
    expect([code, (await stats(mail)).redriven, (await stats(sms)).redriven]).toEqual([
      0, 1000, 1000,
    ]);
  });
});
