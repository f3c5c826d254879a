import type { MessageState } from '../../message-content.ts';
import { type Column, field, gridLines, numeric, sparkline } from '../../terminal/drawing.ts';
import { type Colors, truncate, onOneLine, widthOf } from '../../terminal/text.ts';
import { formatBytes, formatCount, formatMs, formatInteger } from '../../units.ts';
import { problemSummary } from '../monitor/problems.ts';
import {
  type History,
  type NodeSample,
  type Sample,
  type TopicSample,
  ratesOf,
} from './samples.ts';

/** Sort orders for topics. The `s` key cycles through them. */
export const topicOrders = ['busiest', 'backlog', 'name', 'oldest'] as const;

type TopicOrder = (typeof topicOrders)[number];

/** The terminal's size and colors, and the user's view settings. */
export interface Frame {
  readonly columns: number;
  /** Height of the terminal, or `undefined` for no limit. */
  readonly rows: number | undefined;
  readonly colors: Colors;
  readonly order: TopicOrder;
  /** Number of topics scrolled off the top. */
  readonly offset: number;
  /** Why the latest refresh failed. If set, the screen shows older data. */
  readonly error?: string | undefined;
  /** Footer that lists the keyboard shortcuts. */
  readonly keys?: string | undefined;
}

/** Renders the `rrmq top` screen as lines that fit the terminal. */
export function topScreen(history: History, frame: Frame): string[] {
  const { columns, rows, colors, error, keys } = frame;
  const { last } = history;
  const errors = error === undefined ? [] : [colors.red(truncate(onOneLine(error), columns))];
  const foot = keys === undefined ? [] : ['', colors.dim(truncate(keys, columns))];
  if (last === undefined) return [...errors, ...foot];
  const nodes = gridLines(last.nodes, nodeColumns, { colors, width: columns });
  const problems = problemSummary(last.problems, frame);
  const head = [summary(history, last, frame), ...errors, ...problems, '', ...nodes, ''];
  const space = rows === undefined ? undefined : Math.max(1, rows - head.length - foot.length);
  const lines = [...head, ...topicLines(history, last, { ...frame, rows: space }), ...foot];
  return rows === undefined ? lines : lines.slice(0, rows);
}

function summary(history: History, { nodes, topics }: Sample, { colors, columns }: Frame): string {
  const leader = nodes.find(({ role }) => role === 'leader');
  const sum = (count: (topic: TopicSample) => number): number =>
    topics.reduce((total, topic) => total + count(topic), 0);
  const now = (kind: 'published' | 'acked'): string =>
    `${formatCount(sum((topic) => rateOf(history, topic, kind)))}/s ${kind}`;
  const leaderText =
    leader === undefined ? 'no leader' : `leader: node ${leader.id} (term ${leader.term})`;
  const totals = `${formatInteger(sum(({ ready }) => ready))} ready, ${now('published')}, ${now('acked')}`;
  const text = truncate(`${leaderText}   ${totals}`, columns);
  return (leader === undefined ? colors.red : colors.green)(
    text.slice(0, leaderText.length),
  ).concat(text.slice(leaderText.length));
}

const rateOf = (history: History, topic: TopicSample, kind: 'published' | 'acked'): number =>
  ratesOf(history, topic)[kind].at(-1) ?? 0;

const nodeColumns: readonly Column<NodeSample>[] = [
  numeric('id', 'node'),
  { title: 'url', text: ({ url }) => onOneLine(url), keepIntact: true },
  { ...field('role'), color: ({ role }) => ROLE_COLORS[role] },
  numeric('term'),
  numeric('appliedIndex', 'applied'),
  { ...numeric('lagEntries', 'lag'), color: ({ lagEntries = 0 }) => lagEntries > 1000 && 'yellow' },
  {
    title: 'sync',
    text: ({ syncMs }) => (syncMs === undefined ? '-' : formatMs(syncMs)),
    align: 'right',
  },
  {
    title: 'disk free',
    text: ({ freeBytes, room }) => {
      if (room === false) return 'full';
      return typeof freeBytes === 'number' ? formatBytes(freeBytes) : '-';
    },
    align: 'right',
    color: ({ room }) => room === false && 'red',
  },
];

const ROLE_COLORS = {
  leader: 'green',
  candidate: 'yellow',
  unreachable: 'red',
  follower: false,
  learner: false,
} as const;

