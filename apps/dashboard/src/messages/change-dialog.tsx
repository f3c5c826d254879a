import { useRef, useState } from 'preact/hooks';
import { call, messagePath } from '../api.ts';
import {
  Choice,
  DurationField,
  NumberField,
  TimeField,
  durationOf,
  timeOf,
} from '../components/fields.tsx';
import { Dialog, type DialogProps, DialogButton, numberOf, textOf } from '../components/forms.tsx';
import { Name } from '../components/name.tsx';
import { useLifetime } from '../store.ts';
import { findOrigin } from '../topics/dead-letter-topics.ts';
import { type Message, checkUnedited } from './content.ts';
import {
  MessageFields,
  attributesOf,
  encodeContent,
  encodeMessage,
  isContentUnchanged,
} from './message-fields.tsx';

interface Props {
  readonly topic: string;
  readonly message: Message;
}

const patch = ({ topic, message }: Props, body: object | string) =>
  call<'patchMessage'>(messagePath(topic, message.id), { method: 'PATCH', body });

/** Renders the edit button. Only ready and delayed messages can be edited. */
export function ChangeActions(props: Props) {
  const { state } = props.message;
  if (state !== 'ready' && state !== 'delayed') return null;
  return (
    <DialogButton
      label="Edit"
      dialog={(onClose) => <ChangeDialog {...props} onClose={onClose} />}
    />
  );
}

const DELIVERIES = { same: 'Unchanged', now: 'Now', after: 'After a delay', at: 'At a set time' };
const EXPIRIES = { same: 'Unchanged', never: 'Never', after: 'After a time to live' };

function ChangeDialog({ onClose, ...props }: Props & DialogProps) {
  const [message] = useState(props.message);
  const origin = findOrigin(message, props.topic);
  const lifetime = useLifetime();
  const sent = useRef<string | undefined>(undefined);
  const submit = async (form: FormData) => {
    const content = isContentUnchanged(form, message) ? '{}' : await encodeContent(form);
    const fields = changedFields(form, message);
    const body = encodeMessage(content, fields);
    if (body === '{}') return 'No changes to save.';
    const writesContent = content !== '{}' || fields.attributes !== undefined;
    // After a lost response, the change that the check would find may be this one.
    if (writesContent && body !== sent.current) await checkUnedited(props.topic, message, lifetime);
    sent.current = body;
    await patch(props, body);
    return origin === undefined ? 'Job updated.' : 'Job updated. Redrive it to run it again.';
  };
  return (
    <Dialog title={`Edit job ${message.id}`} action="Save" submit={submit} onClose={onClose}>
      <MessageFields original={message}>
        <NumberField name="priority" label="Priority" value={message.priority} required />
      </MessageFields>
      {origin === undefined ? (
        <TimingChoices message={message} />
      ) : (
        // A redrive does not select a delayed job, and gives the job a new time to live.
        <p class="muted">
          The job runs again when it is redriven to <Name text={origin} />. It keeps its ID and key.
          {message.ownFlow !== undefined &&
            ' Its completed steps do not run again, so they keep their results for the old body.'}
        </p>
      )}
    </Dialog>
  );
}

function TimingChoices({ message }: Pick<Props, 'message'>) {
  const [delivery, setDelivery] = useState<keyof typeof DELIVERIES>('same');
  const [expiry, setExpiry] = useState<keyof typeof EXPIRIES>('same');
  return (
    <>
      <div class="fields">
        <Choice
          name="delivery"
          label="Delivery"
          options={DELIVERIES}
          value={delivery}
          onChoice={setDelivery}
        />
        {delivery === 'after' && <DurationField name="delayMs" label="Delay" required />}
        {delivery === 'at' && (
          <TimeField name="deliverAt" label="Delivery time" value={message.until} />
        )}
      </div>
      <div class="fields">
        <Choice
          name="expiry"
          label="Expiry"
          options={EXPIRIES}
          value={expiry}
          onChoice={setExpiry}
        />
        {expiry === 'after' && (
          <DurationField name="ttlMs" label="Time to live" minMs={1} required />
        )}
      </div>
      <p class="muted">
        A new delay or time to live starts when you save. The job keeps its ID and key.
      </p>
    </>
  );
}

/**
 * Returns the edited fields. Unedited fields are `undefined`, so that the request does not overwrite another client's
 * changes.
 */
function changedFields(form: FormData, message: Message) {
  const [priority, attributes] = [numberOf(form, 'priority'), attributesOf(form)];
  const keepsAttributes = JSON.stringify(attributes) === JSON.stringify(message.attributes);
  return {
    priority: priority === message.priority ? undefined : priority,
    attributes: keepsAttributes ? undefined : attributes,
    delayMs: textOf(form, 'delivery') === 'now' ? 0 : durationOf(form, 'delayMs'),
    deliverAt: timeOf(form, 'deliverAt', message.until),
    ttlMs: textOf(form, 'expiry') === 'never' ? null : durationOf(form, 'ttlMs'),
  };
}
