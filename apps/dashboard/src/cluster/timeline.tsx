import type { ClusterSample } from '@rrmq/contract/internal';
import { useMemo, useState } from 'preact/hooks';
import { Time } from '../components/time.tsx';
import { formatClock, formatDuration } from '../format.ts';
import {
  type RaftEvent,
  type Span,
  type Term,
  describe,
  spansOf,
  termsOf,
  timeOf,
  withoutRepeats,
} from './raft-history.ts';

const RANGES = { '1 min': 60_000, '10 min': 600_000, '1 h': 3_600_000, All: Infinity };

const MARKS = {
  loss: ['✕', 'connection or node problem'],
  election: ['▲', 'election'],
  vote: ['●', 'vote'],
  snapshot: ['◆', 'snapshot'],
  members: ['■', 'membership change'],
} as const;

const stateLabel = (state: string): string => (state === 'gone' ? 'down' : state);

const TERMS_LISTED = 4;
const EVENTS_LISTED = 100;

interface Period {
  readonly fromMs: number;
  readonly toMs: number;
}

export function Timeline({
  sample,
  events,
}: {
  sample: ClusterSample;
  events: readonly RaftEvent[];
}) {
  const [rangeMs, setRangeMs] = useState(RANGES['10 min']);
  const [zoomed, setZoomed] = useState<Term | undefined>(undefined);
  const terms = useMemo(() => termsOf(events), [events]);
  const nowMs = Date.parse(sample.at);
  const firstMs = events[0] === undefined ? nowMs : timeOf(events[0]);
  // If the history is shorter than the selected time range, stretch the history to fill the width of the timeline.
  const fromMs = Math.max(nowMs - rangeMs, Math.min(firstMs, nowMs - 20_000));
  const period = zoomed === undefined ? { fromMs, toMs: nowMs } : around(zoomed);
  const show = (ms: number) => () => {
    setRangeMs(ms);
    setZoomed(undefined);
  };
  return (
    <section class="card" aria-labelledby="raft">
      <div class="heading">
        <h2 id="raft">Raft timeline</h2>
        <div class="actions segments" role="group" aria-label="Time range">
          {Object.entries(RANGES).map(([name, ms]) => (
            <button
              key={name}
              aria-pressed={zoomed === undefined && ms === rangeMs}
              onClick={show(ms)}
            >
              {name}
            </button>
          ))}
        </div>
      </div>
      <Lanes
        nodes={sample.members.map(({ id }) => id)}
        events={events}
        terms={terms}
        period={period}
      />
      <Legend />
      <ol class="terms" aria-label="Recent leaders">
        {terms
          .slice(-TERMS_LISTED)
          .toReversed()
          .map((term) => (
            <li key={term.term}>
              <Time at={new Date(term.electedMs).toISOString()} />
              <TermSummary {...term} />
              <button
                class="quiet"
                aria-pressed={zoomed?.term === term.term}
                onClick={() => setZoomed(zoomed?.term === term.term ? undefined : term)}
              >
                Zoom in<span class="unseen"> on term {term.term}</span>
              </button>
            </li>
          ))}
      </ol>
      <EventList events={events} period={period} />
    </section>
  );
}

function around({ electedMs, failover }: Term): Period {
  const tookMs = Math.max(failover?.tookMs ?? 200, 20);
  return { fromMs: electedMs - tookMs * 1.4, toMs: electedMs + tookMs * 0.6 };
}

function TermSummary({ term, leader, failover }: Term) {
  if (failover === undefined)
    return (
      <span>
        Term {term}: node {leader} was elected leader.
      </span>
    );
  const { from, cause, tookMs } = failover;
  const why = {
    gone: 'went down',
    silent: 'stopped responding',
    'handed-over': 'transferred leadership',
  }[cause];
  return (
    <span>
      Term {term}: node {from} {why}, and node {leader} took over in{' '}
      <b>{tookMs.toLocaleString('en')} ms</b>
      {cause === 'silent' && ' after the election timeout'}.
    </span>
  );
}

interface LanesProps {
  readonly nodes: readonly number[];
  readonly events: readonly RaftEvent[];
  readonly terms: readonly Term[];
  readonly period: Period;
}

