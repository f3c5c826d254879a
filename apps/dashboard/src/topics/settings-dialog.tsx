import {
  type TopicBody,
  type TopicSetting,
  type TopicSettingsBody,
  durationText,
  fieldAt,
  sizeText,
} from '@rrmq/contract/internal';
import { useState } from 'preact/hooks';
import { call, hasCode, topicPath } from '../api.ts';
import {
  Choice,
  DurationField,
  FailuresField,
  NumberField,
  PercentField,
  SizeField,
  checkBackoff,
  durationOf,
  failuresOf,
  fractionOf,
  sizeOf,
} from '../components/fields.tsx';
import {
  Dialog,
  type DialogProps,
  Field,
  editedTextOf,
  numberOf,
  parseJson,
  textOf,
} from '../components/forms.tsx';
import { messageOf } from '../components/notices.tsx';
import { formatCount, percentText } from '../format.ts';
import { findDiscards } from './discards.ts';
import { LimitFields, readLimits } from './limit-fields.tsx';
import { limitChanges } from './limits.tsx';
import { findLosses } from './losses.ts';
import { withoutDefaultLimits } from './retry-limits.ts';
import { ALERTS, RETENTION, SETTING_GROUPS, type SettingGroup } from './setting-groups.ts';
import { ThresholdField, formatThreshold, readThreshold } from './threshold-field.tsx';

const SETTINGS = SETTING_GROUPS.flatMap(({ settings }) => settings);

/** The initial retention period for a topic that has no retention yet. */
const SUGGESTED_RETENTION = { completedMs: 7 * 86_400_000 };

type Value = string | number | null | undefined;

const isThreshold = (setting: TopicSetting): boolean => ALERTS.settings.includes(setting);

function getFieldValue(settings: object, setting: TopicSetting): Value {
  const value = fieldAt(settings, setting.path);
  // A topic omits its thresholds while they have their defaults.
  if (value === undefined && isThreshold(setting)) return setting.default as Value;
  if (typeof value === 'boolean') return value ? 'on' : undefined;
  return typeof value === 'object' && value !== null ? JSON.stringify(value) : (value as Value);
}

/** Returns the placeholder of a field, which gives an example or the meaning of an empty field. */
function describeEmpty({ path, kind, default: value }: TopicSetting): string {
  if (path === 'maxCrashes') return 'count as failures';
  if (kind === 'tags') return '{"team":"shop"}';
  if (kind === 'topic' || value === 0) return 'none';
  return value === null ? 'no limit' : 'default';
}

function formatValue(value: Value, setting: TopicSetting): string {
  if (isThreshold(setting)) return formatThreshold(setting, value);
  if (setting.kind === 'choice') return setting.choices[String(value)] ?? String(value);
  if (setting.kind === 'fraction') return percentText(Number(value ?? 0));
  if (setting.kind === 'switch') return value === 'on' ? 'on' : 'off';
  if (typeof value === 'string') return value;
  if (setting.path === 'maxCrashes' && value === undefined) return describeEmpty(setting);
  if (setting.kind === 'tags' || (value === undefined && describeEmpty(setting) === 'none'))
    return 'none';
  if (typeof value !== 'number') return setting.kind === 'failures' ? 'unlimited' : 'no limit';
  if (setting.kind === 'duration') return durationText(value);
  return setting.kind === 'size' ? sizeText(value) : formatCount(value);
}

const isBlank = (values: object): boolean =>
  Object.values(values).every((value) => value === undefined);

type Reader = (form: FormData, name: string) => unknown;

const READERS: Partial<Record<TopicSetting['kind'], Reader>> = {
  choice: (form, name) => textOf(form, name) || undefined,
  count: numberOf,
  duration: durationOf,
  failures: failuresOf,
  switch: (form, name) => form.has(name) || undefined,
  tags: (form, name) =>
    textOf(form, name) === '' ? undefined : parseJson('The tags are', textOf(form, name)),
  fraction: (form, name) => fractionOf(form, name) || undefined,
  size: sizeOf,
  topic: textOf,
};

/**
 * Builds the complete settings for a PUT request. An empty form field resets its setting to the default, and settings
 * that the form does not show keep their values. PATCH would not work here. A per-key exception has two limits, and
 * PATCH cannot remove one without the other.
 */
