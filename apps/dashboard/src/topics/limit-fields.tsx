// The rate and concurrency fields of the settings dialog. Each field name has one of three prefixes: `topic`, `keys`,
// or the row number of a per-key exception.
import { TOPIC_SETTINGS, type TopicSettingsBody, defaultBurst } from '@rrmq/contract/internal';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { Choice, NumberField, RateField, rateOf } from '../components/fields.tsx';
import { Field, editedTextOf, numberOf, textOf } from '../components/forms.tsx';
import { type KeySettings, type LimitPair, type Rate, describeLimits } from './limits.tsx';
import { TopicRateFields, readTopicRates } from './rate-fields.tsx';

interface Props {
  readonly settings: TopicSettingsBody;
  /** Called when an exception or a rate is added or removed, which fires no `input` event. */
  readonly onEdit: () => void;
}

export function LimitFields({ settings, onEdit }: Props) {
  const { keys } = settings;
  if (keys === undefined) return null;
  return (
    <>
      <fieldset>
        <legend>Topic limits</legend>
        <TopicRateFields settings={settings} onEdit={onEdit}>
          <ConcurrencyField prefix="topic" value={settings.concurrency} />
        </TopicRateFields>
      </fieldset>
      <fieldset>
        <legend>Per-key limits</legend>
        <div class="fields">
          <ConcurrencyField prefix="keys" value={keys.concurrency} />
          <RateFields prefix="keys" rate={keys.rate} />
        </div>
        <small class="muted">
          Jobs with the same key stay in order only if the concurrency is 1.
        </small>
        {(['holdDuringCalls', 'holdWhileWaiting', 'byPriority'] as const).map((name) => (
          <label key={name} class="check">
            <input
              type="checkbox"
              name={`keys.${name}`}
              defaultChecked={keys[name] ?? TOPIC_SETTINGS[`keys.${name}`].default}
            />{' '}
            {TOPIC_SETTINGS[`keys.${name}`].label}
          </label>
        ))}
      </fieldset>
      <Exceptions exceptions={keys.exceptions} onEdit={onEdit} />
    </>
  );
}

function ConcurrencyField({ prefix, value }: { prefix: string; value: number | null }) {
  return (
    <NumberField
      name={`${prefix}.concurrency`}
      label={TOPIC_SETTINGS.concurrency.label}
      min={1}
      placeholder="no limit"
      value={value}
    />
  );
}

/**
 * Returns the burst size, or `undefined` if the burst size is the default for this rate. The form field then stays
 * empty, so the default is recalculated when the user changes the rate.
 */
const customBurst = (rate: Rate): number | undefined =>
  rate.burst === defaultBurst(rate) ? undefined : rate.burst;

function RateFields(props: { prefix: string; rate: LimitPair['rate']; required?: boolean }) {
  const { prefix, rate, required = false } = props;
  return (
    <>
      <RateField
        name={`${prefix}.rate`}
        label={TOPIC_SETTINGS.rate.label}
        placeholder={required ? '100/min' : 'no limit'}
        required={required}
        value={rate}
      />
      <NumberField
        name={`${prefix}.burst`}
        label="Burst"
        min={1}
        placeholder="default"
        value={rate && customBurst(rate)}
      />
    </>
  );
}

/**
 * Renders the per-key exceptions. Existing exceptions use their index as the row number, and new rows get higher
 * numbers.
 */
function Exceptions(props: Pick<KeySettings, 'exceptions'> & Pick<Props, 'onEdit'>) {
  const known = Object.entries(props.exceptions);
  const [rows, setRows] = useState(() => known.map((_, row) => row));
  const nextRow = useRef(known.length);
  const adder = useRef<HTMLButtonElement>(null);
  const change = (next: number[]): void => {
    setRows(next);
    props.onEdit();
  };
  const remove = (row: number): void => {
    change(rows.filter((each) => each !== row));
    adder.current?.focus();
  };
  return (
    <fieldset>
      <legend>{TOPIC_SETTINGS['keys.exceptions'].label}</legend>
      <ul class="exceptions">
        {rows.map((row) => (
          <li key={row}>
            <input type="hidden" name="exception" value={row} />
            <Exception row={row} known={known[row]} onRemove={() => remove(row)} />
          </li>
        ))}
      </ul>
      <div class="actions">
        <button type="button" ref={adder} onClick={() => change([...rows, nextRow.current++])}>
          Add exception
        </button>
      </div>
    </fieldset>
  );
}

interface ExceptionProps {
  readonly row: number;
  readonly known: readonly [string, LimitPair] | undefined;
  readonly onRemove: () => void;
}

