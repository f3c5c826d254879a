import type { DeliveryBody, DeliveryRun, SettledBody } from '@rrmq/contract/internal';
import { type Action, type Actor, remember } from './actor.ts';
import type { Outcome } from './api.ts';
import { bodyOf, resultOf } from './bodies.ts';
import { brief } from './history.ts';
import { touchMessage } from './inspecting.ts';
import { type Delivery, placeOf } from './ledger.ts';
import { type Job, idAfter, newJob, publish, someDedupOptions, someMessage } from './publishing.ts';

/** In the order in which a settle request applies them. */
const KINDS = ['progress', 'ack', 'nack', 'release', 'reject', 'extend'] as const;
type Kind = (typeof KINDS)[number];

interface Settlement {
  readonly kind: Kind;
  readonly delivery: Delivery;
  readonly options: object;
  /** The follow-up jobs. One with a deduplication ID may be dropped as a duplicate. */
  readonly followUps: readonly (Job & { readonly mayBeDropped: boolean })[];
}

export const plainAck = (delivery: Delivery): Settlement => ({
  kind: 'ack',
  delivery,
  options: {},
  followUps: [],
});

function someAck(actor: Actor, delivery: Delivery, mayPublish: boolean): Settlement {
  const planned = actor.times(0, mayPublish && actor.random.chance(0.3) ? 2 : 0, () => {
    const topic = actor.topic();
    const job = newJob(actor, topic);
    return { job, message: { topic, ...someMessage(actor, job), ...someDedupOptions(actor) } };
  });
  const options = {
    ...actor.maybe(0.6, { result: resultOf(delivery.tag) }),
    ...actor.maybe(0.2, { runMs: actor.random.between(0, 500) }),
    ...(planned.length > 0 && { publish: planned.map(({ message }) => message) }),
  };
  const followUps = planned.map(({ job, message }) => ({
    ...job,
    mayBeDropped: 'dedupId' in message,
  }));
  return { kind: 'ack', delivery, options, followUps };
}

function someSettlement(actor: Actor, delivery: Delivery, mayPublish: boolean): Settlement {
  const { random } = actor;
  const kind = random.chance(0.4) ? 'ack' : random.pick(KINDS);
  if (kind === 'ack') return someAck(actor, delivery, mayPublish);
  const delay = actor.maybe(0.5, { delayMs: random.pick([0, 100, 1_000]) });
  const reason = actor.maybe(0.7, { reason: random.pick(['timeout', 'no such customer']) });
  const options = {
    progress: { progress: { percent: random.between(0, 100) } },
    nack: { ...delay, ...reason },
    release: { ...delay },
    reject: { ...reason },
    extend: { leaseMs: random.pick([1_000, 2_000]) },
  }[kind];
  return { kind, delivery, options, followUps: [] };
}

function settleBodyOf(settlements: readonly Settlement[]): object {
  const groups = KINDS.map((kind) => {
    const items = settlements
      .filter((each) => each.kind === kind)
      .map(({ delivery: { token }, options }) =>
        kind === 'ack' && Object.keys(options).length === 0 ? token : { token, ...options },
      );
    return [kind, items] as const;
  });
  return Object.fromEntries(groups.filter(([, items]) => items.length > 0));
}

function recordSettled(
  { era: { ledger } }: Actor,
  settlements: readonly Settlement[],
  { body, isUncertain, sentAt }: Outcome<SettledBody>,
): void {
  const results = body?.settled.flatMap((each) =>
    Array.from({ length: each.count ?? 1 }, () => each),
  );
  const ordered = KINDS.flatMap((kind) => settlements.filter((each) => each.kind === kind));
  for (const [position, { kind, delivery, options, followUps }] of ordered.entries()) {
    const result = results?.[position];
    const isOk = result?.ok === true;
    const isFirst = result?.ok === true && result.already === undefined;
    if (kind === 'reject' && isOk) ledger.ended(delivery, 'rejected');
    if (kind !== 'ack') continue;
    if (isOk) ledger.acked(delivery, isFirst && 'result' in options);
    if (isOk || isUncertain) ledger.mayBeRemoved(delivery.tag, sentAt);
    for (const { tag, mayBeDropped } of followUps) {
      if (isFirst && !mayBeDropped) ledger.published(tag);
      if (!isFirst && !isUncertain) ledger.refused(tag);
    }
  }
}

export async function settle(
  actor: Actor,
  topic: string,
  settlements: readonly Settlement[],
): Promise<void> {
  if (settlements.length === 0) return;
  const request = { params: { topic }, body: settleBodyOf(settlements) };
  recordSettled(actor, settlements, await actor.call('settle', request));
}