function readSettings(form: FormData, before: TopicSettingsBody): object {
  const valuesIn = (prefix: string) =>
    Object.fromEntries(
      SETTINGS.filter(({ path }) => path.replace(/\w+$/, '') === prefix).map(({ path, kind }) => [
        path.slice(prefix.length),
        READERS[kind]?.(form, path),
      ]),
    );
  const retention = form.has('retains') ? valuesIn('retention.') : undefined;
  if (retention && isBlank(retention))
    throw new RangeError('Enter at least one retention limit, or turn retention off.');
  checkBackoff(form);
  const deadRetention = valuesIn('deadRetention.');
  const copyTopic = editedTextOf(form, 'copyDeadTo.topic', before.copyDeadTo?.topic);
  const topic = editedTextOf(form, 'deadLetterTo.topic', before.deadLetterTo?.topic);
  return {
    ...before,
    ...valuesIn(''),
    backoff: { ...before.backoff, ...valuesIn('backoff.') },
    limits: { ...before.limits, ...valuesIn('limits.') },
    retention,
    deadRetention: isBlank(deadRetention) ? undefined : deadRetention,
    alerts: readAlerts(form),
    copyDeadTo: copyTopic === '' ? null : { topic: copyTopic },
    deadLetterTo: topic === '' ? undefined : { ...valuesIn('deadLetterTo.'), topic },
    ...readLimits(form, before),
  };
}

/** Returns the thresholds that differ from their defaults, which are the only ones that a topic stores. */
function readAlerts(form: FormData): object | undefined {
  const changed = ALERTS.settings.flatMap((setting) => {
    const value = readThreshold(form, setting);
    return value === setting.default ? [] : [[setting.path.replace('alerts.', ''), value] as const];
  });
  return changed.length === 0 ? undefined : Object.fromEntries(changed);
}

function listChanges(before: TopicSettingsBody, after: TopicSettingsBody) {
  const describe = (settings: TopicSettingsBody, setting: TopicSetting): string =>
    RETENTION.settings.includes(setting) && !settings.retention
      ? 'off'
      : formatValue(getFieldValue(settings, setting), setting);
  const isChanged = (each: TopicSetting) =>
    (getFieldValue(before, each) ?? null) !== (getFieldValue(after, each) ?? null);
  return [
    ...SETTINGS.filter(isChanged).map((each) => ({
      label: each.label,
      before: describe(before, each),
      after: describe(after, each),
    })),
    ...limitChanges(before, after),
  ];
}

/** Rethrows a validation error with the labels of the form in place of the API's field names. */
function throwWithLabels(error: unknown): never {
  if (!hasCode(error, 'invalid-body')) throw error;
  const labelOf = (word: string) => SETTINGS.find(({ path }) => path === word)?.label ?? word;
  throw new RangeError(messageOf(error).replaceAll(/\w+(?:\.\w+)?/g, labelOf), { cause: error });
}

export const etagOf = ({ number, version }: TopicBody): string => `"${number}-${version}"`;

/** Returns the warnings about stored jobs that the new settings delete, and new jobs that they discard. */
async function listWarnings(
  { name, settings: before }: TopicBody,
  settings: TopicSettingsBody,
): Promise<string[]> {
  const losses = await findLosses(name, settings);
  if (settings.onCopied === before.onCopied) return losses;
  const discards = await findDiscards({ name, settings });
  return discards === undefined ? losses : [...losses, discards];
}

interface Preview {
  /** The request that was previewed. The user can edit the form while the preview loads. */
  readonly body: string;
  readonly settings: TopicSettingsBody;
  readonly losses: readonly string[];
}

interface Props extends DialogProps {
  readonly topic: TopicBody;
  /** Whether the dialog opens with retention switched on. */
  readonly suggestsRetention?: boolean;
}

/**
 * Renders the dialog for editing topic settings. The user first previews the changes with a dry run. Saving fails if
 * another client has changed the topic since the dialog opened.
 */
