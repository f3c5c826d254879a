// Lets a job keep its steps in another topic. See `docs/internals/queue-rules.md#steps-in-other-topics`.
import { has } from '@rrmq/contract/features';
import { OUTPUT_TOPICS_MAX } from '../../limits.ts';
import { type JobFields, isParked } from '../../message/job-fields.ts';
import { type QueueState, topicByNumber } from '../queue-state.ts';
import type { Topic } from '../topics/topic.ts';
import type { JobHome } from './flow-rows.ts';

/** Converts a stored `recordedIn` to the one that handlers see, or the reverse. */
export function translateTopic(home: JobHome | undefined, topic: string): string {
  if (home === undefined) return topic;
  if (topic === home.topic) return home.storedAs;
  return topic === home.storedAs ? home.topic : topic;
}

export interface JobMove {
  readonly from: Topic;
  readonly to: Topic;
  /** The job fields before the move. */
  readonly job: JobFields | undefined;
  /** Whether `deadLetterTo` moves the job, as opposed to an operator. */
  readonly isFailure?: boolean;
}

/** Returns the home that the job of a flow has after a redrive or a move. */
export function planHome(state: QueueState, flow: number, move: JobMove): JobHome | undefined {
  const { from, to, isFailure } = move;
  const stored = state.flows.find(flow)?.home;
  if (from === to || !has(state, 'portableSteps')) return stored;
  const home = stored ?? findFirstHome(state, flow, move);
  const hasOwnNames =
    to.name !== home.storedAs &&
    (isFailure === true || (from.name !== home.topic && isDeadLetterTopic(state, to)));
  if (hasOwnNames || to.name === home.topic) return home;
  const left = state.topics.get(home.topic)?.number;
  const former =
    left === undefined ? home.former : [...home.former.filter((each) => each !== left), left];
  return { ...home, topic: to.name, former: former.slice(-OUTPUT_TOPICS_MAX) };
}

function findFirstHome(state: QueueState, flow: number, move: JobMove): JobHome {
  const { from, to, job, isFailure } = move;
  if (job?.origin !== undefined && isParked(from.number, job)) {
    const first = topicByNumber(state, job.origin.topicNumber);
    const topic = first === undefined || first === from ? job.origin.topic : first.name;
    return { topic, storedAs: topic, former: [] };
  }
  // A job that was moved without `portableSteps` has left its steps behind, and finds them again when it returns.
  const returns =
    isFailure !== true && state.flows.step({ flow, position: 1 })?.durable?.recordedIn === to.name;
  const { name: topic } = returns ? to : from;
  return { topic, storedAs: topic, former: [] };
}

/** One entry can move a thousand jobs, so it reads the settings of all topics only once. */
const deadLetterTopics = new WeakMap<QueueState, { index: number; names: Set<string> }>();

function isDeadLetterTopic(state: QueueState, { name }: Topic): boolean {
  let known = deadLetterTopics.get(state);
  if (known?.index !== state.index) {
    known = { index: state.index, names: new Set() };
    for (const { settings } of state.topics.values())
      if (settings.deadLetterTo !== undefined) known.names.add(settings.deadLetterTo.topic);
    deadLetterTopics.set(state, known);
  }
  return known.names.has(name);
}
