// The table of messages, with a set of columns for each state.
import type { TopicBody } from '@rrmq/contract/internal';
import type { ComponentChildren } from 'preact';
import { Name } from '../components/name.tsx';
import { formatAge, formatBytes, formatCount, formatDuration, plural } from '../format.ts';
import { flowHref, messageHref, searchHref } from '../route.ts';
import { isKeyPaused, usePausedKeys } from '../topics/paused-keys.tsx';
import { ChildCounts } from './child-counts.tsx';
import { type Listed, runMsOf, stateOf } from './content.ts';
import { Moment } from './moment.tsx';
import { InlineProgress } from './progress.tsx';
import { firstLineOf } from './reason.tsx';

interface Row extends Listed {
  readonly topic?: string;
  /** What is paused in the job's topic, if that is known. */
  readonly paused?: TopicBody['paused'] | undefined;
}

interface Column {
  readonly title: string;
  /** The class of the cells. A `text` cell holds user text, and takes a whole line on a phone. */
  readonly kind?: 'text' | 'clipped' | 'number' | 'fills';
  /** Whether the cell makes sense without its title, which is then omitted on a phone. */
  readonly isSelfEvident?: boolean;
  /** Returns the content of a cell. A column is hidden if every cell is `undefined`. */
  readonly cell: (row: Row) => ComponentChildren;
}

const SILENT_FAILURES = {
  nack: 'Failed without a reason',
  'lease-expired': 'Lease expired',
  rejected: 'Rejected',
};

function lastFailureOf({ history, waitsFor, origin }: Row): string | undefined {
  const stepError = waitsFor?.findLast(({ error }) => error !== undefined)?.error;
  if (stepError !== undefined) return firstLineOf(stepError);
  const last = history.at(-1);
  // The history of a job in a dead-letter topic starts anew.
  if (last === undefined) return firstLineOf(origin?.reason ?? '') || undefined;
  return firstLineOf(last.reason) || SILENT_FAILURES[last.kind];
}

function deathReasonOf(row: Row): string | undefined {
  if (row.death?.reason === 'expired') return 'Time to live expired';
  if (row.death?.reason === 'overflow')
    return row.history.at(-1)?.kind === 'rejected'
      ? `The topic could not accept this copy (${lastFailureOf(row)})`
      : 'Dropped because the topic was full';
  return lastFailureOf(row) ?? 'Rejected';
}

const NAMED_STEPS_MAX = 2;

/** Names the open steps. Each links to all jobs of the topic that wait for it. */
function waitsOf({ topic, waitsFor = [], waitingFor }: Row): ComponentChildren {
  const named = waitsFor.slice(0, NAMED_STEPS_MAX);
  if (waitingFor === undefined) return undefined;
  if (named.length === 0) return plural(waitingFor, 'step');
  const more = waitingFor - named.length;
  return [
    ...named.flatMap(({ name, kind, description }, index) => [
      index > 0 && ', ',
      (kind === 'signal' || kind === 'sleep') && `${kind} `,
      <a key={index} href={searchHref({ topic, waitsFor: name })}>
        <bdi>{name}</bdi>
      </a>,
      typeof description === 'string' && (
        <bdi key={`${index} text`}> ({firstLineOf(description)})</bdi>
      ),
    ]),
    more > 0 && ` and ${formatCount(more)} more`,
  ];
}

/** Shows the key. The mark comes first, because a long key is clipped. */
function keyOf(row: Row): ComponentChildren {
  if (!isKeyPaused(row, row.paused)) return row.key;
  return (
    <>
      <span class="pill warn">paused</span> {row.key}
    </>
  );
}

function runTimeOf(row: Row): string | undefined {
  const ms = runMsOf(row);
  return ms === undefined ? undefined : formatDuration(ms);
}

const moment = (at: string | undefined) => at && <Moment at={at} />;
const code = (text: string | undefined) => text && <code>{text}</code>;

const COLUMNS = {
  state: {
    title: 'State',
    kind: 'fills',
    isSelfEvident: true,
    cell: (row) => <span class={`pill ${stateOf(row)}`}>{stateOf(row)}</span>,
  },
  name: {
    title: 'Name',
    kind: 'clipped',
    cell: ({ attributes: { name } }) => name && <bdi title={name}>{name}</bdi>,
  },
  body: {
    title: 'Body',
    kind: 'text',
    isSelfEvident: true,
    cell: ({ preview, contentType, sizeBytes = 0 }) =>
      code(preview || `${contentType}, ${formatBytes(sizeBytes)}`),
  },
  key: { title: 'Key', kind: 'clipped', cell: keyOf },
  dedupId: { title: 'Dedup ID', kind: 'clipped', cell: ({ dedupId }) => dedupId },
  priority: { title: 'Priority', kind: 'number', cell: ({ priority }) => priority },
  step: {
    title: 'Flow step',
    kind: 'clipped',
    cell: ({ flow }) =>
      flow && (
        <a href={flowHref(flow.id, flow.step)}>
          <bdi>{flow.step}</bdi>
        </a>
      ),
  },
  waits: { title: 'Waiting for', kind: 'text', cell: waitsOf },
  children: {
    title: 'Children',
    kind: 'text',
    cell: ({ children }) => children && <ChildCounts counts={children} />,
  },
  progress: {
    title: 'Progress',
    kind: 'text',
    cell: ({ progressText }) => progressText && <InlineProgress source={progressText} />,
  },
  result: {
    title: 'Result',
    kind: 'text',
    cell: ({ resultText, resultPreview }) => code(resultText ?? resultPreview),
  },
  worker: {
    title: 'Worker',
    kind: 'clipped',
    cell: ({ worker }) => worker && <bdi title={worker}>{worker}</bdi>,
  },
  attempt: { title: 'Attempt', kind: 'number', cell: ({ failures }) => failures + 1 },
  failures: { title: 'Failures', kind: 'number', cell: ({ failures }) => failures || undefined },
  crashes: { title: 'Crashes', kind: 'number', cell: ({ crashes }) => crashes },
  lastFailure: { title: 'Last failure', kind: 'text', cell: lastFailureOf },
  reason: { title: 'Reason', kind: 'text', cell: deathReasonOf },
  duration: { title: 'Duration', kind: 'number', cell: runTimeOf },
  running: { title: 'Running for', kind: 'number', cell: runTimeOf },
  published: { title: 'Published', cell: ({ publishedAt }) => moment(publishedAt) },
  due: {
    title: 'Due',
    cell: ({ until, waitsFor = [] }) =>
      moment(until ?? waitsFor.flatMap((each) => each.until ?? []).toSorted()[0]),
  },
  lease: { title: 'Lease expires', cell: ({ until }) => until && `in ${formatAge(until)}` },
  died: { title: 'Died', cell: ({ death }) => moment(death?.at) },
  completed: { title: 'Completed', cell: ({ completedAt }) => moment(completedAt) },
  time: {
    title: 'Time',
    cell: ({ death, completedAt, publishedAt }) => moment(death?.at ?? completedAt ?? publishedAt),
  },
  problem: {
    title: 'Last failure',
    kind: 'text',
    cell: (row) => (row.death ? deathReasonOf(row) : lastFailureOf(row)),
  },
} satisfies Record<string, Column>;

