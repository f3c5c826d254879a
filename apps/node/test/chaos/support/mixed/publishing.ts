import type { V1ReplyOf } from '@rrmq/contract';
import { type Action, type Actor, BROADCAST_TOPIC, remember } from './actor.ts';
import type { Outcome, Request } from './api.ts';
import { bodyOf } from './bodies.ts';
import { brief } from './history.ts';

/** A job that has not been published yet. */
export interface Job {
  readonly tag: string;
  readonly text: string;
}

export const KEYS = ['ada', 'bob', 'eve'] as const;

export function newJob(actor: Actor, topic: string, length?: number): Job {
  const tag = actor.unique('job');
  if (topic === BROADCAST_TOPIC) actor.era.ledger.allowCopies(tag);
  return { tag, text: bodyOf(tag, length ?? actor.random.pick([24, 24, 24, 300, 300, 5_000])) };
}

export function someContent({ random }: Actor, { text }: Job): object {
  return random.chance(0.8)
    ? { body: text }
    : { bodyBase64: btoa(text), contentType: 'text/plain' };
}

/** Returns the options that messages, follow-ups, flow steps and schedules have in common. */
export function someOptions(actor: Actor, { tag }: Job): object {
  const { random } = actor;
  const fan = actor.maybe(0.2, { fan: random.pick(['red', 'blue']) });
  const name = actor.maybe(0.2, { name: random.pick(['welcome', 'reset']) });
  const delay = actor.maybe(0.15, { delayMs: random.pick([-5, 0, 0.5, 200, 1_000]) });
  if (fan !== undefined) actor.era.ledger.allowCopies(tag);
  return {
    ...actor.maybe(0.5, { key: random.pick(KEYS) }),
    ...actor.maybe(0.3, { priority: random.between(0, 8) }),
    ...delay,
    ...actor.maybe(0.15, { ttlMs: (delay ? 1_000 : 0) + random.pick([1, 300, 1_500, 86_400_000]) }),
    ...actor.maybe(0.35, { maxFailures: random.pick([1, 1, 2, 'unlimited']) }),
    ...actor.maybe(0.15, { maxCrashes: random.between(1, 2) }),
    ...actor.maybe(0.1, { backoff: { initialMs: random.pick([0, 100]), maxMs: 500, jitter: 0.5 } }),
    ...actor.maybe(0.1, { typedAttributes: { count: { type: 'Number', value: '7' } } }),
    ...((fan ?? name) && { attributes: { ...fan, ...name } }),
  };
}

export function someMessage(actor: Actor, job: Job): object {
  const options = someOptions(actor, job);
  const inMs = actor.random.pick([-1_000, 500, 86_400_000]);
  const deliverAt = new Date(Date.now() + inMs).toISOString();
  return {
    ...someContent(actor, job),
    ...options,
    ...('delayMs' in options ? undefined : actor.maybe(0.05, { deliverAt })),
  };
}

/** Starts the dedup IDs that only one publish uses. */
export const UNIQUE_DEDUP_PREFIX = 'only/ü';

export const someDedupId = (actor: Actor): object | undefined =>
  actor.maybe(0.2, { dedupId: `dedup-${actor.random.between(1, 12)}` }) ??
  actor.maybe(0.3, { dedupId: actor.unique(UNIQUE_DEDUP_PREFIX) });

export function someDedupOptions(actor: Actor): object | undefined {
  const id = someDedupId(actor);
  const dedupUntil = actor.random.pick(['finished', 'started']);
  return id && { ...id, ...actor.maybe(0.5, { dedupUntil }) };
}

type Published =
  | V1ReplyOf<'publishMessages'>
  | { readonly ranges: readonly { id: string; count: number; duplicate: boolean }[] };

/** Returns the ID that comes `offset` places after `id` in its topic. */
export const idAfter = (id: string, offset: number): string =>
  id.replace(/\d+$/, (sequence) => String(Number(sequence) + offset));

function idsOf(body: Published): { readonly id: string; readonly duplicate: boolean }[] {
  if ('messages' in body) return body.messages;
  return body.ranges.flatMap(({ id, count, duplicate }) =>
    Array.from({ length: count }, (_, offset) => ({ id: idAfter(id, offset), duplicate })),
  );
}

