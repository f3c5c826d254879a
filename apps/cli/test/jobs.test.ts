import { afterAll, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import type { Topic } from '@rrmq/client';
import { until } from '@rrmq/test-support/until';
import { RealNodes } from './support/real-nodes.ts';
import type { RunOptions } from './support/shell.ts';

const BIG = '{"id":12345678901234567890}';
const env = { NO_COLOR: '1', PATH: process.env['PATH'] ?? '' };
const onTerminal = { isTerminal: true };

let real: RealNodes;
let topic: Topic;
let count = 0;

beforeAll(async () => {
  real = await RealNodes.start();
});

beforeEach(async () => {
  topic = real.client.topic(`t${++count}`);
  await real.client.topics.create(topic.name, { retention: { completedMs: 3_600_000 } });
});

afterAll(() => real[Symbol.asyncDispose]());

/** Runs a command line whose words have no spaces. `T` stands for the test's topic. */
function run(line: string, around: RunOptions = {}) {
  const words = line.split(' ').map((word) => (word === 'T' ? topic.name : word));
  return real.run(words, { env, ...around });
}

const work = (script: string, ...flags: string[]) =>
  real.run(['work', topic.name, '--until-empty', ...flags, '--', 'sh', '-c', script], { env });

const info = () => real.client.topics.get(topic.name);

async function lease(body: unknown = 'job') {
  await topic.publish(body);
  return until('a delivery', async () => (await topic.receive())[0]);
}

async function complete(body: unknown, result?: unknown): Promise<string> {
  const delivery = await lease(body);
  await delivery.ack({ result });
  return delivery.id;
}

describe('topic settings', () => {
  it('set and show retention, jitter and unlimited failures', async () => {
    const flags = '--retention 400d --retention-bytes 1MiB --jitter .25 --max-failures unlimited';
    await run(`topic create jobs ${flags}`);
    expect((await run('topic set jobs --retention none --retention-messages 5')).out).toBe(
      'retention\t400d → none\nretention messages\tnone → 5\n',
    );
    expect((await real.client.topics.get('jobs')).settings).toMatchObject({
      maxFailures: null,
      backoff: { jitter: 0.25 },
      retention: { completedMs: null, maxMessages: 5, maxBytes: 1_048_576 },
    });
    expect((await run('topic show jobs')).out).toMatch(
      /completed\t0 .*max failures\tunlimited\n.*jitter\t0.25\nretention messages\t5\nretention bytes\t1.0 MiB\n/s,
    );
  });

  it('ask before turning retention off deletes completed messages', async () => {
    await complete('a');
    expect(await run('topic set T --retention none')).toMatchObject({
      code: 2,
      err: expect.stringContaining('deletes 1 completed job'),
    });
    expect((await info()).stats.completed).toBe(1);
    await run('topic set T --retention none --yes');
    expect((await run('topic show T')).out).not.toMatch(/retention|completed|jitter/);
  });
});

describe('rrmq publish', () => {
  it('overrides the retry settings, which survive an export', async () => {
    const { out } = await run('publish T a --max-failures unlimited --backoff 5s --print-ids');
    const stdin = [(await run('peek T --export -')).out];
    const copy = await run('publish T --messages --jitter 0.5 --print-ids', { stdin });
    expect((await run(`show T ${out.trim()}`)).out).toContain(
      'max failures\tunlimited\nbackoff\t5s\n',
    );
    expect(await topic.message(copy.out.trim())).toMatchObject({
      maxFailures: null,
      backoff: { initialMs: 5000, jitter: 0.5 },
    });
  });

  it('prints the exact result with --wait', async () => {
    const waiting = run('publish T job --wait');
    const [delivery] = await topic.receive();
    await run(`ack T --result ${BIG} -- ${delivery?.token}`);
    expect(await waiting).toEqual({ code: 0, out: `${BIG}\n`, err: '' });
  });

  it('fails with the reason if the job fails', async () => {
    const waiting = run('publish T job --wait');
    await (await topic.receive())[0]?.reject('Card \u001b[31mexpired\n  at charge()');
    const { code, err } = await waiting;
    expect(code).toBe(1);
    expect(err).toMatch(/failed: Card \\u001b\[31mexpired\nnext: Run `rrmq show t\d+ \d+-1`/);
  });

  it('says how to resume after --wait-timeout', async () => {
    const { code, err } = await run('publish T job --wait-timeout 1ms');
    expect([code, (await info()).stats.ready]).toEqual([5, 1]);
    expect(err).toMatch(/Run `rrmq wait t\d+ \d+-1` to keep waiting/);
  });

  it('publishes nothing with --wait if the topic keeps no results', async () => {
    await real.client.topics.update(topic.name, { retention: null });
    const { code, err } = await run('publish T job --wait');
    expect([code, (await info()).stats.published]).toEqual([1, 0]);
    expect(err).toContain('--retention 1d');
  });
});

describe('completed messages', () => {
  it('are listed newest first, exported oldest first, and purged', async () => {
    await complete('first', 'x'.repeat(200));
    await complete('second', '\u001b[2J');
    expect((await run('peek T --state completed --export -')).out).toMatch(/"first".*\n.*"second"/);
    const { out } = await run('peek T --state completed', onTerminal);
    expect(out).toMatch(/^id +completed +took .*second\n {2}│ result: \\u001b\[2J\n.*x…\n$/s);
    expect((await run('top --interval 1ms')).out).toMatch(/delayed +completed +dead/);
    expect((await run('topic purge T --yes')).out).toBe('0\n');
    expect((await run('topic purge T --state completed --yes')).out).toBe('2\n');
  });

  it('are found by search, along with the messages in other states', async () => {
    await complete('order 1');
    const id = await complete('order 4711', 'shipped');
    await (await lease('refund 4711')).reject('No such card\n  at refund()');
    const rows = (await run('search T 4711')).out.split('\n').map((row) => row.split('\t'));
    expect(rows).toEqual([
      [expect.any(String), 'dead', expect.any(String), 'refund 4711', 'No such card'],
      [id, 'completed', (await topic.message(id)).completedAt, 'order 4711', 'shipped'],
      [''],
    ]);
    expect((await run('search T 4711 -n 1', onTerminal)).out).toContain('Pass a larger -n');
  });

  it('are replayed, unlike other messages', async () => {
    const { out } = await run(`replay T ${await complete('again')}`);
    expect(await topic.message(out.trim())).toMatchObject({ state: 'ready', body: 'again' });
    expect(await run(`replay T ${out.trim()}`)).toMatchObject({
      code: 1,
      err: expect.stringContaining('[not-completed]'),
    });
  });
});

describe('settling', () => {
  it('reports progress, which show prints', async () => {
    const { id, token } = await lease();
    await run(`progress T ${BIG}`, { env: { RRMQ_LEASE_TOKEN: token } });
    expect((await run(`show T ${id} -o jsonl`)).out).toContain(`"progress":${BIG}`);
    expect((await run(`progress T {half:1} -- ${token}`)).err).toContain('so it is stored as text');
    expect((await topic.message(id)).progress).toBe('{half:1}');
  });

  it('releases with a delay and no failure', async () => {
    const { id, token } = await lease();
    await run(`release T --delay 1h -- ${token}`);
    expect(await topic.message(id)).toMatchObject({ state: 'delayed', failures: 0 });
  });

  it('publishes follow-ups with the ack, or does neither', async () => {
    const { id, token } = await lease();
    const ack = (...topics: string[]) =>
      run(`ack T --publish - -- ${token}`, {
        stdin: topics.map((name) => `{"topic":"${name}","body":${BIG}}\n`),
      });
    expect(await ack(topic.name, 'typo')).toMatchObject({
      code: 1,
      err: expect.stringContaining('the lease is still held'),
    });
    expect((await info()).stats).toMatchObject({ leased: 1, ready: 0 });
    expect(await ack(topic.name)).toMatchObject({ code: 0 });
    expect([(await topic.message(id)).state, (await run('peek T')).out]).toEqual([
      'completed',
      `${BIG}\n`,
    ]);
  });
});

describe('rrmq work --result', () => {
  it.each([
    ['printf %8388607s x', 'The result exceeds 8388608 bytes.'],
    ['printf "\\377"', 'The result is not UTF-8 text.'],
  ])('tells a waiting caller why the output of %s was not stored', async (script, reason) => {
    const { id } = await topic.publish('job');
    const ran = await work(script, '--result');
    expect([ran.code, ran.out, ran.err]).toEqual([0, '', expect.stringContaining(reason)]);
    const { code, out, err } = await run(`wait T ${id}`);
    expect([code, out]).toEqual([1, '']);
    expect(err).toContain(`completed, but its result was not stored. ${reason}`);
  });

  it.each([
    [`echo '${BIG}'`, `,"result":${BIG}`],
    ['echo 42', ',"result":42'],
    ['printf "a\\nb"', ',"result":"a\\nb"'],
    ['true', ''],
  ])('stores the output of %s', async (script, member) => {
    const { id } = await topic.publish('job');
    const ran = await work(script, '--result');
    expect([ran.code, ran.out, ran.err]).toEqual([0, '', '']);
    expect((await run(`wait T ${id} -o jsonl`)).out).toBe(
      `{"topic":"${topic.name}","id":"${id}"${member}}\n`,
    );
  });

  it('names the worker in show and workers', async () => {
    const { id } = await topic.publish('job');
    expect((await work('echo $RRMQ_WORKER', '--name', 'Zoë')).out).toBe('Zoë\n');
    expect((await run(`show T ${id}`)).out).toMatch(/\nrun time\t.+\nworker\tZoë\n/);
    expect((await run('workers --topic T')).out).toMatch(/^Zoë\tt\d+\t0\t1\t0\t/);
  });
});

describe('text that resembles JSON', () => {
  const WARNING = 'is not valid JSON, so it is';

  it.each([
    ['// From legal\n{"ok":true}', false],
    ['# From legal\r\n\r\n[1, 2]', false],
    ['/* From\nlegal */ {"ok":true,}', false],
    ['<!-- From legal -->\nfalse', false],
    ['```json\n{"ok":true}\n```', false],
    ['Here it is:\n~~~\n// From legal\n["a"]\n~~~\nThanks', false],
    ["'{ok:true}'", true],
    ['# Notes\n[A link](notes.md)', false],
    ['```sh\nls\n```', false],
    ['#42', false],
    ['Use {name} here', false],
  ])('%j stays text in a body and a signal (warning: %s)', async (text, warns) => {
    const published = await run('publish T --dedup-id a', { stdin: [text] });
    const signaled = await run('signal T dedup:a approved -', { stdin: [text] });
    for (const { code, err } of [published, signaled])
      expect([code, err.includes(WARNING)]).toEqual([0, warns]);
    await using _ = topic.consume(async (job) => [job.body, await job.waitForSignal('approved')]);
    expect(await topic.waitFor('dedup:a')).toEqual([text, text]);
  });

  it('stays text in the results of a worker, which warns once', async () => {
    const { id } = await topic.publish('first');
    await topic.publish('second');
    const { err } = await work('echo "{done: 1}"', '--result');
    expect(err.split(WARNING)).toHaveLength(2);
    expect(await topic.waitFor(id)).toBe('{done: 1}');
  });
});

describe('other commands', () => {
  it('say "job" on a terminal, and keep "message" in a pipe', async () => {
    const { id } = await topic.publish('a');
    expect((await run(`show T ${id}`, onTerminal)).out).toMatch(/^job +\d+-1\n/);
    const schedule = { topic: topic.name, everyMs: 3_600_000, message: { body: 'b' } };
    await real.client.schedules.put(topic.name, schedule);
    expect((await run('schedule show T', onTerminal)).out).toMatch(/^body +b$/m);
    expect((await run('schedule show T')).out).toContain('\nmessage\tb\n');
  });

  it.each([
    ['', false],
    [' --free-dedup-id', false],
    [' --no-free-dedup-id', true],
  ])('cancel%s keeps a deduplication ID: %s', async (flag, duplicate) => {
    const { id } = await topic.publish('a', { dedupId: 'once' });
    await run(`cancel T ${id}${flag}`);
    expect(await topic.publish('b', { dedupId: 'once' })).toMatchObject({ duplicate });
  });

  it('dead reasons groups dead letters', async () => {
    for (const reason of ['rare', 'common\nat a()', 'common\nat b()'])
      await (await lease()).reject(reason);
    expect((await run('dead reasons T')).out).toMatch(/^2\t.*\tcommon\n1\t.*\trare\n$/);
  });

  it('schedule put stores --overlap and retry overrides', async () => {
    await run('schedule put sync T go --every 1h --overlap skip --max-failures 2');
    expect((await run('schedule show sync')).out).toMatch(/overlap\tskip\n.*max failures\t2\n/s);
  });

  it.each([
    ['topic set T --jitter 20%', 'from 0 to 1'],
    ['topic set T --retention 7', 'from 1s to 3650d'],
    ['publish T a --max-failures never', '"unlimited"'],
    ['publish T a b --wait', 'single job'],
    ['progress T 50', 'RRMQ_LEASE_TOKEN is not set'],
    ['cancel T --key k --free-dedup-id', 'cannot be used with'],
  ])('refuse %s', async (line, text) => {
    expect(await run(line)).toMatchObject({ code: 2, err: expect.stringContaining(text) });
  });
});

it('topic show does not call a sleeping job a flow step on a terminal, and keeps its piped output', async () => {
  await topic.publish('order');
  const consumer = topic.consume((job) => job.sleep('delivery', 3_600_000));
  await until('the job sleeps', async () => (await info()).stats.waitingMessages || undefined);
  expect((await run('topic show T', onTerminal)).out).toMatch(
    /jobs +0 ready.*waiting +1 for other jobs, a signal or a timer/s,
  );
  expect((await run('topic show T')).out).toMatch(
    /messages\t0 ready.*waiting\t1 for other steps of a flow/s,
  );
  await consumer.stop();
});

it.each([
  ['--key-hold-while-waiting', 'holdWhileWaiting', 'key hold while waiting'],
  ['--key-by-priority', 'byPriority', 'key by priority'],
] as const)('%s and apply turn the setting on and off for all keys', async (flag, name, label) => {
  const created = flag.slice(2);
  await run(`topic create ${created} ${flag} on`);
  expect((await run(`topic show ${created}`)).out).toContain(`${label}\ton`);
  expect((await run('export')).out).toContain(`${name}: true`);
  expect((await run(`topic set ${created} ${flag} off --for-key a --key-concurrency 2`)).code).toBe(
    2,
  );
  expect((await run(`topic set ${created} ${flag} off`)).code).toBe(0);
  expect((await run('export')).out).not.toContain(name);
  for (const keys of [{ [name]: true }, {}]) {
    await run('apply -f - --yes', { stdin: [JSON.stringify({ topics: { [created]: { keys } } })] });
    const { settings } = await real.client.topics.get(created);
    expect(settings.keys?.[name]).toBe(keys[name]);
  }
});
