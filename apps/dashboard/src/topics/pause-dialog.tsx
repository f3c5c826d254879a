// Pauses and resumes a topic. Each dialog does only what its button says, so it never undoes
// another client's change to a side that the user has not chosen.
import type { TopicBody } from '@rrmq/contract/internal';
import { useState } from 'preact/hooks';
import { call, topicPath } from '../api.ts';
import { Dialog, DialogButton, type DialogProps } from '../components/forms.tsx';

const SIDES = ['publishing', 'receiving'] as const;

type Side = (typeof SIDES)[number];
type Verb = 'Pause' | 'Resume';

const EFFECTS: Readonly<Record<Verb, Record<Side, string>>> = {
  Pause: {
    publishing: 'new jobs are rejected',
    receiving: 'consumers can still settle leased jobs',
  },
  Resume: { publishing: 'new jobs are accepted', receiving: 'jobs are delivered to consumers' },
};

/** Returns the sides that `verb` would change. An explicit pause replaces the pause of a restore. */
function listSides(verb: Verb, paused: TopicBody['paused']): Side[] {
  if (verb === 'Resume') return SIDES.filter((side) => paused[side]);
  return SIDES.filter((side) => !paused[side] || (side === 'receiving' && paused.byRestore));
}

export function PauseButtons({ topic }: { topic: TopicBody }) {
  const verbs = (['Resume', 'Pause'] as const).filter(
    (verb) => listSides(verb, topic.paused).length > 0,
  );
  // The position is the key, so that a button keeps the focus when its verb changes.
  return (
    <>
      {verbs.map((verb, position) => (
        <DialogButton
          key={position}
          label={verb}
          dialog={(onClose) => <PauseDialog verb={verb} topic={topic} onClose={onClose} />}
        />
      ))}
    </>
  );
}

function PauseDialog(props: DialogProps & { readonly verb: Verb; readonly topic: TopicBody }) {
  const [{ verb, topic }] = useState(props);
  const { name, paused } = topic;
  const sides = listSides(verb, paused);
  // Pausing receiving is the default if there is a choice, because it loses no job.
  const [chosen, setChosen] = useState<readonly Side[]>(verb === 'Pause' ? sides.slice(-1) : sides);
  const toggle = (side: Side): void =>
    setChosen(chosen.includes(side) ? chosen.filter((each) => each !== side) : [...chosen, side]);
  const submit = async () => {
    const result = await call<'pauseTopic'>(`${topicPath(name)}/${verb.toLowerCase()}`, {
      method: 'POST',
      body: Object.fromEntries(chosen.map((side) => [side, true])),
    });
    const held = listSides('Resume', result.paused).join(' and ');
    if (verb === 'Pause') return `Topic paused for ${held}.`;
    return held === '' ? 'Topic resumed.' : `Topic resumed, but still paused for ${held}.`;
  };
  return (
    <Dialog
      title={`${verb} ${name}?`}
      action={verb}
      isBlocked={chosen.length === 0}
      submit={submit}
      onClose={props.onClose}
    >
      {sides.map((side) => (
        <label key={side} class="check">
          <input type="checkbox" checked={chosen.includes(side)} onInput={() => toggle(side)} />{' '}
          {verb} {side} ({EFFECTS[verb][side]})
        </label>
      ))}
      {verb === 'Resume' && (paused.byRestore || paused.holdsTimers) && (
        <p class="banner warn">
          After a restore, resuming receiving ends overdue sleeps and signal timeouts, so send lost
          signals first.
        </p>
      )}
      {paused.byRestore && (
        <p class="muted">
          A restore has paused receiving, and your choice for receiving replaces that pause. The
          topic's schedules stay paused.
        </p>
      )}
    </Dialog>
  );
}
