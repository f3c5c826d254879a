import type { TopicBody } from '@rrmq/contract/internal';
import { call, topicPath } from '../api.ts';
import { Dialog, type DialogProps, Field, act, textOf } from '../components/forms.tsx';
import { Name } from '../components/name.tsx';
import { formatAge, plural } from '../format.ts';
import { topicHref } from '../route.ts';
import { may } from '../session.ts';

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
