import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { StepDifferenceReport } from '@rrmq/contract/internal';
import { RealNodes } from './support/real-nodes.ts';

const DAY_MS = 86_400_000;

let real: RealNodes;

beforeAll(async () => {
  real = await RealNodes.start();
});

afterAll(() => real[Symbol.asyncDispose]());

const run = (line: string) => real.run(line.split(' '));

const missing = (name: string): StepDifferenceReport => ({
  kind: 'missing-calls',
  position: 1,
  total: 5,
  calls: [
    { name, kind: 'run' },
    { name: 'approved', kind: 'signal' },
  ],
});

/** Publishes a job, reports a conflict as a worker does, and returns the ID of the job. */
async function addJob(
  topic: string,
  difference: object | undefined,
  state: 'waiting' | 'leased' | 'dead' = 'waiting',
): Promise<string> {
  await real.client.topics.create(topic, {}, { ifNotExists: true });
  await real.client.topic(topic).publish('order', { priority: 9 });
  const [job] = await real.client.topic(topic).receive({ max: 1 });
  if (job === undefined) throw new Error('The job was not delivered.');
  const since = new Date(Date.now() - (state === 'dead' ? 2 * DAY_MS : 0)).toISOString();
  const error = { message: 'The steps differ.', data: { difference, since } };
  const steps = [{ name: 'rrmq:conflict:1', kind: 'run', error, retryInMs: DAY_MS }];
  const response = await fetch(`${real.url.split(',')[0]}/v1/topics/${topic}/steps`, {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify({ token: job.token, steps, suspend: state === 'waiting' }),
  });
  expect(response.status).toBe(200);
  if (state === 'dead') await job.reject();
  return job.id;
}

describe('rrmq jobs accept', () => {
  it('names the calls and the redrives, and changes nothing without a confirmation', async () => {
    const id = await addJob('shown', missing('charge\u001b[2J'));
    await addJob('shown', missing('charge\u001b[2J'), 'dead');
    const { code, out, err } = await run('jobs accept shown --dry-run');
    expect([code, out]).toEqual([0, '2\n']);
    expect(err.replace(/\b[0-9a-f]{16}\b/, 'ID').split('\n')).toEqual([
      `Difference ID: the handler has not repeated these recorded calls of 2 jobs, such as ${id} in "shown":`,
      '  run "charge\\u001b[2J" (expected next)',
      '  signal "approved" (not reached)',
      '  and 3 later calls',
      expect.stringMatching(/skipped unless.*renamed step will run again.*native race/),
      '1 job died of the conflict, and will be redriven.',
      '',
    ]);
    expect(await run(`jobs accept shown ${id}`)).toMatchObject({ code: 2, out: '' });
    expect((await run('jobs count shown --state ready')).out).toBe('0\n');
    expect(await run('jobs accept shown --yes')).toMatchObject({ code: 0, out: '2\n' });
    expect((await run('jobs count shown --state ready')).out).toBe('2\n');
  });

  it('accepts one of several differences', async () => {
    for (const name of ['charge', 'ship', 'ship']) await addJob('several', missing(name));
    const { conflicts = [] } = await real.client.jobs.accept({ topic: 'several', dryRun: true });
    const { out } = await run(`jobs accept several --difference ${conflicts[1]?.id} --yes -o json`);
    expect(JSON.parse(out)).toMatchObject({ accepted: 2, conflicts: [conflicts[1]] });
    expect(await real.client.jobs.accept({ topic: 'several' })).toMatchObject({ changed: 1 });
  });

  it('says that it also accepts the differences that do not fit in its preview', async () => {
    for (let at = 0; at < 103; at += 1) await addJob('many', missing(`charge-${at}`));
    const { code, out, err } = await run('jobs accept many --yes');
    expect([code, out]).toEqual([0, '103\n']);
    expect(err.match(/^Difference /gm)).toHaveLength(100);
    expect(err).toContain('The differences of 3 more jobs are not listed, but will be accepted');
  });

  it.each([
    ['step-kind', { kind: 'step-kind' }, 'another kind of step'],
    ['race-winner', { kind: 'race-winner' }, 'winner of a race'],
    ['children', { kind: 'children' }, 'callMany'],
    ['unknown', { kind: 'newer' }, 'does not know'],
    ['unreported', undefined, 'Upgrade the workers'],
  ])('explains a conflict of the kind %s, and accepts the others', async (topic, given, text) => {
    await addJob(topic, given);
    await addJob(topic, missing('charge'));
    expect(await run(`jobs accept ${topic} --dry-run`)).toMatchObject({ code: 0, out: '1\n' });
    const { code, out, err } = await run(`jobs accept ${topic} --yes`);
    expect([code, out]).toEqual([1, '1\n']);
    expect(err).toMatch(new RegExp(`warning: 1 job, such as .* cannot be accepted, .*${text}`));
  });

  it('accepts other bodies only with --match-by-position', async () => {
    const calls = [{ name: 'pages', kind: 'calls' }];
    const id = await addJob('bodies', { kind: 'other-bodies', calls, recorded: 'a', given: 'b' });
    expect((await run(`show bodies ${id}`)).out).toContain('other bodies');
    expect(await run('jobs accept bodies --yes')).toMatchObject({
      code: 1,
      out: '0\n',
      err: expect.stringContaining('add --match-by-position'),
    });
    const { code, out, err } = await run('jobs accept bodies --match-by-position --yes');
    expect([code, out]).toEqual([0, '1\n']);
    expect(err).toMatch(/calls "pages" \(matched by position\)\n.*wrong results/);
  });

  it('fails if a topic refuses a dead job, or if an ID has no conflict', async () => {
    const id = await addJob('refusing', missing('charge'), 'dead');
    await run('topic pause refusing --both');
    const refused = await run('jobs accept refusing --yes');
    expect(refused).toMatchObject({
      code: 1,
      out: '0\n',
      err: expect.stringContaining('[paused]'),
    });
    await run('topic resume refusing');
    expect(await run(`jobs accept refusing ${id} 99-1 --yes`)).toMatchObject({
      code: 3,
      out: '1\n',
    });
  });

  it('is what rrmq show recommends for a leased job with a conflict', async () => {
    const id = await addJob('leased', missing('charge'), 'leased');
    expect((await run(`show leased ${id}`)).out).toContain(`rrmq jobs accept leased ${id}`);
  });
});
