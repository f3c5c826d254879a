// The dialog that counts the messages of a bulk action, asks for confirmation and runs the action in steps.
import type { BulkProgress, BulkTotals } from '@rrmq/contract/internal';
import { useState } from 'preact/hooks';
import { call, read, topicPath } from '../api.ts';
import { continueFrom, describeSkips, runBulk, startAfter } from '../bulk.ts';
import { AnsweredChoice, withAnswered } from '../components/answered-jobs.tsx';
import { CascadeNotice, DRY_RUN, withCascade } from '../components/cascade.tsx';
import { Dialog, type DialogProps, Field, textOf, trimEdited } from '../components/forms.tsx';
import { Problem, notify } from '../components/notices.tsx';
import { plural } from '../format.ts';
import { noteChange, pause } from '../polling.ts';
import { useAsyncEffect, useLifetime } from '../store.ts';
import { countIn } from '../topics/counts.ts';
import { RejectLosses } from './reject-losses.tsx';

interface MessageSelection {
  readonly state: string;
  readonly ids?: readonly string[];
  readonly search?: string;
  readonly in?: string;
}

export interface BulkProps {
  readonly topic: string;
  readonly chosen: MessageSelection;
  /** Called after an action has changed all selected messages. */
  readonly onDone?: ((action: Action) => void) | undefined;
}

/** A request reads `verb`, the jobs and `suffix`, as in "Run 3 messages now". */
export const ACTIONS = {
  redrive: {
    label: 'Redrive',
    verb: 'Redrive',
    suffix: '',
    done: 'Redrove',
    meaning:
      'Redriven jobs leave the dead-letter queue and run again. They keep their IDs and their recorded steps.',
  },
  replay: {
    label: 'Replay',
    verb: 'Replay',
    suffix: '',
    done: 'Replayed',
    meaning: 'A copy of each job is published with a new ID. The completed jobs are kept.',
  },
  'run-now': {
    label: 'Run now',
    verb: 'Run',
    suffix: ' now',
    done: 'Queued',
    meaning:
      'The jobs become ready without waiting for the rest of their delay. They keep their failure counts, so fix the cause of any failures first.',
  },
  reject: {
    label: 'Reject',
    verb: 'Reject',
    suffix: '',
    done: 'Rejected',
    meaning: 'Rejected jobs move to the dead-letter queue. Any active leases on them are canceled.',
  },
  delete: {
    label: 'Delete',
    verb: 'Delete',
    suffix: '',
    done: 'Deleted',
    meaning: 'Deleted jobs cannot be recovered. Any active leases on them are canceled.',
  },
} as const;

export type Action = keyof typeof ACTIONS;

const republishes = (action: Action): boolean => action === 'redrive' || action === 'replay';

/** How long the preview waits for the user to finish typing a destination. */
const TYPING_PAUSE_MS = 300;

interface Preview {
  /** Number of jobs that the action changes. It skips any others that it selects. */
  readonly count: number;
  readonly isComplete: boolean;
  readonly counted?: BulkProgress;
  readonly error?: unknown;
}

const COUNTING: Preview = { count: 0, isComplete: false };

interface Request extends MessageSelection {
  readonly action: Action;
  readonly to?: string;
  readonly includeAnswered?: true;
}

/** Counts the messages that a request would change, using dry runs. */
function usePreview(topic: string, request: Request): Preview {
  const { action, to, includeAnswered, ...chosen } = request;
  const choices = JSON.stringify([to, includeAnswered]);
  const [last, setLast] = useState<Preview & { readonly choices?: string }>(COUNTING);
  const setPreview = (preview: Preview) => setLast({ ...preview, choices });
  useAsyncEffect(
    async (signal) => {
      if (to !== undefined) await pause(TYPING_PAUSE_MS, signal);
      const operation = { topic, isDryRun: true, body: { ...request } };
      // The dry run of a purge, which checks for a cascade below, cannot select a part of the delayed messages.
      const isPurgeable = !['retrying', 'scheduled', 'step-retrying'].includes(chosen.state);
      let mayUseStats =
        (chosen.search ?? chosen.ids) === undefined &&
        (action === 'delete' || action === 'reject') &&
        isPurgeable;
      try {
        for await (const counted of runBulk(operation, signal)) {
          const isComplete = counted.step.nextCursor === null;
          setPreview({ count: counted.totals.changed, isComplete, counted });
          if (isComplete || !mayUseStats) continue;
          // Without a search or a cascade, the statistics give the count, so a large topic does not have to be scanned twice.
          const found = await read<'getTopic'>(topicPath(topic), { signal });
          const body = { state: chosen.state };
          const { cascade, cascadeIncomplete } = await call<'purgeTopic'>(
            `${topicPath(topic)}/purge`,
            { ...DRY_RUN, method: 'POST', body, signal },
          );
          mayUseStats = (cascade ?? cascadeIncomplete) === undefined;
          if (!mayUseStats) continue;
          const skipped = action === 'reject' && chosen.state === 'all' ? found.stats.dead : 0;
          setPreview({ count: countIn(found, chosen.state) - skipped, isComplete: true, counted });
          break;
        }
      } catch (error) {
        if (!signal.aborted) setPreview({ ...COUNTING, error });
      }
    },
    [choices],
  );
  // The user must not be able to confirm the counts of earlier choices.
  return last.choices === choices ? last : COUNTING;
}

