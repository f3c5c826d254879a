import type { TopicBody, TopicSettingsBody } from '@rrmq/contract';
import { useState } from 'preact/hooks';
import { call, topicPath } from '../api.ts';
import { formatBytes, formatCount, formatDuration } from '../format.ts';
import { Dialog, type DialogProps, Field, textOf } from '../parts/forms.tsx';

interface Setting {
  readonly group?: 'backoff' | 'limits';
  readonly name: string;
  readonly label: string;
  /** How a number reads, or the words to choose from. */
  readonly kind: ((value: number) => string) | readonly string[];
}

const SETTINGS: readonly Setting[] = [
  { name: 'leaseMs', label: 'Lease (ms)', kind: formatDuration },
  { name: 'maxFailures', label: 'Failures until dead', kind: formatCount },
  { group: 'backoff', name: 'initialMs', label: 'First backoff (ms)', kind: formatDuration },
  { group: 'backoff', name: 'maxMs', label: 'Longest backoff (ms)', kind: formatDuration },
  { name: 'ttlMs', label: 'Time to live (ms)', kind: formatDuration },
  { name: 'onExpiry', label: 'When it is over', kind: ['dead-letter', 'discard'] },
  { name: 'dedupMs', label: 'Dedup window (ms)', kind: formatDuration },
  { group: 'limits', name: 'maxInFlight', label: 'Most leased at once', kind: formatCount },
  { group: 'limits', name: 'maxMessages', label: 'Most messages', kind: formatCount },
  { group: 'limits', name: 'maxBytes', label: 'Most bytes', kind: formatBytes },
  { group: 'limits', name: 'maxMessageBytes', label: 'Most bytes each', kind: formatBytes },
  {
    group: 'limits',
    name: 'overflow',
    label: 'When it is full',
    kind: ['reject', 'drop-oldest', 'dead-letter'],
  },
];

type Value = string | number | null;

function valueOf(settings: TopicSettingsBody, { group, name }: Setting): Value {
  return Reflect.get(group === undefined ? settings : settings[group], name) as Value;
}

function wordsOf(value: Value, { kind }: Setting): string {
  if (typeof value === 'number' && typeof kind === 'function') return kind(value);
  return String(value ?? 'no limit');
}

/** A merge patch: an empty field is `null`, which brings the default back. */
function patchOf(form: FormData): object {
  const valuesIn = (group: Setting['group']) =>
    Object.fromEntries(
      SETTINGS.filter((each) => each.group === group).map(({ name, kind }) => {
        const text = textOf(form, name);
        return [name, typeof kind === 'function' ? (text === '' ? null : Number(text)) : text];
      }),
    );
  return { ...valuesIn(undefined), backoff: valuesIn('backoff'), limits: valuesIn('limits') };
}

export const etagOf = ({ number, version }: TopicBody): string => `"${number}-${version}"`;

/** The node says what would come of the form; only then can it be applied, to the version that was seen. */
export function SettingsDialog(props: DialogProps & { readonly topic: TopicBody }) {
  const [topic] = useState(props.topic);
  const [preview, setPreview] = useState<TopicSettingsBody | undefined>(undefined);
  const changed =
    preview && SETTINGS.filter((each) => valueOf(preview, each) !== valueOf(topic.settings, each));
  const submit = async (form: FormData) => {
    const dryRun = preview === undefined;
    const { settings } = await call<'patchTopic'>(topicPath(topic.name), {
      method: 'PATCH',
      query: { dryRun },
      body: patchOf(form),
      headers: { 'If-Match': etagOf(topic) },
    });
    if (dryRun) setPreview(settings);
    return dryRun ? undefined : 'The settings were changed.';
  };
  return (
    <Dialog
      title={`Settings of ${topic.name}`}
      action={preview ? 'Apply' : 'Preview'}
      isBlocked={changed?.length === 0}
      submit={submit}
      onClose={props.onClose}
    >
      <div class="fields" onInput={() => setPreview(undefined)}>
        {SETTINGS.map((setting) => (
          <SettingField
            key={setting.name}
            setting={setting}
            value={valueOf(topic.settings, setting)}
          />
        ))}
      </div>
      <div role="status">
        {changed?.length === 0 && <p class="banner">Nothing would change.</p>}
        {preview &&
          changed?.map((each) => (
            <p key={each.name} class="banner">
              {each.label.replace(/ \(.*/, '')}: {wordsOf(valueOf(topic.settings, each), each)} →{' '}
              <b>{wordsOf(valueOf(preview, each), each)}</b>
            </p>
          ))}
      </div>
    </Dialog>
  );
}

function SettingField({ setting, value }: { setting: Setting; value: Value }) {
  const { name, label, kind } = setting;
  const [text, setText] = useState(String(value ?? ''));
  if (typeof kind !== 'function') {
    return (
      <Field label={label}>
        <select name={name} value={text} onInput={(event) => setText(event.currentTarget.value)}>
          {kind.map((word) => (
            <option key={word}>{word}</option>
          ))}
        </select>
      </Field>
    );
  }
  return (
    <Field
      label={label}
      hint={text === '' || kind === formatCount ? undefined : kind(Number(text))}
    >
      <input
        name={name}
        type="number"
        min={0}
        placeholder="default"
        value={text}
        onInput={(event) => setText(event.currentTarget.value)}
      />
    </Field>
  );
}
