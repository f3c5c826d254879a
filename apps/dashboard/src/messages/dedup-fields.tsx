// Form fields for a new message's deduplication ID and its rule.
import { useState } from 'preact/hooks';
import { Choice } from '../components/fields.tsx';
import { Field, textOf } from '../components/forms.tsx';

const RULES = {
  window: 'Drop within the window',
  finished: 'Drop until the job finishes',
  started: 'Drop until the job starts',
  replace: 'Replace the job until it starts',
};

export function DedupFields() {
  const [rule, setRule] = useState<keyof typeof RULES>('window');
  return (
    <details class="overrides">
      <summary>Deduplication</summary>
      <div class="fields">
        <Field label="Deduplication ID">
          <input name="dedupId" autocomplete="off" />
        </Field>
        <Choice
          name="dedupRule"
          label="Duplicates"
          options={RULES}
          value={rule}
          onChoice={setRule}
        />
      </div>
    </details>
  );
}

/** Reads `DedupFields` as the fields of a publish request. */
export function readDedupFields(form: FormData): object {
  const [dedupId, rule] = [textOf(form, 'dedupId') || undefined, textOf(form, 'dedupRule')];
  if (rule === 'window') return { dedupId };
  if (dedupId === undefined) throw new RangeError('Enter a deduplication ID to detect duplicates.');
  return rule === 'replace'
    ? { dedupId, dedupUntil: 'started', onDuplicate: 'replace' }
    : { dedupId, dedupUntil: rule };
}
