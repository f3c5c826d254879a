// Loses a whole site under load, and checks what a distant standby holds after it has taken over.
import { randomInt } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import { connect, type RrmqClient } from '@rrmq/client';
import { Cluster, NODE_PROGRAM } from '../../cluster/cluster.ts';
import { Links } from '../../cluster/links.ts';
import { outputOf, type ServerProcess } from '../../cluster/server-process.ts';
import { percentile, times } from '../../figures.ts';
import { fillTopic, readStats } from '../../load/leader-connection.ts';
import { poll } from '../../waiting.ts';
import type { Ledger } from '../ledger.ts';
import { makeMessage } from '../loads/flood.ts';
import { ADMIN, type Trial } from '../trial.ts';

const CONFIRMATION = 'I accept that acknowledged messages may be lost';
const [PUBLISHED, POPPED] = ['published', 'popped'];
/** The backlog for the single popping client, which outlasts a round. */
const POPPED_MESSAGES = 50_000;
const LOAD_MS = [2000, 4000] as const;
const OUTAGE_MS = [200, 2000] as const;
const SAMPLE_MS = 20;

/** A publish or pop. `confirmedMs` is infinite if the outcome is unknown. */
interface Write {
  readonly name: string;
  readonly sentMs: number;
  confirmedMs: number;
}

/** A lag that the leader reported in response to a request sent at `askedMs`. */
interface LagReport {
  readonly askedMs: number;
  readonly lagMs: number;
}

/** What the clients saw before the site was lost, on this process's monotonic clock. */
export interface History {
  /** Each publish has the number of its message as its position. */
  readonly publishes: (Write & { sequence?: number })[];
  readonly pops: Write[];
  readonly lags: LagReport[];
}

/** What the standby holds after the takeover. */
export interface Survivors {
  /** The published messages, in queue order. */
  readonly messages: readonly { readonly number: number; readonly sequence: number }[];
  readonly pops: number;
}

/**
 * Runs a separate cluster with a standby behind delayed links, kills all voters, and takes over. In some rounds, the
 * links fail first, and the leader may change during that outage.
 */
export async function takeOverOnStandby(trial: Trial): Promise<void> {
  const { run, ledger, samples, options } = trial;
  await run.withChildRun(async (child) => {
    const links = new Links(child);
    const settings = { nodes: options.nodes, links, ...ADMIN };
    const cluster = await Cluster.start(child, settings, [PUBLISHED, POPPED]);
    const filling = { topic: POPPED, messages: POPPED_MESSAGES, connections: 1, messageBytes: 10 };
    await fillTopic(cluster, filling);
    const voters = cluster.nodes;
    const standby = await cluster.join(options.delayMs);
    await cluster.setMembers(voters);
    await poll('the standby to catch up', async () => (await lagOf(cluster, standby)) === 0);

    const history: History = { publishes: [], pops: [], lags: [] };
    const stop = new AbortController();
    setMaxListeners(0, stop.signal);
    await using client = connect(cluster.urls, ADMIN);
    const load = [
      ...times(options.publishers, () =>
        publish(client, history, options.messageBytes, stop.signal),
      ),
      pop(client, history, stop.signal),
      watchLag(client, history, standby, stop.signal),
    ];
    try {
      const loadMs = randomInt(...LOAD_MS);
      await delay(loadMs);
      const lagsMs = history.lags.map(({ lagMs }) => lagMs);
      samples.add('standby: publishes/s', (1000 * history.publishes.length) / loadMs);
      samples.add('standby: median lag under load, ms', percentile(lagsMs, 50));
      samples.add('standby: highest lag under load, ms', percentile(lagsMs, 100));
      links.isolate(standby.name);
      await prolongOutage(trial, client);
      await cluster.kill();
    } finally {
      stop.abort();
      await Promise.all(load);
    }

    const survivors = await takeOver(trial, cluster, standby);
    samples.add('standby: confirmed writes lost', checkTakeover(ledger, history, survivors));
  });
}

async function lagOf(cluster: Cluster, { url }: ServerProcess): Promise<number | undefined> {
  return (await cluster.leaderView()).members.find((member) => member.url === url)?.lagMs;
}

/** Lets the cluster keep writing without its standby in two of three rounds, with a leader change in half of those. */
async function prolongOutage({ count }: Trial, client: RrmqClient): Promise<void> {
  const variant = randomInt(3);
  count(`standby: ${['no outage', 'outage', 'outage and leader change'][variant]} before the loss`);
  // The transfer may fail on a busy machine, or because there is only one voter.
  if (variant === 2) await client.cluster.transferLeadership().catch(() => undefined);
  if (variant > 0) await delay(randomInt(...OUTAGE_MS));
}

