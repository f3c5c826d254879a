import { has } from '@rrmq/contract/features';
import {
  type Delivery,
  type NewMessage,
  type QueueView,
  type Settlement,
  type TopicSettings,
  defaultTopicSettings,
} from '@rrmq/queue';
import { type PlainCommand, SECRET_BYTES } from '@rrmq/queue/internal';
import type { SimRandom } from '@rrmq/raft/testing';
import { QUOTA_OWNER, QUOTA_TOPICS } from '../quota-topics.ts';
import { type Client, requireResult } from './client.ts';
import { repeat } from './job-client.ts';

const PRODUCER_THINK_MS = 150;
const WORKER_THINK_MS = 60;
/** Number of recent tokens that a worker keeps. It uses them again at random, often after their period has passed. */
const TOKENS_KEPT = 6;

const SHARED: TopicSettings = {
  ...defaultTopicSettings,
  leaseMs: 1_000,
  maxFailures: 3,
  backoff: { initialMs: 20, maxMs: 40 },
};

/** The periods are shorter than a lease. A large burst leaves the window as the only limit. */
function chooseOwnerSettings(random: SimRandom): TopicSettings {
  const tokens = random.pick([150, 200]);
  const burst = random.pick([20, tokens, tokens]);
  const rates = [
    { unit: 'calls', limit: random.pick([4, 12]), periodMs: 200, burst: 4 },
    { unit: 'tokens', limit: tokens, periodMs: 300, burst, defaultCost: 30 },
    { unit: 'tokens', limit: 700, periodMs: 1_500, burst: 700, defaultCost: 30 },
  ];
  return { ...SHARED, rates };
}

/** Starts a client that creates the topics, changes their limits, publishes jobs with costs, and redrives them. */
export function startQuotaProducer(client: Client): void {
  const { random } = client;
  let written = 0;
  const message = (): NewMessage => {
    written += 1;
    const fields = { contentType: '', ...(random.chance(0.2) && { key: 'ann' }) };
    const body = `${client.name} ${written}`;
    if (random.chance(0.2)) return { ...fields, body };
    // A few jobs exceed a limit.
    const tokens = random.chance(0.05) ? random.between(140, 220) : random.between(0, 70);
    return { ...fields, body: `${body} tokens=${tokens}`, job: { cost: { tokens } } };
  };
  const commandFor = (view: QueueView): PlainCommand => {
    const missing = QUOTA_TOPICS.find((name) => !view.has(name));
    if (missing === QUOTA_OWNER)
      return { kind: 'create-topic', topic: missing, settings: chooseOwnerSettings(random) };
    if (missing !== undefined)
      return {
        kind: 'create-topic',
        topic: missing,
        settings: { ...SHARED, rateFrom: QUOTA_OWNER },
      };
    if (random.chance(0.1))
      return { kind: 'update-topic', topic: QUOTA_OWNER, settings: chooseOwnerSettings(random) };
    const topic = random.pick(QUOTA_TOPICS);
    if (random.chance(0.1)) return { kind: 'redrive', topic };
    const messages = Array.from({ length: random.between(2, 5) }, message);
    return { kind: 'publish', topic, producer: undefined, messages };
  };
  repeat(client, PRODUCER_THINK_MS, (view, done) => {
    if (!has(view, 'sharedRates')) return done();
    const command = commandFor(view);
    return client.retry(client.once(command), (result) => {
      requireResult(command.kind, result, ['topic-exists', 'in-progress']);
      done();
    });
  });
}

function chooseSettlement(random: SimRandom, token: Uint8Array): Settlement {
  if (random.chance(0.6)) {
    const tokens = random.pick([0, 0, random.between(1, 120)]);
    return { action: 'cost', token, cost: { tokens } };
  }
  if (random.chance(0.1))
    return { action: 'release', token, delayMs: random.between(1, 200), pausesTopic: true };
  return { action: random.pick(['ack', 'ack', 'nack', 'reject'] as const), token };
}

/** Starts a consumer that reports costs early, late and repeatedly, pauses the rates, and lets leases expire. */
export function startQuotaWorker(client: Client, topic: string): void {
  const { random } = client;
  let tokens: Uint8Array[] = [];
  repeat(client, WORKER_THINK_MS, (view, done) => {
    if (!view.has(topic)) return done();
    const keep = (deliveries: readonly Delivery[]): void => {
      tokens = [...deliveries.map(({ token }) => token), ...tokens].slice(0, TOKENS_KEPT);
      done();
    };
    const settle = tokens
      .filter(() => random.chance(0.08))
      .map((token) => chooseSettlement(random, token));
    const request = { topic, max: random.between(1, 3), settle };
    if (client.hasLongPolls && random.chance(0.7)) {
      return client.poll({ ...request, waitMs: random.pick([0, 100, 400]) }, Infinity, (outcome) =>
        keep(outcome.kind === 'received' ? outcome.deliveries : []),
      );
    }
    const secret = !view.hasSecret && { secret: Buffer.alloc(SECRET_BYTES, client.name) };
    return client.retry({ kind: 'receive', ...request, ...secret }, (result) => {
      requireResult('receive', result, []);
      keep('deliveries' in result ? result.deliveries : []);
    });
  });
}
