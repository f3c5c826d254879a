import { has } from '@rrmq/contract/features';
import type { QueueView } from '@rrmq/queue';
import {
  type PlainCommand,
  type ScheduleTiming,
  defaultKeySettings,
  firstTime,
  resumeTime,
  subscriptionEtag,
} from '@rrmq/queue/internal';
import type { SimRandom } from '@rrmq/raft/testing';
import { maybePick, pick, pickWeighted } from '../random.ts';
import { type Client, requireResult } from './client.ts';
import {
  COLORS,
  KEYS,
  WORKFLOW_TOPICS,
  bodyOf,
  deliveryLimits,
  withKeyPriorities,
  workflowSettings,
} from './workflow-topics.ts';

/** Maximum delay between requests. */
const THINK_MS = 500;

/** Some schedules start this far in the past, because the faults of a short simulation rarely cause an outage. */
const OVERDUE_MS = 9_000;

const SCHEDULES = ['report', 'reminder', 'sweep'] as const;

/** Builds a command from one node's view of the queue. */
type Action = (random: SimRandom, view: QueueView) => PlainCommand;

/** Returns the wall-clock time of a node's state, which is 0 until the node has applied an entry. */
const wallTimeOf = (view: QueueView): number => view.time - view.aheadMs;

const subscribe: Action = (random) => {
  const first = random.between(0, WORKFLOW_TOPICS.length - 2);
  const pair = [WORKFLOW_TOPICS[first] ?? '', pick(random, WORKFLOW_TOPICS.slice(first + 1))];
  // Occasionally subscribe in the reverse direction, which may attempt to create a loop.
  const [source = '', topic = ''] = random.chance(0.12) ? pair.toReversed() : pair;
  const values = [pick(random, COLORS), pick(random, COLORS)];
  const filter = random.chance(0.5) ? [{ name: 'color', values }] : [];
  const whenFull = random.pick(['refuse', 'dead-letter'] as const);
  return { kind: 'subscribe', topic, source, filter, whenFull };
};

const unsubscribe: Action = (random, view) => {
  const topic = pick(random, WORKFLOW_TOPICS.slice(1));
  const { source = 'orders' } = maybePick(random, view.subscriptions(topic)?.sources ?? []) ?? {};
  return { kind: 'unsubscribe', topic, source };
};

function timingOf(random: SimRandom, now: number): ScheduleTiming {
  const choice = random.next();
  if (choice < 0.55) return { everyMs: random.pick([1_000, 1_300, 2_500]) };
  if (choice < 0.75) return { at: Math.max(0, now + random.between(-1_000, 3_000)) };
  const timeZone = random.pick(['UTC', 'Europe/Berlin']);
  return { cron: `*/${random.between(1, 2)} * * * *`, timeZone };
}

const putSchedule: Action = (random, view) => {
  const name = pick(random, SCHEDULES);
  const known = view.schedules.find(name);
  const now = wallTimeOf(view);
  const timing = known !== undefined && random.chance(0.4) ? known.timing : timingOf(random, now);
  return {
    kind: 'put-schedule',
    name,
    topic: pick(random, WORKFLOW_TOPICS),
    timing,
    catchUp: random.chance(0.6),
    message: {
      contentType: '',
      body: bodyOf(random, `${name}-${view.appliedIndex}`, 0.1),
      ...(random.chance(0.5) && { key: pick(random, KEYS) }),
      ...(random.chance(0.5) && { attributes: [['color', pick(random, COLORS)]] }),
    },
    nextAt: firstTime(
      timing,
      random.chance(0.2) ? Math.max(0, now - OVERDUE_MS) : now,
      known?.doneThrough,
    ),
  };
};

const pauseSchedule: Action = (random, view) => {
  const pausedName = SCHEDULES.find((each) => view.schedules.find(each)?.paused);
  const name = pausedName ?? pick(random, SCHEDULES);
  const known = view.schedules.find(name);
  const [version, nextAt] = [known?.version ?? 0, known && resumeTime(known, wallTimeOf(view))];
  return { kind: 'pause-schedule', name, paused: pausedName === undefined, nextAt, version };
};

