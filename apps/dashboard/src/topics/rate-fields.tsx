// The fields of the settings dialog for a topic's own rates, and for the topic whose rates it shares.
import { RATES_MAX } from '@rrmq/contract';
import {
  TOPIC_SETTINGS,
  type TopicRateBody,
  type TopicSettingsBody,
  listRates,
  readTopicRate,
  topicRateText,
  withoutDefaultBurst,
} from '@rrmq/contract/internal';
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { CheckedField, NumberField } from '../components/fields.tsx';
import { Field, editedTextOf, numberOf, textOf } from '../components/forms.tsx';

interface Props {
  readonly settings: TopicSettingsBody;
  readonly onEdit: () => void;
  /** The other limits of the topic. */
  readonly children: ComponentChildren;
}

const prefixOf = (row: number): string => (row === 0 ? 'topic' : `topic${row + 1}`);

const checkRate = (text: string): string | undefined =>
  readTopicRate(text) === undefined
    ? 'Enter a rate such as 100/min or 400000 tokens/min.'
    : undefined;

export function TopicRateFields({ settings, onEdit, children }: Props) {
  const rates = listRates<TopicRateBody>(settings.rate).map(withoutDefaultBurst);
  const [count, setCount] = useState(Math.max(rates.length, 1));
  const add = (): void => {
    setCount(count + 1);
    onEdit();
  };
  return (
    <>
      <div class="fields">
        {children}
        <Field label={TOPIC_SETTINGS.rateFrom.label}>
          <input
            name="rateFrom"
            placeholder="none"
            defaultValue={settings.rateFrom ?? ''}
            autocomplete="off"
            autocapitalize="off"
            spellcheck={false}
          />
        </Field>
      </div>
      {Array.from({ length: count }, (_, row) => (
        <RateRow key={row} row={row} rate={rates[row]} />
      ))}
      <small class="muted">
        A rate can have a unit, as in 500 calls/min or 400000 tokens/min. Every unit except “calls”
        needs a default cost.
      </small>
      <div class="actions">
        <button type="button" disabled={count === RATES_MAX} onClick={add}>
          Add rate
        </button>
      </div>
    </>
  );
}

function RateRow({ row, rate }: { row: number; rate: TopicRateBody | undefined }) {
  const prefix = prefixOf(row);
  const suffix = row === 0 ? '' : ` ${row + 1}`;
  const { burst, defaultCost, ...limit } = rate ?? {};
  return (
    <div class="fields">
      <CheckedField
        name={`${prefix}.rate`}
        label={TOPIC_SETTINGS.rate.label + suffix}
        placeholder="no limit"
        text={rate ? topicRateText(limit as TopicRateBody) : ''}
        check={checkRate}
      />
      <NumberField
        name={`${prefix}.burst`}
        label={`Burst${suffix}`}
        min={1}
        placeholder="default"
        value={burst}
      />
      <NumberField
        name={`${prefix}.defaultCost`}
        label={`Default cost${suffix}`}
        value={defaultCost}
      />
    </div>
  );
}

/** Reads `TopicRateFields`. A row without a rate is left out. */
export function readTopicRates(form: FormData, ownerBefore: string | undefined): object {
  const rates = Array.from({ length: RATES_MAX }, (_, row) => prefixOf(row)).flatMap((prefix) => {
    const rate = readTopicRate(textOf(form, `${prefix}.rate`));
    if (rate === undefined) return [];
    const burst = numberOf(form, `${prefix}.burst`) ?? rate.burst;
    const defaultCost = numberOf(form, `${prefix}.defaultCost`) ?? rate.defaultCost;
    return { ...rate, burst, defaultCost };
  });
  const rateFrom = editedTextOf(form, 'rateFrom', ownerBefore) || undefined;
  if (rateFrom !== undefined && rates.length > 0)
    throw new RangeError(
      'A topic that shares the rates of another topic cannot have its own. Clear one of the two.',
    );
  return { rate: rates.length > 1 ? rates : (rates[0] ?? null), rateFrom };
}
