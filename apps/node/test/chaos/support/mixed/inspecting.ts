import type { PeekedBody } from '@rrmq/contract/internal';
import type { Action, Actor } from './actor.ts';
import { bodyOf } from './bodies.ts';
import { type KnownMessage, jobIdOf, placeOf } from './ledger.ts';
import { KEYS, newJob, publish } from './publishing.ts';

const STATES = ['all', 'ready', 'leased', 'delayed', 'waiting', 'dead', 'completed'] as const;

/** Long enough for a tag and a result. */
export const PREVIEW_BYTES = 40;

async function getMessage(actor: Actor, message: KnownMessage): Promise<void> {
  const { topic, id, tag } = message;
  const query = { ...actor.maybe(0.2, { waitMs: 100 }) };
  const { body, sentAt } = await actor.call('getMessage', { params: { topic, id }, query });
  if (body !== undefined) actor.era.ledger.followed({ id: jobIdOf(message), tag }, body, sentAt);
}

async function cancel(actor: Actor, message: KnownMessage): Promise<void> {
  const { topic, id, tag } = message;
  const query = { ...actor.maybe(0.3, { freeDedupId: true }) };
  const { body, isUncertain, sentAt } = await actor.call('cancelMessage', {
    params: { topic, id },
    query,
  });
  if (body !== undefined) actor.era.ledger.ended(message, 'cancelled');
  if (body !== undefined || isUncertain) actor.era.ledger.mayBeRemoved(tag, sentAt);
}

/** Names the message twice, so that one item cannot succeed. */
async function cancelInBatch(actor: Actor, message: KnownMessage): Promise<void> {
  const { topic, id, tag } = message;
  const jobs = [id, id].map((each) => ({ id: each, idempotencyKey: actor.unique('key') }));
  const request = { params: { topic }, body: { jobs }, isRepeatable: true };
  const { body, isUncertain, sentAt } = await actor.call('cancelBatch', request);
  const isCancelled = body?.cancelled.includes(true) === true;
  if (isCancelled) actor.era.ledger.ended(message, 'cancelled');
  if (isCancelled || isUncertain) actor.era.ledger.mayBeRemoved(tag, sentAt);
}

async function patch(actor: Actor, message: KnownMessage): Promise<void> {
  const { topic, id, tag } = message;
  const { random } = actor;
  const changes = {
    priority: random.between(0, 8),
    ...actor.maybe(0.4, { body: bodyOf(tag, random.pick([30, 2_000])) }),
    ...actor.maybe(0.4, { delayMs: random.pick([0, 500]) }),
    ...actor.maybe(0.3, { ttlMs: random.pick([null, 1, 1_000]) }),
    ...actor.maybe(0.2, { attributes: { patched: 'yes' } }),
  };
  const { body, sentAt } = await actor.call('patchMessage', {
    params: { topic, id },
    body: changes,
  });
  if (body !== undefined) actor.era.ledger.changed(message, sentAt);
}

async function removeInBulk(actor: Actor, message: KnownMessage): Promise<void> {
  const { topic, id, tag } = message;
  const { ledger } = actor.era;
  const action = actor.random.pick(['delete', 'reject']);
  const { body, isUncertain, sentAt } = await actor.call('changeMessages', {
    params: { topic },
    body: { action, state: actor.random.pick(['all', 'all', 'leased']), ids: [id] },
  });
  const isChanged = body?.changed === 1;
  if (isChanged) ledger.ended(message, action === 'delete' ? 'cancelled' : 'rejected');
  if (action === 'delete' && (isChanged || isUncertain)) ledger.mayBeRemoved(tag, sentAt);
}

/** Reads, cancels, updates or rejects a message, whatever state it is in. */
export async function touchMessage(actor: Actor, message: KnownMessage): Promise<void> {
  await actor.random.pick([getMessage, getMessage, cancel, cancelInBatch, patch, removeInBulk])(
    actor,
    message,
  );
}

async function touchRecent(actor: Actor): Promise<void> {
  const message = actor.oneOf(actor.era.messages);
  if (message !== undefined) await touchMessage(actor, message);
}

async function list(actor: Actor, topic: string, state: string): Promise<KnownMessage[]> {
  const query = { state, limit: 10, preview: PREVIEW_BYTES };
  const { body, sentAt } = await actor.call('peekMessages', { params: { topic }, query });
  return (body?.messages ?? []).map((each) => {
    return {
      topic,
      id: each.id,
      originalId: each.originalId,
      place: placeOf(each),
      tag: actor.era.ledger.listed(each, sentAt),
    };
  });
}

async function patchListed(actor: Actor): Promise<void> {
  const state = actor.random.pick(['ready', 'delayed', 'waiting']);
  const message = actor.oneOf(await list(actor, actor.topic(), state));
  if (message !== undefined) await actor.random.pick([patch, patch, cancel])(actor, message);
}

