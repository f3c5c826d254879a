import type { TopicBody } from '@rrmq/contract/internal';
import { useState } from 'preact/hooks';
import { type CallOptions, call, topicPath } from '../api.ts';
import { CascadeNotice, DRY_RUN, useDryRun, withCascade } from '../components/cascade.tsx';
import { Dialog, type DialogProps, Field, DialogButton, textOf } from '../components/forms.tsx';
import { PageActions } from '../components/page-actions.tsx';
import { plural } from '../format.ts';
import { PublishDialog } from '../messages/publish-dialog.tsx';
import { go, schedulesHref, topicHref } from '../route.ts';
import { may } from '../session.ts';
import { countIn } from './counts.ts';
import { DeleteDialog } from './delete-dialog.tsx';
import { MoveDialog } from './moves.tsx';
import { PauseKeyDialog } from './paused-keys.tsx';
import { SettingsDialog } from './settings-dialog.tsx';

type Props = DialogProps & { readonly topic: TopicBody };

export function TopicActions({ topic }: { topic: TopicBody }) {
  const { name, paused } = topic;
  return (
    <PageActions>
      <a href={schedulesHref({ topic: name })}>View schedules</a>
      {may('publish', name) && (
        <DialogButton
          label="Publish"
          kind="primary"
          dialog={(onClose) => <PublishDialog topic={name} onClose={onClose} />}
        />
      )}
      {may('manage', name) && (
        <>
          <DialogButton
            label="Settings"
            dialog={(onClose) => <SettingsDialog topic={topic} onClose={onClose} />}
          />
          <DialogButton
            label={paused.publishing || paused.receiving ? 'Resume' : 'Pause'}
            dialog={(onClose) => <PauseDialog topic={topic} onClose={onClose} />}
          />
          <DialogButton
            label="Pause a key"
            dialog={(onClose) => <PauseKeyDialog topic={name} onClose={onClose} />}
          />
          {may('receive', name) && (
            <DialogButton
              label="Move"
              dialog={(onClose) => <MoveDialog topic={topic} onClose={onClose} />}
            />
          )}
          <DialogButton
            label="Purge"
            dialog={(onClose) => <PurgeDialog topic={topic} onClose={onClose} />}
          />
          <DialogButton
            label="Delete topic"
            dialog={(onClose) => <DeleteDialog topic={topic} onClose={onClose} />}
          />
        </>
      )}
    </PageActions>
  );
}

const SIDES = ['publishing', 'receiving'] as const;

function PauseDialog({ topic, onClose }: Props) {
  // Only the boxes that the user changes are sent, so that another client's pause is not undone.
  const [{ name, paused }] = useState(topic);
  const submit = async (form: FormData) => {
    let now: Record<(typeof SIDES)[number], boolean> = topic.paused;
    for (const side of SIDES) {
      const replacesRestorePause = side === 'receiving' && paused.byRestore;
      if (form.has(side) === paused[side] && !replacesRestorePause) continue;
      const path = `${topicPath(name)}/${form.has(side) ? 'pause' : 'resume'}`;
      now = (await call<'pauseTopic'>(path, { method: 'POST', body: { [side]: true } })).paused;
    }
    const sides = SIDES.filter((side) => now[side]);
    return sides.length === 0 ? 'Topic resumed.' : `Topic paused for ${sides.join(' and ')}.`;
  };
  return (
    <Dialog title="Pause or resume topic" action="Apply" submit={submit} onClose={onClose}>
      <label class="check">
        <input type="checkbox" name="publishing" defaultChecked={paused.publishing} /> Pause
        publishing (new jobs are rejected)
      </label>
      <label class="check">
        <input
          type="checkbox"
          name="receiving"
          defaultChecked={paused.receiving || !paused.publishing}
        />{' '}
        Pause receiving (consumers can still settle leased jobs)
      </label>
      {(paused.publishing || paused.receiving) && <p class="muted">Clear a box to resume.</p>}
      {(paused.byRestore || paused.holdsTimers) && (
        <p class="banner warn">
          After a restore, resuming receiving ends overdue sleeps and signal timeouts, so send lost
          signals first.
          {paused.byRestore &&
            " Either choice replaces the pause of the restore. The topic's schedules stay paused."}
        </p>
      )}
    </Dialog>
  );
}

const STATES = ['all', 'ready', 'leased', 'delayed', 'waiting', 'dead', 'completed'] as const;

function PurgeDialog({ topic, onClose }: Props) {
  const [state, setState] = useState<(typeof STATES)[number]>('all');
  const purge = (options: CallOptions = {}) =>
    call<'purgeTopic'>(`${topicPath(topic.name)}/purge`, {
      ...options,
      method: 'POST',
      body: { state },
    });
  const preview = useDryRun((signal) => purge({ ...DRY_RUN, signal }), state);
  const submit = async () => {
    const { purged, goesOn, ...cascade } = await purge();
    return withCascade(`Purged ${plural(purged, 'job')}${goesOn ? ' so far' : ''}.`, cascade);
  };
  return (
    <Dialog
      title={`Purge ${topic.name}?`}
      // A purge also deletes the jobs that arrive after its dry run, so the count follows the statistics.
      action={`Purge ${plural(countIn(topic, state), 'job')}`}
      isDangerous
      isBlocked={preview.result === undefined}
      submit={submit}
      onClose={onClose}
    >
      <Field label="Job state">
        <select
          value={state}
          onChange={(event) => setState(STATES[event.currentTarget.selectedIndex] ?? 'all')}
        >
          {STATES.map((each) => (
            <option key={each}>{each}</option>
          ))}
        </select>
      </Field>
      <p>
        This permanently deletes every job in the chosen state, regardless of any search or
        selection, and including any that arrive before you confirm. The topic and its settings are
        kept.
        {state === 'all' && countIn(topic, 'completed') > 0 && ' So are its completed jobs.'}
      </p>
      <CascadeNotice {...preview} />
    </Dialog>
  );
}

export function CreateTopic() {
  if (!may('manage')) return null;
  return (
    <DialogButton
      label="Create topic"
      kind="primary"
      dialog={(onClose) => <CreateDialog onClose={onClose} />}
    />
  );
}

function CreateDialog({ onClose }: DialogProps) {
  const create = async (form: FormData) => {
    const name = textOf(form, 'name');
    await call(topicPath(name), { method: 'PUT', body: {}, headers: { 'If-None-Match': '*' } });
    go(topicHref(name));
    return `Topic “${name}” created.`;
  };
  return (
    <Dialog title="Create topic" action="Create" submit={create} onClose={onClose}>
      <Field
        label="Name"
        hint="The topic starts with default settings, which you can change later."
      >
        <input
          name="name"
          required
          pattern=".*\S.*"
          autocomplete="off"
          autocapitalize="off"
          spellcheck={false}
        />
      </Field>
    </Dialog>
  );
}
