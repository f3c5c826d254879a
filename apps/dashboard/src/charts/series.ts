// Turns the history of the last hour into the data of each chart.
import type { HistoryBody, HistoryPoint } from '@rrmq/contract/internal';

export interface Series {
  readonly label: string;
  readonly color: 'blue' | 'teal' | 'amber' | 'red' | 'violet';
  /** One value per step, or `null` for a gap. */
  readonly values: readonly (number | null)[];
  /** The value that the legend shows while no step is selected. */
  readonly summary: number | null;
}

export interface ChartData {
  readonly title: string;
  readonly unit: 'messages' | 'rate' | 'events' | 'duration';
  /** The period that the summaries cover. */
  readonly period: string;
  readonly series: readonly Series[];
}

const MINUTE_MS = 60_000;

const sum = (values: readonly number[]): number => values.reduce((all, each) => all + each, 0);

/** Returns whether any message was published or settled, or a step failed, during the history. */
export const hasActivity = ({ points }: HistoryBody): boolean =>
  points.some(
    (each) =>
      each.published + each.acked + each.failed + each.deadLettered + (each.failedSteps ?? 0) > 0,
  );

export function chartsOf({ stepMs, points }: HistoryBody): ChartData[] {
  const level = (field: keyof Omit<HistoryPoint, 'at' | 'failedSteps'>) => {
    const values = points.map((point) => point[field]);
    return { values, summary: values.findLast((value) => value !== null) ?? null };
  };
  const total = (field: 'failed' | 'failedSteps' | 'deadLettered') => {
    const values = points.map((point) => point[field] ?? 0);
    return { values, summary: sum(values) };
  };
  // The last step is unfinished, so its rate would always look like a drop.
  const rate = (field: 'published' | 'acked') => {
    const rates = points.slice(0, -1).map((point) => (point[field] * 1000) / stepMs);
    const recent = rates.slice(-Math.ceil(MINUTE_MS / stepMs));
    const summary = recent.length === 0 ? null : sum(recent) / recent.length;
    return { values: [...rates, null], summary };
  };
  const steps: Series = { label: 'Failed steps', color: 'violet', ...total('failedSteps') };
  const minutes = Math.ceil((points.length * stepMs) / MINUTE_MS);
  return [
    {
      title: 'Backlog',
      unit: 'messages',
      period: 'now',
      series: [
        { label: 'Ready', color: 'teal', ...level('ready') },
        { label: 'Leased', color: 'blue', ...level('leased') },
        { label: 'Delayed', color: 'amber', ...level('delayed') },
      ],
    },
    {
      title: 'Throughput',
      unit: 'rate',
      period: 'last minute',
      series: [
        { label: 'Published', color: 'blue', ...rate('published') },
        { label: 'Acked', color: 'teal', ...rate('acked') },
      ],
    },
    {
      title: 'Failures',
      unit: 'events',
      period: minutes >= 60 ? 'last hour' : `last ${minutes} min`,
      series: [
        // The first series is drawn behind the others.
        ...(steps.summary === 0 ? [] : [steps]),
        { label: 'Failed', color: 'amber', ...total('failed') },
        { label: 'Dead-lettered', color: 'red', ...total('deadLettered') },
      ],
    },
    {
      title: 'Latency',
      unit: 'duration',
      period: 'latest mean',
      series: [
        { label: 'Wait time', color: 'violet', ...level('waitMs') },
        { label: 'Run time', color: 'teal', ...level('runMs') },
      ],
    },
  ];
}