/** Settles one delivery through the endpoint for its kind of settlement. */
export async function settleOne(actor: Actor, delivery: Delivery): Promise<void> {
  const settlement = someSettlement(actor, delivery, true);
  const outcome = await actor.call(settlement.kind, {
    params: { topic: delivery.topic },
    headers: { 'rrmq-worker': 'worker-1' },
    body: { tokens: [delivery.token], ...settlement.options },
  });
  recordSettled(actor, [settlement], outcome);
}

function recordDeliveries(
  { era }: Actor,
  topic: string,
  item: DeliveryBody | DeliveryRun,
  sentAt: number,
): Delivery[] {
  const messages =
    'bodies' in item
      ? item.bodies.map((body, offset) => {
          const token = `${item.token}.${offset}`;
          return { id: idAfter(item.id, offset), body, token, deliveries: 1, flow: undefined };
        })
      : [item];
  return messages.map((message) => {
    const { id, token, deliveries, flow } = message;
    const originalId = 'originalId' in message ? message.originalId : undefined;
    const delivery = {
      topic,
      id,
      originalId,
      place: 'sequence' in message ? placeOf(message) : undefined,
      tag: era.ledger.identify(message),
      token,
      deliveries,
      flow,
    };
    era.ledger.delivered(delivery, sentAt);
    remember(era.held, delivery);
    remember(era.messages, delivery);
    return delivery;
  });
}

interface ReceiveOptions {
  readonly headers?: Readonly<Record<string, string>>;
  readonly settlements?: readonly Settlement[];
  readonly body: object;
}

type Received = SettledBody & { readonly messages: readonly (DeliveryBody | DeliveryRun)[] };

export async function receive(
  actor: Actor,
  topic: string,
  { headers = {}, settlements = [], body }: ReceiveOptions,
): Promise<Delivery[]> {
  const outcome = await actor.call<'receive', Received>('receive', {
    params: { topic },
    headers,
    body: {
      waitMs: 0,
      ...body,
      ...(settlements.length > 0 && { settle: settleBodyOf(settlements) }),
    },
  });
  recordSettled(actor, settlements, outcome);
  const items = outcome.body?.messages ?? [];
  return items.flatMap((item) => recordDeliveries(actor, topic, item, outcome.sentAt));
}

/** Receives messages, and settles most of them. The other leases expire or are settled late. */
async function work(actor: Actor): Promise<void> {
  const { random, era } = actor;
  const topic = actor.topic();
  const earlier = random.chance(0.2)
    ? era.held.filter((each) => each.topic === topic).slice(-3)
    : [];
  const deliveries = await receive(actor, topic, {
    settlements: earlier.map((each) => someSettlement(actor, each, false)),
    headers: {
      'rrmq-worker': `worker-${random.between(1, 3)}`,
      ...actor.maybe(0.4, {
        prefer: random.pick(['return=minimal', 'fetch=ahead', 'fetch=ahead, slots=2']),
      }),
      ...actor.maybe(0.3, { 'accept-encoding': 'rrmq-bytes' }),
    },
    body: {
      max: random.pick([1, 3, 10]),
      waitMs: random.pick([0, 0, 100]),
      ...actor.maybe(0.5, { leaseMs: random.pick([0, 1_000, 2_000]) }),
      ...actor.maybe(0.2, { sameKey: true }),
    },
  });
  const chosen = deliveries.filter(() => random.chance(0.9));
  const step = chosen.find(({ flow }) => flow !== undefined);
  if (step !== undefined) await checkDependencies(actor, step);
  for (const each of chosen) if (random.chance(0.1)) await update(actor, each);
  if (chosen.length <= 2) for (const each of chosen) await settleOne(actor, each);
  else
    await settle(
      actor,
      topic,
      chosen.map((each) => someSettlement(actor, each, true)),
    );
  const touched = actor.oneOf(chosen);
  if (touched !== undefined && random.chance(0.3)) await touchMessage(actor, touched);
}

async function update(actor: Actor, delivery: Delivery): Promise<void> {
  const { topic, tag, token } = delivery;
  const content = actor.maybe(0.7, { body: bodyOf(tag, actor.random.pick([30, 2_000])) });
  const { body, sentAt } = await actor.call('updateJob', {
    params: { topic },
    body: { token, priority: actor.random.between(0, 8), ...content },
  });
  if (body !== undefined) actor.era.ledger.changed(delivery, sentAt);
}

