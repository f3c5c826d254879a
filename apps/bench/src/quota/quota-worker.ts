// A worker process of the quota benchmark. `python/quota_worker.py` takes the same settings.
import { type Delivery, Snooze, connect } from '@rrmq/client';

export interface QuotaWorkerSettings {
  readonly sdk: 'javascript' | 'python' | 'python-asyncio';
  readonly urls: readonly string[];
  readonly topic: string;
  readonly provider: string;
  readonly concurrency: number;
}

/** Consumes jobs, whose body is their true number of tokens, until the standard input closes. */
export async function runQuotaWorker(settingsJson: string): Promise<void> {
  const { urls, topic, provider, concurrency } = JSON.parse(settingsJson) as QuotaWorkerSettings;
  process.stdin.on('end', () => process.exit()).resume();
  const handle = async (job: Delivery<number>): Promise<void> => {
    const response = await fetch(`${provider}?topic=${topic}&tokens=${job.body}`);
    const text = await response.text();
    if (response.status === 429)
      throw new Snooze(Number(response.headers.get('retry-after')) * 1000, { scope: 'topic' });
    job.reportCost(JSON.parse(text) as { tokens: number });
  };
  // Loading the HTTP client would delay only the first calls, and bring them closer to the later ones.
  await fetch(`${provider}warm-up`);
  connect(urls).topic<number>(topic).consume(handle, { concurrency });
}
