import type { NewMessage, QueueView } from '@rrmq/queue';
import type { RetryOverrides } from '@rrmq/queue/internal';
import type { SimRandom } from '@rrmq/raft/testing';
import { supportsJobs } from '../job-topics.ts';
import type { Client } from './client.ts';

/** How fast the job clients work and how much they write. */
export interface JobPace {
  /** Maximum delay between a worker's requests. The other clients are slower by a fixed factor. */
  readonly thinkMs: number;
  /** Fraction of results that are so large that two of them fill a page of completed messages. */
  readonly largeShare: number;
}

/** Calls `act` with a node's state at random intervals until the client stops. `act` must call `done` once. */
export function repeat(
  client: Client,
  thinkMs: number,
  act: (view: QueueView, done: () => void) => void,
): void {
  const done = (): void => repeat(client, thinkMs, act);
  client.later(() => {
    if (!client.startCall()) return;
    const view = client.target()?.machine;
    // A node does not know the log time until it has applied an entry.
    if (view === undefined || view.topicsCreated === 0) done();
    else act(view, done);
  }, thinkMs);
}

const overridesOf = (random: SimRandom): RetryOverrides =>
  random.pick<RetryOverrides>([
    { maxFailures: 1 },
    { maxFailures: 4, initialMs: 30 },
    { maxFailures: Infinity, maxMs: 60 },
    { initialMs: 600, jitter: 0.5 },
    { initialMs: 200, maxMs: 300, jitter: 0 },
  ]);

/** Creates messages with distinct bodies. */
export class JobMessages {
  readonly #client: Client;
  #written = 0;

  constructor(client: Client) {
    this.#client = client;
  }

  /** Returns a message that has only a body. The queue stores such messages together as a batch. */
  plain(): NewMessage {
    this.#written += 1;
    return { contentType: '', body: `${this.#client.name}-${this.#written}` };
  }

  varied(view: QueueView): NewMessage {
    const { random } = this.#client;
    return {
      ...this.plain(),
      ...(random.chance(0.15) && { key: random.pick(['ann', 'bob']) }),
      ...(random.chance(0.15) && { delayMs: random.between(1, 600) }),
      ...(random.chance(0.1) && { ttlMs: random.between(200, 2_500) }),
      ...(random.chance(0.35) && supportsJobs(view) && { job: overridesOf(random) }),
    };
  }

  /** Returns a message that often has one of a few dedup IDs. */
  deduplicated(view: QueueView): NewMessage {
    const { random } = this.#client;
    const message = this.varied(view);
    return random.chance(0.35) ? { ...message, dedupId: `id-${random.between(1, 2)}` } : message;
  }
}