type ColumnNames = readonly (keyof typeof COLUMNS)[];

const ANY_STATE: ColumnNames = ['state', 'body', 'waits', 'lastFailure', 'key', 'published'];
const BY_STATE: Readonly<Record<string, ColumnNames>> = {
  ready: ['body', 'lastFailure', 'key', 'priority', 'published'],
  leased: ['body', 'progress', 'key', 'worker', 'running', 'attempt', 'lease'],
  delayed: ['state', 'body', 'lastFailure', 'key', 'failures', 'crashes', 'due'],
  retrying: ['body', 'lastFailure', 'key', 'failures', 'crashes', 'due'],
  scheduled: ['body', 'key', 'published', 'due'],
  waiting: ['body', 'waits', 'children', 'lastFailure', 'step', 'published', 'due'],
  dead: ['body', 'reason', 'key', 'failures', 'crashes', 'died'],
  completed: ['body', 'result', 'duration', 'worker', 'completed'],
};

/** Returns the job's name and the listed columns, except those that are empty in every row. */
const filledColumns = (names: ColumnNames, rows: readonly Row[]): Column[] =>
  (['name', ...names] as const)
    .map((name): Column => COLUMNS[name])
    .filter(({ cell }) => rows.some((row) => cell(row) !== undefined));

const renderHeader = ({ title, kind }: Column) => (
  <th key={title} class={kind}>
    {title}
  </th>
);

const renderCell = ({ title, kind, isSelfEvident, cell }: Column, row: Row) => (
  <td
    key={title}
    class={kind === 'text' ? 'text clipped wide' : kind}
    data-label={isSelfEvident ? undefined : title}
  >
    {cell(row)}
  </td>
);

/** Lists messages from several topics. */
export function ResultTable({ messages }: { messages: readonly Listed[] }) {
  const pauses = usePausedKeys(messages);
  const columns = filledColumns(
    ['state', 'body', 'waits', 'problem', 'key', 'dedupId', 'time'],
    messages,
  );
  return (
    <div class="scrolls" role="region" aria-label="Job table" tabIndex={0}>
      <table class="messages stacks">
        <thead>
          <tr>
            <th>Job</th>
            {columns.map(renderHeader)}
          </tr>
        </thead>
        <tbody>
          {messages.map(({ topic = '', ...row }) => (
            <tr key={row.id}>
              <th scope="row" class="name">
                <a href={messageHref(topic, row.id)}>
                  <Name text={topic} /> <span class="unbroken">{row.id}</span>
                </a>
              </th>
              {columns.map((column) =>
                renderCell(column, { ...row, topic, paused: pauses.get(topic) }),
              )}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

interface Props {
  readonly topic: Pick<TopicBody, 'name' | 'paused'>;
  readonly state: string;
  readonly messages: readonly Listed[];
  readonly ids: readonly string[];
  readonly onChoose: (ids: readonly string[]) => void;
}

export function MessageTable({ topic, state, messages, ids, onChoose }: Props) {
  const rows = messages.map((each) => ({ ...each, topic: topic.name, paused: topic.paused }));
  const columns = filledColumns(BY_STATE[state] ?? ANY_STATE, rows);
  const isAll = ids.length === messages.length;
  const toggle = (id: string) =>
    onChoose(ids.includes(id) ? ids.filter((each) => each !== id) : [...ids, id]);
  return (
    <div class="scrolls" role="region" aria-label="Job table" tabIndex={0}>
      <table class="messages stacks">
        <thead>
          <tr>
            <td>
              <input
                type="checkbox"
                aria-label="Select all jobs on this page"
                checked={isAll}
                onChange={() => onChoose(isAll ? [] : messages.map(({ id }) => id))}
              />
            </td>
            <th>ID</th>
            {columns.map(renderHeader)}
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr key={row.id}>
              <td>
                <input
                  type="checkbox"
                  aria-label={`Select job ${row.id}`}
                  checked={ids.includes(row.id)}
                  onChange={() => toggle(row.id)}
                />
              </td>
              <th scope="row">
                <a href={messageHref(topic.name, row.id)}>{row.id}</a>
              </th>
              {columns.map((column) => renderCell(column, row))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}
