import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Cluster } from './cluster/cluster.ts';
import { median, type Row } from './figures.ts';
import { flag, namesOf, type OptionsOf } from './flags.ts';
import type { ClientJob } from './load/client-load.ts';
import { sizedPutCall } from './load/http-load.ts';
import { assertNoErrors, contender, rateOf, type Rounds, runRounds } from './load/measurement.ts';
import { startEcho, Worker } from './load/worker.ts';
import { PACKAGE_DIRECTORY, type Run, writeJson } from './run.ts';

export const SMOKE_FLAGS = {
  rounds: flag.count('Number of rounds', 100).or(3),
  seconds: flag.duration('Duration of each measurement in a round, in seconds', 60).or(1),
  record: flag.switch('Save the measured ratios as the new baseline'),
};

const TITLES = {
  put: 'PUT /message, 64 connections',
  publish: 'client: publishMany',
  consume: 'client: consume and ack',
};

/** Throughput of each operation divided by the request rate of a bare `node:http` echo server. */
type Ratios = Record<keyof typeof TITLES, number>;

const RECORD_FILE = join(PACKAGE_DIRECTORY, 'smoke-ratios.json');
const TOPIC = 'bench';
const MESSAGE_BYTES = 100;
/** Warm-up duration for each operation. The nodes need a few seconds to reach full speed. */
const WARM_UP_SECONDS = 4;
/** A busy machine can cause a single slow measurement, so the benchmark fails only after two slow measurements in a row. */
const ATTEMPTS_MAX = 2;
/**
 * Time limit for consuming, as a multiple of the publishing time. The limit is generous, so that the consumer has time
 * to empty the topic.
 */
const CONSUME_TIME_FACTOR = 3;

/**
 * Minimum fraction of the baseline throughput required to pass. It is low because results vary between machines and
 * from day to day.
 */
const SHARE_MIN = 0.5;

/** Runs the smoke benchmark. Fails if an operation's relative throughput is below half of its baseline twice in a row. */
export async function runSmoke(run: Run, options: OptionsOf<typeof SMOKE_FLAGS>): Promise<void> {
  const measure = await prepare(run);
  await measure({ rounds: 1, seconds: WARM_UP_SECONDS });
  const recorded = JSON.parse(readFileSync(RECORD_FILE, 'utf8')) as Ratios;
  const tries: Ratios[] = [];
  Object.assign(run.details, { recorded, tries });
  let slow = namesOf(TITLES);
  while (slow.length > 0 && tries.length < ATTEMPTS_MAX) {
    const ratios = await measure(options);
    tries.push(ratios);
    run.table(ratioRows(ratios, recorded));
    if (options.record) {
      const rounded = namesOf(TITLES).map((name) => [name, Number(ratios[name].toPrecision(2))]);
      return writeJson(RECORD_FILE, Object.fromEntries(rounded) as Ratios);
    }
    slow = slow.filter((name) => findRegressions(ratios, recorded).includes(name));
  }
  for (const name of slow)
    run.fail(`Throughput of "${TITLES[name]}" is less than half of the recorded baseline.`);
}

/** Starts a cluster and an echo server, and returns a function that measures the ratios. */
async function prepare(run: Run) {
  const cluster = await Cluster.start(run, { nodes: 3 }, [TOPIC]);
  const [server, loader, client] = [await startEcho(run), new Worker(run), new Worker(run)];
  const load = { connections: 64, calls: [sizedPutCall(TOPIC, MESSAGE_BYTES)] };
  const byClient = async (work: ClientJob['work'], seconds: number, messagesMax = Infinity) => {
    const target = { client: 'rrmq', topic: TOPIC, messages: MESSAGE_BYTES } as const;
    const job = { ...target, work, seconds, messagesMax };
    return assertNoErrors(await client.measureClient(await cluster.members(), job));
  };
  const echo = contender('echo', (seconds) => loader.measureHttp(server, { ...load, seconds }));
  const put = contender('put', async (seconds) =>
    loader.measureHttp(await cluster.members(), { ...load, seconds }),
  );
  const publish = contender('publish', (seconds) => byClient('bulk', seconds));
  const consume = contender('consume', (seconds) =>
    byClient('consume', CONSUME_TIME_FACTOR * seconds, publish.measurements.at(-1)?.load.requests),
  );
  return async (schedule: { rounds: number; seconds: number }): Promise<Ratios> => {
    await runRounds(run, [[put, echo], [publish], [consume]], schedule);
    const ratio = (rounds: Rounds) => medianRatio(rounds, echo);
    return { put: ratio(put), publish: ratio(publish), consume: ratio(consume) };
  };
}

/**
 * Returns the median throughput relative to the echo server. Unlike `ratioOf`, this function includes rounds with
 * errors, so that one timeout on a busy machine does not fail the tests.
 */
export function medianRatio({ measurements }: Rounds, echo: Rounds): number {
  const echoRates = echo.measurements.map(rateOf);
  return median(measurements.map((each, round) => rateOf(each) / (echoRates[round] ?? NaN)));
}

/** Returns the names of the ratios that are `NaN` or below half of their baseline. */
export function findRegressions(ratios: Ratios, recorded: Ratios): (keyof Ratios)[] {
  return namesOf(TITLES).filter((name) => !(ratios[name] >= SHARE_MIN * recorded[name]));
}

export function ratioRows(ratios: Ratios, recorded: Ratios): Row[] {
  return namesOf(TITLES).map((name) => ({
    'for each request of an echo': TITLES[name],
    now: ratios[name],
    recorded: recorded[name],
    verdict: findRegressions(ratios, recorded).includes(name) ? 'less than half' : 'fine',
  }));
}
