import type { Diagnosis, JobStatusBody, TopicBody } from '@rrmq/contract/internal';
import { useRef, useState } from 'preact/hooks';
import { freshnessOf, hasCode, messagePath, read, topicPath } from '../api.ts';
import { readEvents } from '../event-stream.ts';
import { type Attempt, attempt, fetchDiagnosis } from '../observations.ts';
import { type Polled, changes, usePoll } from '../polling.ts';
import { may } from '../session.ts';
import { type StepList, type StepCache, fetchSteps } from '../steps/job-steps.ts';
import { fetchDeadLetterTopics } from '../topics/dead-letter-topics.ts';
import { type Message, fetchMessage, fetchPage, sizeOfBody } from './content.ts';

/** Any client can edit a body, so every poll loads it again, unless it is larger than this. */
const POLLED_BODY_BYTES_MAX = 64 * 1024;

type Ending = Pick<JobStatusBody, 'state' | 'reason'>;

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
      const ending = known.ending ?? (await attempt(fetchEnding(name, known, signal))).value;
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

/** Asks how a job ended. Only the stream that watches a job reports that, and it ends at once if the job is gone. */
async function fetchEnding(name: string, { message }: Located, signal: AbortSignal) {
  let ending: Ending | undefined;
  const options = { query: { steps: false }, signal };
  await readEvents(`${messagePath(name, message.id)}/watch`, options, ({ event, data }) => {
    if (event === 'change') ending = JSON.parse(data) as JobStatusBody;
  });
  return ending;
}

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

async function fetchParkedFrom(
  { message: { state, origin }, topic }: Located,
  signal: AbortSignal,
) {
  if (state !== 'ready' || origin === undefined || origin.copy || origin.topic === topic.name)
    return undefined;
  if (!may('control', origin.topic)) return undefined;
  const source = await read<'getTopic'>(topicPath(origin.topic), { signal });
  const holders = await fetchDeadLetterTopics(source, signal);
  return holders.includes(topic.name) ? source.name : undefined;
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
