import { NODES_FLAG, type OptionsOf, flag, namesOf } from '../flags.ts';
import { checkRounds, contender, countFairRounds, runRounds } from '../load/measurement.ts';
import { MESSAGE_KINDS, type MessageKind, messagesOf } from '../load/messages.ts';
import { Worker } from '../load/worker.ts';
import type { Run } from '../run.ts';
import { PEERS, type Peer, rrmqPeer, startPeer } from './peers.ts';
import { comparisonRows } from './tables.ts';
import { type Entry, type Running, WORKLOADS } from './workloads.ts';

export const COMPARE_FLAGS = {
  messages: flag.names('Message kinds to test, in order', MESSAGE_KINDS).or(['orders']),
  rounds: flag
    .count('Number of rounds, rounded up to an even number for several systems', 100)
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

/** Time limit for consuming leftover messages, so that they do not mix with messages of the next kind. */
const DRAIN_SECONDS_MAX = 15;

export async function runCompare(run: Run, options: CompareOptions): Promise<void> {
  const before = options.from === undefined ? [] : [rrmqPeer('before', options)];
  const peers: Peer[] = [
    rrmqPeer('RRMQ', { ...options, from: undefined }),
    ...before,
    ...options.peers.map((name) => PEERS[name]),
  ];
  // The systems start together, so that they have the same age.
  const systems = await Promise.all(peers.map((peer) => startPeer(run, peer)));
  const running = peers.flatMap((peer, index): Running[] => {
    const system = systems[index];
    return system === undefined ? [] : [{ ...peer, ...system, run, worker: new Worker(run) }];
  });
  for (const kind of options.messages) await compareKind(run, running, kind, options);
}

async function compareKind(
  run: Run,
  running: readonly Running[],
  kind: MessageKind,
  options: CompareOptions,
) {
  const works = namesOf(WORKLOADS).filter((work) => options.work.includes(work));
  const entries = works.flatMap((work) =>
    running.flatMap((each) => (each.lacks?.[work] ? [] : WORKLOADS[work](each, kind, options))),
  );
  const tables = [...new Set(entries.map(({ table }) => table))].map((title) => ({
    title,
    rows: entries.filter(({ table }) => table === title).map((entry) => entry.contender),
    tabulate: entries.find(({ table }) => table === title)?.tabulate ?? comparisonRows,
  }));

  const groups = tables.map(({ rows }) => rows);
  await runWarmUps(run, entries, options);
  const rounds = countFairRounds(options.rounds, running.length);
  await runRounds(run, groups, { ...options, rounds });
  for (const entry of entries) if (entry.drains) await entry.contender.measure(DRAIN_SECONDS_MAX);

  const { meanBytes } = messagesOf(kind);
  run.print(`Message kind: ${kind}`);
  for (const { title, rows, tabulate } of tables) run.table(tabulate(title, rows, meanBytes));
  const missing = works.flatMap((work) =>
    running.flatMap(({ title, lacks }) =>
      lacks?.[work] ? `${work}: n/a for ${title}, because ${lacks[work]}.` : [],
    ),
  );
  if (missing.length > 0) run.print(missing.join('\n'));
  checkRounds(
    run,
    entries.flatMap((entry) => (entry.isIdle ? [] : entry.contender)),
  );
}

/** The systems take turns as in the rounds, so that the first round is like any other. */
async function runWarmUps(
  run: Run,
  entries: readonly Entry[],
  options: CompareOptions,
): Promise<void> {
  const titles = [...new Set(entries.map(({ table }) => table))];
  const rounds = Math.max(...entries.map(({ warmUpRounds = 1 }) => warmUpRounds));
  const schedule = { ...options, rounds: 1, seconds: options.warmUpSeconds };
  for (let left = rounds; left > 0; left--) {
    const groups = titles.map((title) =>
      entries
        .filter(({ table, warmUpRounds = 1 }) => table === title && left <= warmUpRounds)
        .map((entry) => contender(entry.contender.title, entry.warmUp ?? entry.contender.measure)),
    );
    await runRounds(run, groups, { ...schedule, firstRound: -left });
  }
}
