import { type Action, type Actor, BROADCAST_TOPIC, TOPICS, remember } from './actor.ts';
import type { Api } from './api.ts';
import { newJob, someContent, someOptions } from './publishing.ts';

export const SCHEDULES = ['reports', 'reminders'] as const;

/** The topic that usually has `keys.byPriority`. It never evicts, so that no patch can create a conflict. */
const PRIORITY_TOPIC = TOPICS[1];

/** Replaces the settings of a topic. If its backlog prevents a change of `keys.byPriority`, that setting stays. */
export async function replaceSettings(
  api: Api,
  topic: string,
  body: { readonly keys?: object },
): Promise<void> {
  const params = { topic };
  const { code } = await api.call('putTopic', { params, body, isRepeatable: true });
  if (code === undefined) return;
  if (code !== 'keyed-backlog') throw new Error(`The request putTopic failed with ${code}.`);
  const { byPriority = false } = (await api.read('getTopic', { params })).body.settings.keys ?? {};
  await api.ensure('putTopic', { params, body: { ...body, keys: { ...body.keys, byPriority } } });
}

/** Returns random settings. Their timers are short, so that the cluster comes to rest soon after a round. */
export function someSettings(actor: Actor, topic: string): Record<string, unknown> {
  const { random } = actor;
  const { isLossy } = actor.era;
  const rate = { limit: random.pick([20, 200]), periodMs: 1_000 };
  const limits = {
    ...actor.maybe(0.6, { maxMessages: random.pick([10, 60]) }),
    ...actor.maybe(0.3, { maxBytes: random.pick([20_000, 10_000_000]) }),
    ...actor.maybe(0.2, { maxMessageBytes: 4_000 }),
    ...actor.maybe(0.2, { maxInFlight: 10 }),
    overflow: random.pick(['reject', 'dead-letter', isLossy ? 'drop-oldest' : 'dead-letter']),
    ...(topic === PRIORITY_TOPIC && { overflow: 'reject' }),
  };
  const keys = {
    concurrency: random.pick([1, 3, null]),
    ...actor.maybe(0.3, { rate }),
    ...actor.maybe(0.3, { exceptions: { ada: { concurrency: 2 } } }),
    // Jobs that hold keys in two topics could wait for each other's children.
    ...(topic === 'orders' && actor.maybe(0.7, { holdWhileWaiting: true })),
  };
  const retention = random.pick<object>([
    { maxMessages: 30 },
    { maxBytes: 6_000_000 },
    { completedMs: 1_000 },
  ]);
  const target = actor.target(topic);
  const deadRetention = random.pick<object>([
    { maxMessages: 0 },
    { maxMessages: 5 },
    { maxAgeMs: 1_000 },
  ]);
  const dedup = actor.maybe(0.3, {
    dedupMs: random.pick([0, 1_000]),
    dedupStrict: random.chance(0.5),
  });
  if (dedup?.dedupStrict === true) actor.era.strictTopics.add(topic);
  return {
    leaseMs: random.pick([1_000, 2_000]),
    maxFailures: random.pick([1, 2, 3, 'unlimited']),
    backoff: { initialMs: random.pick([0, 100]), maxMs: 500 },
    ...actor.maybe(0.7, { retention }),
    ...actor.maybe(0.3, { limits }),
    ...actor.maybe(0.4, { keys }),
    ...(topic === PRIORITY_TOPIC && actor.maybe(0.8, { keys: { ...keys, byPriority: true } })),
    ...actor.maybe(0.3, { deadLetterTo: { topic: target, restartTtl: random.chance(0.5) } }),
    ...actor.maybe(0.3, { lateAcks: true }),
    ...actor.maybe(0.3, { maxCrashes: random.between(1, 2) }),
    ...actor.maybe(0.2, { ttlMs: random.pick([1_500, 86_400_000]) }),
    ...dedup,
    ...actor.maybe(0.1, { delayMs: 100 }),
    ...actor.maybe(0.15, { concurrency: 5 }),
    ...actor.maybe(0.15, { rate }),
    ...actor.maybe(0.2, { tags: { team: random.pick(['shop', 'billing']) } }),
    ...(isLossy && actor.maybe(0.3, { deadRetention })),
    ...(isLossy && topic === BROADCAST_TOPIC && { copyDeadTo: { topic: actor.target() } }),
    ...(isLossy && actor.maybe(0.3, { onExpiry: 'discard' })),
    ...(isLossy && actor.maybe(0.3, { onCopied: random.pick(['remove', 'remove-all']) })),
  };
}

async function putTopic(actor: Actor, topic = actor.topic()): Promise<void> {
  await actor.call('putTopic', { params: { topic }, body: someSettings(actor, topic) });
}

async function patchTopic(actor: Actor): Promise<void> {
  const params = { topic: actor.topic() };
  const { body: before } = await actor.call('getTopic', { params });
  if (before === undefined) return putTopic(actor, params.topic);
  const changes = Object.entries(someSettings(actor, params.topic)).filter(() =>
    actor.random.chance(0.4),
  );
  const reset = actor.random.pick([
    'retention',
    'limits',
    'deadLetterTo',
    'rate',
    'lateAcks',
    'maxCrashes',
    'deadRetention',
  ]);
  await actor.call('patchTopic', {
    params,
    headers: { ...actor.maybe(0.3, { 'if-match': `"${before.number}-${before.version}"` }) },
    query: { ...actor.maybe(0.1, { dryRun: true }) },
    body: { [reset]: null, ...Object.fromEntries(changes) },
  });
}