export function SettingsDialog(props: Props) {
  const [topic] = useState(props.topic);
  const [preview, setPreview] = useState<Preview | undefined>(undefined);
  const changed = preview && listChanges(topic.settings, preview.settings);
  const dropPreview = () => setPreview(undefined);
  const submit = async (form: FormData) => {
    const body = JSON.stringify(withoutDefaultLimits(readSettings(form, topic.settings), topic));
    const dryRun = preview?.body !== body;
    const { settings } = await call<'putTopic'>(topicPath(topic.name), {
      method: 'PUT',
      query: { dryRun },
      body,
      headers: { 'If-Match': etagOf(topic) },
    }).catch(throwWithLabels);
    if (dryRun) setPreview({ body, settings, losses: await listWarnings(topic, settings) });
    return dryRun ? undefined : 'Settings saved.';
  };
  const losses = preview?.losses ?? [];
  return (
    <Dialog
      title={`Settings for ${topic.name}`}
      action={preview ? 'Apply' : 'Preview'}
      isBlocked={changed?.length === 0}
      isDangerous={losses.length > 0}
      submit={submit}
      onClose={props.onClose}
    >
      <div class="setting-groups" onInput={dropPreview}>
        {SETTING_GROUPS.map((group) =>
          group === RETENTION ? (
            <Retention
              key={group.title}
              settings={topic.settings}
              isSuggested={props.suggestsRetention === true}
            />
          ) : (
            <fieldset key={group.title}>
              <legend>{group.title}</legend>
              <GroupFields group={group} values={topic.settings} />
              {group.settings.some(({ path }) => path === 'maxFailures') && <TaskNote {...topic} />}
            </fieldset>
          ),
        )}
        <LimitFields settings={topic.settings} onEdit={dropPreview} />
      </div>
      <div role="status">
        {changed?.length === 0 && <p class="banner">Nothing would change.</p>}
        {changed?.map(({ label, before, after }) => (
          <p key={label} class="banner">
            <bdi>{label}</bdi>: {before} → <b>{after}</b>
          </p>
        ))}
        {losses.map((loss) => (
          <p key={loss} class="banner bad">
            {loss}
          </p>
        ))}
      </div>
    </Dialog>
  );
}

/** Explains why a topic allows only one attempt, although no request has set that limit. */
function TaskNote({ runsTasks, explicitLimits }: TopicBody) {
  if (!runsTasks || (explicitLimits?.includes('maxFailures') ?? true)) return null;
  return (
    <small class="muted">
      This topic runs Python or Django tasks, so a job has one attempt by default.
    </small>
  );
}

function Retention({
  settings,
  isSuggested,
}: {
  settings: TopicSettingsBody;
  isSuggested: boolean;
}) {
  const [isOn, setOn] = useState(isSuggested || settings.retention !== undefined);
  return (
    <fieldset>
      <legend>{RETENTION.title}</legend>
      <label class="check">
        <input
          type="checkbox"
          name="retains"
          checked={isOn}
          onInput={(event) => setOn(event.currentTarget.checked)}
        />{' '}
        Keep completed jobs with their results
      </label>
      {isOn && (
        <GroupFields
          group={RETENTION}
          values={{ retention: settings.retention ?? SUGGESTED_RETENTION }}
        />
      )}
    </fieldset>
  );
}

function GroupFields({ group, values }: { group: SettingGroup; values: object }) {
  return (
    <>
      <div class="fields">
        {group.settings.map((setting) => (
          <SettingField
            key={setting.path}
            setting={setting}
            value={getFieldValue(values, setting)}
          />
        ))}
      </div>
      {group.summary !== undefined && <small class="muted">{group.summary}</small>}
    </>
  );
}

function SettingField({ setting, value }: { setting: TopicSetting; value: Value }) {
  const { path: name, label } = setting;
  const placeholder = describeEmpty(setting);
  const [choice, setChoice] = useState(String(value));
  const field = { name, label, placeholder, value: typeof value === 'string' ? undefined : value };
  if (isThreshold(setting)) return <ThresholdField setting={setting} value={value} />;
  switch (setting.kind) {
    case 'choice':
      return (
        <Choice
          name={name}
          label={label}
          options={setting.choices}
          value={choice}
          onChoice={setChoice}
        />
      );
    case 'switch':
      return (
        <label class="check">
          <input type="checkbox" name={name} defaultChecked={value === 'on'} /> {label}
        </label>
      );
    case 'topic':
    case 'tags':
      return (
        <Field label={label}>
          <input
            name={name}
            placeholder={placeholder}
            defaultValue={value ?? ''}
            autocomplete="off"
            autocapitalize="off"
            spellcheck={false}
          />
        </Field>
      );
    case 'duration':
      return (
        <DurationField {...field} minMs={setting.bounds[0]} maxMs={setting.bounds[1] ?? Infinity} />
      );
    case 'size':
      return <SizeField {...field} />;
    case 'failures':
      return <FailuresField {...field} />;
    case 'fraction':
      return <PercentField {...field} />;
    case 'count':
      return <NumberField {...field} min={setting.bounds[0]} />;
    case 'rate':
    case 'rates':
    case 'exceptions':
      // `LimitFields` renders these settings.
      return null;
  }
}
