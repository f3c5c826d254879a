// Starts and follows move tasks, which take the ready messages out of a dead-letter topic.
import type { V1ReplyOf } from '@rrmq/contract';
import type { TopicBody } from '@rrmq/contract/internal';
import { useState } from 'preact/hooks';
import { call, topicPath } from '../api.ts';
import { NumberField } from '../components/fields.tsx';
import { Dialog, type DialogProps, Field, act, numberOf, textOf } from '../components/forms.tsx';
import { formatCount, plural } from '../format.ts';
import { fetchPage } from '../messages/content.ts';
import { RedriveParkedDialog, listSelection } from '../messages/parked-jobs.tsx';
import { may } from '../session.ts';
import { useLifetime } from '../store.ts';

type Task = V1ReplyOf<'startMove'>;

const movesPath = (topic: string): string => `${topicPath(topic)}/moves`;

export async function fetchLastMove(topic: string, signal: AbortSignal): Promise<Task | undefined> {
  return (await call<'listMoves'>(movesPath(topic), { signal })).moves[0];
}

const PROBLEMS: Readonly<Record<string, string>> = {
  'no-origin': 'the next job has no origin',
  'unknown-target': 'the destination topic does not exist',
  paused: 'the destination topic is paused',
  'topic-full': 'the destination topic is full',
  'message-too-large': 'the next job is too large for the destination topic',
};

/** Shows a task that is running or has failed. */
export function LastMove({ topic, task }: { topic: string; task: Task }) {
  const { state, to, moved, total, failure } = task;
  if (failure !== undefined) {
    return (
      <p class="banner warn">
        The last move stopped after {plural(moved, 'job')} because {PROBLEMS[failure] ?? failure}.
      </p>
    );
  }
  if (state !== 'running') return null;
  const cancel = async () => {
    const ended = await call<'cancelMove'>(movesPath(topic), { method: 'DELETE' });
    return `The move was stopped after ${plural(ended.moved, 'job')}.`;
  };
  return (
    <p class="banner">
      Jobs are moving to {to === undefined ? 'their origin' : <bdi>{to}</bdi>}: {formatCount(moved)}{' '}
      of {formatCount(total)} moved.{' '}
      {may('manage', topic) && <button onClick={() => act(cancel)}>Stop move</button>}
    </p>
  );
}

/** Throws if a move would stop at its first job. A move has no dry run, so this asks for the state of the destination. */
async function checkDestination(name: string | undefined): Promise<void> {
  if (name === undefined)
    throw new RangeError(
      'Enter a destination topic. The first ready job was not dead-lettered from another topic, so it has no topic to return to.',
    );
  const { paused } = await call<'getTopic'>(topicPath(name));
  if (paused.publishing)
    throw new Error(`No job can move, because publishing to topic “${name}” is paused.`);
}

type MoveProps = DialogProps & { readonly topic: TopicBody };

/** Moves the selected jobs, or else all ready jobs. Only a redrive can move single jobs. */
export function MoveDialog({ topic, onClose }: MoveProps) {
  const [selection] = useState(listSelection.value);
  if (selection === undefined) return <MoveAllDialog topic={topic} onClose={onClose} />;
  const { count, parked } = selection;
  const others = count - [...parked.values()].flat().length;
  if (others === 0)
    return <RedriveParkedDialog holder={topic.name} selection={parked} onClose={onClose} />;
  return (
    <Dialog title={`Move ${plural(count, 'selected job')}`} closeLabel="Close" onClose={onClose}>
      <p class="banner warn">The selection has {plural(others, 'job')} that cannot be moved.</p>
      <p>
        You can move a single job only if it is ready in the dead-letter topic of a topic that you
        can control. To move a dead letter, select Redrive. To move all ready jobs, clear the
        selection.
      </p>
    </Dialog>
  );
}

function MoveAllDialog({ topic, onClose }: MoveProps) {
  const { ready } = topic.stats;
  const lifetime = useLifetime();
  const submit = async (form: FormData) => {
    const body = { to: textOf(form, 'to') || undefined, ratePerSecond: numberOf(form, 'rate') };
    const query = { state: 'ready', limit: 1, preview: 1 };
    const [first] = (await fetchPage(topic.name, query, lifetime)).messages;
    if (first) await checkDestination(body.to ?? first.origin?.topic);
    const { total } = await call<'startMove'>(movesPath(topic.name), { method: 'POST', body });
    return `Started moving ${plural(total, 'job')}.`;
  };
  return (
    <Dialog
      title={`Move the ready jobs of ${topic.name}`}
      action={`Move ${plural(ready, 'job')}`}
      isBlocked={ready === 0}
      submit={submit}
      onClose={onClose}
    >
      <p>
        All ready jobs move in the background, regardless of any search, and keep their IDs. The
        move stops at the first job that its destination does not accept, and the remaining jobs
        stay here.
      </p>
      <Field
        label="Destination topic"
        hint="Leave this empty to return each dead-lettered job to the topic that it came from."
      >
        <input name="to" autocomplete="off" autocapitalize="off" spellcheck={false} />
      </Field>
      <NumberField name="rate" label="Jobs per second" min={1} placeholder="no limit" />
    </Dialog>
  );
}
