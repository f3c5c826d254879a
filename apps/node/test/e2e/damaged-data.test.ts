import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { findText, flipBit, listDataFiles, zeroBlock } from '@rrmq/test-support/damage';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { ExitCode } from '../../src/process/node-failure.ts';
import { rrmq } from '../support/rrmq.ts';
import { type SupervisedSite, startSupervised } from '../support/supervised-site.ts';

/** Stores 100 dead letters on every node. */
async function fill(site: SupervisedSite): Promise<void> {
  const { indexes, urls } = site.cluster;
  for (const index of indexes)
    await site.hasMembers(
      index,
      indexes.map((each) => each + 1),
    );
  await using client = connect(urls, { token: site.token });
  await client.topics.create('refunds');
  const topic = client.topic('refunds');
  await topic.publishMany(
    Array.from({ length: 100 }, (_, at) => ({ body: `refund-${at}-`.padEnd(300, '.') })),
  );
  await Promise.all((await topic.receive({ max: 100 })).map(async (job) => job.reject()));
  for (const index of indexes) await until('a flush', async () => site.backUp(index));
}

/** Damages one dead letter, and returns a function that repeats the change. */
function damage(directory: string, target: 'log' | 'store', change: typeof zeroBlock = flipBit) {
  const places = findText(listDataFiles(directory, target), 'refund-50-');
  const apply = (): void => places.forEach(({ file, offset }) => change(file, offset));
  apply();
  return apply;
}

const findReplaced = (site: SupervisedSite): number[] =>
  site.cluster.indexes.filter((index) => existsSync(join(site.directory(index), 'former')));

describe('a damaged single server', () => {
  it('fails its backup, keeps the earlier file, reports the damage and keeps serving', async () => {
    await using site = await startSupervised(1);
    await fill(site);
    const url = site.cluster.url(0);
    const read = async (from: string) => (await fetch(from, { headers: site.headers })).text();
    const file = site.cluster.folder.file('nightly.backup');
    writeFileSync(file, 'earlier');
    await using client = connect(url, { token: site.token });
    // The backup must be the first to find the damage, and the rules for failures read dead letters.
    const setShares = (share: number | null) =>
      client.topics.update('refunds', { alerts: { maxDeadShare: share, maxFailedShare: share } });
    await setShares(null);
    await client.topics.create('mail');
    await client.topic('mail').publish('bounce');
    for (const job of await client.topic('mail').receive()) await job.reject();
    const untilListed = (text: string) =>
      until(text, async () => (await read(`${url}/v1/problems`)).includes(text));
    await untilListed('"mail"');
    await until('a flush', async () => site.backUp(0));
    // LMDB would abort the process when a scan reaches this page.
    damage(site.directory(0), 'store', zeroBlock);

    const saved = await rrmq([url], ['backup', 'save', file, '--force'], {
      RRMQ_TOKEN: site.token,
    });
    expect(saved.stderr).toMatch(/store of node 1 is damaged.*rrmq-node\s+salvage/s);
    expect(saved.stderr).toMatch(/publishers.*backup.*salvage.*Restore/s);
    expect(saved.code).not.toBe(0);
    expect(readFileSync(file, 'utf8')).toBe('earlier');
    await setShares(0.5);
    await untilListed('"data-damaged"');
    expect(await read(`${url}/v1/problems`)).toContain('"mail"');
    expect(await read(`${url}/metrics`)).toContain('\nrrmq_data_damaged 1');
    await client.topic('refunds').publish('more');
    expect(site.exits).toEqual([]);

    expect((await fetch(`${url}/repair/check?round=1`, { method: 'POST' })).status).toBe(403);
  });
});

