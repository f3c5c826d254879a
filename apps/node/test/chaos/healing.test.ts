// Damages one node of three, and expects three sound voters with every job, without an operator.
import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { afterAll, describe, expect, it } from '@jest/globals';
import { type RrmqClient, connect } from '@rrmq/client';
import { damageDirectory } from '@rrmq/test-support/damage';
import { startConnected } from '@rrmq/test-support/embedded';
import { until } from '@rrmq/test-support/until';
import { type SupervisedSite, startSupervised } from '../support/supervised-site.ts';

const TRIALS = Number(process.env['RRMQ_CHAOS_ROUNDS'] ?? 3);
const FIRST_SEED = Number(process.env['RRMQ_CHAOS_SEED'] ?? 1);

/** The nodes take turns, and each replaces itself at most three times. */
const TRIALS_PER_CLUSTER = 9;
const MOMENTS = ['running', 'SIGTERM', 'SIGKILL'] as const;
const TOPIC = 'orders';

/** The state and the body of every job. */
type Ledger = Map<string, 'ready' | 'dead'>;

const outcomes: Record<string, number> = {};
const count = (outcome: string): void => void (outcomes[outcome] = (outcomes[outcome] ?? 0) + 1);

afterAll(() => {
  if (TRIALS >= TRIALS_PER_CLUSTER) process.stderr.write(`${JSON.stringify(outcomes, null, 2)}\n`);
});

/** Adds ready jobs, whose bodies stay in the log, and dead letters, which are in the store. */
async function work(client: RrmqClient, ledger: Ledger, seed: number): Promise<void> {
  const topic = client.topic<string>(TOPIC);
  const bodies = Array.from({ length: 40 }, (_, at) =>
    `${seed}-${at}-`.padEnd(at % 10 === 0 ? 6000 : 300, '.'),
  );
  await topic.publishMany(bodies.map((body, at) => ({ body, dedupId: `${seed}-${at}` })));
  for (const body of bodies) ledger.set(body, 'ready');
  const jobs = await topic.receive({ max: 25 });
  await Promise.all(
    jobs.map(async (job, at) => {
      if (at % 5 === 0) ledger.delete(job.body);
      else ledger.set(job.body, 'dead');
      return at % 5 === 0 ? job.ack() : job.reject();
    }),
  );
}

async function expectRestores(backup: Buffer, target: RrmqClient, ledger: Ledger): Promise<void> {
  await target.backup.restore(() => Readable.from([backup]), { paused: false });
  const found: string[] = [];
  for (const state of ['ready', 'dead'] as const)
    for await (const { body } of target.topic<string>(TOPIC).peek({ state }))
      found.push(`${state} ${body}`);
  expect(found.toSorted()).toEqual(
    [...ledger].map(([body, state]) => `${state} ${body}`).toSorted(),
  );
  await target.topics.delete(TOPIC);
}

/** Damages a node and waits until it is sound. Returns the backups that it has completed. */
async function runTrial(site: SupervisedSite, seed: number): Promise<Buffer[]> {
  const index = seed % 3;
  const moment = MOMENTS[(seed + Math.floor(seed / 3)) % 3] ?? 'running';
  await until('a flush', async () => site.backUp(index));
  const idBefore = await site.idOf(index);
  if (moment !== 'running') await site.stop(index, moment);
  const { kind, target } = damageDirectory(site.directory(index), seed);
  const during = moment === 'running' ? await site.backUp(index) : undefined;
  if (moment === 'running') count(`backup of a damaged node ${during ? 'saved' : 'failed'}`);
  else site.start(index);
  const id = await site.isSound(index).catch((cause: unknown) => {
    throw new Error(`Seed ${seed} (${kind} ${target}, ${moment}): ${String(cause)}`);
  });
  if (id === idBefore && moment === 'running') {
    // Damage that the check accepts must not matter to a restart either.
    const runs = [site.cluster.node(index)];
    await site.stop(index);
    site.start(index);
    runs.push(site.cluster.node(index));
    const describeRuns = () =>
      runs.map(({ stdout, stderr }) => stdout.slice(-1500) + stderr).join('\n');
    assert.equal(
      await site.isSound(index),
      id,
      `Seed ${seed} was replaced only after a restart:\n${describeRuns()}`,
    );
  }
  count(`${kind} ${target}: ${id === idBefore ? 'no effect' : 'replaced'}`);
  if (TRIALS >= TRIALS_PER_CLUSTER)
    process.stderr.write(
      `Seed ${seed}: ${kind} ${target}, ${moment}, exits [${site.exits.join()}]\n`,
    );
  for (const exit of site.exits.splice(0)) count(`exit ${exit}`);
  const after = await until('a backup', async () => site.backUp(index));
  return during === undefined ? [after] : [during, after];
}

const batches = Array.from({ length: Math.ceil(TRIALS / TRIALS_PER_CLUSTER) }, (_, at) => {
  const first = FIRST_SEED + at * TRIALS_PER_CLUSTER;
  return { first, last: Math.min(first + TRIALS_PER_CLUSTER, FIRST_SEED + TRIALS) - 1 };
});

describe('a cluster with one damaged node', () => {
  it.each(batches)('heals itself with the seeds $first to $last', async ({ first, last }) => {
    await using site = await startSupervised(
      3,
      '--check-interval-ms',
      '200',
      '--election-timeout-ms',
      '600',
    );
    await using spare = await startConnected();
    await using client = connect(site.cluster.urls, { token: site.token });
    for (const index of site.cluster.indexes) await site.hasMembers(index, [1, 2, 3]);
    await client.topics.create(TOPIC);
    const ledger: Ledger = new Map();
    for (let seed = first; seed <= last; seed += 1) {
      await work(client, ledger, seed);
      for (const backup of await runTrial(site, seed))
        await expectRestores(backup, spare.client, ledger);
    }
    const reports = await Promise.all(site.cluster.indexes.map(site.report));
    expect(reports.filter(({ damaged }) => damaged !== undefined)).toEqual([]);
  });
});