function Lanes({ nodes, events, terms, period }: LanesProps) {
  const lengthMs = period.toMs - period.fromMs;
  const percentOf = (ms: number) =>
    Math.min(100, Math.max(0, ((ms - period.fromMs) / lengthMs) * 100));
  const boxOf = ({ fromMs, toMs }: Period) => ({
    left: `${percentOf(fromMs)}%`,
    right: `${100 - percentOf(toMs)}%`,
  });
  const isShown = ({ fromMs, toMs }: Period) => toMs >= period.fromMs && fromMs <= period.toMs;
  const bands = terms.map((term, index) => {
    const next = terms[index + 1];
    return {
      ...term,
      fromMs: term.electedMs,
      toMs: next ? next.electedMs - (next.failover?.tookMs ?? 0) : Infinity,
    };
  });
  const spanElement = (span: Span) => (
    <div class={`span ${span.state}`} style={boxOf(span)} title={stateLabel(span.state)} />
  );
  const marks = eventsIn(events, period);
  return (
    <div
      class="lanes"
      role="img"
      aria-label="Timeline of terms and node roles. The lists below contain the same information."
    >
      <span>Term</span>
      <div class="lane">
        {bands.filter(isShown).map((band) => (
          <div
            key={band.term}
            class={`band tone-${band.leader % 4}`}
            style={boxOf(band)}
            title={`Term ${band.term}, led by node ${band.leader}`}
          >
            <span>
              {band.term} · node {band.leader}
            </span>
          </div>
        ))}
      </div>
      {nodes.map((id) => (
        <>
          <span>Node {id}</span>
          <div class="lane">
            {spansOf(id, events).filter(isShown).map(spanElement)}
            {marks.map(
              ({ event, mark, text }) =>
                event.node === id &&
                mark !== 'none' && (
                  <i
                    class={`mark ${mark}`}
                    data-sign={MARKS[mark][0]}
                    style={{ left: `${percentOf(timeOf(event))}%` }}
                    title={`${formatClock(timeOf(event), true)} Node ${id} ${text}`}
                  />
                ),
            )}
          </div>
        </>
      ))}
      <span />
      <Axis {...period} />
    </div>
  );
}

function Axis(period: Period) {
  const lengthMs = period.toMs - period.fromMs;
  return (
    <div class="axis muted">
      <span>{formatClock(period.fromMs, lengthMs < 10_000)}</span>
      <span>← {formatDuration(lengthMs)} →</span>
      <span>{formatClock(period.toMs, lengthMs < 10_000)}</span>
    </div>
  );
}

function eventsIn(events: readonly RaftEvent[], { fromMs, toMs }: Period) {
  return withoutRepeats(events).flatMap((event) => {
    const description =
      timeOf(event) >= fromMs && timeOf(event) <= toMs ? describe(event) : undefined;
    return description === undefined ? [] : [{ event, ...description }];
  });
}

function Legend() {
  return (
    <p class="legend muted" aria-hidden="true">
      {['leader', 'follower', 'candidate', 'gone'].map((state) => (
        <span key={state}>
          <i class={`span ${state}`} /> {stateLabel(state)}
        </span>
      ))}
      {Object.entries(MARKS).map(([mark, [sign, label]]) => (
        <span key={mark}>
          <i class={`mark ${mark}`} data-sign={sign} /> {label}
        </span>
      ))}
    </p>
  );
}

function EventList({ events, period }: { events: readonly RaftEvent[]; period: Period }) {
  const [isOpen, setOpen] = useState(false);
  const listed = isOpen ? eventsIn(events, period).slice(-EVENTS_LISTED).toReversed() : [];
  return (
    <details onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>Events in this time range</summary>
      {listed.length === 0 && <p class="muted">No events.</p>}
      <ol class="terms">
        {listed.map(({ event, text }) => (
          <li key={`${event.node} ${event.number}`}>
            <Time at={event.at} withMs />
            <span>
              Node {event.node} {text}.
            </span>
          </li>
        ))}
      </ol>
    </details>
  );
}
