import type { Diagnosis, TopicBody } from '@rrmq/contract/internal';
import { useRef, useState } from 'preact/hooks';
import { freshnessOf, hasCode, messagePath, read, topicPath } from '../api.ts';
import { type Attempt, attempt, fetchDiagnosis } from '../observations.ts';
import { type Polled, changes, usePoll } from '../polling.ts';
import { type StepList, type StepCache, fetchSteps } from '../steps/job-steps.ts';
import { type Message, fetchMessage, fetchPage } from './content.ts';

export interface Loaded {
  readonly message: Message;
  /** The topic that holds the job now. */
  readonly topic: TopicBody & { readonly isStale: boolean };
  /** Whether the message has been removed since the page opened. `message` is then its last known state. */
  readonly isGone: boolean;
  readonly steps?: Attempt<StepList> | undefined;
  readonly diagnosis?: Diagnosis | undefined;
}

type Located = Pick<Loaded, 'message' | 'topic'>;

const isSettled = ({ message, isGone, steps }: Loaded): boolean =>
  isGone || (message.state === 'completed' && steps?.error === undefined);

/** Loads a job and follows it through redrives and moves. The body can be large, so it is loaded again only when needed. */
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
      loaded = { ...known, isGone: true };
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

/** Returns the current state of a message without loading its body, or `undefined` if it has completed or left. */
async function update(
  { message: known, topic: { name } }: Located,
  signal: AbortSignal,
): Promise<Located | undefined> {
  const topic = await read<'getTopic'>(topicPath(name), { signal });
  const query = {
    state: 'all',
    cursor: known.sequence - 1,
    limit: 1,
    preview: 1,
    ...freshnessOf(topic, 'leader'),
  };
  const [next] = (await fetchPage(name, query, signal)).messages;
  if (next?.sequence !== known.sequence) return undefined;
  const { bodyText, bodyBase64, contentType } = known;
  return {
    topic,
    message: { ...next, contentType, bodyText, ...(bodyBase64 !== undefined && { bodyBase64 }) },
  };
}

async function addDetails(
  { message, topic }: Located,
  cache: StepCache,
  signal: AbortSignal,
): Promise<Loaded> {
  const { id, state, ownFlow } = message;
  const { name, isStale } = topic;
  const needsDiagnosis = !isStale && state !== 'leased' && state !== 'completed';
  const [steps, diagnosis] = await Promise.all([
    ownFlow === undefined
      ? undefined
      : attempt(fetchSteps({ topic: name, id, state }, cache, isStale, signal)),
    needsDiagnosis ? attempt(fetchDiagnosis(messagePath(name, id), signal)) : undefined,
  ]);
  return { message, topic, isGone: false, steps, diagnosis: diagnosis?.value };
}