/** Minimum width of a sparkline. A narrower one would not show a trend. */
const SPARK_WIDTH_MIN = 11;
/** Maximum width of a sparkline, which shows two minutes of history at one sample per second. */
const SPARK_WIDTH_MAX = 120;
/** Combined width of the count and rate columns in the topic table. */
const COUNTS_WIDTH = 47;
const NAME_WIDTH_MAX = 32;

/** The states that get a column only while some topic has such messages. */
const JOB_STATES = ['retrying', 'waiting', 'completed'] as const;

function topicLines(history: History, last: Sample, frame: Frame): string[] {
  const { colors, columns, rows = Number.POSITIVE_INFINITY, offset } = frame;
  if (last.topics.length === 0)
    return [colors.dim('No topics yet. Create one with `rrmq topic create NAME`.')];
  const sorted = sortTopics(last.topics, history, frame.order);
  const from = sorted.slice(Math.min(offset, sorted.length - 1));
  // Reserve one line for the header and, if needed, one for the number of hidden topics.
  const fits = from.length + 1 <= rows && !last.isTruncated;
  const shownTopics = fits ? from : from.slice(0, Math.max(1, rows - 2));
  const names = shownTopics.map(({ name }) => Math.min(NAME_WIDTH_MAX, widthOf(onOneLine(name))));
  const jobStates = JOB_STATES.filter((state) => last.topics.some((topic) => topic[state] > 0));
  const jobsWidth = jobStates.reduce((sum, state) => sum + state.length + 2, 0);
  const space = columns - COUNTS_WIDTH - jobsWidth - Math.max(5, ...names);
  const width = Math.min(SPARK_WIDTH_MAX, Math.max(SPARK_WIDTH_MIN, space));
  const table = topicColumns(history, width, jobStates);
  // On a narrow screen, the job counts replace the trend, unless that column has to report a pause.
  const isPaused = shownTopics.some(hasPause);
  if (jobsWidth > 0 && space < SPARK_WIDTH_MIN && !isPaused) table.pop();
  const lines = gridLines(shownTopics, table, { colors, width: columns });
  if (fits) return lines;
  const left = formatInteger(from.length - shownTopics.length);
  return [...lines, colors.dim(`… ${last.isTruncated ? 'over ' : ''}${left} more`)];
}

function sortTopics(topics: readonly TopicSample[], history: History, order: TopicOrder) {
  const busy = (topic: TopicSample): number =>
    rateOf(history, topic, 'published') + rateOf(history, topic, 'acked');
  const orders: Record<TopicOrder, (a: TopicSample, b: TopicSample) => number> = {
    busiest: (a, b) => busy(b) - busy(a) || b.ready - a.ready || a.number - b.number,
    backlog: (a, b) => b.ready - a.ready || a.number - b.number,
    name: (a, b) => (a.name < b.name ? -1 : 1),
    oldest: (a, b) => a.number - b.number,
  };
  return topics.toSorted(orders[order]);
}

function topicColumns(
  history: History,
  sparkWidth: number,
  jobStates: readonly (typeof JOB_STATES)[number][],
): Column<TopicSample>[] {
  const rate = (topic: TopicSample, kind: 'published' | 'acked'): string =>
    formatCount(rateOf(history, topic, kind));
  const count = (title: MessageState | 'retrying'): Column<TopicSample> => ({
    title,
    text: (topic) => formatCount(topic[title]),
    align: 'right',
  });
  return [
    { title: 'topic', text: ({ name }) => truncate(onOneLine(name), NAME_WIDTH_MAX) },
    count('ready'),
    count('leased'),
    count('delayed'),
    ...jobStates.map((state) => ({ ...count(state), keepIntact: true as const })),
    { ...count('dead'), color: ({ dead }) => dead > 0 && 'red' },
    { title: 'in/s', text: (topic) => rate(topic, 'published'), align: 'right' },
    { title: 'out/s', text: (topic) => rate(topic, 'acked'), align: 'right' },
    {
      title: 'in/s trend',
      text: (topic) => pausedOr(topic, sparkline(ratesOf(history, topic).published, sparkWidth)),
      color: (topic) => (hasPause(topic) ? 'yellow' : 'cyan'),
    },
  ];
}

const hasPause = ({ paused }: TopicSample): boolean =>
  paused.publishing || paused.receiving || paused.keyCount !== undefined;

function pausedOr({ paused }: TopicSample, line: string): string {
  if (paused.publishing && paused.receiving) return 'paused';
  if (paused.publishing) return 'publishing paused';
  if (paused.receiving) return 'receiving paused';
  const { keyCount } = paused;
  return keyCount === undefined ? line : `${keyCount} key${keyCount === 1 ? '' : 's'} paused`;
}