/** Describes the selection, such as `3 ready messages that match “x”`. The count is omitted until it is known. */
function describeSelection(
  chosen: MessageSelection,
  { count, isComplete, counted }: Preview,
): string {
  const { ids, state, search, in: field = 'anywhere' } = chosen;
  if (ids?.length === 1) return `job ${ids[0]}`;
  const kind = ids === undefined ? state : 'selected';
  const noun = { all: 'job', dead: 'dead letter' }[kind] ?? `${kind} job`;
  const what = isComplete ? plural(count, noun) : `${noun}s`;
  const isAll = ids === undefined && count > 1 && count >= (counted?.totals.matched ?? 0);
  if (search === undefined) return isAll ? `all ${what}` : what;
  return `${what} matching “${search}”${field === 'anywhere' ? '' : ` in the ${field}`}`;
}

function Count({ topic, preview }: { topic: string; preview: Preview }) {
  const { count, isComplete, error } = preview;
  if (error !== undefined) return <Problem error={error} />;
  return (
    <p class="banner" role="status">
      {isComplete ? 'This affects' : 'Counting… So far, this affects'} <b>{plural(count, 'job')}</b>{' '}
      in <bdi>{topic}</bdi>.
    </p>
  );
}

/** Explains why an operation no longer finds some of the jobs that the user has seen. */
function describeMissing(count: number): string[] {
  if (count <= 0) return [];
  const jobs = `${plural(count, 'job')} ${count === 1 ? 'has' : 'have'}`;
  return [`${jobs} completed, been removed or changed state in the meantime.`];
}

function resultOf(action: Action, totals: BulkTotals, missing = 0): string {
  const done = `${ACTIONS[action].done} ${plural(totals.changed, 'job')}.`;
  const text = [done, ...describeMissing(missing), ...describeSkips('Skipped', totals)].join(' ');
  return withCascade(withAnswered(text, totals), totals);
}

/** Returns the state that an action selects in a list of all states. Scheduled messages run early only if they are chosen. */
export function narrowState(action: Action, { state, ids }: MessageSelection): string {
  if (action === 'redrive') return 'dead';
  if (action !== 'run-now' || state !== 'all') return state;
  return ids === undefined ? 'retrying' : 'delayed';
}

export function BulkDialog(props: BulkProps & DialogProps & { action: Action }) {
  const { topic, action, onDone, onClose } = props;
  const { label, verb, suffix, done: past, meaning } = ACTIONS[action];
  const chosen = { ...props.chosen, state: narrowState(action, props.chosen) };
  const [done, setDone] = useState<BulkProgress | undefined>(undefined);
  const lifetime = useLifetime();
  const [to, setTo] = useState(topic);
  const [includeAnswered, setIncluded] = useState(false);
  const request = {
    action,
    ...chosen,
    ...(to && to !== topic && { to }),
    ...(includeAnswered && { includeAnswered }),
  };
  const preview = usePreview(topic, request);
  const matched = preview.counted?.totals.matched ?? 0;
  // A narrowed state leaves out some of the listed jobs on purpose.
  const listed = chosen.state === props.chosen.state ? chosen.ids : undefined;
  const skips = [
    ...(listed && preview.isComplete && matched === 0 ? describeMissing(listed.length) : []),
    ...(preview.counted ? describeSkips('This skips', preview.counted.totals) : []),
  ];
  const submit = async (form: FormData) => {
    const reason = textOf(form, 'reason');
    const body = { ...request, ...(reason && { reason }) };
    let progress = done ?? startAfter(preview.counted);
    setDone(progress);
    for await (progress of runBulk({ topic, body, ...continueFrom(progress) }, lifetime))
      setDone(progress);
    const { totals: sum } = progress;
    if (lifetime.aborted) {
      noteChange();
      notify(`Stopped. ${resultOf(action, sum)}`);
      return undefined;
    }
    if (sum.changed > 0 && sum.changed === sum.matched) onDone?.(action);
    // Other jobs can enter a state while some leave it, so only these differences are exact.
    const isComparable = chosen.ids !== undefined || sum.matched === 0;
    const expected = Math.max(matched, preview.count);
    return resultOf(action, sum, isComparable ? expected - sum.matched : 0);
  };
  return (
    <Dialog
      title={`${verb} ${describeSelection(chosen, preview)}${suffix}?`}
      action={label}
      isBlocked={!preview.isComplete || preview.count === 0}
      closeLabel={done ? 'Stop' : 'Cancel'}
      isDangerous={action === 'delete'}
      submit={submit}
      onClose={onClose}
    >
      <Count topic={topic} preview={preview} />
      {skips.length > 0 && <p class="banner warn">{skips.join(' ')}</p>}
      <AnsweredChoice
        preview={preview.counted?.totals}
        isIncluded={includeAnswered}
        onChange={done ? undefined : setIncluded}
      />
      {preview.counted && <CascadeNotice result={preview.counted.totals} />}
      {action === 'reject' && preview.isComplete && (
        <RejectLosses rows={[{ topic, changed: preview.count }]} />
      )}
      <p>{meaning}</p>
      {republishes(action) && (
        <Field label="Destination topic">
          <input
            defaultValue={topic}
            autocomplete="off"
            onInput={(event) => setTo(trimEdited(event.currentTarget.value, topic))}
          />
        </Field>
      )}
      {action === 'reject' && <ReasonField />}
      {done && (
        <>
          <progress aria-label="Progress" value={done.step.progress} />
          <p>
            {past} {plural(done.totals.changed, 'job')} so far. Keep this dialog open until the
            operation finishes.
          </p>
        </>
      )}
    </Dialog>
  );
}

export function ReasonField() {
  return (
    <Field label="Reason" hint="Recorded in the history of each job.">
      <input name="reason" autocomplete="off" />
    </Field>
  );
}
