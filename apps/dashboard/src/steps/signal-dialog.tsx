import { useState } from 'preact/hooks';
import { call, messagePath } from '../api.ts';
import {
  Dialog,
  type DialogProps,
  Field,
  editedTextOf,
  parseJson,
  textOf,
} from '../components/forms.tsx';
import { encodeMessage } from '../messages/message-fields.tsx';
import type { Job, JobStep } from './job-steps.ts';
import { WaitDescription } from './wait-description.tsx';

/** Sends a signal to a job. The form starts with the signal that the step `wait` needs. */
export function SignalDialog({ job, onClose, wait }: DialogProps & { job: Job; wait?: JobStep }) {
  const initialName = wait?.queue ?? wait?.name ?? '';
  const [append, setAppend] = useState(wait?.queue !== undefined);
  const submit = async (form: FormData) => {
    const name = editedTextOf(form, 'name', initialName);
    const payload = textOf(form, 'payload') || 'null';
    parseJson('The payload is', payload);
    const dedupId = textOf(form, 'dedupId') || undefined;
    const { duplicate } = await call<'sendSignal'>(`${messagePath(job.topic, job.id)}/signals`, {
      method: 'POST',
      body: encodeMessage(`{"payload":${payload}}`, { name, ...(append && { append, dedupId }) }),
    });
    if (duplicate && dedupId !== undefined)
      throw new Error(`The job already has a signal with the deduplication ID “${dedupId}”.`);
    if (append) return `Appended the signal to the queue “${name}”.`;
    if (duplicate)
      throw new Error(
        `The job already has the signal “${name}”. This payload can be used only if the earlier one is invalid.`,
      );
    return `Sent the signal “${name}”.`;
  };
  return (
    <Dialog
      title={`Send a signal to job ${job.id}`}
      action="Send"
      submit={submit}
      onClose={onClose}
    >
      {wait && <WaitDescription step={wait} />}
      <Field
        label="Name"
        hint={
          append
            ? 'The job receives every signal in this queue, in order.'
            : 'The job keeps the first valid signal of each name, even if it is not waiting yet.'
        }
      >
        <input
          name="name"
          required
          defaultValue={initialName}
          autocomplete="off"
          autocapitalize="off"
        />
      </Field>
      <Field label="Payload" hint="Any JSON value. The default is null.">
        <textarea name="payload" rows={4} spellcheck={false} />
      </Field>
      <label class="check">
        <input
          type="checkbox"
          checked={append}
          onInput={(event) => setAppend(event.currentTarget.checked)}
        />{' '}
        Append to a queue that the job reads in a loop
      </label>
      {append && (
        <Field label="Deduplication ID" hint="Optional. A second signal with this ID is ignored.">
          <input name="dedupId" autocomplete="off" autocapitalize="off" />
        </Field>
      )}
    </Dialog>
  );
}
