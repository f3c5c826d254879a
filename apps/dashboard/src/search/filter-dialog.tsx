// The dialog that previews and changes the jobs that match a filter, in one topic or in all topics.
import { type BulkProgress, countAnswered } from '@rrmq/contract/internal';
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { type SeriesProgress, previewSeries, runSeries, startSeries } from '../bulk-series.ts';
import { AnsweredChoice, withAnswered } from '../components/answered-jobs.tsx';
import { CascadeNotice, withCascade } from '../components/cascade.tsx';
import { NumberField } from '../components/fields.tsx';
import { Dialog, type DialogProps, Field, numberOf, textOf } from '../components/forms.tsx';
import { Name } from '../components/name.tsx';
import { Problem, messageOf, notify } from '../components/notices.tsx';
import { Pairs } from '../components/pairs.tsx';
import { Time } from '../components/time.tsx';
import { formatCount, plural } from '../format.ts';
import { ACTIONS, ReasonField } from '../messages/bulk-dialog.tsx';
import { RejectLosses } from '../messages/reject-losses.tsx';
import { noteChange, pause } from '../polling.ts';
import type { Query } from '../route.ts';
import { useAsyncEffect, useLifetime } from '../store.ts';
import { TEXT_FILTERS } from './search-filters.tsx';
import { TIME_EXAMPLES, type TimeRange, formatTimeInput, resolveRange } from './time-input.ts';

const TYPING_PAUSE_MS = 300;

export interface FilterChange {
  readonly action: 'redrive' | 'run-now' | 'reject';
  /** The filter. A redrive ignores its state. */
  readonly query: Query;
  /** Limits a redrive to the jobs that this dead-letter topic holds for other topics. */
  readonly parkedIn?: string;
  /** Leaves out the jobs in dead-letter topics. */
  readonly includeParked?: false;
  /** Limits the change to these IDs, which are grouped by the topic that the jobs failed in. */
  readonly selection?: ReadonlyMap<string, readonly string[]>;
  /** Leaves out the jobs that the user cannot read. */
  readonly onlyReadable?: true;
  /** What is known about the outage, and about the dead letters that its redrive leaves out. */
  readonly outage?: {
    readonly isCurrent: boolean;
    readonly caveat: VNode | undefined;
    readonly topicTotal: number | undefined;
  };
}

const TITLES = {
  redrive: 'Redrive dead letters',
  'run-now': 'Run jobs now',
  reject: 'Reject jobs',
};

/** What the user has entered that changes the preview. */
interface Typed extends Record<keyof TimeRange, string> {
  readonly includeAnswered: boolean;
}

interface Preview {
  readonly typed?: Typed;
  readonly range?: TimeRange;
  readonly tally?: SeriesProgress;
  readonly error?: unknown;
}

function toOperations(
  { action, query, parkedIn, includeParked, selection, onlyReadable }: FilterChange,
  { includeAnswered }: Typed,
  range?: TimeRange,
) {
  const { topic, search, since, until, reason, cause, key, attribute, waitsFor } = {
    ...query,
    ...range,
  };
  const filter = { since, until, reason, cause, key, attribute, waitsFor };
  const state = action === 'redrive' ? 'dead' : (query.state ?? 'all');
  const hasFilter = Object.values(filter).some((value) => value !== undefined);
  const optional = { ...(hasFilter && { filter }), ...(includeAnswered && { includeAnswered }) };
  const text = search === undefined ? {} : { search, in: query.in };
  const body = { action, state, ...text, parkedIn, includeParked, onlyReadable, ...optional };
  if (selection === undefined) return [{ topic, body }];
  return Array.from(selection, ([source, ids]) => ({ topic: source, body: { ...body, ids } }));
}

function usePreview(change: FilterChange, typed: Typed): Preview {
  const [preview, setPreview] = useState<Preview>({});
  useAsyncEffect(
    async (signal) => {
      await pause(TYPING_PAUSE_MS, signal);
      try {
        const range = resolveRange(typed, change.query);
        const operations = toOperations(change, typed, range);
        for await (const tally of previewSeries(operations, signal))
          setPreview({ typed, range, tally });
      } catch (error) {
        if (!signal.aborted) setPreview({ typed, error });
      }
    },
    [typed],
  );
  // The user must not be able to confirm the counts of an earlier time range.
  return preview.typed === typed ? preview : {};
}

function describeResult(action: FilterChange['action'], { totals }: BulkProgress): string {
  const topics = totals.topics.filter(({ changed }) => changed > 0).length;
  const skipped = totals.matched - totals.changed - totals.blocked - countAnswered(totals);
  const text = `${ACTIONS[action].done} ${plural(totals.changed, 'job')} in ${plural(topics, 'topic')}.`;
  const counts = skipped > 0 ? `${text} Skipped ${formatCount(skipped)}.` : text;
  return withCascade(withAnswered(counts, totals), totals);
}

