import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { until } from '@rrmq/test-support/until';
import { RealNodes } from './support/real-nodes.ts';

const HOUR_MS = 3_600_000;
const ERROR = 'The service is down \u001b[2J';

let real: RealNodes;

beforeAll(async () => {
  real = await RealNodes.start();
});

afterAll(() => real[Symbol.asyncDispose]());

const run = (line: string) => real.run(line.split(' '));

async function onTerminal(line: string): Promise<string> {
  const size = { columns: 120, rows: 40 };
  return (await real.run(line.split(' '), { isTerminal: true, env: { NO_COLOR: '1' }, size })).out;
}

/** Creates a topic in which a, b and c wait for a retry, and "later" was published with a delay. */
async function fail(name: string): Promise<string[]> {
  await real.client.topics.create(name, { backoff: { initialMs: HOUR_MS, maxMs: HOUR_MS } });
  const topic = real.client.topic(name);
  await topic.publishMany(['a', 'b', 'c'].map((body) => ({ body, name: body })));
  await topic.publish('later', { delayMs: HOUR_MS });
  const jobs = await topic.receive({ max: 3 });
  for (const job of jobs) await job.nack({ reason: ERROR });
  return jobs.map(({ id }) => id);
}

describe('retrying jobs', () => {
  it('are listed apart from scheduled ones, in either order and with a total', async () => {
    await fail('listed');
    expect((await run('peek listed --state retrying --order newest')).out).toBe('c\nb\na\n');
    expect((await run('peek listed --state scheduled')).out).toBe('later\n');
    expect((await run('jobs count listed --state retrying')).out).toBe('3\n');
    expect((await run('jobs count listed -a name=b')).out).toBe('1\n');
    const table = await onTerminal('peek listed --state delayed -n 2');
    expect(table).toMatch(/ a +retrying /);
    expect(table).toContain('Showing 2 of 4 delayed jobs.');
    expect(await onTerminal('topic ls')).toMatch(/delayed +retrying.*\nlisted +0 +0 +4 +3 /);
  });

  it('have root causes, which scripts get only if they ask for them', async () => {
    await fail('causes');
    expect(await onTerminal('dead causes causes')).toMatch(/retrying.*\ncauses +3 .*\n.*is down/);
    expect(await onTerminal('dead causes causes --since 1h')).toMatch(/--since\s\S+Z\s--cause/);
    expect((await run('dead causes causes -o json')).out).toBe('[]\n');
    const { out } = await run('dead causes causes --state retrying -o json');
    expect(JSON.parse(out)).toMatchObject([{ topic: 'causes', count: 3 }]);
  });

  it('keep their names through an export and an import', async () => {
    await fail('exported');
    await real.client.topics.create('imported');
    const { out } = await run('peek exported --state retrying --order newest -o jsonl');
    expect(JSON.parse(out.split('\n')[0] ?? '')).not.toHaveProperty('name');
    const imported = await real.run(['publish', 'imported', '--messages'], { stdin: [out] });
    expect(imported).toMatchObject({ code: 0, err: '' });
    expect((await run('jobs count imported -a name=c')).out).toBe('1\n');
  });
});

describe('rrmq jobs run-now', () => {
  it('runs what it previews, and leaves scheduled jobs alone unless that is confirmed', async () => {
    await fail('due');
    expect((await run('jobs run-now due --dry-run')).out).toBe('3\n');
    expect(await real.bodies('due')).toEqual([]);
    expect((await run('jobs run-now due -a name=b')).out).toBe('1\n');
    expect(await onTerminal('jobs run-now due')).toContain(
      'Queued 2 retrying jobs in "due" to run now.',
    );
    expect(await run('jobs run-now due --state scheduled')).toMatchObject({ code: 2 });
    expect(await real.bodies('due')).toEqual(expect.not.arrayContaining(['later']));
    expect((await run('jobs run-now due --state scheduled --yes')).out).toBe('1\n');
    expect(await real.bodies('due')).toHaveLength(4);
  });

  it('runs the other jobs and exits with 3 if an ID is not delayed', async () => {
    const [id] = await fail('ids');
    expect(await run(`jobs run-now ids ${id} 99-1`)).toMatchObject({ code: 3, out: '1\n' });
  });
});

