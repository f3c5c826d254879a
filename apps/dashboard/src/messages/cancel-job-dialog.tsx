import { type CallOptions, call, messagePath } from '../api.ts';
import { CascadeNotice, DRY_RUN, useDryRun, withCascade } from '../components/cascade.tsx';
import { Dialog, type DialogProps } from '../components/forms.tsx';

interface Props extends DialogProps {
  readonly topic: string;
  readonly id: string;
}

/** Cancels a durable job by its own ID, because its flow would need scopes on the topics of its children. */
export function CancelJobDialog({ topic, id, onClose }: Props) {
  const cancel = (options: CallOptions = {}) =>
    call<'cancelMessage'>(messagePath(topic, id), { ...options, method: 'DELETE' });
  const preview = useDryRun((signal) => cancel({ ...DRY_RUN, signal }));
  return (
    <Dialog
      title={`Cancel job ${id}?`}
      action="Cancel job"
      closeLabel="Keep job"
      isDangerous
      isBlocked={preview.result === undefined}
      submit={async () => withCascade('Cancelled 1 job.', await cancel())}
      onClose={onClose}
    >
      <p>
        This permanently discards <b>the job and its steps</b>, including the results of those that
        have completed. Effects that the steps have had, such as a payment, are not undone.
      </p>
      <CascadeNotice {...preview} />
    </Dialog>
  );
}