export function FilterDialog({ onClose, ...change }: DialogProps & FilterChange) {
  const { action, query } = change;
  const { label, meaning, verb, suffix } = ACTIONS[action];
  const [typed, setTyped] = useState<Typed>({
    includeAnswered: false,
    since: formatTimeInput(query.since),
    until: formatTimeInput(query.until),
  });
  const { range, tally: plan, error } = usePreview(change, typed);
  const [done, setDone] = useState<SeriesProgress | undefined>(undefined);
  const lifetime = useLifetime();
  const total = plan?.isComplete ? plan.totals.changed : 0;
  const submit = async (form: FormData) => {
    let tally = done ?? startSeries(plan);
    setDone(tally);
    const reason = textOf(form, 'reason');
    const operations = toOperations(change, typed, range).map(({ topic, body }) => ({
      topic,
      body: { ...body, ...(reason && { reason }) },
      ratePerSecond: numberOf(form, 'rate'),
    }));
    const steps = runSeries(operations, tally, lifetime);
    try {
      for await (tally of steps) setDone(tally);
      if (!lifetime.aborted) return describeResult(action, tally);
      notify(`Stopped. ${describeResult(action, tally)}`);
    } catch (failure) {
      if (!lifetime.aborted) throw failure;
      notify(`Stopped. ${describeResult(action, tally)} ${messageOf(failure)}`, true);
    }
    noteChange();
    return undefined;
  };
  const timeField = (name: keyof TimeRange, title: string, placeholder: string) => (
    <Field label={title}>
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
      title={TITLES[action]}
      action={total > 0 ? `${verb} ${plural(total, 'job')}${suffix}` : label}
      isBlocked={total === 0}
      closeLabel={done ? 'Stop' : 'Cancel'}
      submit={submit}
      onClose={onClose}
    >
      {action !== 'redrive' && <p>{meaning}</p>}
      {change.parkedIn !== undefined && (
        <p>Each job returns to the topic that it failed in, with its ID and its recorded steps.</p>
      )}
      {change.outage?.isCurrent && done === undefined && (
        <p class="banner warn">
          This problem has not ended. Unless you have fixed its cause, these jobs can fail again.
        </p>
      )}
      <div class={action === 'redrive' ? 'fields times' : 'fields'} hidden={done !== undefined}>
        {action === 'redrive' && timeField('since', 'Failed since', TIME_EXAMPLES)}
        {action === 'redrive' && timeField('until', 'Failed before', 'Now')}
        {action === 'reject' ? (
          <ReasonField />
        ) : (
          <NumberField name="rate" label="Jobs per second" min={1} placeholder="No limit" />
        )}
      </div>
      {action !== 'reject' && done === undefined && (
        <p class="muted">
          Without a limit on jobs per second, these jobs can flood a service that has just
          recovered.
        </p>
      )}
      {range && <Selection {...change} query={{ ...query, ...range }} />}
      {error === undefined ? <Plan action={action} plan={plan} /> : <Problem error={error} />}
      <AnsweredChoice
        preview={plan?.totals}
        isIncluded={typed.includeAnswered}
        onChange={done ? undefined : (includeAnswered) => setTyped({ ...typed, includeAnswered })}
      />
      {change.outage && done === undefined && plan?.isComplete && (
        <LeftOut
          {...change.outage}
          matched={plan.totals.topics.find(({ topic }) => topic === query.topic)?.matched ?? 0}
          onWiden={
            range?.since === query.since ? () => setTyped({ ...typed, since: '' }) : undefined
          }
        />
      )}
      {done && (
        <>
          <progress aria-label="Progress" max={total} value={done.totals.changed} />
          <p>{describeResult(action, done)} Keep this dialog open until the operation finishes.</p>
        </>
      )}
    </Dialog>
  );
}

type LeftOutProps = NonNullable<FilterChange['outage']> & {
  readonly matched: number;
  /** Removes the start of the range. Is `undefined` once the user has changed that start. */
  readonly onWiden: (() => void) | undefined;
};

function LeftOut({ caveat, topicTotal = 0, matched, onWiden }: LeftOutProps) {
  const mayMissStart = caveat !== undefined && onWiden !== undefined;
  if (topicTotal <= matched && !mayMissStart) return null;
  return (
    <div class={mayMissStart ? 'banner left-out warn' : 'banner left-out'}>
      {topicTotal > matched && (
        <b>
          This selects {formatCount(matched)} of the topic's {plural(topicTotal, 'dead letter')}.
        </b>
      )}
      {mayMissStart && (
        <>
          <p>{caveat}</p>
          <button type="button" onClick={onWiden}>
            Include all earlier dead letters
          </button>
        </>
      )}
    </div>
  );
}

function Selection({ action, query, parkedIn, selection, onlyReadable }: FilterChange) {
  const allTopics = `All topics that you can ${onlyReadable ? 'read and ' : ''}manage`;
  const { topic = parkedIn === undefined ? allTopics : undefined, since, until } = query;
  const fields = {
    ...Object.fromEntries(TEXT_FILTERS.map(([name, label]) => [label, query[name]])),
    'Root cause': query.cause?.replaceAll('\n', ' or '),
    Topic: topic,
    'Dead-letter topic': parkedIn,
    Selected: selection && plural([...selection.values()].flat().length, 'job'),
    State: action === 'redrive' ? undefined : (query.state ?? 'every unfinished state'),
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

function Plan({
  action,
  plan,
}: Pick<FilterChange, 'action'> & { plan: SeriesProgress | undefined }) {
  const isRedrive = action === 'redrive';
  const isComplete = plan?.isComplete === true;
  const { stranded = 0 } = plan?.totals ?? {};
  if (plan === undefined || plan.totals.topics.length === 0) {
    return (
      <p class="banner" role="status">
        {isComplete ? `No ${isRedrive ? 'dead letters' : 'jobs'} match.` : 'Counting…'}
      </p>
    );
  }
  return (
    <>
      <table class="plan" aria-label="Preview by topic">
        <thead>
          <tr>
            <th>Topic</th>
            <th class="number">{ACTIONS[action].label}</th>
            {isRedrive && <th class="number">Blocked</th>}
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
                {isRedrive && <td class="number">{formatCount(blocked)}</td>}
              </tr>
            ))}
        </tbody>
      </table>
      <CascadeNotice result={plan.totals} />
      {action === 'reject' && isComplete && <RejectLosses rows={plan.totals.topics} />}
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
