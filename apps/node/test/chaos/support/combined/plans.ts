// The topics and the jobs of the combined workload.
import type { SimRandom } from '@rrmq/raft/testing';

export const SDKS = ['javascript', 'python'] as const;
export type Sdk = (typeof SDKS)[number];

const TENANTS = ['acme', 'globex', 'initech'] as const;

/** The SDKs name the steps of an agent differently, so each has its own topic of reports. */
export const TOPICS = ['summaries', 'embeddings', 'reports-javascript', 'reports-python'] as const;
export type TopicName = (typeof TOPICS)[number];

export const LEASE_MS = 3000;
export const PERIOD_MS = 1000;
export const SLOTS = 2;
export const BATCH_SIZE = 6;

/** The provider's quota for each period, which all topics share. It is low, so that a slow machine reaches it. */
export const QUOTA = { calls: 6, tokens: 1000 };
export const REPORT_TOKENS = 100;

interface Limits {
  readonly concurrency: number;
  readonly keyConcurrency: number;
  /** The number of jobs of one key that may start in each period. */
  readonly keyRate?: number;
}

export const LIMITS: Readonly<Record<TopicName, Limits>> = {
  summaries: { concurrency: 3, keyConcurrency: 2, keyRate: 2 },
  embeddings: { concurrency: 8, keyConcurrency: 1 },
  'reports-javascript': { concurrency: 2, keyConcurrency: 1, keyRate: 1 },
  'reports-python': { concurrency: 2, keyConcurrency: 1, keyRate: 1 },
};

export function describeTopic(topic: TopicName) {
  const { concurrency, keyConcurrency, keyRate } = LIMITS[topic];
  const periodMs = PERIOD_MS;
  const rate = [
    // With this burst, only the sliding window holds calls back.
    { limit: QUOTA.calls, periodMs, unit: 'calls', burst: QUOTA.calls },
    { limit: QUOTA.tokens, periodMs, unit: 'tokens', defaultCost: REPORT_TOKENS },
  ];
  return {
    ...(topic === 'summaries' ? { rate } : { rateFrom: 'summaries' }),
    // Fan-outs and redrives must wait for room.
    ...(topic === 'embeddings' && { limits: { maxMessages: 60 } }),
    concurrency,
    keys: {
      concurrency: keyConcurrency,
      ...(keyRate !== undefined && { rate: { limit: keyRate, periodMs } }),
    },
    leaseMs: LEASE_MS,
    // Neither a kill nor a stall uses up a job's attempts.
    maxCrashes: 1000,
    backoff: { initialMs: 50, maxMs: 200 },
    retention: { completedMs: 86_400_000 },
  };
}

/** The body of a job in `embeddings` or `summaries`, whose result is its key and its label. */
export interface Text {
  readonly label: string;
  /** The cost with which the job is published, and the cost that it really has. */
  readonly estimate: number;
  readonly tokens: number;
  readonly workMs: number;
  /**
   * A flaky text fails its first two batches, a poison text is rejected until it is redriven, and a
   * throttled one pauses all topics once.
   */
  readonly fault?: 'flaky' | 'poison' | 'throttled';
}

/**
 * The body of a durable job. After two steps, its agent fans out over `pages` in one tool, and asks for
 * approval of another. The handler then fans out over `notes`, and calls `summary` beside them.
 */
interface Report {
  readonly label: string;
  readonly workMs: number;
  readonly pages: readonly Text[];
  readonly notes: readonly Text[];
  readonly summary: Text;
}

export interface ReportPlan {
  readonly sdk: Sdk;
  readonly key: string;
  readonly body: Report;
  /** Whether the approval comes only after the round's deploy, so that the job gets a conflict. */
  readonly isHeld: boolean;
  readonly isApproved: boolean;
  /** Whether the model answers its last call with status 400 until the job is redriven. */
  readonly isRefused: boolean;
}

/** Jobs that a tenant publishes directly, which compete with the children of the reports. */
export interface BacklogPlan {
  readonly topic: 'embeddings' | 'summaries';
  readonly key: string;
  readonly texts: readonly Text[];
}

export interface Wave {
  readonly reports: readonly ReportPlan[];
  readonly backlogs: readonly BacklogPlan[];
}

function planTexts(random: SimRandom, name: string, count: number): Text[] {
  // Heavy texts use up the tokens first, and light ones the calls.
  const tokensMax = random.pick([10, 200]);
  return Array.from({ length: count }, (_, index) => {
    const tokens = random.between(1, tokensMax);
    const text = { label: `${name}-${index}`, estimate: tokens, tokens };
    const workMs = random.between(20, 200);
    return { ...text, workMs, ...(random.chance(0.04) && { fault: 'flaky' }) };
  });
}

function planSummary(random: SimRandom, label: string): Text {
  const tokens = random.between(1, 60);
  const text = { label, estimate: tokens + random.between(0, 60), tokens };
  const workMs = random.between(100, 900);
  return { ...text, workMs, ...(random.chance(0.08) && { fault: 'throttled' }) };
}

function addPoison(random: SimRandom, texts: readonly Text[]): Text[] {
  const position = random.between(0, texts.length - 1);
  return texts.map((text, index) => (index === position ? { ...text, fault: 'poison' } : text));
}

/** Plans a report for each tenant and SDK. Those of one tenant have every fault. */
export function planWave(random: SimRandom, name: string, isBeforeDeploy: boolean): Wave {
  const unlucky = random.pick(TENANTS);
  const reports = SDKS.flatMap((sdk) => {
    const denied = random.pick(TENANTS);
    return TENANTS.map((key) => {
      const label = `${name}/${key}/${sdk}`;
      const hasFault = (): boolean => key === unlucky || random.chance(0.25);
      const pages = planTexts(random, `${label}/page`, random.between(4, 12));
      const notes = planTexts(random, `${label}/note`, random.between(1, 6));
      const body = {
        label,
        workMs: random.between(20, 200),
        pages,
        notes: hasFault() ? addPoison(random, notes) : notes,
        summary: planSummary(random, `${label}/summary`),
      };
      const isHeld = isBeforeDeploy && hasFault();
      return { sdk, key, body, isHeld, isApproved: key !== denied, isRefused: hasFault() };
    });
  });
  const backlogs = TENANTS.flatMap((key): BacklogPlan[] => {
    const texts = planTexts(random, `${name}/${key}/text`, random.between(6, 14));
    const summaries = Array.from({ length: random.between(3, 6) }, (_, index) =>
      planSummary(random, `${name}/${key}/summary-${index}`),
    );
    return [
      { topic: 'embeddings', key, texts: key === unlucky ? addPoison(random, texts) : texts },
      { topic: 'summaries', key, texts: summaries },
    ];
  });
  return { reports, backlogs };
}