async function recreateTopic(actor: Actor): Promise<void> {
  const topic = actor.topic();
  await actor.call('deleteTopic', { params: { topic } });
  await putTopic(actor, topic);
}

async function pauseTopic(actor: Actor): Promise<void> {
  const params = { topic: actor.topic() };
  const body = actor.random.pick<object>([{}, { publishing: true }, { receiving: true }]);
  await actor.call('pauseTopic', { params, body });
  await actor.call('listDeadReasons', { params });
  await actor.call('listSubscriptions', { params });
  await actor.era.api.ensure('resumeTopic', { params, body: {} }, 'unknown-topic');
}

async function subscribe(actor: Actor): Promise<void> {
  const source = actor.topic();
  const params = { source, topic: actor.oneOf(TOPICS.filter((each) => each !== source)) ?? '' };
  const filter = { fan: actor.random.pick<unknown>(['red', ['red', 'blue']]) };
  const isFiltered = source !== BROADCAST_TOPIC || actor.random.chance(0.3);
  const whenFull = actor.random.pick(['refuse', 'dead-letter']);
  await actor.call('subscribe', { params, body: { whenFull, filter: isFiltered ? filter : null } });
  if (actor.random.chance(0.4)) await actor.call('unsubscribe', { params });
}

async function schedule(actor: Actor): Promise<void> {
  const { random } = actor;
  const params = { name: random.pick(SCHEDULES) };
  const topic = actor.topic();
  const job = newJob(actor, topic);
  actor.era.ledger.allowCopies(job.tag);
  const at = new Date(Date.now() + 300).toISOString();
  const body = {
    topic,
    message: { ...someContent(actor, job), ...someOptions(actor, job) },
    ...random.pick<object>([
      { everyMs: 1_000 },
      { at },
      { cron: '* * * * *', timeZone: 'Europe/Berlin' },
    ]),
    ...actor.maybe(0.4, { overlap: 'skip' }),
    ...actor.maybe(0.3, { catchUp: false }),
  };
  await actor.call('putSchedule', { params, body });
  for (const name of ['pauseSchedule', 'runSchedule', 'resumeSchedule', 'getSchedule'] as const)
    if (random.chance(0.7)) await actor.call(name, { params });
  if (random.chance(0.2)) await actor.call('deleteSchedule', { params });
}

async function rotateTokens(actor: Actor): Promise<void> {
  const { tokens, history } = actor.era;
  const scopes = ['publish', 'read', 'receive', 'manage'].flatMap((access) =>
    actor.random.chance(0.4)
      ? [`${access}:*`]
      : [...new Set(actor.times(1, 3, () => `${access}:${actor.topic()}`))],
  );
  const { body } = await actor.call('createToken', {
    body: { name: actor.unique('client'), scopes, ...actor.maybe(0.2, { ttlMs: 1_000 }) },
  });
  if (body !== undefined) remember(tokens, { id: body.id, token: body.token, scopes });
  const old = actor.random.chance(0.5) ? actor.oneOf(tokens) : undefined;
  if (old === undefined) return;
  const deleted = await actor.call('deleteToken', { params: { id: old.id } });
  if (deleted.body !== undefined) old.revokedAt ??= history.tick();
}

async function readAccess(actor: Actor): Promise<void> {
  for (const name of ['getAccess', 'getCaller', 'listTokens'] as const) await actor.call(name);
}

async function monitor(actor: Actor): Promise<void> {
  const sort = actor.random.pick(['name', 'ready', 'dead', 'oldest']);
  await actor.call('listTopics', { query: { sort } });
  await actor.call('listFlows', {
    query: { state: actor.random.pick(['running', 'failed', 'cancelled']) },
  });
  for (const name of [
    'listSchedules',
    'listProblems',
    'listWorkers',
    'getHistory',
    'getCluster',
    'getNode',
  ] as const)
    await actor.call(name);
}

/** Calls the endpoints that change nothing in a healthy, upgraded cluster. */
async function administer(actor: Actor): Promise<void> {
  await actor.call('promoteMembers', { params: { ids: String(actor.random.between(1, 3)) } });
  await actor.call('finalizeUpgrade');
  await actor.call('sendTestNotice');
  const names = ['clusterEvents', 'watchCluster', 'getOpenApi'] as const;
  await Promise.all(names.map((name) => actor.era.api.call(name)));
}

export const MANAGING: readonly Action[] = [
  { weight: 5, run: (actor) => putTopic(actor) },
  { weight: 8, run: patchTopic },
  { weight: 1, run: recreateTopic, isLossy: true },
  { weight: 3, run: pauseTopic },
  { weight: 5, run: subscribe },
  { weight: 4, run: schedule },
  { weight: 4, run: rotateTokens },
  { weight: 1, run: readAccess },
  { weight: 2, run: monitor },
  { weight: 1, run: administer },
];