async function search(actor: Actor): Promise<void> {
  const { random, era } = actor;
  const params = { topic: actor.topic() };
  const query = {
    state: random.pick(STATES),
    ...random.pick([
      { search: random.pick(KEYS), in: 'key' },
      { search: 'timeout', in: 'reason' },
      { search: 'fan=red', in: 'attribute' },
      {
        search: actor.oneOf(era.messages)?.tag ?? 'nothing',
        in: random.pick(['anywhere', 'body']),
      },
    ]),
  };
  const consistency = random.pick(['linearizable', 'leader', 'local']);
  const order = random.pick(['oldest', 'newest']);
  const page = await actor.call('peekMessages', {
    params,
    query: { ...query, consistency, order },
  });
  const sentAt = consistency === 'linearizable' ? page.sentAt : 0;
  for (const each of page.body?.messages ?? []) era.ledger.listed(each, sentAt);
  const lines = await actor.call<'exportMessages', PeekedBody[]>('exportMessages', {
    params,
    query,
  });
  for (const each of lines.body ?? []) era.ledger.listed(each, 0);
}

/** Searches all topics, asks for diagnoses, and redrives the jobs that failed for one reason. */
async function investigate(actor: Actor): Promise<void> {
  const { random, era } = actor;
  const query = { key: random.pick(KEYS), state: random.pick(STATES) };
  const page = await actor.call('searchCluster', { query });
  for (const each of page.body?.messages ?? []) era.ledger.listed(each, page.sentAt);
  const lines = await actor.call<'exportAllTopics', PeekedBody[]>('exportAllTopics', { query });
  for (const each of lines.body ?? []) era.ledger.listed(each, 0);
  await actor.call('countMessages', { query });
  await actor.call('listRootCauses');
  const topic = actor.topic();
  await actor.call('diagnoseTopic', { params: { topic } });
  for (const { id } of (await list(actor, topic, 'all')).slice(-2))
    await actor.call('diagnoseMessage', { params: { topic, id } });
  await actor.call('changeAllTopics', {
    body: { action: 'redrive', state: 'dead', filter: { reason: 'timeout' } },
  });
}

async function replay(actor: Actor): Promise<void> {
  const { ledger } = actor.era;
  const topic = actor.topic();
  const completed = (await list(actor, topic, 'completed')).slice(0, 3);
  const [first] = completed;
  if (first === undefined) return;
  const to = actor.maybe(0.4, { to: actor.target() });
  if (actor.random.chance(0.3)) {
    for (const { tag } of completed) ledger.allowCopies(tag);
    const body = {
      action: 'replay',
      state: 'completed',
      ids: completed.map(({ id }) => id),
      ...to,
    };
    await actor.call('changeMessages', { params: { topic }, body });
  } else {
    ledger.allowCopies(first.tag);
    await actor.call('replayMessage', { params: { topic, id: first.id }, body: { ...to } });
  }
}

async function redrive(actor: Actor): Promise<void> {
  const topic = actor.topic();
  const params = { topic };
  const ids = (await list(actor, topic, 'dead')).map(({ id }) => id);
  const to = actor.maybe(0.3, { to: actor.target() });
  if (ids.length === 0) return;
  if (actor.random.chance(0.2)) {
    await actor.call('changeMessages', {
      params,
      body: { action: 'redrive', state: 'dead', ...to },
    });
    return;
  }
  const selection = actor.random.pick<object>([
    { ids },
    { max: 5 },
    {},
    { ratePerSecond: 2 },
    { ratePerSecond: 1 },
  ]);
  const query = { ...actor.maybe(0.1, { dryRun: true }) };
  await actor.call('redrive', { params, query, body: { ...selection, ...to } });
  if ('ratePerSecond' in selection) await actor.call('cancelRedrive', { params });
}

async function move(actor: Actor): Promise<void> {
  const topic = actor.topic();
  const params = { topic };
  const rate = actor.maybe(0.6, { ratePerSecond: 1 });
  const to = actor.target();
  const target = to === topic ? undefined : { to };
  // A task can be canceled only while it has messages left.
  const jobs = actor.times(3, 5, () => newJob(actor, topic));
  await publish(actor, topic, jobs, {
    body: { messages: jobs.map(({ text }) => ({ body: text })) },
  });
  await actor.call('startMove', { params, body: { ...target, ...rate } });
  await actor.call('listMoves', { params });
  if (rate !== undefined) await actor.call('cancelMove', { params });
}

async function purge(actor: Actor): Promise<void> {
  await actor.call('purgeTopic', {
    params: { topic: actor.topic() },
    query: { ...actor.maybe(0.2, { dryRun: true }) },
    body: { state: actor.random.pick(STATES), ...actor.maybe(0.4, { olderThanMs: 1_000 }) },
  });
}

async function removeByKey(actor: Actor): Promise<void> {
  const { random } = actor;
  const action = random.pick(['delete', 'reject']);
  const state = random.pick(action === 'delete' ? STATES : ['all', 'ready', 'leased', 'waiting']);
  await actor.call('changeMessages', {
    params: { topic: actor.topic() },
    query: { ...actor.maybe(0.2, { dryRun: true }) },
    body: { action, state, search: random.pick(KEYS), in: 'key' },
  });
}

export const INSPECTING: readonly Action[] = [
  { weight: 12, run: touchRecent },
  { weight: 8, run: patchListed },
  { weight: 5, run: search },
  { weight: 3, run: investigate },
  { weight: 6, run: replay },
  { weight: 10, run: redrive },
  { weight: 5, run: move },
  { weight: 4, run: purge, isLossy: true },
  { weight: 4, run: removeByKey, isLossy: true },
];
