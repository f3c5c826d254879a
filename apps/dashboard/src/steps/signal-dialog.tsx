import { useState } from 'preact/hooks';
import { call, idempotent, messagePath } from '../api.ts';
import {
  Dialog,
  type DialogProps,
  Field,
  editedTextOf,
  parseJson,
  textOf,
} from '../components/forms.tsx';
import type { Job } from './job-steps.ts';

/** Sends a signal to a job. `name` is the initial name of the signal. */
export function SignalDialog({
  job,
  onClose,
  ...props
}: DialogProps & { job: Job; name?: string }) {
  const [initialName] = useState(props.name ?? '');
  const submit = async (form: FormData) => {
    const name = editedTextOf(form, 'name', initialName);
    const payload = textOf(form, 'payload').trim() || 'null';
    parseJson('The payload is', payload);
    const { duplicate } = await call<'sendSignal'>(`${messagePath(job.topic, job.id)}/signals`, {
      ...idempotent(),
      body: `{"name":${JSON.stringify(name)},"payload":${payload}}`,
    });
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
      <Field
        label="Name"
        hint="The job keeps the first valid signal of each name, even if it is not waiting yet."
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
    </Dialog>
  );
}
