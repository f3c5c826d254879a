import { useState } from 'preact/hooks';
import { Empty } from '../components/notices.tsx';
import { formatCount, plural } from '../format.ts';
import { InlineProgress } from '../messages/progress.tsx';
import { firstLineOf } from '../messages/reason.tsx';
import { STEP_STATES, type Step, countsOf, unfinishedDependencies } from './flow.ts';

const PAGE_STEPS = 20;

interface Props {
  readonly steps: readonly Step[];
  readonly onSelect: (name: string) => void;
}

/** Lists the steps, because the cells of a large fan-out are too small to show names. */
export function StepTable({ steps, onSelect }: Props) {
  const [{ state, search, start }, setView] = useState({ state: 'all', search: '', start: 0 });
  const needle = search.trim().toLowerCase();
  const matching = steps.filter(
    (step) =>
      (state === 'all' || step.state === state) &&
      [step.name, step.topic, step.reason].some((text) => text?.toLowerCase().includes(needle)),
  );
  // Steps leave a state while the user watches, so the chosen page may be past the end.
  const first = start < matching.length ? start : 0;
  const shown = matching.slice(first, first + PAGE_STEPS);
  const counts = new Map<string, number>([['all', steps.length], ...countsOf(steps)]);
  const turn = (pages: number) => setView({ state, search, start: first + pages * PAGE_STEPS });
  return (
    <section class="card flush step-table" aria-label="Steps">
      <div class="toolbar">
        <div class="segments" role="group" aria-label="Filter by state">
          {['all', ...STEP_STATES]
            .filter((each) => counts.has(each) || each === state)
            .map((each) => (
              <button
                key={each}
                aria-pressed={each === state}
                onClick={() => setView({ state: each, search, start: 0 })}
              >
                {each} <span class="muted">{formatCount(counts.get(each) ?? 0)}</span>
              </button>
            ))}
        </div>
        <input
          type="search"
          aria-label="Search steps"
          placeholder="Step, topic, error…"
          value={search}
          onInput={(event) => setView({ state, search: event.currentTarget.value, start: 0 })}
        />
      </div>
      {shown.length === 0 ? (
        <Empty title="No steps match." />
      ) : (
        <Table steps={steps} shown={shown} onSelect={onSelect} />
      )}
      {matching.length > PAGE_STEPS && (
        <nav class="pager" aria-label="Step pagination">
          <span class="muted">
            Showing {formatCount(first + 1)} to {formatCount(first + shown.length)} of{' '}
            {plural(matching.length, 'step')}.
          </span>
          <button class="quiet" disabled={first === 0} onClick={() => turn(-1)}>
            Previous
          </button>
          <button
            class="quiet"
            disabled={first + PAGE_STEPS >= matching.length}
            onClick={() => turn(1)}
          >
            Next
          </button>
        </nav>
      )}
    </section>
  );
}

function Table({ steps, shown, onSelect }: Props & { readonly shown: readonly Step[] }) {
  return (
    <div class="scrolls" role="region" aria-label="Step table" tabIndex={0}>
      <table class="stacks">
        <thead>
          <tr>
            {['Step', 'State', 'Topic', 'Details'].map((title) => (
              <th key={title}>{title}</th>
            ))}
          </tr>
        </thead>
        <tbody>
          {shown.map((step) => (
            <tr key={step.name}>
              <th scope="row" class="fills">
                <button class="quiet" onClick={() => onSelect(step.name)}>
                  <bdi>{step.name}</bdi>
                </button>
              </th>
              <td>
                <span class={`pill ${step.state}`}>{step.state}</span>
              </td>
              <td class="clipped minor">
                <bdi>{step.topic}</bdi>
              </td>
              <td class="clipped wide">{detailsOf(step, steps)}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

function detailsOf({ id, state, reason, progress }: Step, steps: readonly Step[]) {
  if (reason !== undefined) return firstLineOf(reason);
  if (state === 'leased' && progress !== undefined)
    return <InlineProgress source={JSON.stringify(progress)} />;
  const blockers = state === 'waiting' ? unfinishedDependencies(steps, id) : [];
  if (blockers.length === 0) return undefined;
  return `Waiting for ${blockers.length === 1 ? blockers[0]?.name : plural(blockers.length, 'step')}`;
}
