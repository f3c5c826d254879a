import type { BulkProgress } from '@rrmq/contract/internal';
import { useState } from 'preact/hooks';
import { continueFrom, runBulk, startAfter } from '../bulk.ts';
import { CascadeNotice, withCascade } from '../components/cascade.tsx';
import { NumberField } from '../components/fields.tsx';
import { Dialog, type DialogProps, Field, numberOf } from '../components/forms.tsx';
import { Name } from '../components/name.tsx';
import { Problem, messageOf, notify } from '../components/notices.tsx';
import { Pairs } from '../components/pairs.tsx';
import { Time } from '../components/time.tsx';
import { formatCount, plural } from '../format.ts';
import { noteChange, pause } from '../polling.ts';
import type { Query } from '../route.ts';
import { useAsyncEffect, useLifetime } from '../store.ts';
import { TEXT_FILTERS } from './search-filters.tsx';
import { TIME_EXAMPLES, type TimeRange, formatTimeInput, resolveRange } from './time-input.ts';

const TYPING_PAUSE_MS = 300;

type Typed = Record<keyof TimeRange, string>;

interface Preview {
  readonly typed?: Typed;
  readonly range?: TimeRange;
  readonly tally?: BulkProgress;
  readonly error?: unknown;
}

function toOperation({ topic, search, since, until, reason, cause, key, attribute }: Query) {
  const filter = { since, until, reason, cause, key, attribute };
  return { topic, body: { action: 'redrive', state: 'dead', search, filter } };
}

function usePreview(query: Query, typed: Typed): Preview {
  const [preview, setPreview] = useState<Preview>({});
  useAsyncEffect(
    async (signal) => {
      await pause(TYPING_PAUSE_MS, signal);
      try {
        const range = resolveRange(typed, query);
        const operation = { ...toOperation({ ...query, ...range }), isDryRun: true };
        for await (const tally of runBulk(operation, signal)) setPreview({ typed, range, tally });
      } catch (error) {
        if (!signal.aborted) setPreview({ typed, error });
      }
    },
    [typed],
  );
  // The user must not be able to confirm the counts of an earlier time range.
  return preview.typed === typed ? preview : {};
}

function describeResult({ totals }: BulkProgress): string {
  const topics = totals.topics.filter(({ changed }) => changed > 0).length;
  const skipped = totals.matched - totals.changed - totals.blocked;
  const text = `Redrove ${plural(totals.changed, 'job')} in ${plural(topics, 'topic')}.`;
  return withCascade(skipped > 0 ? `${text} Skipped ${formatCount(skipped)}.` : text, totals);
}

/** Redrives the dead letters that match `query`, in every topic that the user can manage. */
export function RedriveDialog({ query, onClose }: DialogProps & { readonly query: Query }) {
  const [typed, setTyped] = useState({
    since: formatTimeInput(query.since),
    until: formatTimeInput(query.until),
  });
  const { range, tally: plan, error } = usePreview(query, typed);
  const [done, setDone] = useState<BulkProgress | undefined>(undefined);
  const lifetime = useLifetime();
  const total = plan?.step.nextCursor === null ? plan.totals.changed : 0;
  const submit = async (form: FormData) => {
    let tally = done ?? startAfter(plan);
    setDone(tally);
    const steps = runBulk(
      {
        ...toOperation({ ...query, ...range }),
        ...continueFrom(tally),
        ratePerSecond: numberOf(form, 'rate'),
      },
      lifetime,
    );
    try {
      for await (tally of steps) setDone(tally);
      if (!lifetime.aborted) return describeResult(tally);
      notify(`Stopped. ${describeResult(tally)}`);
    } catch (failure) {
      if (!lifetime.aborted) throw failure;
      notify(`Stopped. ${describeResult(tally)} ${messageOf(failure)}`, true);
    }
    noteChange();
    return undefined;
  };
  const timeField = (name: keyof Typed, label: string, placeholder: string) => (
    <Field label={label}>
      <input
        value={typed[name]}
        placeholder={placeholder}
        autocomplete="off"
        // Users press Enter to apply a filter, which must not start the redrive.
        onKeyDown={(event) => event.key === 'Enter' && event.preventDefault()}
        onInput={(event) => setTyped({ ...typed, [name]: event.currentTarget.value })}
      />
    </Field>
  );
  return (
    <Dialog
      title="Redrive dead letters"
      action={total > 0 ? `Redrive ${plural(total, 'job')}` : 'Redrive'}
      isBlocked={total === 0}
      closeLabel={done ? 'Stop' : 'Cancel'}
      submit={submit}
      onClose={onClose}
    >
      <div class="fields" hidden={done !== undefined}>
        {timeField('since', 'Failed since', TIME_EXAMPLES)}
        {timeField('until', 'Failed before', 'Now')}
        <NumberField name="rate" label="Jobs per second" min={1} placeholder="No limit" />
      </div>
      {range && <Selection query={{ ...query, ...range }} />}
      {error === undefined ? <Plan plan={plan} /> : <Problem error={error} />}
      {done && (
        <>
          <progress aria-label="Progress" max={total} value={done.totals.changed} />
          <p>{describeResult(done)} Keep this dialog open until the redrive finishes.</p>
        </>
      )}
    </Dialog>
  );
}

function Selection({ query }: { query: Query }) {
  const { topic = 'All topics that you can manage', since, until } = query;
  const fields = {
    ...Object.fromEntries(TEXT_FILTERS.map(([name, label]) => [label, query[name]])),
    Topic: topic,
    Since: since && <Time at={since} />,
    Before: until && <Time at={until} />,
  };
  return (
    <dl class="pairs">
      <Pairs fields={fields} />
    </dl>
  );
}

const REFUSALS = {
  paused: 'topic paused',
  'topic-full': 'topic full',
  'message-too-large': 'too large',
};

function Plan({ plan }: { plan: BulkProgress | undefined }) {
  const isComplete = plan?.step.nextCursor === null;
  const { stranded = 0 } = plan?.totals ?? {};
  if (plan === undefined || plan.totals.topics.length === 0) {
    return (
      <p class="banner" role="status">
        {isComplete ? 'No dead letters match.' : 'Counting…'}
      </p>
    );
  }
  return (
    <>
      <table class="plan" aria-label="Preview by topic">
        <thead>
          <tr>
            <th>Topic</th>
            <th class="number">Redrive</th>
            <th class="number">Blocked</th>
          </tr>
        </thead>
        <tbody>
          {plan.totals.topics
            .toSorted((a, b) => b.changed - a.changed)
            .map(({ topic, matched, changed, blocked, refusal }) => (
              <tr key={topic}>
                <th scope="row">
                  <Name text={topic} />{' '}
                  {matched > changed + blocked && (
                    <small class="pill warn">
                      {formatCount(matched - changed - blocked)} skipped
                      {refusal && `: ${REFUSALS[refusal]}`}
                    </small>
                  )}
                </th>
                <td class="number">{formatCount(changed)}</td>
                <td class="number">{formatCount(blocked)}</td>
              </tr>
            ))}
        </tbody>
      </table>
      <CascadeNotice result={plan.totals} />
      {!isComplete && <p role="status">Counting…</p>}
      {stranded > 0 && (
        <p class="banner warn">
          {plural(stranded, 'blocked job')} will stay dead, because this redrive does not include
          the steps that must complete first.
        </p>
      )}
      {plan.totals.blocked > stranded && (
        <p class="muted">
          A blocked job continues automatically when the job that it depends on completes.
        </p>
      )}
    </>
  );
}