/**
 * Renders one per-key exception. A topic can have 1,000 exceptions, so the input fields are not created until the user
 * edits the exception.
 */
function Exception({ row, known, onRemove }: ExceptionProps) {
  const [key, own] = known ?? ['', {}];
  const [isEdited, setEdited] = useState(known === undefined);
  return (
    <div class="exceptions">
      {isEdited && <ExceptionFields prefix={String(row)} name={key} own={own} />}
      <div class="heading">
        {!isEdited && (
          <span>
            <b>
              <bdi>{key}</bdi>
            </b>
            : {describeLimits(own)}
          </span>
        )}
        <div class="actions">
          {!isEdited && (
            <button
              type="button"
              class="quiet"
              aria-label={`Edit exception for ${key}`}
              onClick={() => setEdited(true)}
            >
              Edit
            </button>
          )}
          <button
            type="button"
            class="quiet"
            aria-label={key === '' ? 'Remove new exception' : `Remove exception for ${key}`}
            onClick={onRemove}
          >
            Remove
          </button>
        </div>
      </div>
    </div>
  );
}

const MODES = { same: 'Same as other keys', none: 'No limit', own: 'Custom' };

function modeOf(limit: Rate | number | null | undefined): keyof typeof MODES {
  if (limit === undefined) return 'same';
  return limit === null ? 'none' : 'own';
}

function ExceptionFields({ prefix, name, own }: { prefix: string; name: string; own: LimitPair }) {
  const [concurrencyMode, setConcurrencyMode] = useState(modeOf(own.concurrency));
  const [rateMode, setRateMode] = useState(modeOf(own.rate));
  const key = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => key.current?.focus(), []);
  return (
    <>
      <div class="fields">
        <Field label="Key">
          <input ref={key} name={`${prefix}.key`} defaultValue={name} required autocomplete="off" />
        </Field>
        <Choice
          name={`${prefix}.concurrencyMode`}
          label="Concurrency limit"
          options={MODES}
          value={concurrencyMode}
          onChoice={setConcurrencyMode}
        />
        {concurrencyMode === 'own' && (
          <NumberField
            name={`${prefix}.concurrency`}
            label="Max concurrent"
            min={1}
            value={own.concurrency}
            required
          />
        )}
      </div>
      <div class="fields">
        <Choice
          name={`${prefix}.rateMode`}
          label="Rate limit"
          options={MODES}
          value={rateMode}
          onChoice={setRateMode}
        />
        {rateMode === 'own' && <RateFields prefix={prefix} rate={own.rate} required />}
      </div>
    </>
  );
}

function readLimitPair(form: FormData, prefix: string) {
  const given = (name: string) => numberOf(form, `${prefix}.${name}`);
  const isInherited = (name: string) => textOf(form, `${prefix}.${name}Mode`) === 'same';
  const rate = rateOf(form, `${prefix}.rate`);
  return {
    ...(!isInherited('concurrency') && { concurrency: given('concurrency') ?? null }),
    ...(!isInherited('rate') && {
      rate: rate === undefined ? null : { ...rate, burst: given('burst') },
    }),
  };
}

/** Reads the settings entered in `LimitFields` from the form. */
export function readLimits(form: FormData, { keys, rateFrom }: TopicSettingsBody): object {
  if (keys === undefined) return {};
  const holdsDuringCalls = form.has('keys.holdDuringCalls');
  const known = Object.entries(keys.exceptions);
  const exceptions = new Map<string, object>();
  for (const row of form.getAll('exception').map(Number)) {
    const [name, own] = known[row] ?? ['', {}];
    const isEdited = form.has(`${row}.key`);
    const key = isEdited ? editedTextOf(form, `${row}.key`, name) : name;
    if (exceptions.has(key))
      throw new RangeError(`Key “${key}” has two exceptions. Remove one of them.`);
    exceptions.set(key, isEdited ? readLimitPair(form, String(row)) : own);
  }
  return {
    concurrency: numberOf(form, 'topic.concurrency') ?? null,
    ...readTopicRates(form, rateFrom),
    keys: {
      ...keys,
      ...readLimitPair(form, 'keys'),
      // The topic keeps this setting if the request omits it.
      holdDuringCalls:
        holdsDuringCalls === (keys.holdDuringCalls ?? true)
          ? keys.holdDuringCalls
          : holdsDuringCalls,
      holdWhileWaiting: form.has('keys.holdWhileWaiting') || undefined,
      byPriority: form.has('keys.byPriority') || undefined,
      exceptions: Object.fromEntries(exceptions),
    },
  };
}
