// Runs examples/test/ai-sdk-worker.ts against an embedded queue. The queue's clock is frozen, so a lease
// expires only when a test says so, however slow the machine is.
import { describe } from '@jest/globals';
import { connect } from '@rrmq/client';
import { startEmbedded } from '@rrmq/test-support/embedded';
import { PATIENCE_MS, until } from '@rrmq/test-support/until';
import { startExample } from './example-process.ts';

const LEASE_MS = 600_000;

/** The AI SDK requires Node.js 22. */
export const describeWithAiSdk: (name: string, define: () => void) => void =
  Number.parseInt(process.versions.node) >= 22 ? describe : describe.skip;

export async function startAgents() {
  const queue = await startEmbedded({ frozenAt: Date.now() });
  const client = connect(queue.url, { timeoutMs: PATIENCE_MS });
  await client.topics.create('agents', {
    leaseMs: LEASE_MS,
    maxFailures: 3,
    backoff: { initialMs: 0 },
    retention: { completedMs: 86_400_000 },
  });
  const topic = client.topic<object, { output?: unknown; tokens?: number }>('agents');
  const startWorker = () =>
    startExample(process.execPath, ['--import', 'tsx', 'test/ai-sdk-worker.ts'], {
      RRMQ_URL: queue.url,
    });
  let worker = startWorker();
  const advance = (ms: number) => queue.advance(ms, { waitForConsumers: false });
  const listApprovals = async (id: string) =>
    (await topic.steps(id, { maxResultBytes: 1 })).filter(
      ({ state, description }) => state === 'pending' && description !== undefined,
    );
  return {
    topic,
    advance,
    listApprovals,
    now: () => queue.now(),
    worker: () => worker,
    readStats: async () => (await client.topics.get('agents')).stats,
    start: async (task: object) => (await topic.publish(task)).id,
    redrive: (id: string, options: { fromStep?: string } = {}) =>
      client.jobs.redrive({ topic: 'agents', ids: [id], ...options }),
    finish: (id: string) => topic.waitFor(id, { timeoutMs: PATIENCE_MS }),
    awaitApprovals: (id: string, count = 1) =>
      until(`the job asks for ${count} approvals`, async () => {
        const approvals = await listApprovals(id);
        return approvals.length === count && approvals;
      }),
    /** Returns the values that a reader shows after it has discarded the superseded ones. */
    async readOutput(id: string): Promise<unknown[]> {
      const superseded = new Set<number>();
      const onSuperseded = ({ section }: { section: number }) => void superseded.add(section);
      const events = [];
      for await (const event of topic.output(id, { follow: false, onSuperseded }))
        events.push(event);
      return events.filter(({ section }) => !superseded.has(section)).map(({ value }) => value);
    },
    /** Kills the worker, lets its leases expire, and starts another one. */
    async replaceWorker(): Promise<void> {
      await worker.stop('SIGKILL');
      await advance(LEASE_MS + 1);
      worker = startWorker();
    },
    async [Symbol.asyncDispose](): Promise<void> {
      await worker.stop('SIGKILL');
      await client.close();
      await queue.close();
    },
  };
}

export type Agents = Awaited<ReturnType<typeof startAgents>>;

export const joinText = (values: readonly unknown[]): string =>
  values.filter((value) => typeof value === 'string').join('');
