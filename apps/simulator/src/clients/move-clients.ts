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
import { DIVERSION, MOVE_TOPICS } from '../move-topics.ts';
import { type Client, requireResult } from './client.ts';
import { repeat } from './job-client.ts';

const otherThan = (topic: string): string => MOVE_TOPICS[topic === MOVE_TOPICS[0] ? 1 : 0];

const ADMIN_THINK_MS = 100;
const WORKER_THINK_MS = 40;
/** Number of recent tokens that a worker keeps. It settles them again at random, often too late. */
const TOKENS_KEPT = 8;

const ACTIONS = ['ack', 'ack', 'nack', 'nack', 'release', 'reject', 'extend', 'extend'] as const;

const EXPECTED_ERRORS = [
  'topic-exists',
  'unknown-topic',
  'unknown-target',
  'topic-full',
  'in-progress',
  'no-move',
  'duplicate-of-dead-letter',
] as const;

/** Returns random settings under which only an ack removes a message. */
const settingsOf = (random: SimRandom, topic: string): TopicSettings => ({
  ...defaultTopicSettings,
  leaseMs: 1_000,
  maxFailures: random.pick([2, 3, 6]),
  backoff: { initialMs: random.pick([0, 200]), maxMs: 400 },
  dedupMs: 500,
  limits: { ...defaultTopicSettings.limits, maxMessages: random.pick([4, 30, 30]) },
  deadLetterTo: { topic: otherThan(topic), restartTtl: false },
  dedupStrict: true,
  ...(random.chance(0.85) && { lateAcks: true }),
  ...(random.chance(0.2) && { delayMs: 150 }),
  tags: [{ name: 'team', value: `${random.between(1, 9)}` }],
});

/** Starts a client that creates and updates the topics, publishes to them and runs move tasks. */
export function startMoveAdmin(client: Client): void {
  const { random } = client;
  let written = 0;
  const message = (): NewMessage => {
    written += 1;
    const typedAttributes = [{ name: 'n', type: 'Number', value: Buffer.from(`${written}`) }];
    return {
      contentType: '',
      body: JSON.stringify(written % 2 === 0 ? { 'pay.n': written } : { pay: { n: written } }),
      ...(random.chance(0.7) && { key: random.pick(['ann', 'bob', 'cem']) }),
      ...(random.chance(0.2) && { dedupId: `id-${random.between(1, 2)}` }),
      ...(random.chance(0.3) && { job: { typedAttributes } }),
    };
  };
  const commandFor = (view: QueueView): PlainCommand => {
    const missing = MOVE_TOPICS.find((each) => view.topic(each) === undefined);
    const topic = missing ?? random.pick(MOVE_TOPICS);
    if (missing !== undefined || random.chance(0.1)) {
      const kind = missing === undefined ? 'update-topic' : 'create-topic';
      return { kind, topic, settings: settingsOf(random, topic) };
    }
    const mayDivert =
      has(view, 'subscriptionOptions') && view.subscriberCount(DIVERSION.source) === 0;
    if (mayDivert && random.chance(0.1)) return DIVERSION;
    const isMoving = view.moves(topic)?.[0]?.state === 'running';
    if (random.chance(isMoving ? 0.5 : 0.02)) return { kind: 'cancel-move', topic };
    if (random.chance(0.3)) {
      const to = random.chance(0.5) && { to: otherThan(topic) };
      if (to && has(view, 'parkedRedrives') && view.appliedIndex % 2 === 0) {
        const sequences = [0, 1, 3, 6].map((back) => Math.max(view.lastSequence(topic) - back, 1));
        return { kind: 'redrive', topic, ...to, sequences, parked: true };
      }
      return { kind: 'start-move', topic, ...to, ...(random.chance(0.5) && { ratePerSecond: 3 }) };
    }
    const messages = Array.from({ length: random.between(1, 4) }, message);
    const skipsDead = has(view, 'deadDuplicates') || undefined;
    return { kind: 'publish', topic, producer: undefined, messages, skipsDead };
  };
  repeat(client, ADMIN_THINK_MS, (view, done) => {
    if (!has(view, 'moveTasks')) return done();
    const command = commandFor(view);
    return client.retry(client.once(command), (result) => {
      requireResult(command.kind, result, EXPECTED_ERRORS);
      done();
    });
  });
}

/** Starts a consumer that receives whole keys, lets leases expire at once and settles deliveries late or twice. */
export function startMoveWorker(client: Client): void {
  const { random } = client;
  const tokens = new Map<string, Uint8Array[]>();
  const commandFor = (topic: string, view: QueueView): PlainCommand => {
    const settle = (tokens.get(topic) ?? [])
      .filter(() => random.chance(0.3))
      .map((token): Settlement => ({ action: random.pick(ACTIONS), token }));
    const isLate = has(view, 'lateSettlements') && view.appliedIndex % 4 === 0;
    const isIdle = view.available(topic) === 0;
    if (settle.length > 0 && (isIdle || random.chance(0.4)))
      return { kind: 'settle', topic, settle, ...(isLate && { late: true }) };
    return {
      kind: 'receive',
      topic,
      max: random.between(1, 4),
      settle: [],
      ...(random.chance(0.6) && { sameKey: true }),
      ...(has(view, 'batchRetries') && view.appliedIndex % 2 === 0 && { retryInBatch: true }),
      ...(random.chance(0.6) && { leaseMs: 0 }),
      ...(!view.hasSecret && { secret: Buffer.alloc(SECRET_BYTES, client.name) }),
    };
  };
  repeat(client, WORKER_THINK_MS, (view, done) => {
    const topic = random.pick(MOVE_TOPICS);
    if (view.topic(topic) === undefined) return done();
    const command = commandFor(topic, view);
    return client.retry(command, (result) => {
      requireResult(command.kind, result, []);
      const received = 'deliveries' in result ? result.deliveries.map(({ token }) => token) : [];
      tokens.set(topic, [...received, ...(tokens.get(topic) ?? [])].slice(0, TOKENS_KEPT));
      done();
    });
  });
}
