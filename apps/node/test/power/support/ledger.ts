// The load, and the record of what the server has confirmed. Both stay outside the guest. The
// requests bypass the SDK, whose retries could publish a lost job again.
import { createHash } from 'node:crypto';
import { setTimeout } from 'node:timers/promises';
import { STEP_MS_MAX } from './guest.ts';

/** A small job spans two sectors, so it can be torn. Large jobs fill a log file quickly. */
const BODY_BYTES = { small: 600, large: 1_048_576 } as const;
type Topic = keyof typeof BODY_BYTES;
const TOPICS = ['small', 'large'] as const;

/** The pause between a client's requests, which keeps the audit short on a fast machine. */
const REST_MS = 50;

/** After a cut, a job that is `publishing` or `acking` may or may not exist. */
type JobState = 'publishing' | 'confirmed' | 'acking' | 'acked';

interface StoredJob {
  readonly attributes: { readonly number: string };
  readonly bodyBase64: string;
}

interface Received {
  readonly messages: readonly (StoredJob & { readonly token: string })[];
}

interface Acked {
  readonly settled: readonly { readonly ok: boolean }[];
}

/** The numbers of the jobs that break each guarantee. */
export interface Faults {
  /** The publish was confirmed and no ack was sent, but the job is gone. */
  readonly lost: number[];
  /** The ack was confirmed, but the job is back. */
  readonly revived: number[];
  readonly duplicated: number[];
  /** The body is not the one that was published. */
  readonly damaged: number[];
}

const createBody = (topic: Topic, number: number): Buffer =>
  createHash('shake256', { outputLength: BODY_BYTES[topic] }).update(String(number)).digest();

/** Publishes and acks numbered jobs, and remembers the responses across power cuts. */
export class Ledger {
  /** The state of each job, by its number. */
  readonly #jobs: JobState[] = [];
  #lastError: unknown = 'none';

  get nextNumber(): number {
    return this.#jobs.length;
  }

  /** Counts the jobs in a state whose numbers are at least `from`. */
  count(state: JobState, from = 0): number {
    return this.#jobs.slice(from).filter((each) => each === state).length;
  }

  async createTopics(url: string): Promise<void> {
    for (const topic of TOPICS) await call('PUT', `${url}/v1/topics/${topic}`, {});
  }

  /**
   * Runs three publishers of small jobs and a worker until `cut` has cut the power. `cut` can add a
   * publisher of large jobs.
   */
  async runLoad(url: string, cut: (addLargeJobs: () => void) => Promise<void>): Promise<void> {
    const stop = new AbortController();
    const repeat = async (request: () => Promise<void>): Promise<void> => {
      while (!stop.signal.aborted) {
        // A failed request confirms nothing. A cut waits for confirmations, so not all can fail.
        await request().catch((error: unknown) => (this.#lastError = error));
        await setTimeout(REST_MS);
      }
    };
    const publish = (topic: Topic): Promise<void> => repeat(() => this.#publish(url, topic));
    const worker = repeat(() => this.#work(url));
    const clients = [worker, publish('small'), publish('small'), publish('small')];
    try {
      await cut(() => void clients.push(publish('large')));
    } catch (error) {
      throw new Error(`The power was not cut. Last failed request: ${String(this.#lastError)}`, {
        cause: error,
      });
    } finally {
      stop.abort();
    }
    // A response that left the guest before the cut still counts.
    await Promise.all(clients);
  }

  /** Compares every stored job with the responses that the clients have received. */
  async audit(url: string): Promise<Faults> {
    const faults: Faults = { lost: [], revived: [], duplicated: [], damaged: [] };
    const stored = new Set<number>();
    for (const topic of TOPICS) {
      const lines = await call('GET', `${url}/v1/topics/${topic}/export?state=all`);
      for (const line of lines.split('\n').filter(Boolean)) {
        const { attributes, bodyBase64 } = JSON.parse(line) as StoredJob;
        const number = Number(attributes.number);
        if (stored.has(number)) faults.duplicated.push(number);
        if (bodyBase64 !== createBody(topic, number).toString('base64'))
          faults.damaged.push(number);
        stored.add(number);
      }
    }
    for (const [number, state] of this.#jobs.entries()) {
      if (state === 'confirmed' && !stored.has(number)) faults.lost.push(number);
      if (state === 'acked' && stored.has(number)) faults.revived.push(number);
    }
    return faults;
  }

  async #publish(url: string, topic: Topic): Promise<void> {
    const number = this.#jobs.push('publishing') - 1;
    const headers = {
      'content-type': 'application/octet-stream',
      'rrmq-attribute-number': String(number),
    };
    await call('POST', `${url}/v1/topics/${topic}/messages`, createBody(topic, number), headers);
    // The worker can receive a job before the publisher gets its response.
    if (this.#jobs[number] === 'publishing') this.#jobs[number] = 'confirmed';
  }

  /** Acks one job. The worker is slower than the publishers, so most jobs remain. */
  async #work(url: string): Promise<void> {
    const options = { max: 1, waitMs: 0, leaseMs: STEP_MS_MAX };
    const topic = `${url}/v1/topics/small`;
    const received = JSON.parse(await call('POST', `${topic}/receive`, options)) as Received;
    for (const { attributes, token } of received.messages) {
      const number = Number(attributes.number);
      this.#jobs[number] = 'acking';
      const acked = JSON.parse(await call('POST', `${topic}/ack`, { tokens: [token] })) as Acked;
      if (acked.settled[0]?.ok === true) this.#jobs[number] = 'acked';
    }
  }
}

/** Sends a request, and returns the body of the successful response. */
async function call(
  method: string,
  url: string,
  body?: object,
  headers: Record<string, string> = { 'content-type': 'application/json' },
): Promise<string> {
  const response = await fetch(url, {
    method,
    headers,
    body: Buffer.isBuffer(body) ? body : JSON.stringify(body),
    signal: AbortSignal.timeout(STEP_MS_MAX),
  });
  const text = await response.text();
  if (!response.ok) throw new Error(`${method} ${url} returned ${response.status}: ${text}`);
  return text;
}
