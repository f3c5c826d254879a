import type { SchedulePage, TopicBody } from '@rrmq/contract/internal';
import { useState } from 'preact/hooks';
import { call, read, topicPath } from '../api.ts';
import { CascadeNotice, DRY_RUN, useDryRun, withCascade } from '../components/cascade.tsx';
import { Dialog, type DialogProps, Field } from '../components/forms.tsx';
import { plural } from '../format.ts';
import { prepareGo, topicsHref } from '../route.ts';
import { useAsyncEffect } from '../store.ts';
import { countIn } from './counts.ts';
import { etagOf } from './settings-dialog.tsx';

interface Dependents {
  readonly schedules: readonly string[];
  readonly subscriptions: readonly string[];
}

/** Returns the names of the schedules that publish to a topic, and descriptions of the topic's subscriptions. */
async function fetchDependents(topic: TopicBody, signal: AbortSignal): Promise<Dependents> {
  const schedules: string[] = [];
  for (let cursor: string | null | undefined; cursor !== null;) {
    const query = { topic: topic.name, limit: 200, cursor };
    const page: SchedulePage = await read<'listSchedules'>('schedules', { query, signal });
    schedules.push(...page.schedules.map(({ name }) => name));
    cursor = page.nextCursor;
  }
  const path = `${topicPath(topic.name)}/subscriptions`;
  const { sources, subscribers } = await read<'listSubscriptions'>(path, { signal });
  const all = [...sources, ...subscribers];
  return {
    schedules,
    subscriptions: all.map((each) => `from “${each.source}” to “${each.topic}”`),
  };
}

function DependentList({ title, names }: { title: string; names: readonly string[] }) {
  if (names.length === 0) return null;
  return (
    <div class="banner warn">
      <p>{title}</p>
      <ul class="dependents" aria-label={title} tabIndex={0}>
        {names.map((name) => (
          <li key={name}>
            <bdi>{name}</bdi>
          </li>
        ))}
      </ul>
    </div>
  );
}

export function DeleteDialog({ topic, onClose }: DialogProps & { readonly topic: TopicBody }) {
  const [{ dependents, error }, setLoaded] = useState<{ dependents?: Dependents; error?: unknown }>(
    {},
  );
  useAsyncEffect(async (signal) => {
    try {
      setLoaded({ dependents: await fetchDependents(topic, signal) });
    } catch (failure) {
      setLoaded({ error: failure });
    }
  }, []);
  const { schedules = [], subscriptions = [] } = dependents ?? {};
  const preview = useDryRun((signal) =>
    call<'deleteTopic'>(topicPath(topic.name), { ...DRY_RUN, method: 'DELETE', signal }),
  );
  const [typed, setTyped] = useState('');
  // Ask for the word "delete" instead if the topic name is long or hard to type.
  const word = /^[!-~]{1,40}$/.test(topic.name) ? topic.name : 'delete';
  // The response counts only unfinished jobs and dead letters.
  const completed = countIn(topic, 'completed');
  const describeJobs = (count: number): string =>
    `its ${plural(count, 'job')}${completed > 0 ? `, as well as ${plural(completed, 'completed job')}` : ''}`;
  const submit = async () => {
    const go = prepareGo();
    const { messages, ...cascade } = await call<'deleteTopic'>(topicPath(topic.name), {
      method: 'DELETE',
      headers: { 'If-Match': etagOf(topic) },
    });
    go(topicsHref());
    return withCascade(`Deleted topic “${topic.name}” and ${describeJobs(messages)}.`, cascade);
  };
  return (
    <Dialog
      title={`Delete topic ${topic.name}?`}
      action="Delete"
      isDangerous
      isBlocked={typed !== word || dependents === undefined || preview.result === undefined}
      submit={submit}
      onClose={onClose}
    >
      <p>This permanently deletes the topic and {describeJobs(countIn(topic, 'all'))}.</p>
      <CascadeNotice result={preview.result} error={error ?? preview.error} />
      <DependentList
        title={`Runs of ${plural(schedules.length, 'schedule')} will fail until the topic is created again:`}
        names={schedules}
      />
      <DependentList
        title={`${plural(subscriptions.length, 'subscription')} will also be deleted:`}
        names={subscriptions}
      />
      <Field label={`Type “${word}” to confirm`}>
        <input
          autocomplete="off"
          autocapitalize="off"
          onInput={(event) => setTyped(event.currentTarget.value.trim())}
        />
      </Field>
    </Dialog>
  );
}
