import { connect } from '@rrmq/client';
import { NODE_PROGRAM } from '../cluster/cluster.ts';
import { outputOf, type ServerProcess } from '../cluster/server-process.ts';
import { type Row, sum } from '../figures.ts';
import { readStats, type TopicStats } from '../load/leader-connection.ts';
import { poll } from '../waiting.ts';
import type { Account, Ledger } from './ledger.ts';
import { ADMIN, type Trial } from './trial.ts';

/**
 * Checks every node's topic statistics against the ledger. Each node is made the leader in turn, so that the statistics
 * come from that node's own state.
 */
export async function auditCounts({ run, cluster, ledger, count }: Trial): Promise<void> {
  run.progress("Reading each node's topic statistics");
  await using client = connect(cluster.urls, ADMIN);
  const seen = new Map(ledger.accounts.map((account) => [account, new Array<TopicStats>()]));
  for (const node of cluster.nodes) {
    const to = await cluster.idOf(node);
    await poll(`${node.name} to become the leader`, async () => {
      if ((await cluster.leader()) === node) return true;
      await client.cluster.transferLeadership({ to }).catch((error) => count(String(error)));
      return false;
    });
    for (const [{ topic }, stats] of seen) stats.push(await readStats(cluster, topic));
  }
  for (const [account, stats] of seen) checkCounts(ledger, account, stats);
}

/**
 * Checks that all nodes report the same statistics for a drained topic, and that these match the ledger's final totals
 * for the topic.
 */
export function checkCounts(ledger: Ledger, account: Account, byNode: readonly TopicStats[]): void {
  const { topic, totals } = account;
  const unseen = totals['unknown pops'];
  const added = totals.confirmed + totals['unknown but seen'];
  // Ignore the message rates, which depend on what each node has seen since it started.
  const texts = byNode.map((stats) => JSON.stringify({ ...stats, rates: undefined }));
  if (new Set(texts).size > 1)
    ledger.note(
      'wrong count',
      `nodes report different statistics for ${topic}: ${texts.join(' ')}`,
    );

  for (const [node, stats] of byNode.entries()) {
    const expect = (what: string, counted: number, least: number, slack = 0) => {
      if (counted >= least && counted <= least + slack) return;
      ledger.note(
        'wrong count',
        `node ${node} reports ${what} = ${counted} for ${topic}, expected ${least}`,
      );
    };
    expect('published', stats.published, added, Math.min(unseen, totals.unknown));
    expect('acked', stats.acked, totals.consumed, unseen);
    expect('dead', stats.dead, totals.dead);
    expect('dead-lettered', stats.deadLettered, totals.dead);
    expect('discarded', sum(Object.values(stats.discarded)), 0);
    expect('redriven', stats.redriven, 0);
    expect('left', stats.ready + stats.leased + stats.delayed, 0);
    // The cluster may count more deliveries than the clients saw, because responses to receive requests can be lost.
    expect('delivered', stats.delivered, totals.delivered, Infinity);
  }
}

/** Waits until all nodes have flushed the same entries, kills them, and compares their stores using `rrmq-node verify`. */
export async function auditStates({ run, cluster, ledger }: Trial): Promise<void> {
  run.progress('Waiting up to 6 minutes for all nodes to flush their state');
  await cluster.untilFlushed();
  await cluster.kill();
  const verify = (node: ServerProcess) =>
    outputOf(process.execPath, [NODE_PROGRAM, 'verify', cluster.dataDirectory(node)]);
  run.table(checkStates(ledger, await Promise.all(cluster.nodes.map(verify))));
}

/** Checks that `verify` printed the same log index and hash for every node. Returns a row for each node. */
export function checkStates(ledger: Ledger, outputs: readonly string[]): Row[] {
  const states = outputs.map((output) => {
    const state = /^state +(at entry \d+: hash [0-9a-f]+),/m.exec(output)?.[1];
    if (state === undefined)
      throw new Error(`The output of "rrmq-node verify" has no state hash:\n${output}`);
    return state;
  });
  if (new Set(states).size > 1) ledger.note('state hash mismatch', states.join('; '));
  return states.map((state, node) => ({ node, 'stored state': state }));
}
