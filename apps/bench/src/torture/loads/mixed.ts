import { setTimeout as delay } from 'node:timers/promises';
import type { Delivery, MessageFields } from '@rrmq/client';
import { times } from '../../figures.ts';
import { NO_RESPONSE } from '../../load/connection.ts';
import { LeaderConnection, topicRequest } from '../../load/leader-connection.ts';
import { poll } from '../../waiting.ts';
import type { Account, DeadLetter, Receipt, Rules } from '../ledger.ts';
import { type Load, LONG_WAIT, type Trial, untilConsumed } from '../trial.ts';

/** Messages per publish. Batches are assigned to the producers round-robin. */
const BATCH = 100;
const KEYS_PER_PRODUCER = 250;
const FAILURES_MAX = 6;
const LEASE_MS = 2000;
const SETTINGS = {
  leaseMs: LEASE_MS,
  maxFailures: FAILURES_MAX,
  onExpiry: 'dead-letter',
  // The deduplication window is longer than the run, because a retried batch can publish a duplicate much later.
  dedupMs: 86_400_000,
  backoff: { initialMs: 100, maxMs: 1000 },
} as const;

interface Numbered {
  readonly body: { readonly n: number };
}

type Received = Numbered & Pick<Delivery, 'sequence' | 'token' | 'deliveries' | 'leaseExpiresAt'>;

interface Settled {
  readonly token: string;
  readonly ok: boolean;
  readonly already?: true;
  readonly code?: string;
}

/**
 * Starts a workload that sends `/v1` requests without the SDK. The workload covers keys, priorities, delays, TTLs,
 * deduplication IDs, every kind of settlement, and lease expiry. Publishes and settlements are retried until they get a
 * response, so every outcome is known.
 */
export async function startMixed(trial: Trial): Promise<Load> {
  const { cluster, ledger, count } = trial;
  const { messages, producers, consumers } = trial.options;
  const account = ledger.open('mixed', rulesOf(producers));
  await cluster.createTopics([account.topic], SETTINGS);
  const onFailure = (status: number) =>
    count(`mixed: retry after ${status > NO_RESPONSE ? status : 'no response'}`);
  const published = () => account.totals.confirmed + account.totals.duplicates;
  const state = { allowed: 0, isStopped: false };

  const produce = async (producer: number) => {
    using leader = new LeaderConnection(cluster, onFailure);
    for (let first = producer * BATCH; first < messages; first += producers * BATCH) {
      while (published() >= state.allowed) await delay(20);
      const numbers = times(Math.min(BATCH, messages - first), (index) => first + index);
      await publish(leader, account, numbers, producers);
    }
  };
  const consume = async () => {
    using leader = new LeaderConnection(cluster, onFailure);
    const body = { max: BATCH, waitMs: 1000, leaseMs: LEASE_MS };
    const receive = topicRequest('POST', `${account.topic}/receive`, body);
    while (!state.isStopped) {
      const result = await leader.attempt<{ messages: Received[] }>(receive);
      await settle(trial, leader, account, result?.messages ?? []);
    }
  };
  const producing = Promise.all(times(producers, produce));
  const consuming = Promise.all(times(consumers, consume));

  return {
    // The same number of messages is published between each fault and the next. During a fault, producers may keep
    // publishing until the next fault is due, so that the cluster stays busy.
    readyFor: (fault, total) => {
      const part = messages / (total + 1);
      state.allowed = (fault + 1) * part;
      return poll(
        'the producers to publish enough messages for the next fault',
        () => published() >= Math.min(messages, fault * part),
        LONG_WAIT,
      );
    },
    finish: async () => {
      state.allowed = Infinity;
      await producing;
      await untilConsumed(cluster, account.topic);
      state.isStopped = true;
      await consuming;
      await readDeadLetters(trial, account);
    },
  };
}

async function publish(
  leader: LeaderConnection,
  account: Account,
  numbers: readonly number[],
  producers: number,
): Promise<void> {
  const messages = numbers.map((n) => ({
    body: { n: account.sending(n) },
    ...fieldsOf(n, producers),
  }));
  const headers = { 'Idempotency-Key': `${account.topic}-${numbers[0]}` };
  const request = topicRequest('POST', `${account.topic}/messages`, { messages }, headers);
  const { messages: receipts } = await leader.call<{ messages: Receipt[] }>(request);
  assertSameLength(numbers, receipts);
  numbers.forEach((number, index) => account.confirmed(number, receipts[index]));
}

