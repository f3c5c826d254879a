import { useState } from 'preact/hooks';
import { curlLine } from '../api.ts';
import { Charts } from '../charts/charts.tsx';
import { HealthLink, selectClusterProblems } from '../cluster/health.tsx';
import { CommandLine, Empty, Problem, Stale, messageOf } from '../components/notices.tsx';
import { plural } from '../format.ts';
import { usePoll } from '../polling.ts';
import { EndedProblems } from '../problems/ended-problems.tsx';
import { ProblemList } from '../problems/problem-list.tsx';
import { isAboutSteps } from '../problems/step-jobs.ts';
import { topicsHref } from '../route.ts';
import { type FilterChange, FilterDialog } from '../search/filter-dialog.tsx';
import { may } from '../session.ts';
import { CreateTopic } from '../topics/topic-actions.tsx';
import { TopicTable } from '../topics/topic-table.tsx';
import { workLine } from '../workers/workers-page.tsx';
import { type CauseCache, type Overview, fetchOverview } from './overview.ts';
import { RootCauses, WaitingDeadLetters } from './panels.tsx';

export function OverviewPage() {
  const [cache] = useState<CauseCache>({});
  const { value: overview, error } = usePoll((signal) => fetchOverview(cache, signal), []);
  // The dialog lives here, so that a failed poll cannot close it and stop its change.
  const [change, setChange] = useState<FilterChange | undefined>(undefined);
  // A node or a schedule can have a problem even if there is no topic.
  const isUnused = overview?.busiest.total === 0 && overview.problems.value?.total === 0;
  return (
    <>
      <div class="heading">
        <h1>Overview</h1>
        <HealthLink problems={selectClusterProblems(overview?.problems).value?.problems} />
      </div>
      {(overview === undefined || isUnused) && <Problem error={error} />}
      {overview?.busiest.isStale && <Stale />}
      {overview && !isUnused && (
        <ProblemList
          list={error === undefined ? overview.problems : { error }}
          remark={overview.causes && <WaitingDeadLetters {...overview.causes} />}
        />
      )}
      <EndedProblems list={overview?.problems.value} />
      {overview &&
        (overview.busiest.total === 0 ? (
          <FirstSteps />
        ) : (
          <Work {...overview} onChange={setChange} />
        ))}
      {change && <FilterDialog {...change} onClose={() => setChange(undefined)} />}
    </>
  );
}

function Work({
  busiest,
  history,
  problems,
  causes,
  error,
  onChange,
}: Overview & { readonly onChange: (change: FilterChange) => void }) {
  return (
    <>
      {error !== undefined && !busiest.isStale && (
        <p class="banner warn">Part of this page is unavailable. {messageOf(error)}</p>
      )}
      {history && <Charts history={history} />}
      {causes && (
        <RootCauses
          {...causes}
          deadTotal={history?.points.at(-1)?.dead}
          hasStepProblem={problems.value?.problems.some(isAboutSteps) === true}
          onChange={onChange}
        />
      )}
      <section class="card flush panel" aria-labelledby="busiest">
        <header>
          <h2 id="busiest">Busiest topics</h2>
          <a href={topicsHref()}>{plural(busiest.total ?? 0, 'topic')}</a>
        </header>
        <TopicTable topics={busiest.topics} problems={problems.value?.problems} />
      </section>
    </>
  );
}

function FirstSteps() {
  if (!may('manage', 'orders')) {
    return (
      <Empty title="Your token has access to no topics yet.">
        <p>A topic appears here once it exists and matches one of the token's scopes.</p>
        <CreateTopic />
      </Empty>
    );
  }
  const steps = {
    'Create a topic': curlLine('PUT', 'topics/orders'),
    'Publish a job': curlLine('POST', 'topics/orders/messages', '{"body":{"order":1}}'),
    'Start a worker, with your handler in place of <program>': workLine('orders'),
  };
  return (
    <section class="card first-steps" aria-labelledby="first-steps">
      <h2 id="first-steps">Run your first job</h2>
      <p class="muted">
        This cluster has no topics yet. After these steps, this page shows your backlog, throughput
        and failures.
      </p>
      <ol>
        {Object.entries(steps).map(([title, line]) => (
          <li key={title}>
            <b>{title}</b>
            <CommandLine line={line} />
          </li>
        ))}
      </ol>
      <div class="actions">
        <CreateTopic />
      </div>
    </section>
  );
}