/** Records that none of the jobs exists, if the outcome proves it. */
export function recordFailure(actor: Actor, jobs: readonly Job[], outcome: Outcome<unknown>): void {
  if (outcome.body !== undefined || outcome.isUncertain) return;
  for (const { tag } of jobs) actor.era.ledger.refused(tag);
}

/** Publishes jobs, records the outcome, and returns their IDs. */
export async function publish(
  actor: Actor,
  topic: string,
  jobs: readonly Job[],
  request: Request,
): Promise<string[]> {
  const { ledger, messages } = actor.era;
  const outcome = await actor.call<'publishMessages', Published>('publishMessages', {
    params: { topic },
    ...request,
  });
  recordFailure(actor, jobs, outcome);
  const ids = outcome.body === undefined ? [] : idsOf(outcome.body);
  for (const [position, { tag }] of jobs.entries()) {
    const { id, duplicate } = ids[position] ?? {};
    if (duplicate === true && !outcome.isUncertain) ledger.refused(tag);
    if (id === undefined || duplicate === true) continue;
    ledger.published(tag, id);
    remember(messages, { topic, id, tag });
  }
  return ids.map(({ id }) => id);
}

async function publishOne(actor: Actor): Promise<unknown> {
  const topic = actor.topic();
  const length = actor.random.chance(0.05) ? actor.random.between(100_000, 1_000_000) : undefined;
  const job = newJob(actor, topic, length);
  return publish(actor, topic, [job], {
    body: { ...someMessage(actor, job), ...someDedupOptions(actor) },
  });
}

async function publishBatch(actor: Actor): Promise<unknown> {
  const topic = actor.topic();
  const jobs = actor.times(2, 8, () => newJob(actor, topic));
  // The server has a separate path for messages without options.
  const isPlain = actor.random.chance(0.4);
  const messages = jobs.map((job) =>
    isPlain ? { body: job.text } : { ...someMessage(actor, job), ...someDedupOptions(actor) },
  );
  const headers = { ...actor.maybe(0.4, { prefer: 'return=minimal' }) };
  return publish(actor, topic, jobs, { body: { messages }, headers });
}

async function publishRaw(actor: Actor): Promise<unknown> {
  const topic = actor.topic();
  const job = newJob(actor, topic);
  const headers = {
    'content-type': 'text/plain',
    ...actor.maybe(0.5, { 'rrmq-key': actor.random.pick(KEYS) }),
    ...actor.maybe(0.3, { 'rrmq-priority': '7', 'rrmq-attribute-origin': 'header' }),
    ...actor.maybe(0.3, { 'rrmq-delay-ms': '100', 'rrmq-ttl-ms': '1000' }),
    ...actor.maybe(0.3, { 'rrmq-max-failures': '1', 'rrmq-dedup-id': 'dedup-1' }),
    ...actor.maybe(0.2, { 'rrmq-backoff-initial-ms': '10', 'rrmq-backoff-max-ms': '50' }),
    ...actor.maybe(0.2, { traceparent: `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01` }),
  };
  return publish(actor, topic, [job], { body: Buffer.from(job.text), headers });
}

async function publishBytes(actor: Actor): Promise<unknown> {
  const topic = actor.topic();
  const jobs = actor.times(1, 4, () => newJob(actor, topic));
  const messages = jobs.map((job) => ({ bodyBytes: job.text.length, ...someOptions(actor, job) }));
  const json = JSON.stringify({ messages });
  const body = Buffer.from(`${json.length}\n${json}${jobs.map(({ text }) => text).join('')}`);
  return publish(actor, topic, jobs, { body, headers: { 'content-encoding': 'rrmq-bytes' } });
}

async function publishLines(actor: Actor): Promise<void> {
  const topic = actor.topic();
  const jobs = actor.times(1, 6, () => newJob(actor, topic));
  const outcome = await actor.call('publishMessages', {
    params: { topic },
    headers: { 'content-type': 'application/x-ndjson' },
    body: Buffer.from(jobs.map((job) => `${JSON.stringify(someMessage(actor, job))}\n`).join('')),
    isRepeatable: false,
  });
  recordFailure(actor, jobs, outcome);
  if (outcome.body !== undefined) for (const { tag } of jobs) actor.era.ledger.published(tag);
}

