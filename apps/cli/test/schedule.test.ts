import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { until } from '@rrmq/test-support/until';
import { RealNodes } from './support/real-nodes.ts';

let real: RealNodes;

beforeAll(async () => {
  real = await RealNodes.start();
  await real.client.topics.create('t');
});

afterAll(() => real[Symbol.asyncDispose]());

const onTerminal = { isTerminal: true, env: { NO_COLOR: '1' } };

/** Splits `line` into arguments for `rrmq schedule`. */
const words = (line: string): string[] => ['schedule', ...line.split(' ')];

describe('rrmq schedule put', () => {
  it('names the equivalent of an expression of AWS', async () => {
    const { code, err } = await real.run([...words('put aws t x --cron'), '0 12 ? * 2-6 *']);
    expect([code, err]).toEqual([1, expect.stringContaining('expression is "0 12 * * 1-5".')]);
  });

  it('accepts the message options of publish', async () => {
    const fields = '-k ada --priority 9 --delay 1m --ttl 1d -a a=b --no-catch-up';
    const ran = await real.run(words(`put fields t {"n":1} --every 1.5h ${fields}`), onTerminal);
    const schedule = await real.client.schedules.get('fields');
    expect(ran.out).toBe(`Schedule "fields" saved. Next run: ${schedule.nextAt}.\n`);
    expect(schedule).toMatchObject({ topic: 't', everyMs: 5_400_000, catchUp: false });
    expect(schedule.message).toEqual({
      body: { n: 1 },
      contentType: 'application/json',
      key: 'ada',
      priority: 9,
      delayMs: 60_000,
      ttlMs: 86_400_000,
      attributes: { a: 'b' },
    });
  });

  it('reads a binary body from standard input and prints it as base64 in JSON', async () => {
    const args = words('put bytes t --every 1d --content-type image/png -o json');
    const ran = await real.run(args, { stdin: [Buffer.from([0xff, 0xd8])] });
    expect(JSON.parse(ran.out)).toMatchObject({
      catchUp: true,
      message: { contentType: 'image/png', bodyBase64: '/9g=' },
    });
  });

  it('with --dry-run shows ten run times in the time zone and saves nothing', async () => {
    const args = words('put dry t x --dry-run --time-zone Asia/Kathmandu --cron');
    const { out } = await real.run([...args, '30 9 * * MON']);
    const times = out.match(/^next\t.*T03:45:00.000Z \(Mon,? 09:30 Asia\/Kathmandu\)$/gm);
    expect(times).toHaveLength(10);
    expect((await real.run(words('show dry'))).code).toBe(3);
  });

  it('runs immediately for a time in the past, and show lists the message ID', async () => {
    await real.client.topics.create('once');
    const ran = await real.run(words('put once once x --at 2020-01-01T01:00+01:00'));
    expect(ran.code).toBe(0);
    const run = await until('a run', async () => (await real.client.schedules.get('once')).runs[0]);
    expect((await real.run(words('show once'))).out).toContain(
      `next\tnone\nrun\t2020-01-01T00:00:00.000Z published ${run.messageId}\n`,
    );
    expect(await real.bodies('once')).toEqual(['x']);
  });

  it.each([
    [
      't x --cron nightly',
      1,
      /^error: Invalid value for --cron\. .*\nnext: Run `rrmq schedule put --help` .*\n$/,
    ],
    ['t x --cron @daily --time-zone Berlin', 1, /Invalid value for --time-zone.* an IANA name/],
    ['typo x --every 1h', 3, /^error: Topic "typo" does not exist/],
  ])('rejects %s', async (rest, code, error) => {
    const ran = await real.run(words(`put wrong ${rest}`));
    expect(ran).toEqual({ code, out: '', err: expect.stringMatching(error) });
  });
});

describe('a schedule', () => {
  it('can be listed, paused, run manually, resumed and deleted', async () => {
    await real.client.topics.create('own');
    await real.run(words('put life own x --every 1d'));
    expect((await real.run(words('list --topic own'))).out).toBe('life\n');
    expect((await real.run(words('pause life'))).out).toBe('life\town\tevery 1d\tpaused\t-\n');

    const id = (await real.run(words('run life'))).out.trim();
    expect((await real.client.topic('own').message(id)).body).toBe('x');
    expect((await real.run(words('show life'))).out).toContain(` published ${id} (by hand)\n`);

    expect((await real.run(words('resume life'), onTerminal)).out).toMatch(
      /^Schedule "life" resumed\. Next/,
    );
    expect((await real.run(words('ls --topic own'), onTerminal)).out).toMatch(
      /\nlife +own +every 1d +in 2\dh \d+m +ready\n$/,
    );
    expect((await real.run(words('delete life'))).out).toBe('life\n');
    expect((await real.run(words('ls --topic own -o json'))).out).toBe('[]\n');
  });

  it('says that a pause has skipped its only run, until it is run manually', async () => {
    await real.client.topics.create('late');
    await real.run(words('put late late x --at 2999-01-01T00:00Z'));
    const report = async (line: string) => (await real.run(words(line), onTerminal)).out;
    expect(await report('pause late')).toContain('It will not run until you resume it');
    const skipped = 'Its only run was skipped';
    expect(await report('put late late x --at 2020-01-01T00:00Z')).toContain(skipped);
    expect(await report('resume late')).toContain(skipped);
    expect(await real.bodies('late')).toEqual([]);
    await real.run(words('run late'));
    expect(await report('resume late')).toBe('Schedule "late" resumed. It has no more runs.\n');
  });

  it.each(['show', 'pause', 'resume', 'run', 'delete'])(
    'that does not exist is named in the error from %s',
    async (verb) => {
      expect(await real.run(words(`${verb} typo`))).toEqual({
        code: 3,
        out: '',
        err: 'error: Schedule "typo" does not exist. [unknown-schedule]\nnext: Run `rrmq schedule ls` to list the schedules.\n',
      });
    },
  );
});
