/** Runs the scenarios in `handler-rules` through every engine, with real worker processes and a real queue. */
import { readdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type RrmqClient, connect } from '@rrmq/client';
import { startEmbedded } from '@rrmq/test-support/embedded';
import { HelperHost, explainExclusion } from '@rrmq/test-support/handler-rules/helper-run';
import { Host } from '@rrmq/test-support/handler-rules/host';
import { createLimiter } from '@rrmq/test-support/handler-rules/limiter';
import {
  ENGINES,
  type Engine,
  type Scenario,
  listPlays,
  readScenarios,
} from '@rrmq/test-support/handler-rules/scenario';
import { ScenarioRun } from '@rrmq/test-support/handler-rules/scenario-run';
import { PATIENCE_MS } from '@rrmq/test-support/until';

/** Scenarios mostly wait, so many run at once. Jest's own concurrency is limited to five tests. */
const LANES = 30;

/** What a scenario can test. The rules for durable steps have numbers. */
const RULES = {
  1: 'A waiting handler gives up its slot, and continues in place if the wait ends within the idle period.',
  2: 'A suspended job holds no lease, slot or key, and a parent never deadlocks with its child.',
  3: 'A handler that continues after its suspension takes the job back, unless another run has it. A graceful stop strands no job.',
  4: 'A worker fetches only the steps that it does not have.',
  5: '`catch` and `finally` never see a suspension, a run that cannot continue is told so, and one that has thrown is drained and unwound.',
  6: 'A resumed handler receives results in the same order as the earlier run, and `job.race` records its winner.',
  7: 'A value or an error looks the same on the first run and on a resume.',
  8: 'A job whose calls differ from its steps, other than by a finished sleep, waits, unless a guard explains that, or an operator or `strictSteps: false` accepts it. Only a dead-letter topic has its own names.',
  9: 'Progress and output are not repeated while a handler passes through recorded steps.',
  10: 'A step is retried before the handler sees its error, which is final.',
  11: 'A step takes the attempts and the backoff of its job, unless its policy sets one of them. Cleanup is not progress.',
  12: 'One redrive resumes a parent and all the children that it died of.',
  13: '`catch` sees only the errors of the step itself. Misuse ends the run, and a refused result is kept.',
  14: 'A step function starts only if its result can be recorded.',
  15: 'An early signal is kept, and the first valid signal of a name wins.',
  16: 'A stopping worker hands the job back at the next step boundary, without counting a failure.',
  17: 'A step gets its attempt, an `emit` and an idempotency key as an argument.',
  usage:
    '`job.usage` grows with the results that the handler receives, and is the same on a resume.',
  policies: 'The count of a retry policy survives crashes, and a long backoff suspends the job.',
  'retry-on':
    'An error that `retryOn` refuses is final at once. Such a policy has at least four attempts, unless it sets its own.',
  reruns: 'A redrive with `fromStep` forgets that step and all later ones.',
  'fan-out': "A fan-out that is wider than its topic's limit proceeds in parts.",
  'call-many':
    'One step publishes many children once each, and returns their outcomes in order. Children can inherit the context of their parent.',
  'failure-details':
    'A failure has a message without frames. Its stack keeps the frames and the first error, which decides nothing.',
  isolation: 'One bad job never fails another.',
  acks: 'A job is acked only if its work ran.',
  leases: "A worker follows the topic's lease, and aborts a handler whose job is gone.",
  'job-names':
    'A job runs the handler for its name, and an unknown name fails the attempt like any error.',
  middleware: 'Middleware runs around each attempt, and its mistakes never ack a job.',
  hooks:
    '`onCompleted` follows a confirmed ack, and `onDead` runs at least once for each dead letter.',
  'hook-errors':
    'An error in `onCompleted` changes nothing, and an `onDead` that throws is retried.',
  instrumentation: 'An error in tracing affects no job, step, publish or worker.',
  crashes: 'With `maxCrashes`, a crash does not count as a failure.',
  'dead-duplicates': "A dead letter's deduplication ID affects only the one follow-up that has it.",
  unique: "A job with `dedupUntil: 'started'` runs after the latest request, with the latest body.",
  updates: '`job.update` changes the job for later attempts only.',
  output:
    'All that a recorded step or an acked job has emitted is stored once, and a retry supersedes partial output.',
  queues: 'Appended signals are received once and in order, until a wait times out.',
  'large-results': 'The result of a step, a child or a job can be as large as a body.',
  'held-keys':
    'A job keeps its key during step retries and child calls, and during other waits with `keys.holdWhileWaiting`.',
  costs:
    'A cost report replaces the estimate before any settlement or suspension, and a resume does not repeat it.',
  'paused-rates': 'A snooze with the scope `topic` pauses every sharing topic without a failure.',
  context: 'Every handler and hook starts in the async context in which its worker was started.',
  'permanent-errors': 'A permanent error stops one consumer, and nothing else in its process.',
  outdated:
    'A job that meets `member-outdated` is released with a delay and without a failure, and the worker reports why.',
  control:
    'A paused worker finishes its running jobs and starts no other, and its concurrency can change.',
};

