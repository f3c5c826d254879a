import { connect } from '@rrmq/client';
import { Cluster } from './cluster/cluster.ts';
import type { ServerProcess } from './cluster/server-process.ts';
import { median, times } from './figures.ts';
import { flag, type OptionsOf } from './flags.ts';
import { messagesOf } from './load/messages.ts';
import type { Run } from './run.ts';
import { poll, stopwatch } from './waiting.ts';

export const CATCH_UP_FLAGS = {
  entries: flag
    .count('Number of single-message entries that a follower misses', 1_000_000)
    .or(20_000),
  rounds: flag.count('Number of rounds', 100).or(3),
  from: flag.path('Path to a built checkout of another RRMQ commit to measure instead'),
};

/** Each topic has one publish in flight, so no two messages share a log entry. */
const TOPICS = times(8, (n) => `orders-${n}`);

interface Recovery {
  readonly entries: number;
  readonly ms: number;
}

/** Measures how fast a restarted follower applies entries from the leader's log and from its own. */
export async function runCatchUp(
  run: Run,
  { entries, rounds, from }: OptionsOf<typeof CATCH_UP_FLAGS>,
): Promise<void> {
  const cluster = await Cluster.start(run, { nodes: 3, from }, TOPICS);
  const [leader, follower = leader] = await cluster.members();
  await using client = connect(leader.url);
  const orders = messagesOf('orders');
  const indexesOf = async ({ url }: ServerProcess) =>
    (await client.cluster.status({ from: url })).indexes;
  const publishWhile = (isNeeded: () => boolean): Promise<unknown> =>
    Promise.all(
      TOPICS.map(async (topic) => {
        while (isNeeded()) await client.topic(topic).publish(orders.next());
      }),
    );

  /** Starts the follower, and returns the time until it has applied the leader's current log. */
  const recover = async (flushed: number, isBusy: boolean): Promise<Recovery> => {
    const { last } = await indexesOf(leader);
    let isPublishing = isBusy;
    const published = publishWhile(() => isPublishing);
    const elapsedMs = stopwatch();
    await follower.start();
    await poll('the follower to catch up', async () => {
      // A starting node can still refuse connections. If the node has exited, `pid` throws with its log.
      const indexes = await indexesOf(follower).catch(() => undefined);
      return follower.pid > 0 && indexes !== undefined && indexes.applied >= last;
    });
    const ms = elapsedMs();
    isPublishing = false;
    await published;
    return { entries: last - flushed, ms };
  };
  const stopFollower = async (): Promise<number> => {
    const { last } = await indexesOf(leader);
    await poll('the follower to catch up', async () => (await indexesOf(follower)).applied >= last);
    await follower.stop();
    return last;
  };
  const publish = (count: number): Promise<unknown> => {
    let left = count;
    return publishWhile(() => left-- > 0);
  };
  const catchUp = async (count: number, isBusy: boolean): Promise<Recovery> => {
    const flushed = await stopFollower();
    await publish(count);
    return recover(flushed, isBusy);
  };
  const replay = async (): Promise<Recovery> => {
    await publish(entries);
    const { flushed } = await indexesOf(follower);
    await follower.kill();
    return recover(flushed, false);
  };
  const cases = [
    { title: 'catch-up, idle leader', isBusy: false, measure: () => catchUp(entries, false) },
    { title: 'catch-up, busy leader', isBusy: true, measure: () => catchUp(entries, true) },
    { title: 'replay after SIGKILL', isBusy: false, measure: replay },
  ];

  const rows = [];
  for (const { title, isBusy, measure } of cases) {
    const all: (Recovery & { readonly startMs: number })[] = [];
    for (let round = 1; round <= rounds; round++) {
      run.progress(`Round ${round} of ${rounds}: ${title}`);
      const { ms: startMs } = await catchUp(1, isBusy);
      all.push({ ...(await measure()), startMs });
    }
    rows.push({
      recovery: title,
      entries: median(all.map((each) => each.entries)),
      'restart ms': median(all.map(({ ms }) => ms)),
      '× empty restart': median(all.map(({ ms, startMs }) => ms / startMs)),
      'entries/s': median(all.map((each) => (1000 * each.entries) / (each.ms - each.startMs))),
    });
  }
  run.table(rows);
}
