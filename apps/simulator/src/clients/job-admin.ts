import type { MessageState, QueueView } from '@rrmq/queue';
import { type PeekedMessage, type PlainCommand, firstTime } from '@rrmq/queue/internal';
import { INITIAL_BUDGET } from '@rrmq/queue/testing';
import type { SimRandom } from '@rrmq/raft/testing';
import { JOB_SCHEDULE, JOB_TOPICS, jobSettings, supportsJobs } from '../job-topics.ts';
import { maybePick, pickWeighted } from '../random.ts';
import { type Client, requireResult } from './client.ts';
import { type JobPace, repeat } from './job-client.ts';

/** The admin is this many times slower than a worker. */
const SLOWDOWN = 3;

/** Number of messages to choose from. */
const CANDIDATES = 8;

const EARLY_REDRIVE_CHANCE = 0.5;

/** Builds a command from one node's view of the queue, or returns `undefined` if there is nothing to act on. */
type Action = (random: SimRandom, view: QueueView) => PlainCommand | undefined;

/** Picks a message in a state from any job topic. */
function find(
  random: SimRandom,
  view: QueueView,
  state: MessageState | 'all',
  matches: (peeked: PeekedMessage) => boolean = () => true,
) {
  const found = JOB_TOPICS.flatMap((topic) => {
    const topicNumber = view.topic(topic)?.number ?? 0;
    const { messages = [] } = view.peek(topic, { state, after: 0, limit: CANDIDATES }) ?? {};
    return messages.filter(matches).map(({ message }) => ({ topic, topicNumber, message }));
  });
  const { message, ...place } = maybePick(random, found) ?? { topic: '', topicNumber: 0 };
  return message && { ...place, sequences: [message.sequence] as const };
}

const target = (random: SimRandom) => (random.chance(0.25) ? { to: random.pick(JOB_TOPICS) } : {});

const redrive: Action = (random, view) => {
  const { topic, sequences } = find(random, view, 'dead') ?? {};
  const chosen = random.chance(0.3) && sequences && { sequences };
  if (topic === undefined) return undefined;
  return { kind: 'redrive', topic, ...chosen, ...target(random) };
};

const replay: Action = (random, view) => {
  const found = find(random, view, 'completed');
  return found && { kind: 'replay', ...found, ...target(random) };
};

const remove: Action = (random, view) => {
  const state = random.pick(['all', 'all', 'leased', 'waiting', 'completed'] as const);
  const found = find(random, view, state);
  const rejection = state !== 'completed' && random.chance(0.3) && { rejectedFor: 'by hand' };
  return found && { kind: 'remove', ...found, state, ...rejection };
};

const removeDeduplicated: Action = (random, view) => {
  const found = find(random, view, 'all', ({ message }) => message.dedupId !== undefined);
  const frees = random.chance(0.8) && ({ freeDedupId: true } as const);
  return found && { kind: 'remove', ...found, state: 'all', ...frees };
};

const purge: Action = (random) => ({
  kind: 'purge',
  topic: random.pick(JOB_TOPICS),
  state: random.pick(['all', 'dead', 'dead', 'ready', 'waiting', 'completed', 'completed']),
  ...(random.chance(0.5) && { olderThanMs: random.between(0, 1_500) }),
});

const delayWaiting: Action = (random, view) => {
  const found = find(random, view, 'waiting');
  if (found === undefined) return undefined;
  const { sequences, ...place } = found;
  const delayMs = random.pick([0, 300]);
  return { kind: 'change-message', ...place, sequence: sequences[0], delayMs };
};

const cancelFlow: Action = (random, view) => {
  const { number: flow } = maybePick(random, [...view.flows.before(Infinity)]) ?? {};
  return flow === undefined ? undefined : { kind: 'cancel-flow', flow };
};

/** Changes the retention and the limits. The audit of retries relies on a topic keeping its `maxFailures`. */
const updateTopic: Action = (random, view) => {
  const topic = random.pick(JOB_TOPICS);
  const { number = 0, version = 0, settings: before } = view.topic(topic) ?? {};
  if (before === undefined) return undefined;
  const settings = { ...jobSettings(random, view), maxFailures: before.maxFailures };
  return { kind: 'update-topic', topic, settings, expected: { number, version } };
};

const pauseTopic: Action = (random) => ({
  kind: 'pause-topic',
  topic: random.pick(JOB_TOPICS),
  publishing: true,
});

