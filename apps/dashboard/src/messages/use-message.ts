import type { Diagnosis, TopicBody } from '@rrmq/contract/internal';
import { useRef, useState } from 'preact/hooks';
import { freshnessOf, hasCode, messagePath, read, topicPath } from '../api.ts';
import { type Attempt, attempt, fetchDiagnosis } from '../observations.ts';
import { type Polled, changes, usePoll } from '../polling.ts';
import { type StepList, type StepCache, fetchSteps } from '../steps/job-steps.ts';
import { canRedriveFrom, findOrigin } from '../topics/dead-letter-topics.ts';
import { type Message, fetchMessage, fetchPage, sizeOfBody } from './content.ts';
import { type Ending, fetchEnding } from './ending.tsx';

/** Any client can edit a body, so every poll loads it again, unless it is larger than this. */
const POLLED_BODY_BYTES_MAX = 64 * 1024;

export interface Loaded {
  readonly message: Message;
  /** The topic that holds the job now. */
  readonly topic: TopicBody & { readonly isStale: boolean };
  /** Whether the message has been removed since the page opened. `message` is then its last known state. */
  readonly isGone: boolean;
  /** How a removed message ended, if the node knows. */
  readonly ending?: Ending | undefined;
  /** The topic in which the job died, if it waits in a dead-letter topic from which that topic can redrive it. */
  readonly parkedFrom?: string | undefined;
  readonly steps?: Attempt<StepList> | undefined;
  readonly diagnosis?: Diagnosis | undefined;
}

type Located = Pick<Loaded, 'message' | 'topic'>;

const isSettled = ({ message, isGone, steps }: Loaded): boolean =>
  isGone || (message.state === 'completed' && steps?.error === undefined);

/** Loads a job and follows it through redrives and moves. */
export function useMessage(name: string, id: string): Polled<Loaded> {
  const last = useRef<{ loaded: Loaded; change: number } | undefined>(undefined);
  const reference = useRef(id);
  const [cache] = useState<StepCache>({});
  const load = async (signal: AbortSignal): Promise<Loaded> => {
    const change = changes.value;
    const known = last.current?.loaded;
    const isRefresh = last.current?.change !== change;
    if (known && !isRefresh && isSettled(known)) return known;
    let loaded: Loaded;
    try {
      const updated = known && !isRefresh ? await update(known, signal) : undefined;
      const found = updated ?? (await locate(name, reference.current, signal));
      if (found.topic.name === name)
        reference.current = found.message.originalId ?? found.message.id;
      loaded = await addDetails(found, cache, signal);
    } catch (error) {
      if (known === undefined || !hasCode(error, 'unknown-message')) throw error;
      const ending = known.ending ?? (await findEnding(name, known, signal));
      loaded = { ...known, isGone: true, ending };
    }
    signal.throwIfAborted();
    // A change of state would remove the button that owns an open dialog, and with it the user's input.
    if (known && document.querySelector('dialog[open]')) return known;
    last.current = { loaded, change };
    return loaded;
  };
  return usePoll(load, [], ({ message, isGone }) => !isGone && message.state === 'leased');
}

async function locate(name: string, id: string, signal: AbortSignal): Promise<Located> {
  const topic = await read<'getTopic'>(topicPath(name), { signal });
  const message = await fetchMessage(name, id, signal, topic.isStale);
  // The original topic reports a job in a dead-letter topic as dead, but the actions need its state in that topic.
  return message.topic === undefined
    ? { message, topic }
    : locate(message.topic, message.id, signal);
}

/** A node may know the ending of a job that was redriven or moved only by the ID of its last message. */
const findEnding = async (name: string, { message, topic }: Located, signal: AbortSignal) =>
  (await fetchEnding(name, message.id, signal)) ??
  (message.originalId === undefined
    ? undefined
    : fetchEnding(topic.name, `${topic.number}-${message.sequence}`, signal));

/** Returns the current state of a message without loading its large body, or `undefined` if it must be loaded again. */
async function update(
  { message: known, topic: { name } }: Located,
  signal: AbortSignal,
): Promise<Located | undefined> {
  const sizeBytes = sizeOfBody(known);
  if (sizeBytes <= POLLED_BODY_BYTES_MAX) return undefined;
  const topic = await read<'getTopic'>(topicPath(name), { signal });
  const query = {
    state: 'all',
    cursor: known.sequence - 1,
    limit: 1,
    preview: 1,
    ...freshnessOf(topic, 'leader'),
  };
  const [next] = (await fetchPage(name, query, signal)).messages;
  if (next?.sequence !== known.sequence || next.sizeBytes !== sizeBytes) return undefined;
  const { bodyText, bodyBase64, contentType } = known;
  return {
    topic,
    message: { ...next, contentType, bodyText, ...(bodyBase64 !== undefined && { bodyBase64 }) },
  };
}

async function fetchParkedFrom({ message, topic }: Located, signal: AbortSignal) {
  const source = findOrigin(message, topic.name);
  const canRedrive = source !== undefined && (await canRedriveFrom(topic.name, source, signal));
  return canRedrive ? source : undefined;
}

async function addDetails(
  { message, topic }: Located,
  cache: StepCache,
  signal: AbortSignal,
): Promise<Loaded> {
  const { id, state, ownFlow } = message;
  const { name, isStale } = topic;
  const needsDiagnosis = !isStale && state !== 'leased' && state !== 'completed';
  const [steps, diagnosis, source] = await Promise.all([
    ownFlow === undefined
      ? undefined
      : attempt(fetchSteps({ topic: name, id, state }, cache, isStale, signal)),
    needsDiagnosis ? attempt(fetchDiagnosis(messagePath(name, id), signal)) : undefined,
    attempt(fetchParkedFrom({ message, topic }, signal)),
  ]);
  return {
    message,
    topic,
    isGone: false,
    steps,
    diagnosis: diagnosis?.value,
    parkedFrom: source.value,
  };
}
