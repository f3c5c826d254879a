import { type Command, type QueueResult, type Settlement, defaultTopicSettings } from '@rrmq/queue';
import type { Settled } from '@rrmq/queue/internal';
import { ReferenceModel } from '@rrmq/queue/testing';
import { logIndex, logTime } from '@rrmq/raft';
import { Calls } from '../../src/linearizability/lease-history.ts';
import { type LeaseFindings, searchLeases } from '../../src/linearizability/lease-monitor.ts';

export const TOPIC = 't';
export const LEASE_MS = 2_000;
const SECRET = Buffer.from('sixteen bytes ..');

/** The start and end time of a request. It takes effect at its end unless `effectAt` is set. */
interface When {
  readonly from: number;
  readonly to?: number;
  readonly effectAt?: number;
}

/** Builds a client history by running commands against the reference model. Simulated time equals log time. */
export class ModelHistory {
  readonly calls = new Calls();
  readonly #model = new ReferenceModel();
  readonly #settings = { ...defaultTopicSettings, leaseMs: LEASE_MS };

  constructor() {
    this.applyUnobserved({ kind: 'create-topic', topic: TOPIC, settings: this.#settings }, 0);
  }

  /** Applies a command and records it in the history. */
  call(command: Command, { from, to = from + 1, effectAt = to }: When): QueueResult {
    const result = this.applyUnobserved(command, effectAt);
    this.record(command, result, { from, to });
    return result;
  }

  /** Applies a command without recording it in the history. */
  applyUnobserved(command: Command, at: number): QueueResult {
    if (command.kind !== 'advance') this.#model.run({ kind: 'advance' }, at);
    return this.#model.run(command, at);
  }

  /** Records a request and result without applying the command. An `undefined` result means that the response was lost. */
  record(command: Command, result: QueueResult | undefined, { from, to = from + 1 }: When): void {
    const call = this.calls.begin('client', command, from);
    if (call === undefined || result === undefined) return;
    this.calls.end(call, { kind: 'committed', index: logIndex(1), at: logTime(to), result }, to);
  }

  search(stepsMax?: number): LeaseFindings {
    const topics = new Map([[TOPIC, this.#settings]]);
    return searchLeases(this.calls.requests(), topics, { stepsMax });
  }
}

export const publish = (...bodies: readonly string[]): Command => ({
  kind: 'publish',
  topic: TOPIC,
  producer: undefined,
  messages: bodies.map((body) => ({ contentType: '', body: Buffer.from(body) })),
});

/** Creates a publish command whose messages all have the same key. */
export const publishKeyed = (...bodies: readonly string[]): Command => ({
  kind: 'publish',
  topic: TOPIC,
  producer: undefined,
  messages: bodies.map((body) => ({ contentType: '', body: Buffer.from(body), key: 'k' })),
});

export const receive = (max = 1): Command => ({
  kind: 'receive',
  topic: TOPIC,
  max,
  leaseMs: LEASE_MS,
  settle: [],
  secret: SECRET,
});

export const settle = (...settlements: readonly Settlement[]): Command => ({
  kind: 'settle',
  topic: TOPIC,
  settle: settlements,
});

export function tokensOf(result: QueueResult): readonly Buffer[] {
  if (!result.ok || result.kind !== 'received') throw new Error('nothing was received');
  return result.deliveries.map(({ token }) => token);
}

export function tokenOf(result: QueueResult): Buffer {
  const [token] = tokensOf(result);
  if (token === undefined) throw new Error('nothing was received');
  return token;
}

export const settledAs = (settled: Settled): QueueResult => ({
  ok: true,
  kind: 'settled',
  topicNumber: 1,
  settled: [settled],
});

export const DONE = settledAs({ ok: true, already: false });
