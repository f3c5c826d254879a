import {
  DEDUP_PREFIX,
  type PeekedBody,
  type SchedulePage,
  type TopicBody,
} from '@rrmq/contract/internal';
import { PATIENCE_MS, until } from '@rrmq/test-support/until';
import { type Actor, type Era, TOPICS } from './actor.ts';
import type { Api } from './api.ts';
import { plainAck, receive, settle } from './consuming.ts';
import { brief } from './history.ts';
import { KEEPS_IDENTITY, jobIdOf } from './ledger.ts';
import { type TopicView, listMessages, readTopic } from './listings.ts';
import { SCHEDULES } from './managing.ts';
import { replaceSettings } from './managing.ts';
import { auditOutput } from './output.ts';
import { UNIQUE_DEDUP_PREFIX } from './publishing.ts';

/** The state of one node. */
interface NodeView {
  readonly topics: readonly TopicView[];
  /** Each replicated record as one line of text. */
  readonly records: ReadonlySet<string>;
  /** The applied index before and after the reads. */
  readonly indexes: readonly number[];
}

/** Leaves out the statistics that depend on the responding node or on the time of the read. */
function withoutLocalStats(topic: Pick<TopicBody, 'stats'>): object {
  const {
    rates: _rates,
    demand: _demand,
    heldBack: _heldBack,
    retrying: _retrying,
    ...stats
  } = topic.stats;
  return { ...topic, stats };
}

/** Leaves out what each node only observes: a job's total run time, and the start and the worker of an unfinished attempt. */
const withoutObservations = (message: PeekedBody): object =>
  message.state === 'completed'
    ? { ...message, runMs: undefined }
    : { ...message, startedAt: undefined, worker: undefined };

/** Leaves out how the job of a run ended if that job is no longer stored, because only a node's memory has that outcome. */
function withoutRemovedJobs(
  schedule: SchedulePage['schedules'][number],
  topics: readonly TopicView[],
): object {
  // An ID stops finding its job when the topic that issued the ID is deleted.
  const isStored = (id: string): boolean =>
    topics.some(({ topic }) => id.startsWith(`${topic.number}-`)) &&
    topics.some(({ messages }) => messages.some((message) => jobIdOf(message) === id));
  const runs = schedule.runs.map((run) =>
    run.messageId === null || isStored(run.messageId) ? run : { ...run, job: undefined },
  );
  return { ...schedule, runs };
}

/** Reads a node's own state. Returns `undefined` if a timer or a background task changed a topic in the meantime. */
async function readNode(api: Api, node: number, minIndex: number): Promise<NodeView | undefined> {
  const from = { node, query: { consistency: 'local', minIndex } };
  const before = await api.read('listTopics', from);
  const topics: TopicView[] = [];
  const others: unknown[] = [];
  for (const { name } of before.body.topics) {
    const request = { ...from, params: { topic: name } };
    topics.push(await readTopic(api, name, from));
    others.push((await api.read('listSubscriptions', request)).body);
    others.push((await api.read('listMoves', request)).body);
  }
  const { schedules } = (await api.read('listSchedules', from)).body;
  others.push(...schedules.map((schedule) => withoutRemovedJobs(schedule, topics)));
  const withJobs = { node, query: { ...from.query, includeJobs: 'true' } };
  others.push(...(await api.read('listFlows', withJobs)).body.flows);
  const after = await api.read('listTopics', from);
  const [first, last] = [before, after].map(({ body }) =>
    JSON.stringify(body.topics.map(withoutLocalStats)),
  );
  if (first !== last) return undefined;
  const records = [
    ...topics.flatMap(({ topic, messages }) => [
      withoutLocalStats(topic),
      ...messages.map(withoutObservations),
    ]),
    ...others,
  ];
  return {
    topics,
    records: new Set(records.map((record) => JSON.stringify(record))),
    indexes: [before.index, after.index],
  };
}

