import { NODES_FLAG, type OptionsOf, flag, namesOf } from '../flags.ts';
import {
  checkRounds,
  contender,
  countFairRounds,
  type Rounds,
  runRounds,
} from '../load/measurement.ts';
import { MESSAGE_KINDS, type MessageKind, messagesOf } from '../load/messages.ts';
import { Worker } from '../load/worker.ts';
import type { Run } from '../run.ts';
import { PEERS, type Peer, rrmqPeer, startPeer } from './peers.ts';
import { comparisonRows } from './tables.ts';
import { type Entry, type Running, WORKLOADS } from './workloads.ts';

export const COMPARE_FLAGS = {
  messages: flag.names('Message kinds to test, in order', MESSAGE_KINDS).or(['orders']),
  rounds: flag
    .count('Number of rounds, rounded up so that the systems take turns evenly', 100)
    .or(6),
  seconds: flag.duration('Duration of each measurement, in seconds', 600).or(3),
  warmUpSeconds: flag.duration('Duration of each warm-up, in seconds', 60).or(4),
  warmUpJobs: flag.count('Number of lone jobs that warm up the light workload', 100_000).or(3000),
  peers: flag.names('Systems to compare with', namesOf(PEERS)).or(['bullmq']),
  nodes: NODES_FLAG,
  from: flag.path('Path to a built checkout of another RRMQ commit to include in the comparison'),
  work: flag.names('Workloads (see docs/internals/benchmarks.md)', namesOf(WORKLOADS)).or(['real']),
  dedupMs: flag.count('Deduplication window of real jobs, in milliseconds', 86_400_000).or(250),
  quietSeconds: flag
    .count('Maximum wait for an idle machine before each measurement, in seconds', 600, 0)
    .or(30),
};
type CompareOptions = OptionsOf<typeof COMPARE_FLAGS>;

/** The measured entries of one kind of message. With two builds, each system has two entries per table. */
interface Results {
  readonly kind: MessageKind;
  readonly entries: Entry[];
}

/** Time limit for consuming leftover messages, so that they do not mix with messages of the next kind. */
const DRAIN_SECONDS_MAX = 15;

export async function runCompare(run: Run, options: CompareOptions): Promise<void> {
  const own = rrmqPeer('RRMQ', { ...options, from: undefined });
  const builds = options.from === undefined ? [own] : [own, rrmqPeer('before', options)];
  const others = options.peers.map((name) => PEERS[name]);
  // Two builds swap places halfway, on new processes, so that neither gains from its place.
  const lineUps = builds.length === 1 ? [builds] : [builds, builds.toReversed()];
  const rounds = Math.ceil(options.rounds / lineUps.length);
  const results = options.messages.map((kind): Results => ({ kind, entries: [] }));
  for (const lineUp of lineUps) {
    await run.withChildRun(async (child) => {
      const running = await startSystems(child, [...lineUp, ...others]);
      for (const each of results) {
        each.entries.push(
          ...(await measureKind(child, running, each.kind, { ...options, rounds })),
        );
        if (lineUp === lineUps.at(-1)) printResults(run, each, running, options);
      }
    });
  }
}

/** The systems start together, so that they have the same age. */
async function startSystems(run: Run, peers: readonly Peer[]): Promise<Running[]> {
  const systems = await Promise.all(peers.map((peer) => startPeer(run, peer)));
  return peers.flatMap((peer, index): Running[] => {
    const system = systems[index];
    return system === undefined ? [] : [{ ...peer, ...system, run, worker: new Worker(run) }];
  });
}

const selectWorkloads = ({ work }: CompareOptions) =>
  namesOf(WORKLOADS).filter((name) => work.includes(name));

/** Runs every workload with one kind of message, and returns the entries with their measurements. */
async function measureKind(
  run: Run,
  running: readonly Running[],
  kind: MessageKind,
  options: CompareOptions,
): Promise<Entry[]> {
  const entries = selectWorkloads(options).flatMap((work) =>
    running.flatMap((each) => (each.lacks?.[work] ? [] : WORKLOADS[work](each, kind, options))),
  );
  const groups = groupBy(entries, ({ table }) => table).map((rows) =>
    rows.map((entry) => entry.contender),
  );
  await runWarmUps(run, entries, options);
  const rounds = countFairRounds(options.rounds, running.length);
  await runRounds(run, groups, { ...options, rounds });
  for (const entry of entries) if (entry.drains) await entry.contender.measure(DRAIN_SECONDS_MAX);
  return entries;
}

function printResults(
  run: Run,
  { kind, entries }: Results,
  running: readonly Running[],
  options: CompareOptions,
): void {
  run.print(`Message kind: ${kind}`);
  const checked: Rounds[] = [];
  for (const members of groupBy(entries, ({ table }) => table)) {
    const [{ table, tabulate = comparisonRows, isIdle }] = members;
    const rows = joinRounds(members.map((entry) => entry.contender));
    run.table(tabulate(table, rows, messagesOf(kind).meanBytes));
    if (!isIdle) checked.push(...rows);
  }
  const missing = selectWorkloads(options).flatMap((work) =>
    running.flatMap(({ title, lacks }) =>
      lacks?.[work] ? `${work}: n/a for ${title}, because ${lacks[work]}.` : [],
    ),
  );
  if (missing.length > 0) run.print(missing.join('\n'));
  checkRounds(run, checked);
}

/** Joins the rounds that each system has run in different places. */
function joinRounds(all: readonly Rounds[]): Rounds[] {
  return groupBy(all, ({ title }) => title).map((parts) => ({
    title: parts[0].title,
    measurements: parts.flatMap(({ measurements }) => measurements),
  }));
}

/** Returns the groups in the order of their first items. */
function groupBy<Each>(items: readonly Each[], keyOf: (item: Each) => string): [Each, ...Each[]][] {
  const groups = new Map<string, [Each, ...Each[]]>();
  for (const item of items) {
    const group = groups.get(keyOf(item));
    if (group === undefined) groups.set(keyOf(item), [item]);
    else group.push(item);
  }
  return [...groups.values()];
}

/** The systems take turns as in the rounds, so that the first round is like any other. */
async function runWarmUps(
  run: Run,
  entries: readonly Entry[],
  options: CompareOptions,
): Promise<void> {
  const tables = groupBy(entries, ({ table }) => table);
  const rounds = Math.max(...entries.map(({ warmUpRounds = 1 }) => warmUpRounds));
  const schedule = { ...options, rounds: 1, seconds: options.warmUpSeconds };
  for (let left = rounds; left > 0; left--) {
    const groups = tables.map((rows) =>
      rows
        .filter(({ warmUpRounds = 1 }) => left <= warmUpRounds)
        .map((entry) => contender(entry.contender.title, entry.warmUp ?? entry.contender.measure)),
    );
    await runRounds(run, groups, { ...schedule, firstRound: -left });
  }
}