/** Checks that a delivered step did not start early. The names of steps with `runAnyway` start with `anyway`. */
async function checkDependencies(actor: Actor, { topic, id, flow }: Delivery): Promise<void> {
  const { body } = await actor.call('getDependencies', { params: { topic, id } });
  if (body === undefined || flow?.step.startsWith('anyway') === true) return;
  if (body.dependencies.some(({ state }) => state !== 'completed'))
    actor.era.history.violate('a step waits for its dependencies', `${id}: ${brief(body)}`, [id]);
}

/** Publishes plain messages, receives them as a batch, and acks them with one token. */
async function ackRange(actor: Actor): Promise<void> {
  const topic = actor.topic();
  const jobs = actor.times(3, 12, () => newJob(actor, topic, 24));
  await publish(actor, topic, jobs, {
    body: { messages: jobs.map(({ text }) => ({ body: text })) },
  });
  const headers = { prefer: 'return=minimal' };
  const deliveries = await receive(actor, topic, { headers, body: { max: 30 } });
  const prefix = deliveries.find(({ token }) => token.endsWith('.1'))?.token.slice(0, -1);
  const run = deliveries.filter(({ token }) => prefix !== undefined && token.startsWith(prefix));
  await settle(actor, topic, deliveries.filter((each) => !run.includes(each)).map(plainAck));
  if (prefix === undefined) return;
  const request = { params: { topic }, body: { tokens: [`${prefix}0-${run.length - 1}`] } };
  recordSettled(actor, run.map(plainAck), await actor.call('ack', request));
}

/** Settles a delivery that may have expired or been settled, sometimes while another request changes its message. */
async function settleLate(actor: Actor): Promise<void> {
  const delivery = actor.oneOf(actor.era.held);
  if (delivery === undefined) return;
  const isRace = actor.random.chance(0.3);
  await Promise.all([
    settleOne(actor, delivery),
    isRace ? touchMessage(actor, delivery) : undefined,
  ]);
}

async function stream(actor: Actor): Promise<void> {
  const topic = actor.topic();
  let left = actor.random.between(1, 8);
  await actor.call('streamMessages', {
    params: { topic },
    query: { credit: actor.random.between(1, 4), leaseMs: 1_000 },
    onEvent: async (name, data, sentAt) => {
      if (name !== 'message') return true;
      for (const each of recordDeliveries(actor, topic, data as DeliveryBody, sentAt))
        await settleOne(actor, each);
      return --left > 0;
    },
  });
}

const MIB = 1024 * 1024;

/** Settles more bytes in one request than one log entry may retain or dead-letter, while the messages are changed. */
async function settleLargeJobs(actor: Actor): Promise<void> {
  const { random } = actor;
  const topic = actor.topic();
  const room = { limits: null, rate: null, concurrency: null, ttlMs: null, delayMs: 0 };
  await actor.call('patchTopic', {
    params: { topic },
    body: { ...room, retention: { maxMessages: 20 } },
  });
  const deliveries: Delivery[] = [];
  for (let count = 0; count < 4; count++) {
    const job = newJob(actor, topic, random.between(3 * MIB, 5 * MIB));
    const headers = { 'content-type': 'text/plain', 'rrmq-priority': '9' };
    await publish(actor, topic, [job], { headers, body: Buffer.from(job.text) });
    const body = { max: 1, leaseMs: 30_000 };
    deliveries.push(
      ...(await receive(actor, topic, { headers: { 'accept-encoding': 'rrmq-bytes' }, body })),
    );
  }
  const settlements = deliveries.map((each) =>
    random.chance(0.7) ? someAck(actor, each, true) : someSettlement(actor, each, true),
  );
  await settle(actor, topic, settlements);
  await Promise.all(deliveries.toReversed().map((each) => touchMessage(actor, each)));
  await settle(actor, topic, deliveries.map(plainAck));
}

async function checkLease(actor: Actor): Promise<void> {
  const delivery = actor.oneOf(actor.era.held);
  if (delivery === undefined) return;
  const { topic, token } = delivery;
  await actor.call('checkLeases', { params: { topic }, body: { tokens: [token] } });
}

async function waitForTopics(actor: Actor): Promise<void> {
  const topics = [...new Set(actor.era.held.map(({ topic }) => topic))].map((topic) => ({ topic }));
  if (topics.length > 0) await actor.call('waitForTopics', { body: { topics, waitMs: 200 } });
}

export const CONSUMING: readonly Action[] = [
  { weight: 60, run: work },
  { weight: 3, run: ackRange },
  { weight: 15, run: settleLate },
  { weight: 4, run: checkLease },
  { weight: 4, run: waitForTopics },
  { weight: 4, run: stream },
  { weight: 1, run: settleLargeJobs },
];
