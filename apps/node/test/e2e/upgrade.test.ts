import { fileURLToPath } from 'node:url';
import { isDeepStrictEqual } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type RrmqClient, connect } from '@rrmq/client';
import { VERSION_MAX } from '@rrmq/queue';
import { playAcrossUpgrade } from '@rrmq/test-support/handler-rules/across-upgrade';
import { hasPostgres } from '@rrmq/test-support/postgres';
import { THIS_RELEASE } from '@rrmq/test-support/program';
import { buildRelease, hasCommit } from '@rrmq/test-support/release';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { STEADY_LEADER, TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { runCalls, runLibraryHandlers } from '../support/library-handlers.ts';
import { planSite } from '../support/peer-site.ts';
import { RoundTripLoad } from '../support/round-trip-load.ts';

/**
 * Defines tests against an earlier release, which run only if `variable` is set. `RRMQ_RELEASE_<commit>` can name a
 * directory with a build of that release, which saves a minute of build time.
 */
function describeRelease(
  commit: string,
  variable: string,
  tests: (path: () => string) => void,
): void {
  const built = process.env[`RRMQ_RELEASE_${commit}`];
  const canRun = built !== undefined || process.env[variable] === '1';
  if (!canRun)
    process.stderr.write(`Upgrades from ${commit} are not tested without ${variable}=1.\n`);
  (canRun ? describe : describe.skip)(`from release ${commit}`, () => {
    let folder: TempFolder;
    beforeAll(async () => {
      folder = new TempFolder();
      if (built !== undefined) return;
      if (!hasCommit(commit))
        throw new Error(`This clone lacks commit ${commit}. Fetch the full history.`);
      await buildRelease(commit, folder.path);
    });
    afterAll(() => folder[Symbol.dispose]());
    tests(() => built ?? folder.path);
  });
}

const IDS = [1, 2, 3];

/** Waits until there are three voters that have applied everything committed so far, and returns their IDs. */
async function untilCaughtUp(cluster: TestCluster, client: RrmqClient): Promise<number[]> {
  const { committed } = (await client.cluster.status()).indexes;
  return until('all have caught up', async () => {
    const ended = cluster.indexes.map((each) => cluster.node(each)).find((node) => !node.isRunning);
    if (ended !== undefined) throw new Error(`A node has exited: ${ended.stdout}${ended.stderr}`);
    const views = await Promise.all(
      cluster.urls.map((from) => client.cluster.status({ from }).catch(() => undefined)),
    );
    const isReady = views.every(
      (view) =>
        view?.ready === true &&
        view.isSettled &&
        view.members.length === 3 &&
        view.indexes.applied >= committed,
    );
    return isReady ? views[0]?.members.map(({ id }) => id) : undefined;
  });
}

/**
 * Starts a cluster of the earlier release under load, with one message that stays leased throughout. The tests upgrade it
 * and roll it back as described in docs/operate/scale-and-upgrade.md.
 */
async function startUnderLoad(earlier: string) {
  const cluster = await TestCluster.plan(3);
  const client = connect(cluster.urls, { timeoutMs: 30_000 });
  /** Starts a node with the same working directory and arguments for every release. */
  const start = (id: number, release: string, flags: readonly string[] = []) =>
    cluster.spawnWith(id - 1, ['config.json', String(id - 1), ...flags, ...STEADY_LEADER], release);
  const stop = async (id: number): Promise<void> => {
    cluster.node(id - 1).signal('SIGTERM');
    expect(await cluster.node(id - 1).exited).toMatchObject({ code: 0 });
  };
  const caughtUp = () => untilCaughtUp(cluster, client);
  for (const id of IDS) start(id, earlier);
  await caughtUp();
  await client.topics.create('kept');
  for (const body of ['leased', 'ready']) await client.topic('kept').publish(body);
  const [leased] = await client.topic('kept').receive({ leaseMs: 3_600_000 });
  const load = await RoundTripLoad.start(cluster.urls, 'load');
  /** Makes the given node the leader for a while, so that each release gets to lead the other. */
  const lead = async (to: number): Promise<void> => {
    await load.goesOn();
    await client.cluster.transferLeadership({ to });
    await load.goesOn();
  };
  return {
    client,
    start,
    stop,
    caughtUp,
    lead,
    /** Starts a new node at the address of a stopped one. */
    replace(id: number, release: string) {
      const [port, internal] = cluster.ports.slice(2 * (id - 1));
      const role = `--join ${cluster.url(id % 3)} --replaces ${id} --data-dir instead-of-${id}`;
      const args = `${role} --port ${port} --internal-port ${internal}`.split(' ');
      return cluster.spawnWith(id - 1, [...args, ...STEADY_LEADER], release);
    },
    /** Waits until the leader reports this cluster version and upgrade state. */
    reaches: (current: number, state: string) =>
      until(`cluster version ${current} is ${state}`, async () => {
        const { clusterVersion } = await client.cluster.status();
        return clusterVersion?.current === current && clusterVersion.state === state;
      }),
    /** Restarts a node with another release, and makes it the leader. */
    async install(
      id: number,
      release: string,
      flags: readonly string[] = [],
      how: 'stop' | 'kill' = 'stop',
    ) {
      await (how === 'stop' ? stop(id) : cluster.node(id - 1).kill());
      await load.goesOn();
      start(id, release, flags);
      await caughtUp();
      await lead(id);
    },
    async expectNoLoss() {
      expect(await load.faults()).toEqual([]);
      await leased?.ack();
      expect((await client.topics.get('kept')).stats).toMatchObject({ acked: 1, ready: 1 });
    },
    async [Symbol.asyncDispose]() {
      await load[Symbol.asyncDispose]();
      await client.close();
      await cluster[Symbol.asyncDispose]();
    },
  };
}

const HOLD = ['--hold-version', 'current'];

const heldUpgradeFrom = (version: number) => (earlier: () => string) => {
  it('a held upgrade survives a restart, can be rolled back in place, and can be finalized', async () => {
    await using run = await startUnderLoad(earlier());
    for (const id of IDS) await run.install(id, THIS_RELEASE, HOLD);
    await run.install(1, THIS_RELEASE, HOLD, 'kill');
    expect((await run.client.cluster.status()).clusterVersion?.current).toBe(version);
    for (const id of IDS) await run.install(id, earlier());
    await run.reaches(version, 'complete');

    for (const id of IDS) await run.install(id, THIS_RELEASE, HOLD);
    await run.client.cluster.finalizeUpgrade();
    await run.reaches(VERSION_MAX, 'complete');
    await run.expectNoLoss();
  });
};

/**
 * `version` selects the scenarios for the release's features. `corrections` names the handlers with real libraries that the
 * earlier SDK did not run once and complete.
 */
const workersOf = (
  earlier: () => string,
  version: number,
  corrections: readonly string[],
): void => {
  it('durable jobs finish correctly across an upgrade, with the workers of either release', async () => {
    const files = ['upgrade.json', `upgrade-from-${version}.json`].map((name) =>
      fileURLToPath(new URL(name, import.meta.url)),
    );
    expect(await playAcrossUpgrade(files, earlier())).toBe('');
  });

  (hasPostgres ? it : it.skip)(
    'handlers that use popular libraries run once and complete, and differ only by named corrections',
    async () => {
      const [current = {}, previous = {}] = await runLibraryHandlers([THIS_RELEASE, earlier()]);
      const names = Object.keys(current);
      const once = { state: 'completed', runs: 1, effects: 1 };
      expect(names.length).toBeGreaterThan(30);
      expect(current).toEqual(Object.fromEntries(names.map((name) => [name, [once, once]])));
      const changed = names.filter((name) => !isDeepStrictEqual(previous[name], current[name]));
      expect(changed).toEqual(corrections);
    },
  );
};

/** Release 94a51927 took the values that these handlers return for unfinished work, and retried their jobs. */
const RETURNED_VALUES_CORRECTION = [
  'winston',
  'winston without a promise',
  'winston with a child logger',
  'winston that is silent',
  'winston in Promise.all',
  'fetch with an unread body',
  'node-fetch with an unread body',
  'axios with an unread body',
  'knex as the last value',
  'nodemailer and then winston',
  'rxjs with a subject',
  'redux',
  'xstate',
  'cheerio',
];

/** `publish('welcome', data)` has this form, and would lose its data. */
const TEXT_CORRECTION = 'a text and an object with no known option';
/** These calls would lose their data in the same way. */
const DATA_CORRECTION = ['a name and a text', 'a name and a list', 'a name, data and options'];
/** A `(job, done)` handler gets a callback, because its job would be acked before its work. */
const CALLBACK_CORRECTION = 'a handler that relies on getting no callback';
/** An instance whose only members are methods is now a set of handlers. */
const INSTANCE_CORRECTION = 'a loop whose options are an instance with a method and no option';
/** Release 72be65ad gave each handle its own enumerable methods, which broke comparisons, clones and other spies. */
const OWN_METHODS_CORRECTION = [
  'a spy of node:test on the instance, with a destructured method',
  'a spread handle',
];

/** `corrections` names the programs that worked with the earlier SDK, and fail now. */
const callsOf = (
  earlier: () => string,
  corrections = [TEXT_CORRECTION, ...DATA_CORRECTION, CALLBACK_CORRECTION, INSTANCE_CORRECTION],
): void => {
  it('programs that worked still work, except for named corrections', async () => {
    const [current = {}, previous = {}] = await runCalls([THIS_RELEASE, earlier()]);
    const failed = Object.entries(current).filter(([, outcome]) => outcome !== 'works');
    const known = [
      TEXT_CORRECTION,
      ...DATA_CORRECTION,
      CALLBACK_CORRECTION,
      INSTANCE_CORRECTION,
      ...OWN_METHODS_CORRECTION,
    ];
    expect(Object.keys(current).length).toBeGreaterThan(70);
    expect(failed.filter(([name]) => !known.includes(name))).toEqual([]);
    const broken = failed.map(([name]) => name).filter((name) => previous[name] === 'works');
    expect(broken.toSorted()).toEqual(corrections.toSorted());
  });
};

describeRelease('419c688c', 'RRMQ_TEST_UPGRADE', (earlier) => {
  callsOf(earlier, [...DATA_CORRECTION, CALLBACK_CORRECTION]);
  heldUpgradeFrom(21)(earlier);
  workersOf(earlier, 16, []);
  it('wiped and removed nodes rejoin during a rolling upgrade', async () => {
    await using site = await planSite(3);
    const { cluster } = site;
    const peers = ['--peers', cluster.indexes.map(site.address).join()];
    const start = (index: number, release: string) =>
      cluster.spawnWith(index, [...peers, ...site.place(index), '--hold-version', '21'], release);
    const settles = (ids: number[]) =>
      Promise.all(cluster.indexes.map((index) => site.hasMembers(index, ids)));
    const rejoins = async (index: number, release: string, ids: number[]): Promise<void> => {
      expect(await start(index, release).exited).toMatchObject({ code: 7 });
      start(index, release);
      await settles(ids);
    };
    await using client = connect(cluster.urls, { timeoutMs: 30_000 });
    for (const index of cluster.indexes) start(index, earlier());
    await settles([1, 2, 3]);
    await client.topics.create('kept');

    await site.wipe(0);
    await rejoins(0, THIS_RELEASE, [2, 3, 4]);
    await cluster.node(0).kill();
    await client.cluster.removeMembers([4]);
    await rejoins(0, THIS_RELEASE, [2, 3, 5]);
    await site.wipe(1);
    await rejoins(1, earlier(), [3, 5, 6]);

    // The last founder finds only older peers, none of which has the ID that it expects.
    await cluster.node(0).kill();
    start(0, earlier());
    await settles([3, 5, 6]);
    await site.wipe(2);
    await rejoins(2, THIS_RELEASE, [5, 6, 7]);
    expect(await client.topics.get('kept')).toMatchObject({ name: 'kept' });
  });
});
describeRelease('72be65ad', 'RRMQ_TEST_UPGRADE', (earlier) => {
  callsOf(earlier, [INSTANCE_CORRECTION, ...OWN_METHODS_CORRECTION]);
  heldUpgradeFrom(19)(earlier);
  workersOf(earlier, 16, []);
});
describeRelease('94a51927', 'RRMQ_TEST_LONG', (earlier) => {
  callsOf(earlier);
  heldUpgradeFrom(16)(earlier);
  workersOf(earlier, 16, RETURNED_VALUES_CORRECTION);
});
describeRelease('6a8e3122', 'RRMQ_TEST_LONG', (earlier) => {
  callsOf(earlier);
  heldUpgradeFrom(12)(earlier);
  workersOf(earlier, 12, []);
});
describeRelease('1c222295', 'RRMQ_TEST_LONG', (earlier) => {
  callsOf(earlier);
  heldUpgradeFrom(10)(earlier);
});

describeRelease('bef936b2', 'RRMQ_TEST_LONG', (earlier) => {
  callsOf(earlier);
  it('a rolling upgrade with kill -9 raises the version, loses nothing and fails no call', async () => {
    await using run = await startUnderLoad(earlier());
    await run.lead(1);
    await run.install(1, THIS_RELEASE);
    await run.reaches(5, 'upgrading');
    await expect(run.client.cluster.finalizeUpgrade()).rejects.toMatchObject({
      code: 'member-outdated',
    });
    await run.install(1, THIS_RELEASE, [], 'kill');
    await run.lead(2);
    await run.install(2, THIS_RELEASE, [], 'kill');
    await run.install(3, THIS_RELEASE);
    await run.reaches(VERSION_MAX, 'complete');

    await run.stop(1);
    expect(await run.start(1, earlier()).exited).toMatchObject({ code: 5 });
    const outdated = run.replace(1, earlier());
    await until('the old release is rejected', () =>
      (outdated.stdout + outdated.stderr).includes('must be upgraded'),
    );
    await run.lead(2);
    await run.expectNoLoss();
  });

  it('a held upgrade can be rolled back in place, and then repeated and finalized', async () => {
    await using run = await startUnderLoad(earlier());
    for (const id of IDS) await run.install(id, THIS_RELEASE, HOLD);
    await run.reaches(5, 'held');
    await run.client.topics.create('limited', { concurrency: 1 });
    for (const id of IDS.toReversed())
      await run.install(id, earlier(), [], id === 3 ? 'kill' : 'stop');
    expect((await run.client.cluster.status()).clusterVersion).toBeUndefined();

    for (const id of IDS) await run.install(id, THIS_RELEASE, HOLD);
    expect(await run.client.cluster.finalizeUpgrade()).toMatchObject({ current: VERSION_MAX });
    await run.install(3, THIS_RELEASE, HOLD, 'kill');
    await run.reaches(VERSION_MAX, 'complete');
    await run.expectNoLoss();
  });
});

describeRelease('2769256', 'RRMQ_TEST_LONG', (earlier) => {
  callsOf(earlier);
  it('a held upgrade can be rolled back by replacing each node', async () => {
    await using run = await startUnderLoad(earlier());
    for (const id of IDS) await run.install(id, THIS_RELEASE, HOLD);
    await run.reaches(3, 'held');
    const limited = run.client.topics.create('limited', { concurrency: 1 });
    await expect(limited).rejects.toMatchObject({ code: 'member-outdated' });
    for (const id of IDS) {
      await run.stop(id);
      run.replace(id, earlier());
      expect(await run.caughtUp()).toEqual(IDS.map((each) => each + id));
      await run.lead(id + 3);
    }
    await run.expectNoLoss();
  });
});
