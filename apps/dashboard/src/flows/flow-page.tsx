import type { FlowBody } from '@rrmq/contract/internal';
import { useEffect, useRef, useState } from 'preact/hooks';
import { flowPath, hasCode, read } from '../api.ts';
import { Name } from '../components/name.tsx';
import { Empty, Problem, Stale } from '../components/notices.tsx';
import { Pairs } from '../components/pairs.tsx';
import { formatCount, plural } from '../format.ts';
import { EndedJob } from '../messages/ending.tsx';
import { Moment } from '../messages/moment.tsx';
import { firstLineOf } from '../messages/reason.tsx';
import { attempt } from '../observations.ts';
import { usePoll } from '../polling.ts';
import { type Query, flowHref, flowsHref, messageHref, searchHref } from '../route.ts';
import { type StepCache, fetchSteps } from '../steps/job-steps.ts';
import { StepTimeline } from '../steps/step-timeline.tsx';
import { FlowActions } from './flow-actions.tsx';
import { FlowBar, formatRunTime } from './flow-bar.tsx';
import { FlowGraph } from './flow-graph.tsx';
import { causesIn, groupBy, isBlocked } from './flow.ts';
import { StepPanel } from './step-panel.tsx';
import { StepTable } from './step-table.tsx';

/** Browsers limit how often a page may change its URL, and a held arrow key would exceed that limit. */
const URL_DELAY_MS = 300;

/** Holds the name of the selected step, and copies it into the URL without adding to the browser's history. */
function useSelection(id: string, query: Query) {
  const [name, select] = useState(query.step);
  useEffect(() => select(query.step), [query]);
  useEffect(() => {
    const timer = setTimeout(() => {
      if (location.hash.split('?')[0] === flowHref(id))
        history.replaceState(null, '', flowHref(id, name));
    }, URL_DELAY_MS);
    return () => clearTimeout(timer);
  }, [name]);
  return [name, select] as const;
}

/** Loads a flow. The flow of a durable job also has a timeline, for as long as the job exists. */
async function fetchFlow(id: string, cache: StepCache, signal: AbortSignal) {
  const flow = await read<'getFlow'>(flowPath(id), { signal });
  const job = flow.durable && flow.steps[0];
  const list = job && (await attempt(fetchSteps(job, cache, flow.isStale, signal))).value;
  // A flow does not say which topic moved its job to a dead-letter topic, but the steps do.
  const foreign = list?.steps.findLast(({ recordedIn = job?.topic }) => recordedIn !== job?.topic);
  const failedIn = flow.state === 'failed' ? foreign?.recordedIn : undefined;
  return { ...flow, timeline: job && list && { job: { ...job, failedIn }, ...list } };
}

export function FlowPage({ id, query }: { id: string; query: Query }) {
  const [cache] = useState<StepCache>({});
  const { value, error } = usePoll(
    (signal) => fetchFlow(id, cache, signal),
    [],
    ({ steps }) => steps.some(({ state }) => state === 'leased' || state === 'ready'),
  );
  const isGone = hasCode(error, 'unknown-flow');
  const flow = isGone ? undefined : value;
  const [isCancelled, setCancelled] = useState(false);
  const [selectedName, select] = useSelection(id, query);
  const selected = flow?.steps.find(({ name }) => name === selectedName);
  const graph = useRef<HTMLElement>(null);
  const selectFromPanel = (step: string | undefined): void => {
    // The pressed button is about to disappear, so hand the focus to the graph.
    const index = flow?.steps.findIndex(({ name }) => name === (step ?? selectedName));
    graph.current
      ?.querySelector<HTMLElement>(`[data-step="${index}"]`)
      ?.focus({ preventScroll: true });
    select(step);
  };
  return (
    <>
      <div class="heading">
        <h1>
          <a href={flowsHref()}>Flows</a> <span class="muted">/</span>{' '}
          {flow && <Name text={flow.name} />}{' '}
          <small class="muted unbroken">{flow?.durable ? `job ${flow.steps[0]?.id}` : id}</small>
        </h1>
        {flow && (
          <span class={`pill ${flow.state}`} role="status">
            {flow.state}
          </span>
        )}
        {flow && <FlowActions flow={flow} onCancelled={() => setCancelled(true)} />}
      </div>
      {isGone ? <Gone last={value} isCancelled={isCancelled} /> : <Problem error={error} />}
      {flow?.isStale && <Stale />}
      {flow && <Causes flow={flow} onSelect={select} />}
      {flow && <Identity flow={flow} />}
      {flow?.timeline && <StepTimeline {...flow.timeline} endedAt={flow.finishedAt} />}
      {flow && !flow.timeline && (
        <div class="flow-columns">
          <div>
            <section ref={graph} class="card flush" aria-label="Graph">
              <Summary {...flow} />
              <div class="flow-canvas">
                <FlowGraph steps={flow.steps} selected={selected} onSelect={select} />
              </div>
            </section>
            <StepTable steps={flow.steps} onSelect={select} />
          </div>
          {selected ? (
            <StepPanel flow={flow} step={selected} onSelect={selectFromPanel} />
          ) : (
            <p class="card step-hint muted">
              Select a step to see its result, progress or failure. In the graph, the arrow keys
              move between steps.
            </p>
          )}
        </div>
      )}
    </>
  );
}

