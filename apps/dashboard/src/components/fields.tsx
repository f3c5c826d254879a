// Labeled form fields that several dialogs share.
import '../styles/jobs.css';
import { FAILURES_MAX } from '@rrmq/contract';
import { durationText, readDuration, readRate, readSize, sizeText } from '@rrmq/contract/internal';
import { useState } from 'preact/hooks';
import { formatCount, formatLocalTime, percentOf } from '../format.ts';
import { Field, numberOf, textOf } from './forms.tsx';

interface NumberProps {
  readonly name: string;
  readonly label: string;
  /** The initial value. */
  readonly value?: number | null | undefined;
  readonly min?: number;
  readonly placeholder?: string;
  readonly required?: boolean;
}

export function NumberField({ label, value, min = 0, ...input }: NumberProps) {
  return (
    <Field label={label}>
      <input {...input} type="number" min={min} defaultValue={value ?? ''} />
    </Field>
  );
}

interface CheckedProps extends Omit<NumberProps, 'value' | 'min'> {
  readonly text: string;
  readonly hint?: string;
  /** Returns what is wrong with a non-empty value, or `undefined` if the value is valid. */
  readonly check: (text: string) => string | undefined;
}

/** Renders a text field that keeps its form from being submitted while the value is invalid. */
export function CheckedField({ label, text, hint, check, ...input }: CheckedProps) {
  const [problem, setProblem] = useState<string | undefined>(undefined);
  const validate = (field: HTMLInputElement): void => {
    const found = field.value === '' ? undefined : check(field.value);
    field.setCustomValidity(found ?? '');
    setProblem(found);
  };
  return (
    <Field label={label} hint={problem ?? hint}>
      <input
        {...input}
        defaultValue={text}
        aria-invalid={problem !== undefined}
        autocomplete="off"
        autocapitalize="off"
        spellcheck={false}
        onInput={(event) => validate(event.currentTarget)}
      />
    </Field>
  );
}

/** Renders a field for a duration such as `1h30m`. `value` is in milliseconds. */
export function DurationField(
  props: Omit<NumberProps, 'min'> & { readonly minMs?: number; readonly maxMs?: number },
) {
  const { value, minMs = 0, maxMs = Infinity, placeholder = '1h30m', ...field } = props;
  const check = (text: string): string | undefined => {
    const ms = readDuration(text);
    if (ms === undefined) return 'Enter a duration such as 30s, 1h30m or 1w.';
    if (ms > maxMs) return `Enter at most ${durationText(maxMs)}.`;
    return ms < minMs ? `Enter at least ${durationText(minMs)}.` : undefined;
  };
  const text = typeof value === 'number' ? durationText(value) : '';
  return <CheckedField {...field} placeholder={placeholder} text={text} check={check} />;
}

/** Reads a `DurationField` in milliseconds. Returns `undefined` if the field is empty or absent. */
export const durationOf = (form: FormData, name: string): number | undefined =>
  readDuration(textOf(form, name));

/** Throws if the form's initial backoff exceeds its maximum backoff. */
export function checkBackoff(form: FormData): void {
  const initialMs = durationOf(form, 'backoff.initialMs') ?? 0;
  const maxMs = durationOf(form, 'backoff.maxMs') ?? Infinity;
  if (initialMs <= maxMs) return;
  throw new RangeError(
    `The initial backoff (${durationText(initialMs)}) must not exceed the max backoff (${durationText(maxMs)}).`,
  );
}

const checkSize = (text: string): string | undefined =>
  readSize(text) === undefined ? 'Enter a size such as 64 KiB or 2 GB.' : undefined;

/** Renders a field for a size such as `64 KiB`. `value` is in bytes. */
export function SizeField({ value, ...field }: Omit<NumberProps, 'min'>) {
  const text = typeof value === 'number' ? sizeText(value) : '';
  return <CheckedField {...field} text={text} check={checkSize} />;
}

/** Reads a `SizeField` in bytes. Returns `undefined` if the field is empty or absent. */
export const sizeOf = (form: FormData, name: string): number | undefined =>
  readSize(textOf(form, name));

