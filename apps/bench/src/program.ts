import { Command } from 'commander';
import { BUDGET_FLAGS, runBudget } from './budget/budget.ts';
import { CATCH_UP_FLAGS, runCatchUp } from './catch-up.ts';
import { COMPARE_FLAGS, runCompare } from './compare/compare.ts';
import { PYTHON_FLAGS, runPython } from './compare/python.ts';
import { OUTBOX_FLAGS, runOutbox } from './compare/outbox.ts';
import { runSqs, SQS_FLAGS } from './compare/sqs.ts';
import { runSteps, STEPS_FLAGS } from './compare/steps.ts';
import { addFlags, type Flags, type OptionsOf } from './flags.ts';
import { GROWTH_FLAGS, runGrowth } from './growth/growth.ts';
import { IDLE_FLAGS, runIdle } from './idle.ts';
import { LEADER_FLAGS, runLeader } from './leader/leader.ts';
import { OUTPUT_FLAGS, runOutput } from './output/output.ts';
import { PUT_FLAGS, runPut } from './put/put.ts';
import { ENTRIES_FLAGS, runEntries } from './queue/entries.ts';
import { QUEUE_FLAGS, runQueue } from './queue/queue.ts';
import { RECLAIM_FLAGS, runReclaim } from './reclaim.ts';
import { REPORT_FLAGS, runReport } from './report.ts';
import { type Run, RUN_FLAGS, runAndExit, type RunOptions } from './run.ts';
import { runScale, SCALE_FLAGS } from './scale/scale.ts';
import { runSdk, SDK_FLAGS } from './sdk/sdk.ts';
import { runTraffic, TRAFFIC_FLAGS } from './sdk/traffic.ts';
import { runSequences, SEQUENCES_FLAGS } from './sequences/sequences.ts';
import { runSmoke, SMOKE_FLAGS } from './smoke.ts';
import { runTorture, TORTURE_FLAGS } from './torture/torture.ts';

export function createProgram(): Command {
  const program = new Command('bench')
    .helpOption('-h, --help', 'Show help')
    .helpCommand('help [command]', 'Show help for a command')
    .description('Run RRMQ benchmarks and fault tests on this machine');
  const add = <F extends Flags>(
    name: string,
    help: string,
    flags: F,
    work: (run: Run, options: OptionsOf<F>) => Promise<void>,
  ) => {
    const command = program.command(name).description(help);
    addFlags(command, { ...flags, ...RUN_FLAGS });
    command.action((options: OptionsOf<F> & RunOptions) =>
      runAndExit(name, options, (run) => work(run, options)),
    );
  };
  add('report', 'Measure every figure on the performance page', REPORT_FLAGS, runReport);
  add(
    'put',
    'Compare PUT /message throughput and latency with a bare node:http echo server',
    PUT_FLAGS,
    runPut,
  );
  add('sdk', 'Measure throughput and latency through @rrmq/client', SDK_FLAGS, runSdk);
  add(
    'traffic',
    'Measure the CPU cost of keys, attributes and dedup IDs',
    TRAFFIC_FLAGS,
    runTraffic,
  );
  add(
    'compare',
    'Compare RRMQ with etcd, NATS, RabbitMQ, Redis, BullMQ and pg-boss',
    COMPARE_FLAGS,
    runCompare,
  );
  add('python', 'Compare the Python SDK with BullMQ and Celery', PYTHON_FLAGS, runPython);
  add('sqs', 'Compare the SQS API with an in-memory ElasticMQ server', SQS_FLAGS, runSqs);
  add('outbox', 'Compare the delay from commit to handler with pg-boss', OUTBOX_FLAGS, runOutbox);
  add('steps', 'Compare durable steps with DBOS', STEPS_FLAGS, runSteps);
  add(
    'sequences',
    'Measure how the cost of a durable job grows with its children and sleeps',
    SEQUENCES_FLAGS,
    runSequences,
  );
  add(
    'output',
    'Measure the delay of job output and the memory cost of stalled readers',
    OUTPUT_FLAGS,
    runOutput,
  );
  add(
    'growth',
    'Measure how throughput scales with the workload and cluster size',
    GROWTH_FLAGS,
    runGrowth,
  );
  add(
    'scale',
    'Measure real jobs beside millions of retained and waiting jobs',
    SCALE_FLAGS,
    runScale,
  );
  add('idle', 'Measure idle resource usage or startup time', IDLE_FLAGS, runIdle);
  add('queue', 'Measure the queue state machine without Raft or HTTP', QUEUE_FLAGS, runQueue);
  add('entries', 'Measure the log entries that take longest to apply', ENTRIES_FLAGS, runEntries);
  add(
    'leader',
    'Measure how fan-outs, limit changes and long polls delay the leader',
    LEADER_FLAGS,
    runLeader,
  );
  add('catch-up', 'Measure how fast a restarted follower catches up', CATCH_UP_FLAGS, runCatchUp);
  add('budget', 'Split the latency of one call into its hops', BUDGET_FLAGS, runBudget);
  add('reclaim', 'Check that disk space comes back after a backlog', RECLAIM_FLAGS, runReclaim);
  add(
    'smoke',
    'Check that throughput is at least half of the recorded baseline',
    SMOKE_FLAGS,
    runSmoke,
  );
  add(
    'torture',
    'Inject faults under load and account for every message',
    TORTURE_FLAGS,
    runTorture,
  );
  return program;
}