/** Explains a missing flow. `last` is its last known state, if this page has seen it. */
function Gone({ last, isCancelled }: { last: FlowBody | undefined; isCancelled: boolean }) {
  const ending = isCancelled ? 'was cancelled' : 'has ended';
  const title = last ? `This ${last.durable ? 'job' : 'flow'} ${ending}.` : 'Flow not found.';
  const job = last?.durable && !isCancelled ? last.steps[0] : undefined;
  if (job !== undefined)
    return (
      <EndedJob topic={job.topic} id={job.id} title={title}>
        <p>The steps of a durable job are deleted when the job leaves its topic.</p>
      </EndedJob>
    );
  return (
    <Empty title={title}>
      {last?.durable !== true && (
        <p>A finished flow is removed after its retention period, which is 24 hours by default.</p>
      )}
      {(last === undefined || last.durable) && (
        <p>The steps of a durable job are deleted when the job leaves its topic.</p>
      )}
    </Empty>
  );
}

function Identity({
  flow: {
    durable,
    steps: [job],
    key,
    dedupId,
    attributes = {},
  },
}: {
  flow: FlowBody;
}) {
  const link = (text: string, query: Query) => (
    <a href={searchHref(query)}>
      <bdi>{text}</bdi>
    </a>
  );
  const pairs = Object.entries(attributes).map((pair) => pair.join('='));
  const fields = {
    'Durable job': durable && job && (
      <a href={messageHref(job.topic, job.id)}>
        <Name text={job.topic} /> / {job.id}
      </a>
    ),
    Key: key && link(key, { key }),
    'Deduplication ID': dedupId,
    Attributes:
      pairs.length === 0 ? undefined : (
        <div class="actions">{pairs.map((attribute) => link(attribute, { attribute }))}</div>
      ),
  };
  if (Object.values(fields).every((value) => value === undefined)) return null;
  return (
    <section class="card" aria-label="Details">
      <dl class="pairs">
        <Pairs fields={fields} />
      </dl>
    </section>
  );
}

function Summary(flow: FlowBody) {
  return (
    <div class="toolbar flow-summary">
      <FlowBar {...flow} />
      <span>
        <span class="muted">Published</span> <Moment at={flow.createdAt} />
      </span>
      <span>
        <span class="muted">Duration</span> {formatRunTime(flow)}
      </span>
    </div>
  );
}

const CAUSES_MAX = 3;

/** Names the steps that failed on their own, grouped by reason. */
function Causes({ flow, onSelect }: { flow: FlowBody; onSelect: (name: string) => void }) {
  const { steps, state, durable, cancelled = 0 } = flow;
  if (state === 'cancelled')
    return <p class="banner">This {durable ? 'job' : 'flow'} was cancelled.</p>;
  if (durable) {
    return state === 'failed' ? (
      <p class="banner bad">
        The job failed: <bdi class="quoted">{firstLineOf(steps[0]?.reason ?? '')}</bdi>
      </p>
    ) : null;
  }
  const groups = [...groupBy(causesIn(flow), ({ reason = '' }) => firstLineOf(reason))];
  const blocked = steps.filter(isBlocked).length;
  const omitted = groups.slice(CAUSES_MAX).flatMap(([, own]) => own).length;
  if (groups.length === 0) {
    return blocked === 0 ? null : (
      <p class="banner">
        {cancelled > 0
          ? `${plural(blocked, 'step')} cannot run because a dependency was cancelled or has not completed.`
          : `${plural(blocked, 'failed step')} will resume once the redriven steps complete.`}
      </p>
    );
  }
  return (
    <div class="banner bad causes">
      {groups.slice(0, CAUSES_MAX).map(
        ([reason, [first, ...rest]]) =>
          first && (
            <p key={reason}>
              <button onClick={() => onSelect(first.name)}>
                <Name text={first.name} />
              </button>
              {rest.length > 0 && ` and ${formatCount(rest.length)} more`}{' '}
              {first.state === 'dead' ? 'failed' : 'did not complete'}
              {reason === '' ? '.' : ': '}
              <bdi class="quoted">{reason}</bdi>
            </p>
          ),
      )}
      {omitted > 0 && <p>{plural(omitted, 'more step')} did not complete for other reasons.</p>}
      {blocked > 0 && <p>As a result, {plural(blocked, 'dependent step')} cannot run.</p>}
    </div>
  );
}