async function publish(
  client: RrmqClient,
  { publishes }: History,
  bytes: number,
  signal: AbortSignal,
) {
  const topic = client.topic(PUBLISHED);
  while (!signal.aborted) {
    const number = publishes.length;
    const write: History['publishes'][number] = sending(`publish ${number}`);
    publishes.push(write);
    const receipt = await topic
      .publish(makeMessage(number, bytes), { signal })
      .catch(() => undefined);
    if (receipt === undefined) continue;
    write.confirmedMs = performance.now();
    write.sequence = receipt.sequence;
  }
}

/** Stops at the first failure, so that the position of each pop in the history is certain. */
async function pop(client: RrmqClient, { pops }: History, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    const write = sending(`pop ${pops.length}`);
    pops.push(write);
    if ((await client.pop(POPPED, { signal }).catch(() => undefined)) === undefined) return;
    write.confirmedMs = performance.now();
  }
}

const sending = (name: string): Write => ({
  name,
  sentMs: performance.now(),
  confirmedMs: Infinity,
});

async function watchLag(
  client: RrmqClient,
  { lags }: History,
  { url }: ServerProcess,
  signal: AbortSignal,
) {
  while (!signal.aborted) {
    const askedMs = performance.now();
    const view = await client.cluster.status({ signal }).catch(() => undefined);
    const lagMs = view?.members.find((member) => member.url === url)?.lagMs;
    if (lagMs !== undefined) lags.push({ askedMs, lagMs });
    await delay(SAMPLE_MS);
  }
}

/** Forces a new cluster on the standby, restarts it with its usual command line, and reads what it holds. */
async function takeOver(
  { samples }: Trial,
  cluster: Cluster,
  standby: ServerProcess,
): Promise<Survivors> {
  await cluster.setMembers([standby]);
  await samples.time('standby: ms to take over', async () => {
    await standby.kill();
    const force = ['force-new-cluster', cluster.dataDirectory(standby), '--confirm', CONFIRMATION];
    await outputOf(process.execPath, [NODE_PROGRAM, ...force]);
    await cluster.start();
  });
  const pops = POPPED_MESSAGES - (await readStats(cluster, POPPED)).ready;
  await using client = connect(standby.url);
  const messages = [];
  for await (const { body, sequence } of client.topic<string>(PUBLISHED).peek())
    messages.push({ number: Number.parseInt(body, 10), sequence });
  return { messages, pops };
}

/**
 * Checks that the survivors are a prefix of the history, and that they include every write that was older than a
 * reported lag. Returns the number of confirmed writes that were lost.
 */
export function checkTakeover(ledger: Ledger, history: History, survivors: Survivors): number {
  const { publishes, pops, lags } = history;
  const kept = new Set<Write>(pops.slice(0, survivors.pops));
  if (survivors.pops > pops.length)
    ledger.note('not a prefix', `${survivors.pops - pops.length} messages are gone without a pop`);
  for (const [position, { number, sequence }] of survivors.messages.entries()) {
    const write = publishes[number];
    if (write === undefined)
      ledger.note('unexpected message', `the standby holds unsent message ${number}`);
    else if (kept.has(write))
      ledger.note('published twice', `the standby holds ${write.name} twice`);
    else kept.add(write);
    if (sequence !== position + 1 || sequence !== (write?.sequence ?? sequence))
      ledger.note(
        'not a prefix',
        `message ${number} has sequence ${sequence} at position ${position}`,
      );
  }
  const lastKeptMs = [...kept].reduce((ms, { sentMs }) => Math.max(ms, sentMs), -Infinity);
  const safeMs = lags.reduce((ms, { askedMs, lagMs }) => Math.max(ms, askedMs - lagMs), -Infinity);
  const lost = [...publishes, ...pops].filter(
    (write) => write.confirmedMs < Infinity && !kept.has(write),
  );
  for (const { name, confirmedMs } of lost) {
    if (confirmedMs < lastKeptMs)
      ledger.note('not a prefix', `${name} was lost, but a later write survived`);
    if (confirmedMs < safeMs)
      ledger.note(
        'lost before the lag',
        `${name} was ${Math.ceil(safeMs - confirmedMs)} ms older than a reported lag`,
      );
  }
  return lost.length;
}