function readFailures(text: string): number | null | undefined {
  if (text.trim().toLowerCase() === 'unlimited') return null;
  const count = /^ *\d+ *$/.test(text) ? Number(text) : 0;
  return count >= 1 && count <= FAILURES_MAX ? count : undefined;
}

const checkFailures = (text: string): string | undefined =>
  readFailures(text) === undefined
    ? `Enter a number from 1 to ${formatCount(FAILURES_MAX)}, or “unlimited”.`
    : undefined;

/** Renders a field for a failure limit, where a `value` of `null` is unlimited. */
export function FailuresField({ value, ...field }: Omit<NumberProps, 'min'>) {
  const text = value === null ? 'unlimited' : String(value ?? '');
  return (
    <CheckedField {...field} hint="A number or “unlimited”" text={text} check={checkFailures} />
  );
}

/** Reads a `FailuresField`. Returns `null` for unlimited, and `undefined` if the field is empty or absent. */
export const failuresOf = (form: FormData, name: string): number | null | undefined =>
  readFailures(textOf(form, name));

/** Renders a field for a percentage. `value` is a fraction from 0 to 1. */
export function PercentField({ label, value, ...input }: Omit<NumberProps, 'min'>) {
  const percent = typeof value === 'number' ? percentOf(value) : '';
  return (
    <Field label={label}>
      <input {...input} type="number" min={0} max={100} step={0.1} defaultValue={percent} />
    </Field>
  );
}

/** Reads a `PercentField` as a fraction. Returns `undefined` if the field is empty or absent. */
export function fractionOf(form: FormData, name: string): number | undefined {
  const percent = numberOf(form, name);
  return percent === undefined ? undefined : Math.round(percent * 10) / 1000;
}

type Rate = NonNullable<ReturnType<typeof readRate>>;

const checkRate = (text: string): string | undefined =>
  readRate(text) === undefined ? 'Enter a rate such as 100/min or 10/15s.' : undefined;

/** Renders a field for a rate such as `100/min`. */
export function RateField(
  props: Omit<NumberProps, 'min' | 'value'> & { readonly value: Rate | null | undefined },
) {
  const { value, ...field } = props;
  const text = value ? `${value.limit}/${durationText(value.periodMs)}` : '';
  return <CheckedField {...field} text={text} check={checkRate} />;
}

/** Reads a `RateField`. Returns `undefined` if the field is empty or absent. */
export const rateOf = (form: FormData, name: string): Rate | undefined =>
  readRate(textOf(form, name));

interface ChoiceProps<Value extends string> {
  readonly name: string;
  readonly label: string;
  /** The label for each value. */
  readonly options: Readonly<Record<Value, string>>;
  readonly value: Value;
  readonly onChoice: (value: Value) => void;
}

export function Choice<Value extends string>(props: ChoiceProps<Value>) {
  return (
    <Field label={props.label}>
      <select
        name={props.name}
        value={props.value}
        onInput={(event) => props.onChoice(event.currentTarget.value as Value)}
      >
        {Object.entries<string>(props.options).map(([value, label]) => (
          <option key={value} value={value}>
            {label}
          </option>
        ))}
      </select>
    </Field>
  );
}

const inSeconds = (at: string): string => formatLocalTime(Date.parse(at)).slice(0, -4);

/** Renders a date and time input, with one-second precision, in the browser's time zone. */
export function TimeField(props: { name: string; label: string; value: string | undefined }) {
  return (
    <Field
      label={props.label}
      hint={`Time zone: ${new Intl.DateTimeFormat().resolvedOptions().timeZone}`}
    >
      <input
        name={props.name}
        type="datetime-local"
        step={1}
        max="9999-12-31T23:59:59"
        required
        defaultValue={props.value === undefined ? '' : inSeconds(props.value)}
      />
    </Field>
  );
}

/** Reads a `TimeField` as an ISO timestamp. If the field was not edited, returns `original` to preserve its milliseconds. */
export function timeOf(form: FormData, name: string, original?: string): string | undefined {
  const ms = Date.parse(textOf(form, name));
  if (original !== undefined && ms === Date.parse(inSeconds(original))) return original;
  return Number.isNaN(ms) ? undefined : new Date(ms).toISOString();
}
