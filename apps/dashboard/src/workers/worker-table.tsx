import type { WorkerBody } from '@rrmq/contract/internal';
import { useState } from 'preact/hooks';
import { Name } from '../components/name.tsx';
import { formatAge, formatCount, plural } from '../format.ts';
import { messageHref, topicHref } from '../route.ts';
import { may } from '../session.ts';

/** Numbers of workers, of topics per worker and of IDs per topic that are shown until the user asks for more. */
const SHOWN_WORKERS = 50;
const SHOWN_TOPICS = 4;
const SHOWN_IDS = 3;

export const heldBy = ({ topics }: WorkerBody): number =>
  topics.reduce((sum, { held }) => sum + held, 0);

/** A running worker can be between two requests, but not for this long. */
const BETWEEN_REQUESTS_MS = 5000;

/** Returns whether a worker holds jobs or asks for them. The leader lists other workers for a minute. */
export const isActive = (worker: WorkerBody): boolean =>
  worker.topics.some(({ held, waiting }) => held > 0 || waiting > 0) ||
  Date.now() - Date.parse(worker.lastSeenAt) < BETWEEN_REQUESTS_MS;

/** Returns the first `count` items, and a button that reveals the rest. */
function useFirst<Item>(items: readonly Item[], count: number, noun: string) {
  const [isAll, setAll] = useState(false);
  const shown = isAll ? items : items.slice(0, count);
  const hidden = items.length - shown.length;
  const button = hidden > 0 && (
    <button
      class="quiet"
      aria-label={`Show ${plural(hidden, `more ${noun}`)}`}
      onClick={() => setAll(true)}
    >
      {formatCount(hidden)} more
    </button>
  );
  return [shown, button] as const;
}

/** Lists workers. `isOneTopic` omits the topic's name, for a list that covers only one topic. */
export function WorkerTable(props: { workers: readonly WorkerBody[]; isOneTopic: boolean }) {
  const [workers, more] = useFirst(props.workers, SHOWN_WORKERS, 'worker');
  return (
    <div class="scrolls" role="region" aria-label="Worker table" tabIndex={0}>
      <table class="stacks workers">
        <thead>
          <tr>
            <th>Worker</th>
            <th>Status</th>
            <th>Jobs held</th>
            {['Acked', 'Failed', 'First seen', 'Last seen'].map((title) => (
              <th key={title} class="number">
                {title}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {workers.map((worker) => (
            <Row key={worker.name} worker={worker} isOneTopic={props.isOneTopic} />
          ))}
        </tbody>
      </table>
      {more && <p class="pager">{more}</p>}
    </div>
  );
}

function Row({ worker, isOneTopic }: { worker: WorkerBody; isOneTopic: boolean }) {
  const { name, address, acked, failed, firstSeenAt, lastSeenAt } = worker;
  const busyFirst = worker.topics.toSorted((a, b) => Number(b.held > 0) - Number(a.held > 0));
  const [topics, more] = useFirst(busyFirst, SHOWN_TOPICS, 'topic');
  return (
    <tr>
      <th scope="row" class="name">
        <b>
          <Name text={name} />
        </b>
        {address !== name && <small class="muted">{address}</small>}
      </th>
      <td>
        <Status {...worker} />
      </td>
      <td class="wraps wide">
        {topics.map((each) => (
          <Held key={each.topic} {...each} isOneTopic={isOneTopic} />
        ))}
        {more}
      </td>
      <td class="number" data-label="Acked">
        {formatCount(acked)}
      </td>
      <td class="number" data-label="Failed">
        {formatCount(failed)}
      </td>
      <td class="number" data-label="First seen">
        {formatAge(firstSeenAt)} ago
      </td>
      <td class="number" data-label="Last seen">
        {formatAge(lastSeenAt)} ago
      </td>
    </tr>
  );
}

function Status(worker: WorkerBody) {
  if (heldBy(worker) > 0) return <span class="pill leased">busy</span>;
  return isActive(worker) ? (
    <span class="pill good">idle</span>
  ) : (
    <span class="pill">inactive</span>
  );
}

function Held(props: WorkerBody['topics'][number] & { isOneTopic: boolean }) {
  const { topic, held } = props;
  const [ids, more] = useFirst(may('read', topic) ? props.ids : [], SHOWN_IDS, 'job');
  return (
    <div class="held">
      {!props.isOneTopic && (
        <a href={topicHref(topic)}>
          <Name text={topic} />
        </a>
      )}
      <span class="muted">{held === 0 ? 'no jobs' : plural(held, 'job')}</span>
      {ids.map((id) => (
        <a key={id} class="id" href={messageHref(topic, id)}>
          {id}
        </a>
      ))}
      {more}
    </div>
  );
}
