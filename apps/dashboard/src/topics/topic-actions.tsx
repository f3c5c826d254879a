import type { TopicBody } from '@rrmq/contract/internal';
import { useState } from 'preact/hooks';
import { type CallOptions, call, topicPath } from '../api.ts';
import { CascadeNotice, DRY_RUN, useDryRun, withCascade } from '../components/cascade.tsx';
import { Dialog, type DialogProps, Field, DialogButton, textOf } from '../components/forms.tsx';
import { PageActions } from '../components/page-actions.tsx';
import { plural } from '../format.ts';
import { PublishDialog } from '../messages/publish-dialog.tsx';
import { prepareGo, schedulesHref, topicHref } from '../route.ts';
import { may } from '../session.ts';
import { countIn } from './counts.ts';
import { DeleteDialog } from './delete-dialog.tsx';
import { MoveDialog } from './moves.tsx';
import { PauseButtons } from './pause-dialog.tsx';
import { PauseKeyDialog } from './paused-keys.tsx';
import { SettingsDialog } from './settings-dialog.tsx';

type Props = DialogProps & { readonly topic: TopicBody };

export function TopicActions({ topic }: { topic: TopicBody }) {
  const { name } = topic;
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
          <PauseButtons topic={topic} />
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
    const go = prepareGo();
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