const putSchedule: Action = (random, view) => {
  const timing = { everyMs: 1_000 };
  const { doneThrough } = view.schedules.find(JOB_SCHEDULE) ?? {};
  return {
    kind: 'put-schedule',
    name: JOB_SCHEDULE,
    topic: random.pick(JOB_TOPICS),
    timing,
    catchUp: true,
    ...(random.chance(0.85) && { overlap: 'skip' }),
    message: {
      contentType: '',
      body: `${JOB_SCHEDULE}-${view.appliedIndex}`,
      delayMs: random.pick([0, 1_200]),
      ...(random.chance(0.5) && { job: { maxFailures: 2 } }),
    },
    nextAt: firstTime(timing, view.time - view.aheadMs, doneThrough),
  };
};

const ACTIONS: readonly { readonly act: Action; readonly weight: number }[] = [
  { act: redrive, weight: 12 },
  { act: replay, weight: 4 },
  { act: remove, weight: 4 },
  { act: removeDeduplicated, weight: 4 },
  { act: purge, weight: 4 },
  { act: delayWaiting, weight: 2 },
  { act: cancelFlow, weight: 2 },
  { act: updateTopic, weight: 4 },
  { act: pauseTopic, weight: 1 },
  { act: putSchedule, weight: 1 },
  { act: () => ({ kind: 'run-schedule', name: JOB_SCHEDULE }), weight: 2 },
  { act: (random) => ({ kind: 'delete-topic', topic: random.pick(JOB_TOPICS) }), weight: 1 },
];

/** Returns the commands that create what is missing and resume what is paused. */
function repairsOf(random: SimRandom, view: QueueView): PlainCommand[] {
  const repairs = JOB_TOPICS.flatMap((topic): PlainCommand[] => {
    const known = view.topic(topic);
    if (known === undefined)
      return [{ kind: 'create-topic', topic, settings: jobSettings(random, view) }];
    return known.paused.publishing ? [{ kind: 'pause-topic', topic, publishing: false }] : [];
  });
  const [, source, topic] = JOB_TOPICS;
  if ((view.subscriptions(topic)?.sources.length ?? 0) === 0) {
    const whenFull = random.pick(['refuse', 'dead-letter'] as const);
    repairs.push({ kind: 'subscribe', topic, source, filter: [], whenFull });
  }
  const lacksSchedule = supportsJobs(view) && view.schedules.find(JOB_SCHEDULE) === undefined;
  const schedule = lacksSchedule ? putSchedule(random, view) : undefined;
  return schedule === undefined ? repairs : [...repairs, schedule];
}

const EXPECTED_ERRORS = [
  'in-progress',
  'not-waiting',
  'paused',
  'topic-exists',
  'topic-full',
  'unknown-flow',
  'unknown-message',
  'unknown-schedule',
  'unknown-source',
  'unknown-target',
  'unknown-topic',
  'version-mismatch',
] as const;

/**
 * Rejects a step and redrives its topic. The commands are sent together, because the leader would otherwise update the
 * dependents of the step before the redrive arrives.
 */
function redriveWhileDependentsFail(client: Client, view: QueueView): void {
  const startsFlow = ({ message }: PeekedMessage): boolean => {
    const { flow = 0, position } = message.job?.step ?? {};
    return position === 0 && view.flows.step(flow, 1)?.state === 'waiting';
  };
  const found = find(client.random, view, 'all', startsFlow);
  if (found === undefined) return;
  const commands: PlainCommand[] = [
    { kind: 'remove', ...found, state: 'all', rejectedFor: 'by hand' },
    { kind: 'redrive', topic: found.topic },
  ];
  for (const command of commands) client.propose(command, () => undefined);
}

/** Starts a client that maintains the job topics, and that redrives, replays, cancels and purges their messages. */
export function startJobAdmin(client: Client, { thinkMs }: JobPace): void {
  const { random } = client;
  const sendAll = ([first, ...rest]: readonly PlainCommand[], done: () => void): void => {
    if (first === undefined) return done();
    return client.retry(first, (result) => {
      requireResult(first.kind, result, EXPECTED_ERRORS);
      const subject = 'topic' in first ? first.topic : 'jobs';
      client.log(subject, `${first.kind}: ${result.ok ? 'done' : result.code}`);
      sendAll(rest, done);
    });
  };
  repeat(client, thinkMs * SLOWDOWN, (view, done) => {
    const repairs = repairsOf(random, view);
    if (repairs.length > 0 || !supportsJobs(view)) return sendAll(repairs, done);
    if (view.budgetBytes < INITIAL_BUDGET.bytes && random.chance(EARLY_REDRIVE_CHANCE))
      redriveWhileDependentsFail(client, view);
    const command = pickWeighted(random, ACTIONS).act(random, view);
    return sendAll(command === undefined ? [] : [command], done);
  });
}