function checkCounters({ history }: Era, { topic: { name, stats }, messages }: TopicView): void {
  const having = (...states: string[]) => messages.filter(({ state }) => states.includes(state));
  const bytesOf = (some: PeekedBody[]) =>
    some.reduce((sum, each) => sum + (each.sizeBytes ?? 0), 0);
  const live = having('ready', 'leased', 'delayed', 'waiting');
  const { expired, overflow, purged } = stats.discarded;
  const removed =
    stats.acked + stats.redriven + expired + overflow + purged + (stats.deadRemoved ?? 0);
  const retrying = having('delayed').filter(
    ({ failures, crashes = 0 }) => failures + crashes > 0,
  ).length;
  const pairs = {
    ready: [stats.ready, having('ready').length],
    leased: [stats.leased, having('leased').length],
    delayed: [stats.delayed, having('delayed').length],
    // A node omits this count until it has indexed the delayed messages.
    retrying: [stats.retrying ?? retrying, retrying],
    waitingMessages: [stats.waitingMessages ?? 0, having('waiting').length],
    dead: [stats.dead, having('dead').length],
    completed: [stats.completed ?? 0, having('completed').length],
    bytes: [stats.bytes - (stats.jobData?.unfinished ?? 0), bytesOf(live)],
    deadBytes: [stats.deadBytes - (stats.jobData?.dead ?? 0), bytesOf(having('dead'))],
    published: [stats.published, live.length + having('dead').length + removed],
  };
  for (const [counter, [counted, listed]] of Object.entries(pairs))
    if (counted !== listed)
      history.violate(
        'counters equal listings',
        `"${name}" has ${counter} ${counted}, but its listing gives ${listed}.`,
      );
}

/** Checks that a job has its steps, and that the topic it was published to finds it by its original ID and its dedup ID. */
async function checkJob(
  { api, history, ledger, strictTopics }: Era,
  topics: readonly TopicView[],
  topic: string,
  message: PeekedBody,
): Promise<void> {
  const { id, originalId, dedupId = '' } = message;
  const job = { id: jobIdOf(message), tag: ledger.identify(message) };
  const current = { params: { topic, id } };
  const steps =
    ledger.steps.has(job.id) || ledger.signals.has(job.id)
      ? await api.call('listSteps', current)
      : undefined;
  if (steps?.body !== undefined) {
    ledger.steps.listed(job.id, steps.body.steps, steps.sentAt);
    ledger.signals.listed(job.id, steps.body, steps.sentAt);
  }
  const home = topics.find((view) => job.id.startsWith(`${view.topic.number}-`))?.topic.name;
  if (home === undefined) return;
  const references = originalId === undefined ? [] : [originalId];
  if (
    dedupId.startsWith(UNIQUE_DEDUP_PREFIX) &&
    !strictTopics.has(home) &&
    !ledger.mayHaveCopies(job.tag)
  )
    references.push(DEDUP_PREFIX + dedupId);
  for (const reference of references) {
    const { body, code, sentAt } = await api.call('getMessage', {
      params: { topic: home, id: reference },
    });
    if (body !== undefined) ledger.followed(job, body, sentAt);
    // A timer may have removed the job since it was listed.
    else if ((await api.call('getMessage', current)).body !== undefined)
      history.violate(KEEPS_IDENTITY, `${id} exists, but ${reference} fails with ${code}.`, [
        id,
        job.id,
      ]);
  }
}

/** Stops the schedules and the background tasks, which would otherwise keep changing the topics. */
async function stopBackgroundWork({ api }: Era): Promise<void> {
  for (const name of SCHEDULES)
    await api.ensure('pauseSchedule', { params: { name } }, 'unknown-schedule');
  for (const topic of TOPICS) {
    await api.ensure('cancelRedrive', { params: { topic } }, 'no-redrive', 'unknown-topic');
    await api.ensure('cancelMove', { params: { topic } }, 'no-move', 'unknown-topic');
  }
}

