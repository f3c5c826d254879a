import { has } from '@rrmq/contract/features';
import {
  type NewMessage,
  type QueueView,
  type Settlement,
  type TopicSettings,
  defaultTopicSettings,
} from '@rrmq/queue';
import { type PlainCommand, SECRET_BYTES } from '@rrmq/queue/internal';
import type { SimRandom } from '@rrmq/raft/testing';
import { DEAD_SYNCS, SYNCS } from '../unique-topics.ts';
import { type Client, requireResult } from './client.ts';
import { repeat } from './job-client.ts';

const PRODUCER_THINK_MS = 120;
const WORKER_THINK_MS = 50;
/** Number of recent tokens that a worker keeps. It uses them again at random, often too late. */
const TOKENS_KEPT = 4;

const ACTIONS = ['ack', 'ack', 'nack', 'nack', 'release', 'reject', 'extend'] as const;

type Job = NonNullable<NewMessage['job']>;

const settingsOf = (random: SimRandom): TopicSettings => ({
  ...defaultTopicSettings,
  leaseMs: 1_000,
  maxFailures: random.pick([1, 3, 4]),
  backoff: { initialMs: 20, maxMs: 40 },
  dedupMs: 400,
  lateAcks: true,
  copyDeadTo: { topic: DEAD_SYNCS },
  deadRetention: random.pick([{ maxMessages: 0 }, { maxMessages: 2 }, { maxAgeMs: 1000 }]),
  ...(random.chance(0.7) && { maxCrashes: 2 }),
});

/** Starts a client that creates and updates the topics, publishes jobs that share a few IDs, and redrives them. */
export function startUniqueProducer(client: Client): void {
  const { random } = client;
  let written = 0;
  const message = (): NewMessage => {
    written += 1;
    const job = random.pick<Job>([
      { dedupUntil: 'finished', initialMs: 50, maxFailures: 4 },
      { dedupUntil: 'started', initialMs: 50, maxFailures: 4 },
      { dedupUntil: 'started', onDuplicate: 'replace' },
      { dedupUntil: 'started', onDuplicate: 'replace', maxCrashes: 1 },
      { initialMs: 50, maxFailures: 4 },
    ]);
    return {
      contentType: '',
      body: `${client.name}-${written}`,
      dedupId: `id-${random.between(1, 5)}`,
      job,
      ...(random.chance(0.2) && { key: random.pick(['ann', 'bob']) }),
      ...(random.chance(0.2) && { delayMs: random.between(1, 200) }),
      ...(random.chance(0.1) && { ttlMs: random.between(1, 300) }),
    };
  };
  const commandFor = (view: QueueView): PlainCommand => {
    const topic = SYNCS;
    if (!view.has(DEAD_SYNCS))
      return { kind: 'create-topic', topic: DEAD_SYNCS, settings: defaultTopicSettings };
    if (!view.has(topic)) return { kind: 'create-topic', topic, settings: settingsOf(random) };
    if (random.chance(0.1)) return { kind: 'update-topic', topic, settings: settingsOf(random) };
    if (random.chance(0.1)) return { kind: 'redrive', topic };
    const messages = Array.from({ length: random.between(1, 3) }, message);
    const skipsDead = has(view, 'deadDuplicates') || undefined;
    return { kind: 'publish', topic, producer: undefined, messages, skipsDead };
  };
  repeat(client, PRODUCER_THINK_MS, (view, done) => {
    if (!has(view, 'uniqueJobs')) return done();
    const command = commandFor(view);
    return client.retry(client.once(command), (result) => {
      requireResult(command.kind, result, [
        'topic-exists',
        'in-progress',
        'duplicate-of-dead-letter',
      ]);
      done();
    });
  });
}

/** Starts a consumer that prefetches jobs, changes them, lets their leases expire and settles them late. */
export function startUniqueWorker(client: Client): void {
  const { random } = client;
  const topic = SYNCS;
  let tokens: Uint8Array[] = [];
  const commandFor = (view: QueueView): PlainCommand => {
    const [newest] = tokens;
    if (newest !== undefined && random.chance(0.15)) {
      const content = { contentType: '', body: Buffer.from(`changed-${client.calls}`) };
      const priority = random.between(3, 5);
      return { kind: 'change-leased', topic, token: Buffer.from(newest), content, priority };
    }
    const settle = tokens
      .filter(() => random.chance(0.3))
      .map((token): Settlement => ({ action: random.pick(ACTIONS), token }));
    if (settle.length > 0 && random.chance(0.6)) return { kind: 'settle', topic, settle };
    return {
      kind: 'receive',
      topic,
      max: random.between(1, 2),
      settle: [],
      ...(random.chance(0.5) && { prefetch: true }),
      ...(random.chance(0.3) && { leaseMs: 0 }),
      ...(!view.hasSecret && { secret: Buffer.alloc(SECRET_BYTES, client.name) }),
    };
  };
  repeat(client, WORKER_THINK_MS, (view, done) => {
    if (!view.has(topic)) return done();
    const command = commandFor(view);
    return client.retry(command, (result) => {
      requireResult(command.kind, result, ['lease-lost']);
      const received = 'deliveries' in result ? result.deliveries.map(({ token }) => token) : [];
      tokens = [...received, ...tokens].slice(0, TOKENS_KEPT);
      done();
    });
  });
}
