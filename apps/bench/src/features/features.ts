// Compares single features with the work that they should cost about as much as.
import { join } from 'node:path';
import { Cluster } from '../cluster/cluster.ts';
import { startRedis } from '../compare/redis.ts';
import { FAN_OUT_FLAGS } from '../fan-out/fan-out.ts';
import { formatCell, median, type Row, Samples } from '../figures.ts';
import { flag, namesOf, type OptionsOf } from '../flags.ts';
import { orderRound } from '../load/measurement.ts';
import { loadConnect } from '../load/queue-client.ts';
import { PACKAGE_DIRECTORY, type Run } from '../run.ts';
import { BATCH_PAIRS } from './batch-pairs.ts';
import { CHUNK_PAIRS } from './chunk-pairs.ts';
import { FAN_OUT_PAIRS } from './fan-out-pairs.ts';
import type { Pair, Setting } from './pair.ts';
import { PROGRAM_PAIRS } from './program-pairs.ts';
import { RESULT_PAIRS } from './result-pairs.ts';
import { SDK_PAIRS } from './sdk-pairs.ts';
import { SLOT_PAIRS } from './slot-pairs.ts';

const PAIRS = {
  ...SDK_PAIRS,
  ...BATCH_PAIRS,
  ...CHUNK_PAIRS,
  ...FAN_OUT_PAIRS,
  ...PROGRAM_PAIRS,
  ...RESULT_PAIRS,
  ...SLOT_PAIRS,
};
const SIZES = ['small', 'large'] as const;

export const FEATURES_FLAGS = {
  work: flag.names('Features to measure', namesOf(PAIRS)).or(namesOf(PAIRS)),
  sizes: flag.names('Sizes to measure', SIZES).or(SIZES),
  rounds: flag.count('Number of rounds, each of which measures both sides', 100).or(4),
  python: FAN_OUT_FLAGS.python,
  from: flag.path('Path to a built checkout of another RRMQ commit, which is measured instead'),
};
type Options = OptionsOf<typeof FEATURES_FLAGS>;

export async function runFeatures(run: Run, options: Options): Promise<void> {
  const rows: Row[] = [];
  for (const name of new Set(options.work))
    rows.push(...(await run.withChildRun((child) => measurePair(child, name, options))));
  run.table(rows);
}

/** Starts a new node, so that the garbage of one feature does not count toward the next. */
async function measurePair(run: Run, name: keyof typeof PAIRS, options: Options): Promise<Row[]> {
  const pair: Pair = PAIRS[name];
  const setting = await startSetting(run, options);
  let topics = 0;
  const measureRound = async (size: number, round: number, costs: Samples): Promise<void> => {
    run.progress(`${name}: ${formatCell(size)} ${pair.unit}, round ${round + 1}`);
    for (const side of orderRound(['feature', 'baseline'] as const, round)) {
      const topic = `${side}-${topics++}`;
      costs.add(side, (await pair[side]({ ...setting, topic }, size))[pair.metric] ?? NaN);
      for await (const each of setting.client.topics.list())
        await setting.client.topics.delete(each.name);
    }
  };
  const sizes = options.sizes.map((size) => pair.sizes[size === 'small' ? 0 : 1]);
  // The warm-up has the last order of the rounds.
  await measureRound(Math.max(...sizes), -1, new Samples());
  const rows: Row[] = [];
  for (const size of sizes) {
    const costs = new Samples();
    for (let round = 0; round < options.rounds; round++) await measureRound(size, round, costs);
    const baselines = costs.of('baseline');
    rows.push({
      feature: name,
      size: `${formatCell(size)} ${pair.unit}`,
      cost: pair.metric,
      amount: median(costs.of('feature')),
      against: pair.against,
      'its amount': median(baselines),
      ratio: median(costs.of('feature').map((cost, round) => cost / (baselines[round] ?? NaN))),
      target: pair.target,
    });
  }
  return rows;
}

async function startSetting(run: Run, { from, python }: Options): Promise<Omit<Setting, 'topic'>> {
  const cluster = await Cluster.start(run, { nodes: 1, from });
  const { url, pid } = await cluster.leader();
  const client = (await loadConnect(from))(url);
  run.defer(() => client.close());
  const serverPids = [pid];
  const startOwnRedis = async (): ReturnType<Setting['redis']> => {
    const [redis] = await (await startRedis(run)).members('');
    serverPids.push(redis.pid);
    return redis;
  };
  let started: ReturnType<Setting['redis']> | undefined;
  return {
    client,
    url,
    checkout: from ?? join(PACKAGE_DIRECTORY, '../..'),
    python: python ?? 'python3',
    outputFile: join(run.directory, 'output'),
    nodePid: pid,
    redis: () => (started ??= startOwnRedis()),
    serverPids,
  };
}
