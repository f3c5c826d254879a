import type { WorkerBody, WorkerList } from '@rrmq/contract/internal';
import { useState } from 'preact/hooks';
import { connection, quoted } from '../api.ts';
import { Name } from '../components/name.tsx';
import { CommandLine, Empty, Problem } from '../components/notices.tsx';
import { formatCount, plural } from '../format.ts';
import { fetchWorkers } from '../observations.ts';
import { usePoll } from '../polling.ts';
import { type Query, workersHref } from '../route.ts';
import { WorkerTable, heldBy, isActive } from './worker-table.tsx';

/**
 * Returns the command that starts a worker. The shell rejects it until the user names a handler, because any stand-in,
 * such as `cat`, would complete real jobs without doing their work.
 */
export const workLine = (topic: string | undefined): string =>
  `rrmq work ${topic === undefined ? '<topic>' : quoted(topic)} --url ${quoted(connection.value.base.slice(0, -1))} -- <program>`;

async function fetchLists(topic: string | undefined, signal: AbortSignal) {
  const all = await fetchWorkers(undefined, signal);
  return { topic, all, own: topic === undefined ? all : await fetchWorkers(topic, signal) };
}

/** Lists the workers of all topics or of one. If that topic has none, lists the others, which may have a wrong topic name. */
export function WorkersPage({ query }: { query: Query }) {
  const { search } = query;
  const { value, error } = usePoll((signal) => fetchLists(query.topic, signal), [query.topic]);
  const { topic, all, own } = value ?? {};
  const list = own?.total === 0 ? all : own;
  const workers = list?.workers.filter((worker) => matches(worker, search?.trim() ?? '')) ?? [];
  return (
    <>
      <div class="heading">
        <h1>
          {topic === undefined ? (
            'Workers'
          ) : (
            <>
              <a href={workersHref()}>Workers</a> <span class="muted">/</span> <Name text={topic} />
            </>
          )}
        </h1>
        <div class="actions">
          <input
            type="search"
            aria-label="Search workers by name, address or topic"
            placeholder="Name or topic"
            value={search ?? ''}
            onInput={({ currentTarget: { value: typed } }) =>
              location.replace(workersHref({ ...query, search: typed }))
            }
          />
        </div>
      </div>
      <Problem error={error} />
      {own && countActive(own) === 0 && (
        <Empty title={describeAbsence(own, all)}>
          <p>
            A worker appears here as soon as it asks for jobs. Start your application's worker, or
            run this command with your handler in place of <code>{'<program>'}</code>:
          </p>
          <CommandLine line={workLine(topic)} />
          {own.total === 0 && all?.total !== 0 && (
            <p>Check whether one of the workers below has the wrong topic.</p>
          )}
        </Empty>
      )}
      {list && list.total > 0 && workers.length === 0 && (
        <Empty title="No workers match your search." />
      )}
      {list && workers.length > 0 && (
        <div class="card flush">
          <WorkerTable workers={workers} isOneTopic={false} />
          <p class="pager muted">
            {summaryOf({ workers, total: workers.length })}. Held jobs include prefetched ones.
            {list.total > list.workers.length &&
              ` Only the first ${formatCount(list.workers.length)} of ${formatCount(list.total)} workers are listed.`}
          </p>
        </div>
      )}
    </>
  );
}

function matches({ name, address, topics }: WorkerBody, search: string): boolean {
  const texts = [name, address, ...topics.map(({ topic }) => topic)];
  return texts.some((text) => text.toLowerCase().includes(search.toLowerCase()));
}

/** Workers that do not fit in the list count as active. */
const countActive = ({ workers, total }: WorkerList): number =>
  total - workers.filter((worker) => !isActive(worker)).length;

function describeAbsence(own: WorkerList, all: WorkerList | undefined): string {
  if (own.total > 0) return 'No worker is asking for jobs.';
  return all?.total === 0 ? 'No workers are connected.' : 'This topic has no workers.';
}

function summaryOf(list: WorkerList): string {
  const active = countActive(list);
  const inactive = plural(list.total - active, 'inactive worker');
  if (active === 0) return inactive;
  const held = list.workers.reduce((sum, worker) => sum + heldBy(worker), 0);
  const holding = `${plural(active, 'worker')} holding ${plural(held, 'job')}`;
  return active === list.total ? holding : `${holding}, and ${inactive}`;
}

/** Number of names in the summary line of a topic's workers. */
const SUMMARY_NAMES = 3;

/** Shows a topic's workers on one line that expands to a table, which leaves room for the messages below it. */
export function TopicWorkers({ workers, total }: WorkerList) {
  const [isOpen, setOpen] = useState(false);
  if (total === 0) return <p class="topic-workers muted">No workers are connected.</p>;
  return (
    <details class="topic-workers" onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>
        <b>{summaryOf({ workers, total })}</b>{' '}
        <span class="muted" hidden={isOpen}>
          {workers
            .slice(0, SUMMARY_NAMES)
            .flatMap(({ name }, index) => [index > 0 && ', ', <Name key={name} text={name} />])}
          {total > SUMMARY_NAMES && ` and ${formatCount(total - SUMMARY_NAMES)} more`}
        </span>
      </summary>
      {isOpen && <WorkerTable workers={workers} isOneTopic />}
    </details>
  );
}
