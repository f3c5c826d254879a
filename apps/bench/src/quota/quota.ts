import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { type RrmqClient, connect } from '@rrmq/client';
import { Cluster, NODE_ENV } from '../cluster/cluster.ts';
import { type Row, sum, times } from '../figures.ts';
import { flag, namesOf, NODES_FLAG, type OptionsOf } from '../flags.ts';
import { PACKAGE_DIRECTORY, type Run } from '../run.ts';
import { poll } from '../waiting.ts';
import { Provider, type Quota } from './provider.ts';
import type { QuotaWorkerSettings } from './quota-worker.ts';

/** The factor between a job's estimate and its true cost. */
const ESTIMATES = { true: 1, doubled: 2, halved: 0.5 };
const SDKS = ['javascript', 'python', 'python-asyncio'] as const;

const CALLS_PER_SECOND = 50;
const TOKENS_PER_SECOND = 20_000;
/** The topics' limits as a share of the provider's. */
const MARGIN = 0.98;
const TOPIC_COUNT = 3;
const CONCURRENCY = 20;

export const QUOTA_FLAGS = {
  estimates: flag.names('Estimates to measure', namesOf(ESTIMATES)).or(namesOf(ESTIMATES)),
  sdks: flag.names('SDKs that the three topics use in turn', SDKS).or(SDKS),
  periodSeconds: flag.count('Period of the limits', 60).or(60),
  periods: flag.count('Number of measured periods, which follow one for warming up', 20).or(3),
  nodes: NODES_FLAG,
  python: flag.path(
    'Python interpreter that has the dependencies of packages/python installed (default: python3)',
  ),
};
type QuotaOptions = OptionsOf<typeof QUOTA_FLAGS>;

/** Measures how much of a provider's quota three topics use, and how often the provider refuses them. */
export async function runQuota(run: Run, options: QuotaOptions): Promise<void> {
  const cluster = await Cluster.start(run, { nodes: options.nodes });
  const urls = (await cluster.members()).map(({ url }) => url);
  const rows: Row[] = [];
  for (const estimate of new Set(options.estimates)) {
    run.progress(`Measuring ${estimate} estimates`);
    rows.push(await run.withChildRun((child) => measure(child, urls, estimate, options)));
  }
  run.table(rows);
}

async function measure(
  run: Run,
  urls: readonly string[],
  estimate: keyof typeof ESTIMATES,
  { sdks, periodSeconds, periods, python = 'python3' }: QuotaOptions,
): Promise<Row> {
  const periodMs = periodSeconds * 1000;
  const quota = {
    calls: CALLS_PER_SECOND * periodSeconds,
    tokens: TOKENS_PER_SECOND * periodSeconds,
    periodMs,
  };
  const limits = {
    calls: Math.floor(quota.calls * MARGIN),
    tokens: Math.floor(quota.tokens * MARGIN),
    periodMs,
  };
  const client = connect(urls);
  run.defer(() => client.close());
  const topics = await createTopics(run, client, estimate, limits);
  // Any one topic has enough jobs to use the whole quota.
  const backlog = quota.calls * (periods + 2);
  for (const [index, topic] of topics.entries()) {
    const jobs = times(backlog, (at) => {
      const body = 200 + (((at * TOPIC_COUNT + index) * 7919) % 601);
      return { body, cost: { tokens: Math.ceil(body * ESTIMATES[estimate]) } };
    });
    await client.topic(topic).publishMany(jobs);
  }

  const provider = new Provider(quota);
  const shared = { urls, provider: await provider.start(run), concurrency: CONCURRENCY };
  const checks = topics.map((topic, index) => {
    const sdk = sdks[index % sdks.length] ?? 'javascript';
    return startWorker(run, { ...shared, topic, sdk }, python);
  });
  await poll('every topic to call the provider', () => {
    for (const check of checks) check();
    return new Set(provider.accepted.map(({ topic }) => topic)).size === TOPIC_COUNT;
  });
  const fromMs = performance.now() + periodMs;
  const untilMs = fromMs + periods * periodMs;
  await delay(untilMs - performance.now());
  for (const check of checks) check();

  const calls = provider.accepted.filter(({ atMs }) => atMs >= fromMs && atMs < untilMs);
  return {
    estimates: estimate,
    calls: calls.length,
    'status 429': provider.refused,
    'calls, %': (100 * calls.length) / (periods * limits.calls),
    'tokens, %': (100 * sum(calls.map(({ tokens }) => tokens))) / (periods * limits.tokens),
    'calls by topic': topics.map((name) => calls.filter(({ topic }) => topic === name).length),
  };
}

/** Creates the topics, of which the first owns the rates. */
async function createTopics(
  run: Run,
  client: RrmqClient,
  prefix: string,
  { calls, tokens, periodMs }: Quota,
): Promise<string[]> {
  const names = times(TOPIC_COUNT, (index) => `${prefix}-${index}`);
  const rate = [
    { limit: calls, periodMs, unit: 'calls' },
    { limit: tokens, periodMs, unit: 'tokens', defaultCost: 500 },
  ];
  for (const [index, name] of names.entries()) {
    await client.topics.create(name, index === 0 ? { rate } : { rateFrom: `${prefix}-0` });
    run.defer(() => client.topics.delete(name));
  }
  return names;
}

/** Starts a process that is killed when the run ends. Returns a function that throws if it has failed. */
function startWorker(run: Run, settings: QuotaWorkerSettings, python: string): () => void {
  const isPython = settings.sdk !== 'javascript';
  const args = isPython
    ? [join(PACKAGE_DIRECTORY, 'python/quota_worker.py')]
    : [process.argv[1] ?? '', 'quota-worker'];
  const child = spawn(isPython ? python : process.execPath, [...args, JSON.stringify(settings)], {
    env: { ...NODE_ENV, PYTHONPATH: join(PACKAGE_DIRECTORY, '../../packages/python/src') },
    stdio: ['pipe', 'inherit', 'inherit'],
  });
  const closed = new Promise((resolve) => child.on('close', resolve));
  run.defer(() => child.kill('SIGKILL') && closed);
  let failure: Error | undefined;
  const fail = (cause: unknown): void => {
    const advice = isPython ? " Set --python to an interpreter with the SDK's dependencies." : '';
    failure ??= new Error(`A ${settings.sdk} worker failed.${advice}`, { cause });
  };
  child.on('error', fail).on('exit', fail);
  return () => {
    if (failure !== undefined) throw failure;
  };
}
