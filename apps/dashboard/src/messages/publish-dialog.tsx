import { useState } from 'preact/hooks';
import { call, topicPath } from '../api.ts';
import { NumberField, durationOf } from '../components/fields.tsx';
import {
  Dialog,
  type DialogProps,
  Field,
  editedTextOf,
  numberOf,
  textOf,
} from '../components/forms.tsx';
import { messageOf } from '../components/notices.tsx';
import { go, topicHref } from '../route.ts';
import { may } from '../session.ts';
import type { Message } from './content.ts';
import { DedupFields, readDedupFields } from './dedup-fields.tsx';
import {
  MessageFields,
  TimingFields,
  attributesOf,
  encodeContent,
  encodeMessage,
} from './message-fields.tsx';
import { RetryFields, overridesOf } from './retry-fields.tsx';

interface Props extends DialogProps {
  readonly topic: string;
  /** The message that provides the form's initial values. */
  readonly original?: Message;
}

/** Returns what is left of a message's delay and TTL. A dead or completed message gets the topic's TTL instead. */
function remainingTimes({ state, until, expiresAt }: Partial<Message> = {}) {
  const msUntil = (time: string | undefined): number | undefined =>
    time === undefined
      ? undefined
      : Math.max(1, Math.ceil((Date.parse(time) - Date.now()) / 1000)) * 1000;
  return {
    delayMs: state === 'delayed' ? msUntil(until) : undefined,
    ttlMs: state === 'dead' || state === 'completed' ? undefined : msUntil(expiresAt),
  };
}

export function PublishDialog({ topic, original, onClose }: Props) {
  const [{ delayMs, ttlMs }] = useState(() => remainingTimes(original));
  const submit = async (form: FormData) => {
    const body = encodeMessage(await encodeContent(form, original), {
      attributes: attributesOf(form),
      typedAttributes: original?.typedAttributes,
      key: editedTextOf(form, 'key', original?.key) || undefined,
      priority: numberOf(form, 'priority'),
      delayMs: durationOf(form, 'delayMs'),
      ttlMs: durationOf(form, 'ttlMs'),
      ...overridesOf(form),
      ...readDedupFields(form),
    });
    const { messages } = await call<'publishMessages'>(`${topicPath(topic)}/messages`, {
      method: 'POST',
      body,
    });
    const [{ id, duplicate, replaced } = {}] = messages;
    // The original may be the job that has the deduplication ID, so it must not be deleted.
    if (replaced) return `Replaced job ${id}.`;
    if (duplicate && textOf(form, 'dedupId') !== '')
      return `Published nothing, because job ${id} has the same deduplication ID.`;
    const result = `Published job ${id}.`;
    if (original === undefined || !form.has('replaces')) return result;
    const state = original.state === 'completed' ? 'completed' : 'all';
    const removal = { action: 'delete', state, ids: [original.id] };
    await call(`${topicPath(topic)}/bulk`, {
      method: 'POST',
      body: removal,
    }).catch((error: unknown) => {
      throw new Error(`${result} The original could not be deleted. ${messageOf(error)}`);
    });
    go(topicHref(topic));
    return `${result} The original was deleted.`;
  };
  return (
    <Dialog title={`Publish to ${topic}`} action="Publish" submit={submit} onClose={onClose}>
      <MessageFields original={original}>
        <Field label="Key">
          <input name="key" defaultValue={original?.key ?? ''} autocomplete="off" />
        </Field>
        <NumberField name="priority" label="Priority" placeholder="4" value={original?.priority} />
      </MessageFields>
      <div class="fields">
        <TimingFields delayMs={delayMs} ttlMs={ttlMs} />
      </div>
      <RetryFields original={original} />
      <DedupFields />
      {original?.dedupId !== undefined && (
        <p class="muted">
          The deduplication ID is not copied, because the topic would discard the copy as a
          duplicate.
        </p>
      )}
      {original && may('manage', topic) && (
        <label class="check">
          <input type="checkbox" name="replaces" /> Delete the original after publishing
        </label>
      )}
    </Dialog>
  );
}
