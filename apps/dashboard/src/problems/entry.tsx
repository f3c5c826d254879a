// The parts of an entry, which shows the current or the ended problems of one topic or of the cluster.
import { type ComponentChildren, Fragment } from 'preact';
import { Name } from '../components/name.tsx';
import { TextWithTimes } from '../components/time.tsx';
import { formatCount, plural } from '../format.ts';
import { firstLineOf, printable } from '../messages/reason.tsx';
import { CLUSTER_HREF, route, searchHref, topicHref } from '../route.ts';
import type { Count, TopicWork } from './affected-work.ts';
import { type Problem, dropRepeats } from './problem-groups.ts';
import { type AdviceItem, isCaveat, labelOf, toneOf } from './problem-text.ts';

interface HeadingProps {
  readonly topic: string | undefined;
  readonly tone: string;
  readonly status: string;
  readonly children: ComponentChildren;
}

export function EntryHeading({ topic, tone, status, children }: HeadingProps) {
  const { page, topic: shownTopic } = route.value;
  const isHere = topic === undefined ? page === 'cluster' : topic === shownTopic;
  const title = topic === undefined ? 'Cluster' : <Name text={topic} />;
  const href = topic === undefined ? CLUSTER_HREF : topicHref(topic);
  return (
    <div class="title">
      <h3>{isHere ? title : <a href={href}>{title}</a>}</h3>
      <span class={`pill ${tone}`}>{status}</span>
      {children}
    </div>
  );
}

interface LinesProps {
  readonly problems: readonly Problem[];
  /** Whether errors are shown in full. A long error can end with its advice. */
  readonly isExpanded?: boolean;
  /** Renders what follows the summary of a problem. */
  readonly renderMore: (problem: Problem) => ComponentChildren;
}

/** Shows one line for each problem, and each error once, below the problems that have it. */
export function ProblemLines({ problems, isExpanded, renderMore }: LinesProps) {
  const format = isExpanded ? printable : firstLineOf;
  const errorOf = ({ error }: Problem) => (error === undefined ? undefined : format(error));
  return (
    <div class="lines">
      {dropRepeats(problems.map(errorOf), (error) => error).map((error) => (
        <Fragment key={error}>
          {problems
            .filter((each) => errorOf(each) === error)
            .map((each) => (
              <Line key={`${each.id} ${each.endedAt}`} problem={each}>
                {renderMore(each)}
              </Line>
            ))}
          {error !== undefined && <p class="error">{error}</p>}
        </Fragment>
      ))}
    </div>
  );
}

function Line({ problem, children }: { problem: Problem; children: ComponentChildren }) {
  const hasEnded = problem.endedAt !== undefined;
  const label = labelOf(problem);
  return (
    <p class="line">
      <b class={`kind ${hasEnded ? '' : toneOf(problem)}`}>
        {label.replace(/^(?!onDead)./, (first) => first.toUpperCase())}
      </b>{' '}
      <span>
        <TextWithTimes text={printable(problem.title)} />
        {children}
      </span>
    </p>
  );
}

interface AdviceProps {
  readonly items: readonly AdviceItem[];
  readonly problems: readonly Problem[];
}

/** Shows advice, and links its request for a review to the dead letters from before the outage. */
export function Advice({ items, problems }: AdviceProps) {
  const late = problems.filter((each) => each.adviceItems.some(isCaveat));
  const [until] = late.flatMap(({ jobs }) => jobs?.since ?? []).toSorted();
  const href = searchHref({ topic: late[0]?.topic, state: 'dead', until, only: 'jobs' });
  return (
    <>
      {items.map(({ code, text }, index) => (
        <Fragment key={text}>
          {index > 0 && ' '}
          {code === 'review-earlier' ? (
            <a class="review" href={href}>
              {text}
            </a>
          ) : (
            <TextWithTimes text={printable(text)} />
          )}
        </Fragment>
      ))}
    </>
  );
}

/** Shows the one number that says how much work an entry affects. */
export function Figure({ count, isComplete, noun }: Count & { noun: string }) {
  if (count === 0 && !isComplete) return <p class="figure">Not all {noun}s could be counted</p>;
  return (
    <p class="figure">
      {!isComplete && 'At least '}
      <b>{formatCount(count)}</b> {noun}
      {count === 1 ? '' : 's'}
    </p>
  );
}

interface OthersProps {
  readonly topic: string;
  readonly work: TopicWork | undefined;
  readonly selected: Count | undefined;
}

/** Links to the dead letters of a topic that the entry's redrive does not select. */
export function OtherDeadLetters({ topic, work, selected }: OthersProps) {
  if (work === undefined || selected === undefined) return null;
  const { count, isComplete } = work.total;
  // The rest is unknown while the selected ones are, so the whole topic is shown instead.
  const shown = selected.isComplete ? count - selected.count : count;
  if (shown <= 0) return null;
  return (
    <a href={searchHref({ topic, state: 'dead', only: 'jobs' })}>
      {!isComplete && 'At least '}
      {selected.isComplete
        ? plural(shown, 'other dead letter')
        : `${plural(shown, 'dead letter')} in all`}
    </a>
  );
}
