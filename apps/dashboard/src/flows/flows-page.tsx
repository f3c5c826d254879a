import type { FlowSummary } from '@rrmq/contract';
import type { FlowPage } from '@rrmq/contract/internal';
import { curlLine, read } from '../api.ts';
import { onSubmit, textOf } from '../components/forms.tsx';
import { Name } from '../components/name.tsx';
import { CommandLine, Empty, Problem, Stale } from '../components/notices.tsx';
import { PageLink } from '../components/page-link.tsx';
import { plural } from '../format.ts';
import { Moment } from '../messages/moment.tsx';
import { usePoll } from '../polling.ts';
import { type Query, flowHref, flowsHref, go } from '../route.ts';
import { ChildBar, FlowBar, formatRunTime } from './flow-bar.tsx';

const PAGE_FLOWS = 25;
/** Limits the cost of one poll if few flows match. The user can continue with the Next link. */
const REQUESTS_MAX = 10;
const STATES = ['running', 'failed', 'completed', 'cancelled'] as const;

/** Children stay hidden, because one job can have thousands, and its page links to them. */
const TOP_LEVEL_JOBS = { includeJobs: 'true', topLevel: 'true' } as const;

const EXAMPLE = JSON.stringify({
  messages: [
    { name: 'charge', topic: 'orders', body: 1 },
    { name: 'ship', topic: 'orders', body: 2, after: ['charge'] },
  ],
});

/** Loads one page of flows. A response can be short or empty although more flows match, so this follows the cursor. */
async function fetchFlows(view: Query, signal: AbortSignal) {
  const { state, search, jobs, after } = view;
  const filter = { state, name: search, ...(jobs !== undefined && TOP_LEVEL_JOBS) };
  const flows: FlowPage['flows'] = [];
  for (let cursor = after, requests = 1; ; requests++) {
    const page = await read<'listFlows'>('flows', {
      query: { ...filter, cursor, limit: PAGE_FLOWS - flows.length },
      signal,
    });
    flows.push(...page.flows);
    if (page.nextCursor === null || flows.length >= PAGE_FLOWS || requests === REQUESTS_MAX)
      return { ...page, flows, view };
    cursor = page.nextCursor;
  }
}

export function FlowsPage({ query }: { query: Query }) {
  const { after, ...filter } = query;
  const { state, search, jobs } = filter;
  const { value, error } = usePoll((signal) => fetchFlows(query, signal), [query]);
  const page = value?.view === query ? value : undefined;
  const submit = (form: FormData) =>
    go(flowsHref({ ...filter, search: textOf(form, 'search').trim() }));
  return (
    <>
      <div class="heading">
        <h1>Flows</h1>
      </div>
      <Problem error={error} />
      {page?.isStale && <Stale />}
      <div class="card flush">
        <div class="toolbar">
          <nav class="segments" aria-label="Filter by state">
            {[undefined, ...STATES].map((each) => (
              <a
                key={each}
                href={flowsHref({ ...filter, state: each })}
                aria-current={each === state}
              >
                {each ?? 'All'}
              </a>
            ))}
          </nav>
          <a href={flowsHref({ ...filter, jobs: jobs === undefined ? 'shown' : undefined })}>
            {jobs === undefined ? 'Show' : 'Hide'} durable jobs
          </a>
          <form
            key={search}
            class="actions"
            role="search"
            aria-label="Flows"
            onSubmit={onSubmit(submit)}
          >
            <input
              name="search"
              type="search"
              aria-label="Filter by name"
              placeholder="Name"
              defaultValue={search ?? ''}
            />
            <button>Filter</button>
          </form>
        </div>
        {page &&
          (page.flows.length > 0 ? <FlowTable {...page} /> : <NoFlows {...page} {...query} />)}
        {page && (page.flows.length > 0 || after !== undefined || page.nextCursor !== null) && (
          <nav class="pager" aria-label="Flow pagination">
            <span class="muted">Showing {plural(page.flows.length, 'flow')}, newest first.</span>
            {after !== undefined && <PageLink href={flowsHref(filter)}>First page</PageLink>}
            {page.nextCursor !== null && (
              <PageLink href={flowsHref({ ...filter, after: page.nextCursor })}>Next</PageLink>
            )}
          </nav>
        )}
      </div>
    </>
  );
}

function Identity({ flow: { durable, key, dedupId } }: { flow: FlowSummary }) {
  const parts = [durable && 'durable job', key, dedupId].filter(Boolean);
  return parts.length === 0 ? null : (
    <p class="muted">
      <bdi>{parts.join(' · ')}</bdi>
    </p>
  );
}

function NoFlows({ state, search, after, nextCursor }: Query & FlowPage) {
  if (nextCursor !== null) return <Empty title="No matching flows on this page." />;
  if (after !== undefined) return <Empty title="No more flows." />;
  if (search !== undefined) return <Empty title="No flows match this name." />;
  if (state !== undefined) return <Empty title={`No ${state} flows.`} />;
  return (
    <Empty title="No flows.">
      <p>
        A flow is a set of jobs in which each step waits for the steps that it depends on. Publish
        one from a terminal:
      </p>
      <CommandLine line={curlLine('POST', 'flows', EXAMPLE)} />
    </Empty>
  );
}

export function FlowTable({ flows }: Pick<FlowPage, 'flows'>) {
  return (
    <div class="scrolls" role="region" aria-label="Flow table" tabIndex={0}>
      <table class="stacks flows">
        <thead>
          <tr>
            {['Flow', 'State', 'Steps'].map((title) => (
              <th key={title}>{title}</th>
            ))}
            <th class="number">Duration</th>
            <th>Published</th>
          </tr>
        </thead>
        <tbody>
          {flows.map((flow) => (
            <tr key={flow.id}>
              <th scope="row" class="name">
                <a href={flowHref(flow.id)}>
                  <Name text={flow.job?.topic ?? flow.name} />{' '}
                  <small class="muted unbroken">{flow.job ? `job ${flow.job.id}` : flow.id}</small>
                </a>
                <Identity flow={flow} />
              </th>
              <td>
                <span class={`pill ${flow.state}`}>{flow.state}</span>
              </td>
              <td class="wide">
                <FlowBar {...flow} />
                {flow.job?.children && <ChildBar {...flow.job.children} />}
              </td>
              <td class="number" data-label="Duration">
                {formatRunTime(flow)}
              </td>
              <td data-label="Published">
                <Moment at={flow.createdAt} />
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}
