// The dialog that counts the messages of a bulk action, asks for confirmation and runs the action in steps.
import type { BulkProgress, BulkTotals } from '@rrmq/contract/internal';
import { useState } from 'preact/hooks';
import { call, read, topicPath } from '../api.ts';
import { continueFrom, runBulk, startAfter } from '../bulk.ts';
import { CascadeNotice, DRY_RUN, withCascade } from '../components/cascade.tsx';
import { Dialog, type DialogProps, Field, editedTextOf, textOf } from '../components/forms.tsx';
import { Problem, notify } from '../components/notices.tsx';
import { formatCount, plural } from '../format.ts';
import { noteChange } from '../polling.ts';
import { useAsyncEffect, useLifetime } from '../store.ts';
import { countIn } from '../topics/counts.ts';

interface MessageSelection {
  readonly state: string;
  readonly ids?: readonly string[];
  readonly search?: string;
  readonly in?: string;
}

export interface BulkProps {
  readonly topic: string;
  readonly chosen: MessageSelection;
  /** Called after all selected messages have been deleted. */
  readonly onGone?: (() => void) | undefined;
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

interface Preview {
  readonly count: number;
  readonly isComplete: boolean;
  readonly counted?: BulkProgress;
  readonly error?: unknown;
}

/** Counts the messages that an action would change, using dry runs. */
function usePreview(topic: string, action: Action, chosen: MessageSelection): Preview {
  const [preview, setPreview] = useState<Preview>({ count: 0, isComplete: false });
  useAsyncEffect(async (signal) => {
    const operation = { topic, isDryRun: true, body: { action, ...chosen } };
    // The dry run of a purge, which checks for a cascade below, cannot select a part of the delayed messages.
    const isPurgeable = !['retrying', 'scheduled', 'step-retrying'].includes(chosen.state);
    let mayUseStats =
      (chosen.search ?? chosen.ids) === undefined &&
      action !== 'redrive' &&
      action !== 'run-now' &&
      isPurgeable;
    try {
      for await (const counted of runBulk(operation, signal)) {
        const isComplete = counted.step.nextCursor === null;
        setPreview({ count: counted.totals.matched, isComplete, counted });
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
      setPreview({ count: 0, isComplete: false, error });
    }
  }, []);
  return preview;
}

/** Describes the selection, such as `3 ready messages that match “x”`. The count is omitted until it is known. */
function describeSelection(chosen: MessageSelection, { count, isComplete }: Preview): string {
  const { ids, state, search, in: field = 'anywhere' } = chosen;
  if (ids?.length === 1) return `job ${ids[0]}`;
  const kind = ids === undefined ? state : 'selected';
  const noun = { all: 'job', dead: 'dead letter' }[kind] ?? `${kind} job`;
  const what = isComplete ? plural(count, noun) : `${noun}s`;
  if (search === undefined) return ids === undefined && count > 1 ? `all ${what}` : what;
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

function resultOf(action: Action, totals: BulkTotals): string {
  const { matched, changed, blocked } = totals;
  const why = republishes(action)
    ? 'the destination topic is paused or full'
    : 'the job state changed';
  const refused = matched - changed - blocked;
  const skipped = refused > 0 ? ` Skipped ${formatCount(refused)} because ${why}.` : '';
  const waiting =
    blocked > 0 ? ` Skipped ${formatCount(blocked)} that must wait for another job.` : '';
  return withCascade(
    `${ACTIONS[action].done} ${plural(changed, 'job')}.${skipped}${waiting}`,
    totals,
  );
}

/** Returns the state that an action selects in a list of all states. Scheduled messages run early only if they are chosen. */
export function narrowState(action: Action, { state, ids }: MessageSelection): string {
  if (action === 'redrive') return 'dead';
  if (action !== 'run-now' || state !== 'all') return state;
  return ids === undefined ? 'retrying' : 'delayed';
}

export function BulkDialog(props: BulkProps & DialogProps & { action: Action }) {
  const { topic, action, onGone, onClose } = props;
  const { label, verb, suffix, done: past, meaning } = ACTIONS[action];
  const chosen = { ...props.chosen, state: narrowState(action, props.chosen) };
  const [done, setDone] = useState<BulkProgress | undefined>(undefined);
  const lifetime = useLifetime();
  const preview = usePreview(topic, action, chosen);
  const submit = async (form: FormData) => {
    const [to, reason] = [editedTextOf(form, 'to', topic), textOf(form, 'reason')];
    const body = {
      action,
      ...chosen,
      ...(to && to !== topic && { to }),
      ...(reason && { reason }),
    };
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
    if (action === 'delete' && sum.matched === sum.changed) onGone?.();
    return resultOf(action, sum);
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
      {preview.counted && <CascadeNotice result={preview.counted.totals} />}
      <p>{meaning}</p>
      <ActionFields {...props} />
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

function ActionFields({ action, topic }: BulkProps & { action: Action }) {
  if (republishes(action)) {
    return (
      <Field label="Destination topic">
        <input name="to" defaultValue={topic} autocomplete="off" />
      </Field>
    );
  }
  return action === 'reject' ? <ReasonField /> : null;
}

export function ReasonField() {
  return (
    <Field label="Reason" hint="Recorded in the history of each job.">
      <input name="reason" autocomplete="off" />
    </Field>
  );
}
