import type { WorkerBody, WorkerList } from '@rrmq/contract/internal';
import { useState } from 'preact/hooks';
import { connection } from '../api.ts';
import { Name } from '../components/name.tsx';
import { CommandLine, Empty, Problem } from '../components/notices.tsx';
import { formatCount, plural } from '../format.ts';
import { fetchWorkers } from '../observations.ts';
import { usePoll } from '../polling.ts';
import { type Query, workersHref } from '../route.ts';
import { WorkerTable, heldBy } from './worker-table.tsx';

/** Returns a command that starts a worker for the example topic. */
export const workLine = (): string =>
  `rrmq work orders --url '${connection.value.base.slice(0, -1)}' -- cat`;

export function WorkersPage({ query: { search } }: { query: Query }) {
  const { value: list, error } = usePoll((signal) => fetchWorkers(undefined, signal), []);
  const workers = list?.workers.filter((worker) => matches(worker, search ?? '')) ?? [];
  return (
    <>
      <div class="heading">
        <h1>Workers</h1>
        <div class="actions">
          <input
            type="search"
            aria-label="Search workers by name, address or topic"
            placeholder="Name or topic"
            value={search ?? ''}
            onInput={({ currentTarget: { value } }) =>
              location.replace(workersHref({ search: value }))
            }
          />
        </div>
      </div>
      <Problem error={error} />
      {list?.total === 0 && (
        <Empty title="No workers are connected.">
          <p>A worker appears here as soon as it asks for jobs. To start one, run:</p>
          <CommandLine line={workLine()} />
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

function summaryOf({ workers, total }: WorkerList): string {
  const held = workers.reduce((sum, worker) => sum + heldBy(worker), 0);
  return `${plural(total, 'worker')} holding ${plural(held, 'job')}`;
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