/**
 * How to translate an alias's flag for the underlying command. This is either the new flag name or a function that
 * converts the flag's value to a list of arguments.
 */
type Renamed = string | ((value: string) => string[]);

/** Maps each alias to a command line and to any flags that the alias renames. Aliases are not listed in `--help`. */
const ALIASES: Record<string, [line: string, flags?: Record<string, Renamed>]> = {
  latency: [
    'put --rate 25%,50%,75% --warm-up-seconds 5',
    { '--percents': (list) => ['--rate', list.replaceAll(/\d+/g, '$&%')] },
  ],
  disk: ['put --disk'],
  raft: ['put --raft 256,1024 --seconds 10 --warm-up-seconds 5', { '--entry-bytes': '--raft' }],
  pipeline: ['sdk --pipeline 1,100,10000 --seconds 5', { '--windows': '--pipeline' }],
  delayed: ['sdk --delayed 100000 --seconds 20', { '--messages': '--delayed' }],
  keys: [
    'sdk --keys 0,1,100,10000 --rounds 1 --seconds 3 --message-bytes 100',
    { '--keys': (list) => ['--keys', `0,${list}`] },
  ],
  backlog: ['growth --backlog 1000000', { '--messages': '--backlog' }],
  drain: ['growth --drain 200000 --nodes 3', { '--messages': '--drain' }],
  start: ['idle --start 1,3,5,7,19', { '--nodes': '--start' }],
  failover: ['torture --fault kill --load ordered --rounds 20 --rate 800 --calm-seconds 5'],
  rolling: ['torture --fault rolling --load popped --rounds 10 --calm-seconds 0.3'],
  takeover: [
    'torture --fault bounce --load consumers --seconds 120 --calm-seconds 5 --rate 1000',
    { '--every-seconds': '--calm-seconds', '--patience-seconds': '--call-seconds' },
  ],
  storm: [
    'torture --fault kill-any --load mixed --messages 1000000 --rounds 30 --consumers 6 --calm-seconds 0.25 --timeout-seconds 3600 --verify',
    { '--kills': '--rounds', '--seconds': '--timeout-seconds' },
  ],
  members: [
    'torture --fault members,snapshot --load ordered --backlog 50000',
    { '--connections': (count) => ['--publishers', count, '--poppers', count] },
  ],
  backup: [
    'torture --fault backup --load none --backlog 200000 --topics 16 --publishers 64 --steady-seconds 3',
    {
      '--messages': '--backlog',
      '--connections': '--publishers',
      '--load-seconds': '--steady-seconds',
    },
  ],
  soak: ['torture --fault soak --load none'],
  recovery: [
    'torture --fault kill-all --load none --stored 1000,100000,1000000',
    { '--messages': '--stored' },
  ],
};

/**
 * Expands an alias into its full command line. The user's flags override the alias's defaults. If the first argument is
 * not an alias, returns the arguments unchanged.
 */
export function expandAlias(args: readonly string[]): readonly string[] {
  const [name = '', ...rest] = args;
  if (!Object.hasOwn(ALIASES, name)) return args;
  const [line = '', flags = {}] = ALIASES[name] ?? [];
  const words = rest.flatMap((word) => /^(--[^=]+)=(.*)$/.exec(word)?.slice(1) ?? word);
  const given: string[] = [];
  for (let word = words.shift(); word !== undefined; word = words.shift()) {
    const renamed = word.startsWith('--') ? (flags[word] ?? word) : word;
    given.push(...(typeof renamed === 'string' ? [renamed] : renamed(words.shift() ?? '')));
  }
  const [command = [], ...presets] = line.split(/ (?=--)/).map((part) => part.split(' '));
  return [
    ...command,
    ...presets.filter(([preset = '']) => !given.includes(preset)).flat(),
    ...given,
  ];
}