/** Publishes two numbered requests, and repeats each of them. */
async function publishAsProducer(actor: Actor): Promise<void> {
  const { api, ledger, history, isLossy } = actor.era;
  const topic = actor.topic();
  const producer = actor.unique('producer');
  for (const sequence of ['1', '2']) {
    const jobs = actor.times(1, 3, () => newJob(actor, topic));
    // A topic that is deleted and created again has forgotten its producers.
    if (isLossy) for (const { tag } of jobs) ledger.allowCopies(tag);
    const request = {
      params: { topic },
      headers: { 'producer-id': producer, 'producer-epoch': '0', 'producer-sequence': sequence },
      body: { messages: jobs.map((job) => someMessage(actor, job)) },
      isRepeatable: true,
    };
    const ids = await publish(actor, topic, jobs, request);
    if (ids.length === 0) return;
    const { body, code } = await api.call('publishMessages', request);
    const again = body?.messages.map(({ id }) => id) ?? code;
    if (!isLossy && brief(again) !== brief(ids))
      history.violate('a repeated sequence number returns its IDs', brief({ ids, again }), [
        producer,
      ]);
  }
}

/** Publishes several versions of a job. `maxCrashes` holds the version, because no other request changes it. */
async function debounce(actor: Actor): Promise<void> {
  const { ledger, history, messages } = actor.era;
  const topic = actor.topic();
  const job = newJob(actor, topic);
  const { tag } = job;
  // A version that arrives after the job has started becomes another job.
  ledger.allowCopies(tag);
  const unique = { dedupId: tag, dedupUntil: 'started', onDuplicate: 'replace' };
  for (const maxCrashes of [1, 2, 3]) {
    const { body } = await actor.call('publishMessages', {
      params: { topic },
      body: { ...someMessage(actor, job), ...unique, maxCrashes },
      // A topic with subscribers refuses replacements.
      mayBeInvalid: true,
    });
    const [receipt] = body?.messages ?? [];
    if (receipt === undefined) return;
    const { id, duplicate, replaced } = receipt;
    ledger.published(tag, id);
    remember(messages, { topic, id, tag });
    const { body: stored } = await actor.call('getMessage', { params: { topic, id } });
    if (
      duplicate !== (replaced === true) ||
      (stored?.id === id && stored.maxCrashes !== maxCrashes)
    )
      history.violate('the latest version of a job wins', brief({ receipt, stored }), [id, tag]);
  }
}

/** Idempotency keys last five minutes, and a repetition can take three. */
const REPEAT_WITHIN_MS = 60_000;

/** Repeats an earlier request of any kind with its idempotency key. */
async function repeatRequest(actor: Actor): Promise<void> {
  const { api, history, remembered } = actor.era;
  const earlier = actor.oneOf(remembered);
  if (earlier === undefined || performance.now() - earlier.sentAtMs > REPEAT_WITHIN_MS) return;
  const { name, request, response } = earlier;
  const { body, code } = await api.call(name, request);
  const again = code ?? brief(body);
  if (again === response) return;
  const start = Math.max(response.split('').findIndex((char, at) => char !== again[at]) - 60, 0);
  const excerptOf = (text: string): string => text.slice(start, start + 200);
  history.violate(
    `a repeated ${name} request returns its original response`,
    `From character ${start}, the response was ${excerptOf(response)} and then ${excerptOf(again)}`,
    [request.headers?.['idempotency-key'] ?? ''],
  );
}

export const PUBLISHING: readonly Action[] = [
  { weight: 25, run: publishOne },
  { weight: 18, run: publishBatch },
  { weight: 6, run: publishRaw },
  { weight: 4, run: publishBytes },
  { weight: 4, run: publishLines },
  { weight: 3, run: publishAsProducer },
  { weight: 4, run: debounce },
  { weight: 20, run: repeatRequest },
];