const folder = fileURLToPath(new URL('handler-rules/', import.meta.url));
const scenarios = readdirSync(folder).flatMap((file) => readScenarios(folder + file));
// The scenarios that wait for a lease to expire take the longest, so they start first.
const plays = listPlays(
  scenarios.toSorted((a, b) => Number(b.process === 'own') - Number(a.process === 'own')),
);
// Python's `rrmq.testing` runs the scenarios once for each kind of handler.
const helperPlays = listPlays(
  scenarios.filter((each) => explainExclusion(each) === undefined),
  'helper ',
).filter(({ engine }) => engine !== 'typescript');

describe('the table of scenarios', () => {
  it.each(ENGINES)('covers exactly the known rules in %s', (engine) => {
    const played = scenarios.filter(({ except }) => except[engine] === undefined);
    expect(new Set(played.flatMap(({ rules }) => rules))).toEqual(new Set(Object.keys(RULES)));
  });

  it("covers every rule in Python's test helper, except those about workers, limits and operators", () => {
    const played = scenarios.filter((each) => explainExclusion(each) === undefined);
    const covered = new Set(played.flatMap(({ rules }) => rules));
    const missing = [
      '12',
      '14',
      '16',
      'reruns',
      'fan-out',
      'isolation',
      'leases',
      'hook-errors',
      'instrumentation',
      'crashes',
      'dead-duplicates',
      'unique',
      'held-keys',
      'costs',
      'paused-rates',
      'context',
      'permanent-errors',
      'outdated',
      'control',
    ];
    expect(Object.keys(RULES).filter((rule) => !covered.has(rule))).toEqual(missing);
  });
});

async function playInOwnQueue(engine: Engine, scenario: Scenario): Promise<string> {
  await using queue = await startEmbedded();
  await using client = connect(queue.url, { timeoutMs: PATIENCE_MS });
  using host = new Host(engine, queue.url);
  const advance = (ms: number): Promise<void> =>
    queue.advance(ms, { waitForConsumers: false, timeoutMs: PATIENCE_MS });
  return await new ScenarioRun(client, host, scenario, { advance }).play();
}

describe('a handler', () => {
  let queue: Awaited<ReturnType<typeof startEmbedded>>;
  let client: RrmqClient;
  const hosts = new Map<Engine, Host>();
  const helpers = new Map<Engine, HelperHost>();
  const deviations = new Map<string, Promise<string>>();

  beforeAll(async () => {
    queue = await startEmbedded();
    client = connect(queue.url, { timeoutMs: PATIENCE_MS });
    const limit = createLimiter(LANES);
    for (const { title, engine, scenario } of plays) {
      const host = hosts.get(engine) ?? new Host(engine, queue.url);
      hosts.set(engine, host);
      const deviation = limit(() =>
        scenario.queue === 'own'
          ? playInOwnQueue(engine, scenario)
          : new ScenarioRun(client, host, scenario).play(),
      );
      deviations.set(title, deviation);
    }
    for (const { title, engine, scenario } of helperPlays) {
      const helper = helpers.get(engine) ?? new HelperHost(engine);
      helpers.set(engine, helper);
      deviations.set(title, helper.play(scenario));
    }
  });

  afterAll(async () => {
    await Promise.all(deviations.values());
    for (const each of [...hosts.values(), ...helpers.values()]) each[Symbol.dispose]();
    await client.close();
    await queue.close();
  });

  it.each([...plays, ...helperPlays].map(({ title }) => title))('%s', async (title) => {
    const deviation = await deviations.get(title);
    if (deviation !== '') throw new Error(deviation);
  });
});
