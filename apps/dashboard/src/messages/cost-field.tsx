// The form field for the estimated cost of a job.
import { costText, readCost } from '@rrmq/contract/internal';
import { CheckedField } from '../components/fields.tsx';
import { textOf } from '../components/forms.tsx';

type Cost = Readonly<Record<string, number>>;

const checkCost = (text: string): string | undefined =>
  readCost(text) === undefined ? 'Enter a cost such as tokens=5000, images=2.' : undefined;

export function CostField({ cost = {} }: { cost: Cost | undefined }) {
  return (
    <CheckedField
      name="cost"
      label="Cost"
      placeholder="default"
      text={costText(cost)}
      check={checkCost}
    />
  );
}

/** Reads a `CostField`. Returns `undefined` if the field is empty. */
export const costOf = (form: FormData): Cost | undefined => readCost(textOf(form, 'cost'));
