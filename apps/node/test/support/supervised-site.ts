import { setTimeout } from 'node:timers/promises';
import type { ClusterView } from '@rrmq/contract';
import { until } from '@rrmq/test-support/until';
import { ExitCode } from '../../src/process/node-failure.ts';
import { planSite } from './peer-site.ts';

/** The exit codes after which the systemd unit does not restart a node. */
const FINAL_CODES: readonly unknown[] = [
  ExitCode.usage,
  ExitCode.dataDirectory,
  ExitCode.corruptLog,
];

/** Half of the check interval in the tests. Faster polls would only slow the nodes down. */
const POLL_MS = 100;

interface DataReport {
  readonly checkedAtMs?: number;
  readonly damaged?: string;
  readonly advice?: string;
}

export type SupervisedSite = Awaited<ReturnType<typeof startSupervised>>;

/** Starts nodes with `--peers`, and restarts them as systemd would. */
export async function startSupervised(size: number, ...flags: string[]) {
  const site = await planSite(size);
  const { cluster } = site;
  const access = [
    ...site.secret('--cluster-secret-file', 'c'),
    ...site.secret('--admin-token-file', 'a'),
  ];
  const token = 'a'.repeat(32);
  const supervised = new Set<number>();
  /** How the nodes have exited by themselves. */
  const exits: (string | number | null)[] = [];
  const supervise = async (index: number): Promise<void> => {
    supervised.add(index);
    const { code, signal } = await site.start(index, cluster.indexes, ...access, ...flags).exited;
    if (!supervised.has(index)) return;
    exits.push(signal ?? code);
    if (!FINAL_CODES.includes(code)) void supervise(index);
  };
  const get = async <Body>(index: number, path: string): Promise<Partial<Body>> =>
    fetch(cluster.url(index) + path, { headers: site.headers, signal: AbortSignal.timeout(5000) })
      .then(async (response) => (await response.json()) as Partial<Body>)
      .catch(() => ({}));
  const report = async (index: number) =>
    (await get<{ data: DataReport }>(index, '/readyz?verbose')).data ?? {};
  const describeNodes = () =>
    cluster.indexes
      .map((index) => cluster.node(index).stdout.slice(-1500) + cluster.node(index).stderr)
      .join('\n\n');
  for (const index of cluster.indexes) void supervise(index);
  return {
    ...site,
    token,
    exits,
    report,
    idOf: (index: number) =>
      until('an ID', async () => (await get<ClusterView>(index, '/v1/cluster')).node),
    start: (index: number) => void supervise(index),
    async stop(index: number, signal: NodeJS.Signals = 'SIGTERM') {
      supervised.delete(index);
      cluster.node(index).signal(signal);
      await cluster.node(index).exited;
    },
    /** Waits until the node is one of `size` voters and has passed a check that began after the call. */
    async isSound(index: number): Promise<number> {
      const sinceMs = Date.now();
      const checks = new Set<number>();
      return until(
        () => `sound data at machine ${index} after the exits ${exits.join()}:\n${describeNodes()}`,
        async () => {
          await setTimeout(POLL_MS);
          const { checkedAtMs = 0, damaged } = await report(index);
          if (checkedAtMs <= sinceMs || damaged !== undefined) return undefined;
          if (checks.add(checkedAtMs).size < 2) return undefined;
          const { ready, members = [], node } = await get<ClusterView>(index, '/v1/cluster');
          const isWhole = members.length === size && members.every(({ role }) => role === 'voter');
          return ready && isWhole ? node : undefined;
        },
      );
    },
    /** Waits until the node's advice about its damage contains `text`. */
    advises: (index: number, text: string) =>
      until(
        () => `the advice "${text}" at machine ${index}:\n${describeNodes()}`,
        async () => (await report(index)).advice?.includes(text),
      ),
    /** Downloads a backup, for which the node first writes its state to the store. */
    backUp: async (index: number): Promise<Buffer | undefined> =>
      fetch(`${cluster.url(index)}/v1/backup`, { headers: { authorization: `Bearer ${token}` } })
        .then(async (response) => {
          const bytes = Buffer.from(await response.arrayBuffer());
          return response.ok ? bytes : undefined;
        })
        .catch(() => undefined),
    async [Symbol.asyncDispose]() {
      supervised.clear();
      await site[Symbol.asyncDispose]();
    },
  };
}
