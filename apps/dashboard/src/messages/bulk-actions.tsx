// The actions for the selected messages or for all messages that match a filter.
import { useState } from 'preact/hooks';
import { hasCode, request, topicPath } from '../api.ts';
import { DownloadDialog, chunksOf } from '../components/download.tsx';
import { may } from '../session.ts';
import { ACTIONS, type Action, BulkDialog, type BulkProps, narrowState } from './bulk-dialog.tsx';
import { exportLineOf, fetchMessage } from './content.ts';
import { type ParkedChoice, RedriveParkedDialog } from './parked-jobs.tsx';

interface Props extends BulkProps {
  /** The states that the selected messages may be in. A delayed message is `retrying` or `scheduled`. */
  readonly states: readonly string[];
  readonly isDisabled?: boolean;
  /** The chosen jobs that the topic holds for other topics, if the user can redrive any. */
  readonly parked?: ParkedChoice | undefined;
  /** Whether some of the topic's dead jobs are in a dead-letter topic, and therefore not listed. */
  readonly hasMovedJobs?: boolean;
}

/** Keeps a redrive from adding the jobs in a dead-letter topic to the listed ones. */
const ONLY_LISTED = { includeParked: false };

export function BulkActions({ states, isDisabled = false, parked, hasMovedJobs, ...props }: Props) {
  const { topic, chosen } = props;
  const statesIn = (wanted: string) =>
    states.filter(
      (state) =>
        wanted === 'all' ||
        wanted === state ||
        (wanted === 'waiting' && state === 'step-retrying') ||
        (wanted === 'delayed' && (state === 'retrying' || state === 'scheduled')),
    );
  const possible = statesIn(chosen.state);
  const hasDelayed = statesIn(narrowState('run-now', chosen)).some(
    (state) => state === 'retrying' || state === 'scheduled',
  );
  const chosenFor = (action: string): BulkProps['chosen'] => {
    if (action === 'redrive' && hasMovedJobs) return { ...chosen, ...ONLY_LISTED };
    return action === 'run-now' && !hasDelayed ? { ...chosen, state: 'step-retrying' } : chosen;
  };
  const applies = {
    redrive: possible.includes('dead'),
    replay: chosen.state === 'completed',
    'run-now': hasDelayed || possible.includes('step-retrying'),
    reject: possible.some((state) => state !== 'dead' && state !== 'completed'),
    delete: true,
  };
  const scope = chosen.ids === undefined ? 'manage' : 'control';
  const actions = may(scope, topic) ? (Object.keys(ACTIONS) as Action[]) : [];
  // Copy the selection when the dialog opens. The action may empty the message list, and the dialog must stay open when
  // that happens.
  const [open, setOpen] = useState<
    { action: Action | 'download'; chosen: BulkProps['chosen'] } | undefined
  >(undefined);
  const close = () => setOpen(undefined);
  const [openParked, setOpenParked] = useState<ParkedChoice | undefined>(undefined);
  return (
    <div class="actions">
      {parked && may(scope, topic) && (
        <button disabled={isDisabled} onClick={() => setOpenParked(parked)}>
          {applies.redrive ? 'Redrive to origin' : 'Redrive'}
        </button>
      )}
      {openParked && (
        <RedriveParkedDialog {...openParked} onClose={() => setOpenParked(undefined)} />
      )}
      {[...actions.filter((action) => applies[action]), 'download' as const].map((action) => (
        <button
          key={action}
          disabled={isDisabled}
          onClick={() => setOpen({ action, chosen: chosenFor(action) })}
        >
          {action === 'download' ? 'Download' : ACTIONS[action].label}
        </button>
      ))}
      {open?.action === 'download' && (
        <DownloadDialog
          name={`${topic}.jsonl`}
          lineNoun="job"
          load={(signal) => loadLines({ topic, chosen: open.chosen }, signal)}
          onClose={close}
        />
      )}
      {open && open.action !== 'download' && (
        <BulkDialog {...props} chosen={open.chosen} action={open.action} onClose={close} />
      )}
    </div>
  );
}

async function* loadLines({ topic, chosen: { ids, ...filter } }: BulkProps, signal: AbortSignal) {
  if (ids === undefined)
    yield* chunksOf(await request(`${topicPath(topic)}/export`, { query: filter, signal }));
  for (const id of ids ?? []) {
    try {
      yield new TextEncoder().encode(exportLineOf(await fetchMessage(topic, id, signal), topic));
    } catch (error) {
      // Skip messages that a consumer has acked in the meantime.
      if (!hasCode(error, 'unknown-message')) throw error;
    }
  }
}
