import type { HistoryBody } from '@rrmq/contract/internal';
import { useState } from 'preact/hooks';
import { Name } from '../components/name.tsx';
import { formatCount, formatDuration } from '../format.ts';
import { topicHref } from '../route.ts';

type Counts = NonNullable<HistoryBody['names']>[number];

/** Longer tables are cut, so that they do not push the jobs off the screen. */
const SHOWN_MAX = 6;

const countFailures = ({ failed, failedSteps }: Counts): number => failed + failedSteps;

/** Puts the names with the most failures first, and then those that kept the workers busiest. */
const byImportance = (a: Counts, b: Counts): number =>
  countFailures(b) - countFailures(a) || b.totalRunMs - a.totalRunMs || b.completed - a.completed;

/** Shows the last hour of a topic by job name, unless none of its jobs has a name. */
export function JobNames({ topic, names }: { topic: string; names: readonly Counts[] }) {
  const [isExpanded, expand] = useState(false);
  if (names.every(({ name }) => name === '')) return null;
  const sorted = names.toSorted(byImportance);
  const hasSteps = names.some(({ failedSteps }) => failedSteps > 0);
  return (
    <section class="card flush panel" aria-labelledby="job-names">
      <header>
        <h2 id="job-names">Last hour by job name</h2>
        {names.length > SHOWN_MAX && (
          <button aria-expanded={isExpanded} onClick={() => expand(!isExpanded)}>
            {isExpanded ? 'Show fewer' : `Show all ${formatCount(names.length)}`}
          </button>
        )}
      </header>
      <div class="scrolls" role="group" aria-label="Job name table" tabIndex={0}>
        <table class="stacks">
          <thead>
            <tr>
              <th>Name</th>
              <th class="number">Completed</th>
              <th class="number">Failures</th>
              {hasSteps && <th class="number">Failed steps</th>}
              <th class="number">Mean run time</th>
              <th class="number">Total run time</th>
            </tr>
          </thead>
          <tbody>
            {(isExpanded ? sorted : sorted.slice(0, SHOWN_MAX)).map((counts) => (
              <Row key={JSON.stringify(counts.name)} topic={topic} {...{ counts, hasSteps }} />
            ))}
          </tbody>
        </table>
      </div>
    </section>
  );
}

function Row({ topic, counts, hasSteps }: { topic: string; counts: Counts; hasSteps: boolean }) {
  const { name, completed, failed, failedSteps, runMs, totalRunMs } = counts;
  const cells = {
    Completed: formatCount(completed),
    Failures: formatCount(failed),
    ...(hasSteps && { 'Failed steps': formatCount(failedSteps) }),
    'Mean run time': runMs === null ? '–' : formatDuration(runMs < 10 ? runMs : Math.round(runMs)),
    'Total run time': runMs === null ? '–' : formatDuration(totalRunMs),
  };
  return (
    <tr>
      <td class="wraps wide">
        {name ? (
          <a href={topicHref(topic, { search: `name=${name}`, in: 'attribute' })}>
            <Name text={name} />
          </a>
        ) : (
          <span class="muted">{name === null ? 'Other names' : 'No name'}</span>
        )}
      </td>
      {Object.entries(cells).map(([label, text]) => (
        <td key={label} class="number" data-label={label}>
          {text}
        </td>
      ))}
    </tr>
  );
}
