import type { TopicBody } from '@rrmq/contract/internal';
import { useState } from 'preact/hooks';
import { call, topicPath } from '../api.ts';
import { useDryRun } from '../components/cascade.tsx';
import { NumberField } from '../components/fields.tsx';
import { Dialog, type DialogProps, Field, textOf } from '../components/forms.tsx';
import { countIn } from '../topics/counts.ts';
import { findDiscards } from '../topics/discards.ts';
import type { Message } from './content.ts';
import { CostField } from './cost-field.tsx';
import { DedupFields, readDedupFields } from './dedup-fields.tsx';
import {
  MessageFields,
  TimingFields,
  encodeContent,
  encodeMessage,
  readOptions,
} from './message-fields.tsx';
import { OriginalFields, useReplacement } from './republishing.tsx';
import { RetryFields } from './retry-fields.tsx';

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

export function PublishDialog({ topic, onClose, ...props }: Props) {
  const [original] = useState(props.original);
  const replacement = useReplacement(topic, original);
  const [{ delayMs, ttlMs }] = useState(() => remainingTimes(original));
  const submit = async (form: FormData) => {
    const body = encodeMessage(await encodeContent(form, original), {
      ...readOptions(form, original),
      ...readDedupFields(form),
    });
    await replacement.check();
    const { messages } = await call<'publishMessages'>(`${topicPath(topic)}/messages`, {
      method: 'POST',
      body,
    });
    const [{ id, duplicate, replaced } = {}] = messages;
    // The original may be the job that has the deduplication ID, so it must not be deleted.
    const kept = replacement.isChosen ? ' The original was not deleted.' : '';
    if (replaced) return `Replaced job ${id}.${kept}`;
    if (duplicate && textOf(form, 'dedupId') !== '')
      return `Published nothing, because job ${id} has the same deduplication ID.${kept}`;
    return replacement.finish(`Published job ${id}.`);
  };
  return (
    <Dialog
      title={`Publish to ${topic}`}
      action="Publish"
      isDangerous={replacement.isChosen}
      isBlocked={replacement.isBlocked}
      submit={submit}
      onClose={onClose}
    >
      <MessageFields original={original}>
        <Field label="Key">
          <input name="key" defaultValue={original?.key ?? ''} autocomplete="off" />
        </Field>
        <NumberField name="priority" label="Priority" placeholder="4" value={original?.priority} />
      </MessageFields>
      <div class="fields">
        <TimingFields delayMs={delayMs} ttlMs={ttlMs} />
        <CostField cost={original?.cost} />
      </div>
      <RetryFields original={original} />
      <DedupFields />
      {original && <OriginalFields topic={topic} original={original} replacement={replacement} />}
      <LossNotice topic={topic} />
    </Dialog>
  );
}

/** Returns a warning if the topic is full, and its overflow policy removes another job to accept this one. */
function describeEviction(topic: TopicBody): string | undefined {
  const { overflow, maxMessages } = topic.settings.limits;
  const live = countIn(topic, 'all') - topic.stats.dead;
  if (overflow === 'reject' || live < (maxMessages ?? Infinity)) return undefined;
  const effect = overflow === 'drop-oldest' ? 'permanently deletes' : 'dead-letters';
  return `This topic is full, so publishing ${effect} at least one ready job to make room.`;
}

/** Warns if the publish can lose this job or another one. */
function LossNotice({ topic }: { topic: string }) {
  const { result: warning } = useDryRun(async (signal) => {
    const found = await call<'getTopic'>(topicPath(topic), { signal });
    return (await findDiscards(found, signal)) ?? describeEviction(found);
  });
  return warning === undefined ? null : (
    <p class="banner warn" role="status">
      {warning}
    </p>
  );
}
