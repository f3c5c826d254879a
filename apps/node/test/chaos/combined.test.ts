import { describe, expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { STEADY_LEADER, TestCluster } from '@rrmq/test-support/test-cluster';
import { describeWithAiSdk } from '../support/ai-sdk-agents.ts';
import { startMockOpenAi } from '../support/mock-openai.ts';
import { AGENTS_PYTHON } from '../support/python.ts';
import { Ledger } from './support/combined/ledger.ts';
import { Model } from './support/combined/model.ts';
import { TOPICS, describeTopic } from './support/combined/plans.ts';
import { Workers } from './support/combined/workers.ts';
import { PHASE_MS_MAX, Workload } from './support/combined/workload.ts';

/** `pnpm test:long combined --rounds 20 --seed 7` runs the long version. */
const ROUNDS = Number(process.env['RRMQ_CHAOS_ROUNDS'] ?? '1');
const SEED = Number(process.env['RRMQ_CHAOS_SEED'] ?? '1');

/** Timing decides whether a kill interrupts a job, and whether a limit is reached, so further rounds may be needed. */
const ROUNDS_MAX = ROUNDS + 6;

if (AGENTS_PYTHON === undefined)
  process.stderr.write('The combined workload does not run without RRMQ_PYTHON_AGENTS.\n');

const describeWithAgents = AGENTS_PYTHON === undefined ? describe.skip : describeWithAiSdk;

describeWithAgents('agents, fan-outs, batches and shared limits, with deploys and kills', () => {
  it(
    `complete every job and exceed no limit (seed ${SEED})`,
    async () => {
      const model = new Model();
      using mock = await startMockOpenAi((request, count) => model.respond(request, count));
      await using cluster = await TestCluster.start(3, STEADY_LEADER);
      await using client = connect(cluster.urls, { timeoutMs: PHASE_MS_MAX });
      for (const topic of TOPICS) await client.topics.create(topic, describeTopic(topic));
      await using workers = new Workers({
        urls: cluster.urls,
        modelUrl: mock.url,
        journal: cluster.folder.file('journal.ndjson'),
        python: AGENTS_PYTHON ?? '',
      });
      const workload = new Workload(SEED, { cluster, client, workers, model });
      await workers.deploy();

      let unexercised: string[] = [];
      for (let round = 1; round <= (unexercised.length > 0 ? ROUNDS_MAX : ROUNDS); round++) {
        await workload.runRound(round);
        const ledger = await Ledger.read({ client, workload, workers, model });
        const peaks = ledger.peaks.map(({ name, used, limit }) => `${name} ${used}/${limit}`);
        process.stdout.write(
          `Combined workload, seed ${SEED}, round ${round}: ${peaks.join(', ')}\n`,
        );
        expect([...ledger.findViolations()]).toEqual([]);
        unexercised = ledger.listUnexercised();
      }
      await workers.stop();
      expect({ crashes: workers.crashes, unexercised }).toEqual({ crashes: [], unexercised: [] });
    },
    2 * ROUNDS_MAX * PHASE_MS_MAX,
  );
});