/** Reads all nodes until they agree, or until they differ at the same log index. Returns the first node's state. */
async function compareReplicas({ api, history }: Era): Promise<NodeView> {
  return until(
    'the nodes come to rest',
    async () => {
      const { index } = await api.read('listTopics');
      const [first, ...others] = await Promise.all(
        [0, 1, 2].map((node) => readNode(api, node, index)),
      );
      if (first === undefined) return undefined;
      for (const [position, other] of others.entries()) {
        if (other === undefined) return undefined;
        const differences = [...first.records, ...other.records].filter(
          (record) => !first.records.has(record) || !other.records.has(record),
        );
        if (differences.length === 0) continue;
        if (new Set([...first.indexes, ...other.indexes]).size > 1) return undefined;
        const shown = [differences[0], differences.at(-1)].join('\n');
        history.violate('replicas agree', `Nodes 0 and ${position + 1} differ in:\n${shown}`);
      }
      return first;
    },
    2 * PATIENCE_MS,
  );
}

/** Checks the whole state of the cluster. All nodes must be running, and no actor may be active. */
export async function audit(era: Era): Promise<void> {
  const { api, history, ledger } = era;
  history.add('AUDIT');
  await stopBackgroundWork(era);
  const sentAt = history.tick();
  const { topics } = await compareReplicas(era);
  const present = new Set<string>();
  for (const view of topics) {
    checkCounters(era, view);
    ledger.checkCounters(view.topic);
    for (const message of view.messages) present.add(ledger.listed(message, sentAt));
    await Promise.all(
      view.messages.flatMap((message) => [
        checkJob(era, topics, view.topic.name, message),
        auditOutput(era, { ...message, topic: view.topic.name }),
      ]),
    );
  }
  if (!era.isLossy) ledger.checkNothingIsLost(present);
  for (const id of era.flows) {
    const { body } = await api.call('getFlow', { params: { id } });
    if (body !== undefined) ledger.checkFlow(body, sentAt);
  }
}

const liveCountOf = ({ ready, leased, delayed, waitingMessages = 0 }: TopicBody['stats']): number =>
  ready + leased + delayed + waitingMessages;

/** Lifts all limits, acks every live message, and checks that no flow is left running. */
export async function drain(actor: Actor): Promise<void> {
  const { api, history, tokens } = actor.era;
  history.add('DRAIN');
  tokens.length = 0;
  for (const topic of TOPICS) {
    await replaceSettings(api, topic, { keys: { concurrency: null } });
    await api.ensure('resumeTopic', { params: { topic }, body: {} });
  }
  let best = { live: Infinity, atMs: 0 };
  for (;;) {
    const { topics } = (await api.read('listTopics')).body;
    const live = topics.reduce((sum, { stats }) => sum + liveCountOf(stats), 0);
    const { flows } = (
      await api.read('listFlows', { query: { state: 'running', includeJobs: 'true' } })
    ).body;
    if (live === 0 && flows.length === 0) return;
    if (live < best.live) best = { live, atMs: performance.now() };
    if (performance.now() - best.atMs > PATIENCE_MS) {
      const detail = `${live} messages stay live, and these flows keep running: ${brief(flows)}`;
      return history.violate(
        'flows and jobs finish',
        detail,
        flows.map(({ id }) => id),
      );
    }
    for (const { name: topic, stats } of topics) {
      if (live > 0 && liveCountOf(stats) === 0) continue;
      for (const { id } of stats.delayed > 0 ? await listMessages(api, topic, 'delayed') : [])
        await api.call('patchMessage', { params: { topic, id }, body: { delayMs: 0 } });
      const body = { max: 200, waitMs: 100, leaseMs: 10_000 };
      await settle(actor, topic, (await receive(actor, topic, { body })).map(plainAck));
    }
  }
}
