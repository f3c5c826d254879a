import { renameSync } from 'node:fs';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { formatBackupName } from '@rrmq/backups';
import { until } from '@rrmq/test-support/until';
import { RealNodes } from './support/real-nodes.ts';
import { ClosedPipe, type RunResult } from './support/shell.ts';

let real: RealNodes;
let backup: string;

beforeEach(async () => {
  real = await RealNodes.start();
  backup = real.cluster.folder.file('a.backup');
});

afterEach(() => real[Symbol.asyncDispose]());

/** Runs commands that must succeed. */
async function run(script: string, nodes = real): Promise<void> {
  for (const command of script.split('; '))
    expect({ command, ...(await nodes.run(command.split(' '))) }).toMatchObject({ code: 0 });
}

async function findMissing(file = backup): Promise<RunResult & { bodies: unknown[] }> {
  const ran = await real.run(['backup', 'missing', 'orders', file]);
  expect(ran).toMatchObject({ code: 0 });
  const lines = ran.out.split('\n').slice(0, -1);
  return { ...ran, bodies: lines.map((line) => (JSON.parse(line) as { body: unknown }).body) };
}

async function receiveOne(leaseMs = 60_000) {
  const [job] = await real.client.topic('orders').receive({ max: 1, waitMs: 5_000, leaseMs });
  if (job === undefined) throw new Error('The topic has no ready job.');
  return job;
}

it('says what it left out and what may run twice, and changes nothing', async () => {
  await run('topic create orders --retention 1d; publish orders completed dead running');
  await (await receiveOne()).ack();
  await (await receiveOne()).reject();
  await receiveOne();
  await real.client.flows.publish([{ name: 'first', topic: 'orders', body: 'step' }]);
  await run('publish orders lost; publish orders kept --key kept');
  await run(`backup save ${backup}`);
  for (const text of ['dead', 'running', 'step', 'lost'])
    await run(`topic purge orders --yes --in body --search ${text}`);
  const { stats } = await real.client.topics.get('orders');

  const { bodies, err } = await findMissing();

  expect((await real.client.topics.get('orders')).stats.published).toBe(stats.published);
  expect(bodies).toContain('lost');
  expect(bodies).not.toContain('kept');
  for (const text of [
    'that the cluster still has',
    'Left out 1 job from the dead-letter queue',
    'Left out 1 job with a flow',
    'Left out 1 job that had completed before the backup',
    'Some jobs may run twice',
  ])
    expect(err).toContain(text);
  expect(err).not.toMatch(/history|dedup|newer than the mistake/i);
});

it('shows the jobs as they were, although their leases and TTLs have ended since', async () => {
  await run('topic create orders; publish orders running --max-failures 1');
  await receiveOne(3000);
  await run(`publish orders expiring --ttl 3s; backup save ${backup}`);
  await until('both jobs have ended', async () => {
    const { stats } = await real.client.topics.get('orders');
    return stats.leased + stats.ready === 0;
  });
  await run('topic delete orders --yes');

  const { bodies, err } = await findMissing();

  expect(bodies).toEqual(['running']);
  expect(err).toContain('1 job that a worker had already received');
  expect(err).toContain('Left out 1 job whose TTL has elapsed');
  expect(err).toContain('Topic "orders" does not exist in the cluster');
});

it('finds a job that has since moved to the dead-letter topic', async () => {
  await run('topic create parked; topic create orders --dead-letter-to parked');
  await run(`publish orders parked lost; backup save ${backup}`);
  await (await receiveOne()).reject();
  await until('the job has moved', async () => (await real.bodies('parked')).length === 1);
  await run('topic purge orders --yes');
  expect((await findMissing()).bodies).toEqual(['lost']);
});

it('predicts the jobs that deduplication drops', async () => {
  await run('topic create orders --dedup 1h; publish orders done --dedup-id d');
  await run('publish orders recent --dedup-id a');
  await run('publish orders taken --dedup-id b --dedup-until finished');
  await run('publish orders free --dedup-id c --dedup-until finished');
  await run(`backup save ${backup}`);
  await (await receiveOne()).ack();
  await run('topic purge orders --yes');
  await run('publish orders again --dedup-id b --dedup-until finished');

  const { out, err } = await findMissing();

  expect(err).toContain('The deduplication window may drop 2 jobs');
  expect(err).toContain('Deduplication would drop 1 job');
  await real.run(['publish', 'orders', '--messages'], { stdin: [out] });
  expect(await real.bodies('orders')).toEqual(['again', 'recent', 'free']);

  await run('topic delete orders --yes; topic create orders --dedup 1h');
  expect((await findMissing()).err).not.toMatch(/(may|would) drop/);
});

it('suggests --until if the backup is newer than the mistake', async () => {
  await run(`topic create orders; publish orders kept; backup save ${backup}`);
  const hint = expect.stringMatching(/may be newer than the mistake.*--until/);
  expect(await findMissing()).toMatchObject({ out: '', err: hint });
  const ran = await real.run(['backup', 'missing', 'deleted', backup]);
  expect(ran).toEqual({ code: 3, out: '', err: hint });
});

it('warns of another history, by the name of the backup or by its jobs', async () => {
  await using replacement = await RealNodes.start();
  await run(`topic create orders; publish orders a b; backup save ${backup}`, replacement);
  await run('topic create orders; publish orders other');
  const warning = 'equal IDs may be different jobs';
  expect((await findMissing()).err).toContain(warning);

  await run('topic purge orders --yes');
  const { foundingId } = await replacement.client.cluster.status();
  const name = formatBackupName({ atMs: 0, history: `${foundingId}-1`, number: 1 });
  renameSync(backup, real.cluster.folder.file(name));
  expect((await findMissing(real.cluster.folder.path)).err).toContain(warning);
});

it('needs only a token that may read the topic', async () => {
  await run('topic create parked; topic create orders --dead-letter-to parked');
  await run(`publish orders lost; backup save ${backup}; topic purge orders --yes`);
  const token = (await real.run(['token', 'create', 'reader', 'read:orders'])).out.trim();
  await real.cluster.node(0).kill();
  real.cluster.env = { RRMQ_ADMIN_TOKEN: 'a-long-admin-token', RRMQ_REQUIRE_TOKENS: 'true' };
  await real.cluster.startAll();
  const args = ['backup', 'missing', 'orders', backup];
  const ran = await real.run(args, { env: { RRMQ_TOKEN: token } });
  expect(ran).toMatchObject({ code: 0, out: expect.stringContaining('"lost"') });
  expect(ran.err).toContain('The token cannot read "parked"');
});

it('prints nothing if the cluster cannot be read', async () => {
  await run(`topic create orders; publish orders kept; backup save ${backup}`);
  await real.cluster.node(0).kill();
  const ran = await real.run(['backup', 'missing', 'orders', backup, '--timeout', '200ms']);
  expect(ran).toMatchObject({ code: 4, out: '' });
});

it('fails if the output cannot be written, and shows progress on a terminal', async () => {
  await run(`topic create orders; publish orders a b; backup save ${backup}`);
  await run('topic purge orders --yes');
  const args = ['backup', 'missing', 'orders', backup];
  const stdout = new ClosedPipe(1, undefined, 'ENOSPC');
  expect(await real.run(args, { stdout })).toMatchObject({ code: 1 });
  expect((await real.run(args, { isTerminal: true })).err).toMatch(/restored .*100%/);
});
