import type { HistoryBody } from '@rrmq/contract/internal';
import { useMemo, useState } from 'preact/hooks';
import { formatClock, formatCount, formatDuration, formatRate } from '../format.ts';
import { COLORS, COMPACT, Plot } from './plot.tsx';
import { type ChartData, chartsOf } from './series.ts';

/** Shortens large counts, because three of them must fit on one line. */
const shortCount = (count: number): string =>
  count < 10_000 ? formatCount(count) : COMPACT.format(count);

const FORMATS: Readonly<Record<ChartData['unit'], (value: number) => string>> = {
  messages: shortCount,
  events: shortCount,
  rate: (rate) => `${formatRate(Math.round(rate * 100) / 100)}/s`,
  duration: (ms) => formatDuration(ms < 10 ? ms : Math.round(ms)),
};

/** Shows the last hour. On a phone, a compact set shows one chart at a time. */
export function Charts({ history, isCompact }: { history: HistoryBody; isCompact?: boolean }) {
  const charts = useMemo(() => chartsOf(history), [history]);
  const times = history.points.map(({ at }) => Date.parse(at) / 1000);
  const [chosen, choose] = useState('Throughput');
  return (
    <section class={isCompact ? 'charts compact' : 'charts'} aria-label="Last hour">
      {isCompact && (
        <div class="segments" role="group" aria-label="Chart">
          {charts.map(({ title }) => (
            <button key={title} aria-pressed={title === chosen} onClick={() => choose(title)}>
              {title}
            </button>
          ))}
        </div>
      )}
      {charts.map((chart) => (
        <Chart key={chart.title} chart={chart} times={times} isChosen={chart.title === chosen} />
      ))}
    </section>
  );
}

function Chart(props: { chart: ChartData; times: readonly number[]; isChosen: boolean }) {
  const { chart, times } = props;
  const [index, select] = useState<number | undefined>(undefined);
  const time = index === undefined ? undefined : times[index];
  return (
    <figure class={props.isChosen ? 'card chart chosen' : 'card chart'} aria-label={chart.title}>
      <figcaption>
        <h2>{chart.title}</h2>
        <span class="muted">{time === undefined ? chart.period : formatClock(time * 1000)}</span>
      </figcaption>
      <dl>
        {chart.series.map(({ label, color, values, summary }) => {
          const value = index === undefined ? summary : (values[index] ?? null);
          return (
            <div key={label}>
              <dt>
                <i class="swatch" style={{ background: COLORS[color] }} />
                {label}
              </dt>
              <dd>{value === null ? '–' : FORMATS[chart.unit](value)}</dd>
            </div>
          );
        })}
      </dl>
      <Plot key={chart.series.length} chart={chart} times={times} onSelect={select} />
    </figure>
  );
}