describe('the requests of a repair', () => {
  it('are refused for web pages, foreign host names, proxies and client tokens', async () => {
    await using cluster = await TestCluster.start(1);
    await using client = connect(cluster.urls);
    const { token } = await client.tokens.create({ name: 'app', scopes: ['publish:*'] });
    const post = (step: string, headers: Record<string, string>) =>
      new Promise((resolve, reject) => {
        request(`${cluster.url(0)}/repair/${step}`, { method: 'POST', headers, agent: false })
          .on('response', (response) => resolve(response.resume().statusCode))
          .on('error', reject)
          .end();
      });
    const senders = [
      {},
      { origin: 'https://other.test' },
      { host: 'other.test', origin: 'http://other.test' },
      { 'x-forwarded-for': '192.0.2.1' },
      { authorization: `Bearer ${token}` },
    ];
    for (const step of ['permit', 'check']) {
      const statuses = await Promise.all(senders.map((headers) => post(step, headers)));
      expect(statuses).toEqual([200, 403, 403, 403, 403]);
    }
  });
});

describe('a damaged cluster', () => {
  it('gives up no data while a majority is damaged, and heals once it is not', async () => {
    await using site = await startSupervised(3, '--check-interval-ms', '200');
    await fill(site);
    const undo = [0, 1, 2].map((index) => damage(site.directory(index), 'store'));
    for (const index of [0, 1, 2]) await site.advises(index, 'not a majority');
    await using client = connect(site.cluster.urls, { token: site.token });
    await client.topic('refunds').publish('more');

    undo[0]?.();
    await until('an intact leader', async () => (await site.cluster.leader()).index === 0);
    expect([site.exits, findReplaced(site)]).toEqual([[], []]);

    undo[1]?.();
    expect(await site.isSound(2)).toBe(4);
    expect([site.exits, findReplaced(site)]).toEqual([[ExitCode.notJoined], [2]]);
  });

  it('tells peers that are down from peers that are damaged', async () => {
    await using site = await startSupervised(3);
    await fill(site);
    await Promise.all([0, 1, 2].map((index) => site.stop(index)));
    const undo = [0, 1, 2].map((index) => damage(site.directory(index), 'log'));
    const waitsBecause = (why: string) =>
      until(why, () => site.cluster.node(2).log.find(({ msg }) => msg.includes(why)));
    site.start(2);
    await waitsBecause('no leader is responding');
    site.start(0);
    site.start(1);
    await waitsBecause('not a majority');

    await Promise.all([0, 2].map((index) => site.stop(index)));
    undo[0]?.();
    site.start(0);
    site.start(2);
    await waitsBecause('not a majority');

    await site.stop(1);
    undo[1]?.();
    site.start(1);
    await site.hasMembers(2, [1, 2, 4]);
    expect([site.exits, findReplaced(site)]).toEqual([[ExitCode.notJoined], [2]]);
  });

  it('keeps a leader whose log is damaged until a lost node is back, and limits repeats', async () => {
    await using site = await startSupervised(3, '--election-timeout-ms', '1000');
    await fill(site);
    const { index: leader } = await site.cluster.leader();
    const lost = (leader + 1) % 3;
    await using client = connect(site.cluster.urls, { token: site.token });
    // After a restart, the node has its old entries only on disk.
    await site.stop(leader);
    const record = { isDamaged: false, uncheckedRuns: 0, replacedAtMs: [1, 2, 3].map(Date.now) };
    writeFileSync(join(site.directory(leader), 'repairs.json'), JSON.stringify(record));
    site.start(leader);
    await site.hasMembers(leader, [1, 2, 3]);
    await until('the same leader', async () =>
      client.cluster.transferLeadership({ to: leader + 1 }).catch(() => undefined),
    );
    await site.stop(lost);
    rmSync(site.directory(lost), { recursive: true });
    damage(site.directory(leader), 'log');
    site.start(lost);
    await site.hasMembers(
      lost,
      [1, 2, 3, 4].filter((id) => id !== lost + 1),
    );
    await site.advises(leader, '3 times in 30 days');
    expect(site.exits).toEqual([]);

    await site.stop(leader);
    site.start(leader);
    expect((await site.cluster.node(leader).exited).code).toBe(ExitCode.corruptLog);
    expect(findReplaced(site)).toEqual([]);
  });
});
