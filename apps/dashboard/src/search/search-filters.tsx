import { useState } from 'preact/hooks';
import { Field, editedTextOf, onSubmit, textOf } from '../components/forms.tsx';
import { Problem } from '../components/notices.tsx';
import type { Query } from '../route.ts';
import { openSearch } from './search-box.tsx';
import { TIME_EXAMPLES, formatTimeInput, resolveRange } from './time-input.ts';

/** The labels of the filters that take text. */
export const TEXT_FILTERS = [
  ['search', 'ID or text'],
  ['topic', 'Topic'],
  ['key', 'Key'],
  ['attribute', 'Attribute'],
  ['waitsFor', 'Waits for'],
  ['reason', 'Failure reason'],
  ['cause', 'Root cause'],
] as const;

const STATES = [
  'all',
  'ready',
  'leased',
  'delayed',
  'retrying',
  'scheduled',
  'waiting',
  'step-retrying',
  'dead',
  'completed',
];

const CAUSE_ROWS_MAX = 4;

interface Props {
  readonly query: Query;
  /** Called when the form starts to differ from the search that the page shows, and when it is submitted. */
  readonly onEdit: (isEdited: boolean) => void;
}

export function SearchFilters({ query, onEdit }: Props) {
  const [error, setError] = useState<unknown>(undefined);
  const [isOpen, setOpen] = useState(false);
  const submit = (form: FormData): void => {
    const texts = TEXT_FILTERS.map(
      ([name]) => [name, editedTextOf(form, name, query[name])] as const,
    );
    try {
      const range = resolveRange(
        { since: textOf(form, 'since'), until: textOf(form, 'until') },
        query,
      );
      openSearch({
        ...Object.fromEntries(texts),
        state: textOf(form, 'state'),
        only: textOf(form, 'only'),
        ...range,
      });
      setError(undefined);
      onEdit(false);
    } catch (failure) {
      setError(failure);
    }
  };
  const input = (name: keyof Query, label: string, value = '', placeholder?: string) => (
    <Field key={name} label={label}>
      <input
        name={name}
        defaultValue={value}
        placeholder={placeholder}
        autocomplete="off"
        autocapitalize="off"
      />
    </Field>
  );
  const active = Object.keys(query).filter((name) => name !== 'search').length;
  return (
    <>
      <button class="phone-only" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
        Filters{active > 0 && ` (${active} active)`}
      </button>
      <form
        class={isOpen ? 'card filters' : 'card filters folded'}
        aria-label="Filters"
        onSubmit={onSubmit(submit)}
        onInput={() => onEdit(true)}
      >
        {TEXT_FILTERS.filter(([name]) => name !== 'cause').map(([name, label]) =>
          input(name, label, query[name], name === 'attribute' ? 'name=value' : undefined),
        )}
        {query.cause && <CauseField cause={query.cause} />}
        <Select name="state" label="State" options={STATES} value={query.state} />
        <Select name="only" label="Type" options={['jobs', 'flows']} value={query.only} />
        {input('since', 'Since', formatTimeInput(query.since), TIME_EXAMPLES)}
        {input('until', 'Until', formatTimeInput(query.until), 'Now')}
        <button>Search</button>
        <Problem error={error} />
      </form>
    </>
  );
}

/** The filter has one cause on each line, which an `input` element would run together. */
function CauseField({ cause }: { cause: string }) {
  const { length } = cause.split('\n');
  return (
    <Field label="Root cause">
      {length === 1 ? (
        <input name="cause" defaultValue={cause} autocomplete="off" autocapitalize="off" />
      ) : (
        <textarea
          name="cause"
          defaultValue={cause}
          rows={Math.min(length, CAUSE_ROWS_MAX)}
          wrap="off"
        />
      )}
    </Field>
  );
}

function Select(props: {
  name: string;
  label: string;
  options: string[];
  value: string | undefined;
}) {
  const [value, setValue] = useState(props.value ?? '');
  return (
    <Field label={props.label}>
      <select
        name={props.name}
        value={value}
        onInput={(event) => setValue(event.currentTarget.value)}
      >
        <option value="">any</option>
        {props.options.map((each) => (
          <option key={each} value={each}>
            {each === 'all' ? 'any but completed' : each}
          </option>
        ))}
      </select>
    </Field>
  );
}
