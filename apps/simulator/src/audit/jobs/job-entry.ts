import {
  type QueueResult,
  type QueueView,
  type TopicSettings,
  type TopicStats,
  messageId,
} from '@rrmq/queue';
import type {
  DecodedFlow,
  DecodedPlainCommand,
  DecodedSettlement,
  PeekedMessage,
  Schedule,
  Settled,
} from '@rrmq/queue/internal';
import { JOB_SCHEDULE, JOB_TOPICS } from '../../job-topics.ts';
import { InvariantViolated } from '../../report.ts';
import { type Step, peekAll } from '../rules.ts';

/** A message as the queue shows it. */
export interface SeenMessage extends PeekedMessage {
  readonly id: string;
  readonly topic: SeenTopic;
}

export interface SeenTopic {
  readonly name: string;
  readonly number: number;
  readonly settings: TopicSettings;
  readonly stats: TopicStats;
  readonly lastSequence: number;
  readonly subscribers: readonly string[];
  readonly isPurging: boolean;
}

/** The content of the job topics between two entries. */
export interface JobState {
  readonly topics: ReadonlyMap<string, SeenTopic>;
  /** All messages by ID. A topic's completed messages are in the order of their completion. */
  readonly messages: ReadonlyMap<string, SeenMessage>;
  readonly schedule: Schedule | undefined;
  /** Whether no work is overdue, so that every earlier command has had its full effect. */
  readonly isIdle: boolean;
}

/** A settlement with a token that a job topic issued. */
export interface Settling {
  readonly id: string;
  readonly item: DecodedSettlement;
  readonly result: Settled;
  /** Log time of the delivery. */
  readonly leasedAt: number;
}

/** A log entry, with the state of the job topics before and after it. */
export interface JobEntry {
  readonly command: DecodedPlainCommand;
  readonly result: QueueResult;
  readonly now: Step;
  readonly before: JobState;
  readonly after: JobState;
  readonly settlings: readonly Settling[];
}

export const NO_JOBS: JobState = {
  topics: new Map(),
  messages: new Map(),
  schedule: undefined,
  isIdle: true,
};

/** Number of messages to request per peek. It is small enough that some listings need several pages. */
const PAGE = 7;

export function readJobState(view: QueueView): JobState {
  const topics = new Map<string, SeenTopic>();
  const messages = new Map<string, SeenMessage>();
  for (const name of JOB_TOPICS) {
    const [known, stats] = [view.topic(name), view.stats(name)];
    if (known === undefined || stats === undefined) continue;
    const topic: SeenTopic = {
      name,
      number: known.number,
      settings: known.settings,
      stats,
      lastSequence: view.lastSequence(name),
      subscribers: view.subscriptions(name)?.subscribers.map((each) => each.topic) ?? [],
      isPurging: view.ongoing(name)?.purge !== undefined,
    };
    topics.set(name, topic);
    const completed = peekAll(view, name, 'completed', PAGE).toReversed();
    for (const peeked of [...peekAll(view, name, 'all', PAGE), ...completed]) {
      const id = messageId(topic.number, peeked.message.sequence);
      messages.set(id, { ...peeked, id, topic });
    }
  }
  const isIdle = (view.nextDue() ?? Infinity) > view.time;
  return { topics, messages, schedule: view.schedules.find(JOB_SCHEDULE), isIdle };
}

export const messagesIn = ({ messages }: JobState, topic: SeenTopic): SeenMessage[] =>
  [...messages.values()].filter((each) => each.topic.number === topic.number);

/** Returns the topics that existed both before and after an entry, in both states. */
export const lastingTopics = ({ before, after }: JobEntry): (readonly [SeenTopic, SeenTopic])[] =>
  [...before.topics.values()].flatMap((was) => {
    const is = after.topics.get(was.name);
    return is === undefined ? [] : [[was, is] as const];
  });

export const isUnfinished = (seen: SeenMessage | undefined): seen is SeenMessage =>
  seen !== undefined && seen.state !== 'dead' && seen.state !== 'completed';

export const tookEffect = ({ result }: Settling): boolean => result.ok && !result.already;

export const textOf = (json: Buffer | undefined): string | undefined => json?.toString().trimEnd();

export function fail({ now }: JobEntry, what: string): never {
  throw new InvariantViolated(`entry ${now.index}: ${what}`);
}

/** Returns the flows that an entry has published, with their numbers. */
export function listNewFlows({
  command,
  result,
}: JobEntry): (DecodedFlow & { readonly number: number })[] {
  const isBatch = result.ok && result.kind === 'flow-batch-published';
  if (command.kind !== 'publish-flow' && command.kind !== 'publish-flow-batch') return [];
  const flows = command.kind === 'publish-flow' ? [command] : command.flows;
  return flows.flatMap((flow, at) => {
    const own = isBatch ? result.flows[at] : result;
    return flow && own?.ok && own.kind === 'flow-published' ? { ...flow, number: own.flow } : [];
  });
}