const updateTopic: Action = (random, view) => {
  const topic = pick(random, WORKFLOW_TOPICS);
  const known = random.chance(0.6) ? view.topic(topic)?.settings : undefined;
  const settings = { ...(known ?? workflowSettings(random)), ...deliveryLimits(random) };
  // Most updates keep the order within keys, because a backlog refuses a change of it.
  const isOn = view.topic(topic)?.settings.keys?.byPriority === true;
  const isByPriority = has(view, 'keyPriorities') && isOn !== (view.appliedIndex % 4 === 0);
  const { byPriority: _byPriority, ...keys } = settings.keys ?? defaultKeySettings;
  const plain = settings.keys === undefined ? settings : { ...settings, keys };
  return { kind: 'update-topic', topic, settings: isByPriority ? withKeyPriorities(plain) : plain };
};

const pauseTopic: Action = (random, view) => {
  const pausedName = WORKFLOW_TOPICS.find((each) => view.topic(each)?.paused.publishing);
  const topic = pausedName ?? pick(random, WORKFLOW_TOPICS.slice(1));
  return { kind: 'pause-topic', topic, publishing: pausedName === undefined };
};

const runSchedule: Action = (random) => ({ kind: 'run-schedule', name: pick(random, SCHEDULES) });

const deleteSchedule: Action = (random) => ({
  kind: 'delete-schedule',
  name: pick(random, SCHEDULES),
});

const deleteTopic: Action = (random) => ({
  kind: 'delete-topic',
  topic: pick(random, WORKFLOW_TOPICS),
});

const ACTIONS = [
  { act: updateTopic, weight: 10 },
  { act: subscribe, weight: 6 },
  { act: unsubscribe, weight: 2 },
  { act: putSchedule, weight: 5 },
  { act: pauseSchedule, weight: 4 },
  { act: runSchedule, weight: 2 },
  { act: deleteSchedule, weight: 1 },
  { act: pauseTopic, weight: 2 },
  { act: deleteTopic, weight: 1 },
];

/** Actions that are sent together at startup, so that even a short simulation has subscriptions and schedules. */
const INITIAL_ACTIONS = [subscribe, subscribe, subscribe, subscribe, putSchedule, putSchedule];

/** Makes some changes conditional on the ETag in a view that may be stale, or on the absence of the resource. */
function withCondition(command: PlainCommand, view: QueueView): PlainCommand {
  const choice = view.appliedIndex % 8;
  if (!has(view, 'etags') || choice > 3) return command;
  const expecting = (etag: string | undefined) => ({ etag: choice === 0 ? undefined : etag });
  if ('name' in command && command.kind !== 'run-schedule' && command.kind !== 'signal')
    return { ...command, expected: expecting(view.schedules.etagOf(command.name)) };
  if (command.kind !== 'subscribe' && command.kind !== 'unsubscribe') return command;
  const known = view
    .subscriptions(command.topic)
    ?.sources.find(({ source }) => source === command.source);
  return { ...command, expected: expecting(known && subscriptionEtag(known)) };
}

const EXPECTED_ERRORS = [
  'unknown-topic',
  'topic-exists',
  'unknown-source',
  'unknown-subscription',
  'subscription-loop',
  'unknown-schedule',
  'version-mismatch',
  'keyed-backlog',
  'paused',
  'topic-full',
  'message-too-large',
] as const;

/** A client that changes limits, manages subscriptions and schedules, and pauses, deletes and recreates topics. */
export class WorkflowAdmin {
  readonly #client: Client;

  constructor(client: Client) {
    this.#client = client;
  }

  /** Sends the initial commands and starts the client. `view` provides the current log time. */
  start(view: QueueView): void {
    for (const act of INITIAL_ACTIONS) this.#send(act(this.#client.random, view), () => undefined);
    this.#think();
  }

  #think(): void {
    this.#client.later(() => this.#next(), THINK_MS);
  }

  #next(): void {
    const { random } = this.#client;
    if (!this.#client.startCall()) return;
    const view = this.#client.target()?.machine;
    // A node does not know the log time until it has applied an entry.
    if (view === undefined || view.topicsCreated === 0) return this.#think();
    const topic = WORKFLOW_TOPICS.find((each) => !view.has(each));
    const command: PlainCommand =
      topic === undefined
        ? withCondition(pickWeighted(random, ACTIONS).act(random, view), view)
        : { kind: 'create-topic', topic, settings: workflowSettings(random) };
    return this.#send(command, () => this.#think());
  }

  #send(command: PlainCommand, done: () => void): void {
    const client = this.#client;
    client.retry(client.random.chance(0.5) ? client.once(command) : command, (result) => {
      requireResult(command.kind, result, EXPECTED_ERRORS);
      const subject = 'name' in command ? command.name : 'topic' in command && command.topic;
      client.log(subject || '', `${command.kind}: ${result.ok ? 'done' : result.code}`);
      done();
    });
  }
}
