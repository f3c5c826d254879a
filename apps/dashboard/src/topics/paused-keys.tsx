import type { PeekedBody, TopicBody } from '@rrmq/contract/internal';
import { useState } from 'preact/hooks';
import { call, read, topicPath } from '../api.ts';
import { Dialog, type DialogProps, Field, act, textOf } from '../components/forms.tsx';
import { Name } from '../components/name.tsx';
import { formatAge, plural } from '../format.ts';
import { attempt } from '../observations.ts';
import { topicHref } from '../route.ts';
import { may } from '../session.ts';
import { useAsyncEffect } from '../store.ts';

type Paused = TopicBody['paused'];
type Job = Pick<PeekedBody, 'topic' | 'key' | 'state'>;

/** A pause does not affect a job that is running or has ended. */
const awaitsKey = ({ key, state }: Job): boolean =>
  key !== undefined && (state === 'ready' || state === 'delayed' || state === 'waiting');

export const isKeyPaused = (job: Job, paused: Paused | undefined): boolean =>
  awaitsKey(job) && paused?.keys?.some(({ key }) => key === job.key) === true;

/** Loads the pauses of the topics in which a paused key could hold one of these jobs. */
export function usePausedKeys(jobs: readonly Job[]): ReadonlyMap<string, Paused> {
  const topics = [...new Set(jobs.filter(awaitsKey).flatMap(({ topic }) => topic ?? []))];
  const [pauses, setPauses] = useState(new Map<string, Paused>());
  useAsyncEffect(
    async (signal) => {
      const loaded = new Map<string, Paused>();
      // One request at a time leaves the browser's connections to the search.
      for (const topic of topics) {
        const { value } = await attempt(read<'getTopic'>(topicPath(topic), { signal }));
        if (signal.aborted) return;
        if (value !== undefined) loaded.set(topic, value.paused);
      }
      setPauses(loaded);
    },
    [JSON.stringify(topics)],
  );
  return pauses;
}

export function PauseKeyDialog({ topic, onClose }: DialogProps & { readonly topic: string }) {
  const submit = async (form: FormData) => {
    const key = textOf(form, 'key');
    await call(`${topicPath(topic)}/pause`, { method: 'POST', body: { key } });
    return `Key “${key}” paused.`;
  };
  return (
    <Dialog title="Pause a key" action="Pause key" submit={submit} onClose={onClose}>
      <Field
        label="Key"
        hint="Jobs with this key wait until you resume it. They can still be published, and other keys keep running."
      >
        <input name="key" required autocomplete="off" autocapitalize="off" spellcheck={false} />
      </Field>
    </Dialog>
  );
}

/** Longer lists are collapsed, so that they do not push the jobs off the screen. */
const OPEN_KEYS_MAX = 5;

export function PausedKeys({ name, paused: { keyCount, keys = [] } }: TopicBody) {
  if (keyCount === undefined) return null;
  const resume = async (key: string) => {
    await call(`${topicPath(name)}/resume`, { method: 'POST', body: { key } });
    return `Key “${key}” resumed.`;
  };
  return (
    <details
      class="banner warn paused-keys"
      aria-label="Paused keys"
      open={keys.length <= OPEN_KEYS_MAX}
    >
      <summary>This topic has {plural(keyCount, 'paused key')}.</summary>
      <ul>
        {keys.map(({ key, since, until }) => (
          <li key={key}>
            <span>
              <a href={topicHref(name, { search: key, in: 'key' })}>
                <Name text={key} />
              </a>{' '}
              {until === undefined
                ? `has been paused for ${formatAge(since)}.`
                : `was paused by a handler, and resumes in ${formatAge(until)}.`}
            </span>
            {may('manage', name) && (
              <button onClick={() => act(() => resume(key))}>Resume key</button>
            )}
          </li>
        ))}
      </ul>
    </details>
  );
}