async function settle(
  { ledger, count }: Trial,
  leader: LeaderConnection,
  account: Account,
  received: readonly Received[],
): Promise<void> {
  const held = received.flatMap(({ body, sequence, token, deliveries, leaseExpiresAt }) => {
    const endMs = Date.parse(leaseExpiresAt);
    account.leased(body.n, { sequence, delivery: deliveries, startMs: endMs - LEASE_MS, endMs });
    const { kind, delayMs } = actionFor(body.n, deliveries);
    if (kind === 'forget') count('mixed: lease left to expire');
    else if (kind !== 'ack') account.returning(body.n, deliveries, kind);
    return kind === 'forget' ? [] : [{ number: body.n, deliveries, token, kind, delayMs }];
  });
  if (held.length === 0) return;

  const all = (action: string) => held.filter(({ kind }) => kind === action);
  const request = topicRequest('POST', `${account.topic}/settle`, {
    ack: all('ack').map(({ token }) => token),
    nack: all('nack').map(({ token, delayMs }) => ({ token, delayMs, reason: 'torture' })),
    release: all('release').map(({ token }) => token),
    reject: all('reject').map(({ token }) => ({ token, reason: 'torture' })),
  });
  const { settled } = await leader.call<{ settled: Settled[] }>(request);
  assertSameLength(held, settled);
  const results = new Map(settled.map((result) => [result.token, result]));
  for (const { number, deliveries, token, kind } of held) {
    const { ok, already, code = 'unanswered' } = results.get(token) ?? {};
    if (ok && kind === 'ack') account.acked(number, deliveries);
    if (ok) count(`mixed: ${kind}${already ? ', repeated' : ''}`);
    else if (code === 'lease-lost') count('mixed: settled too late');
    else ledger.note('failed call', `${kind} of message ${number}: ${code}`);
  }
}

function assertSameLength(sent: readonly unknown[], results: readonly unknown[]): void {
  if (sent.length === results.length) return;
  throw new Error(`The request had ${sent.length} items, but the response has ${results.length}.`);
}

interface DeadLetterPage {
  readonly messages: readonly (DeadLetter & Numbered)[];
  readonly nextCursor: string | null;
}

async function readDeadLetters({ cluster, count }: Trial, account: Account): Promise<void> {
  using leader = new LeaderConnection(cluster);
  for (let cursor: string | null = '0'; cursor !== null;) {
    const path = `${account.topic}/messages?state=dead&limit=1000&cursor=${cursor}`;
    const page: DeadLetterPage = await leader.call(topicRequest('GET', path));
    for (const letter of page.messages) {
      account.dead(letter.body.n, letter);
      count(`mixed: dead letter, ${letter.death.reason}`);
    }
    cursor = page.nextCursor;
  }
}

// A message's fields and handling are derived from the message's number, so a publish can be retried and verified
// later.

/** What a consumer does with a delivery. `forget` lets the lease expire. */
interface ConsumerAction {
  readonly kind: 'ack' | 'nack' | 'release' | 'reject' | 'forget';
  readonly delayMs?: number;
}

export function rulesOf(producers: number): Rules {
  return {
    keyOf: (number) => keyOf(number, producers),
    isDuplicate: (number) => hasDedupId(number) && originalOf(number, producers) !== number,
    mayExpire: (number) => 'ttlMs' in fieldsOf(number, producers),
    failuresMax: FAILURES_MAX,
  };
}

function fieldsOf(number: number, producers: number): MessageFields {
  if (hasDedupId(number)) return { dedupId: `d-${originalOf(number, producers)}` };
  const [kind, draw, key] = [kindOf(number), mix(number + 2), keyOf(number, producers)];
  if (key !== undefined) return { key: `k-${key}`, ...(kind < 10 ? { priority: draw % 10 } : {}) };
  if (kind < 40) return { priority: draw % 10 };
  if (kind < 55) return { delayMs: 100 + (draw % 2900) };
  const delayMs = mix(number + 3) % 3000;
  if (kind < 60) return { ttlMs: delayMs + 1 + (draw % 500), delayMs };
  return {};
}

function actionFor(number: number, deliveries: number): ConsumerAction {
  // These messages always fail, so they end up in the dead-letter queue.
  if (number % 1000 === 999) return { kind: 'nack', delayMs: deliveries % 2 === 0 ? 0 : 50 };
  const draw = mix(number * 31 + deliveries) % 1000;
  if (draw < 5) return { kind: 'forget' };
  if (draw < 20) return { kind: 'nack', delayMs: 100 + draw * 20 };
  if (draw < 35) return { kind: 'nack', delayMs: 0 };
  if (draw < 45) return { kind: 'nack' };
  if (draw < 65) return { kind: 'release' };
  return { kind: draw < 70 ? 'reject' : 'ack' };
}

/**
 * Returns a message's key, if any. Each key belongs to one producer, so messages with the same key are published in
 * numerical order.
 */
function keyOf(number: number, producers: number): number | undefined {
  if (hasDedupId(number) || kindOf(number) >= 30) return undefined;
  const producer = Math.floor(number / BATCH) % producers;
  return producer * KEYS_PER_PRODUCER + (mix(number + 1) % KEYS_PER_PRODUCER);
}

const hasDedupId = (number: number): boolean => number % BATCH < 3;

/**
 * Returns the number of the earliest message that has the same deduplication ID. Three messages share each ID: the
 * first and second messages of a batch, and the third message of the same producer's next batch.
 */
function originalOf(number: number, producers: number): number {
  const first = number - (number % BATCH);
  const before = first - BATCH * producers;
  return number % BATCH === 2 && before >= 0 ? before : first;
}

const kindOf = (number: number): number => mix(number) % 100;

/** Hashes a number to an unsigned 32-bit integer. */
function mix(number: number): number {
  let hash = Math.imul(number ^ (number >>> 16), 0x45d9_f3b);
  hash = Math.imul(hash ^ (hash >>> 15), 0x2c1b_3c6d);
  return (hash ^ (hash >>> 13)) >>> 0;
}