it('durable jobs are listed by what they wait for, and a retrying step can be run now', async () => {
  await real.client.topics.create('durable');
  const topic = real.client.topic<string>('durable');
  const attempts: number[] = [];
  const policy = { maxFailures: 2, backoff: { initialMs: HOUR_MS, maxMs: HOUR_MS } };
  const charge = ({ attempt }: { readonly attempt: number }): void => {
    if (attempts.push(attempt) === 1) throw new Error(ERROR);
  };
  await using _ = topic.consume(
    async (job) => {
      if (job.body === 'unpaid') await job.step('charge', charge, policy);
      await job.waitForSignal('approved');
    },
    { onError: () => undefined },
  );
  await topic.publishMany([{ body: 'paid' }, { body: 'unpaid' }]);
  const hasCount = (filter: string, count: number) => async () =>
    (await run(`jobs count durable ${filter}`)).out === `${count}\n`;
  await until('two waiting jobs', hasCount('--state waiting', 2));
  expect((await run('peek durable --waits-for approved')).out).toBe('paid\n');
  expect(await onTerminal('peek durable --state step-retrying')).toMatch(
    /step charge .*\n.*is down/,
  );
  expect(await onTerminal('dead causes durable')).toMatch(/step-retrying.*\ndurable +1 /);
  expect((await run('jobs run-now durable')).out).toBe('0\n');
  expect((await run('jobs run-now durable --waits-for charge')).out).toBe('1\n');
  await until('two paid orders', hasCount('--waits-for approved', 2));
  expect(attempts).toEqual([1, 2]);
});

describe('rrmq jobs reject', () => {
  it('needs IDs, or a state and a confirmation, and keeps the jobs as dead letters', async () => {
    const [id = ''] = await fail('refused');
    for (const flags of ['--yes', '--state retrying', `${id} --reason mistake`])
      expect(await run(`jobs reject refused ${flags}`)).toMatchObject({ code: 2, out: '' });
    expect((await run('jobs reject refused --state all --dry-run')).out).toBe('4\n');
    expect((await run(`jobs reject refused ${id} --recorded-reason mistake`)).out).toBe('1\n');
    expect((await run('jobs reject refused --state retrying --yes')).out).toBe('2\n');
    expect((await run('dead ls refused')).out).toBe('a\nb\nc\n');
    expect((await run('dead ls refused --reason mistake')).out).toBe('a\n');
  });

  it('warns of the jobs that the retention of dead letters deletes', async () => {
    await real.client.topics.create('brief', { deadRetention: { maxMessages: 1 } });
    await real.client.topic('brief').publishMany(['a', 'b', 'c'].map((body) => ({ body })));
    expect((await run('jobs reject brief --state ready --dry-run')).err).toContain(
      'Topic "brief" keeps only 1 dead letter, so this permanently deletes 2 jobs.',
    );
  });
});

it('a running job shows how long it has run, and on which worker', async () => {
  await real.client.topics.create('slow');
  const { id } = await real.client.topic('slow').publish('x');
  const stop = new AbortController();
  const handler = [process.execPath, '-e', 'setInterval(() => {}, 1000)'];
  const work = ['work', 'slow', '--name', 'worker-7', '--grace', '1ms', '--', ...handler];
  const working = real.run(work, { stop: stop.signal });
  await until('a running job', async () => (await real.client.topic('slow').message(id)).startedAt);
  const [list, job] = [
    await onTerminal('peek slow --state leased'),
    await onTerminal(`show slow ${id}`),
  ];
  stop.abort();
  await working;
  expect(list).toMatch(/running +worker.*\n.* \d+s +worker-7 /);
  expect(job).toMatch(/^running for +\d+s$.*^worker +worker-7$/ms);
});

it('a schedule whose job died is a problem on every screen, and scripts see no change', async () => {
  await real.client.topics.create('reports', { maxFailures: 1 });
  const schedule = { topic: 'reports', cron: '0 3 1 1 *', message: { body: 'x' } };
  await real.client.schedules.put('nightly', schedule);
  const { id } = await real.client.schedules.run('nightly');
  const [job] = await real.client.topic('reports').receive();
  await job?.nack({ reason: ERROR });
  const problem = await until('a problem', async () =>
    (await real.client.problems({ topic: 'reports' })).problems.find(
      ({ schedule: name }) => name === 'nightly',
    ),
  );
  for (const line of ['problems reports', 'topic show reports', 'schedule show nightly'])
    expect(await onTerminal(line)).toContain('The service is down');
  for (const line of ['problems', 'status', 'topic ls']) {
    const screen = await onTerminal(line);
    expect(screen).toMatch(/: schedule-failing for |Run `rrmq problems`/m);
    expect(screen).not.toContain('\u001b');
  }
  expect((await run('top --interval 1ms')).out).toContain('Run `rrmq problems`');
  expect(await onTerminal('schedule ls')).toMatch(/ dead *\n$/);
  expect(JSON.parse((await run('problems reports -o json')).out)).toContainEqual(problem);
  expect((await run('schedule show nightly')).out).toContain(` published ${id} (by hand)\n`);
  expect(await run('status')).toEqual({ code: 0, out: expect.stringMatching(/^.*\n$/), err: '' });
});
