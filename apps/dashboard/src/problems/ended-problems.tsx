// Shows the outages that ended in the last day. Those whose dead letters still wait come first.
import type { V1ReplyOf } from '@rrmq/contract';
import { useState } from 'preact/hooks';
import { Time } from '../components/time.tsx';
import { formatDateTime, formatSpan, formatTimeAgo, plural } from '../format.ts';
import { fetchProblemsWithEnded } from '../observations.ts';
import { isVisible, pause } from '../polling.ts';
import { type FilterChange, FilterDialog } from '../search/filter-dialog.tsx';
import { useAsyncEffect, useStore } from '../store.ts';
import { type TopicWork, isNone, sumSelected, useAffectedWork } from './affected-work.ts';
import { Advice, EntryHeading, Figure, OtherDeadLetters, ProblemLines } from './entry.tsx';
import {
  ControlView,
  Controls,
  addTopicTotal,
  listRedriveButtons,
  rankRedrives,
  toJobsLink,
} from './problem-actions.tsx';
import {
  type Group,
  type Problem,
  dropRepeats,
  groupByOutage,
  isContinued,
  listRedrives,
  listRedrivesByTopic,
} from './problem-groups.ts';
import { limitsRedrive, mergeAdvice } from './problem-text.ts';

/** How many ended problems a page loads with each poll, and how many the leader keeps. */
export const ENDED_POLLED = 50;
const ENDED_MAX = 1000;

/** The whole list can take 1 MB, and new problems arrive with the polls. */
const RELOAD_MS = 60_000;

/** Finished outages fill the list up to this length. Unfinished ones are always shown. */
const OUTAGES_AT_FIRST = 3;
const LINES_AT_FIRST = 3;

type ProblemList = V1ReplyOf<'listProblems'>;

const toKey = ({ id, endedAt }: Problem): string => `${id} ${endedAt}`;

/** Adds the problems that do not fit in a poll, because any of them can have dead letters left. */
function useAllEnded(topic: string | undefined, ended: ProblemList['ended']): Problem[] {
  const [all, setAll] = useState<Problem[]>([]);
  const { problems = [], total = 0 } = ended ?? {};
  const isCut = total > problems.length;
  const visible = useStore(isVisible);
  useAsyncEffect(
    async (signal) => {
      if (!isCut || !visible) return;
      while (!signal.aborted) {
        const { value } = await fetchProblemsWithEnded(topic, ENDED_MAX, signal);
        if (value?.ended) setAll(value.ended.problems);
        await pause(RELOAD_MS, signal);
      }
    },
    [isCut, visible],
  );
  return isCut ? dropRepeats([...problems, ...all], toKey).slice(0, total) : problems;
}

export function EndedProblems({ topic, list }: { topic?: string; list: ProblemList | undefined }) {
  const { problems: current = [], ended } = list ?? {};
  // The dialog outlives the list, so that a failed poll cannot close it and stop its redrive.
  const [change, setChange] = useState<FilterChange | undefined>(undefined);
  const [showsAll, setShowsAll] = useState(false);
  const outages = groupByOutage(
    useAllEnded(topic, ended).filter((each) => !isContinued(each, current)),
  );
  const withRedrives = outages.filter((outage) => listRedrives(outage).length > 0);
  const work = useAffectedWork(listRedrivesByTopic(withRedrives));
  const workOf = (outage: Group) => work.get(outage[0].topic ?? '');
  const unfinished = withRedrives.filter(
    (outage) => !isNone(sumSelected(workOf(outage), listRedrives(outage))),
  );
  // A finished outage can still point to other dead letters, so it comes before the trivial ones.
  const sorted = [...new Set([...unfinished, ...withRedrives, ...outages])];
  const shown = showsAll ? sorted : sorted.slice(0, Math.max(unfinished.length, OUTAGES_AT_FIRST));
  const linesMax = showsAll ? Infinity : LINES_AT_FIRST;
  const hiddenLines = shown.flatMap((outage) => dropRepeats(outage, toSubject).slice(linesMax));
  const more = sorted.slice(shown.length).flat().length + hiddenLines.length;
  return (
    <>
      {ended && outages.length > 0 && (
        <section class="card flush panel problems" aria-labelledby="ended">
          <header>
            <h2>
              <span id="ended">Resolved in the last day</span>{' '}
              <Unfinished states={unfinished.map((outage) => findState(outage, workOf(outage)))} />
            </h2>
            <span class="muted">
              Recorded since <Time at={ended.completeSince} />
            </span>
          </header>
          <ul>
            {shown.map((outage) => (
              <EndedEntry
                key={toKey(outage[0])}
                problems={outage}
                linesMax={linesMax}
                work={workOf(outage)}
                onChange={setChange}
              />
            ))}
          </ul>
          {more > 0 && (
            <div class="pager">
              <button class="quiet" onClick={() => setShowsAll(true)}>
                Show {plural(more, 'more resolved problem')}
              </button>
            </div>
          )}
        </section>
      )}
      {change && (
        <FilterDialog {...addTopicTotal(change, work)} onClose={() => setChange(undefined)} />
      )}
    </>
  );
}

/** Is the same for a problem and its recurrences, even if their errors contain different IDs. */
const toSubject = ({ kind, name, key, schedule, node, error, jobs }: Problem): string =>
  JSON.stringify([kind, name, key, schedule, node, jobs?.cause ?? error]);

interface EntryProps {
  /** Latest first. */
  readonly problems: Group;
  readonly linesMax: number;
  readonly work: TopicWork | undefined;
  readonly onChange: (change: FilterChange) => void;
}

const STATES = {
  trivial: { tone: '', status: 'Resolved' },
  deleted: { tone: '', status: 'Topic deleted' },
  counting: { tone: '', status: 'Counting dead letters…' },
  unknown: { tone: 'warn', status: 'May need a redrive' },
  waiting: { tone: 'warn', status: 'Needs a redrive' },
  finished: { tone: 'good', status: 'Finished' },
};

type State = keyof typeof STATES;

/** Keeps a reader from skipping the list because of its title. */
function Unfinished({ states }: { states: readonly State[] }) {
  const waiting = states.filter((state) => state === 'waiting').length;
  const count = waiting || states.filter((state) => state === 'unknown').length;
  if (count === 0) return null;
  const verb = waiting === 1 ? 'still needs' : 'still need';
  return (
    <span class="pill warn">
      {plural(count, 'outage')} {waiting > 0 ? verb : 'may need'} a redrive
    </span>
  );
}

function findState(problems: Group, work: TopicWork | undefined): State {
  const redrives = listRedrives(problems);
  const remarks = problems.flatMap(({ adviceItems }) => adviceItems.map(({ remark }) => remark));
  if (redrives.length === 0) return remarks.includes('topic-deleted') ? 'deleted' : 'trivial';
  if (work?.isDeleted) return 'deleted';
  const selected = sumSelected(work, redrives);
  if (selected === undefined) return 'counting';
  if (selected.count > 0) return 'waiting';
  return selected.isComplete ? 'finished' : 'unknown';
}

function EndedEntry({ problems, linesMax, work, onChange }: EntryProps) {
  const [{ topic, endedAt = '' }] = problems;
  const [since = endedAt] = problems.map((each) => each.since).toSorted();
  const state = findState(problems, work);
  const hasRedrive = state !== 'trivial' && state !== 'deleted';
  const isOpen = hasRedrive && state !== 'finished';
  const selected = hasRedrive ? sumSelected(work, listRedrives(problems)) : undefined;
  const [primary, ...buttons] = isOpen ? listRedriveButtons(problems, work, onChange) : [];
  const links = isOpen ? rankRedrives(problems, work).slice(0, 1).map(toJobsLink) : [];
  const advice = mergeAdvice(problems.filter(({ action }) => action === 'redrive'));
  const hasOthers = !work?.total.isComplete || work.total.count > (selected?.count ?? 0);
  const caveat = hasOthers ? advice.filter(limitsRedrive) : [];
  const steps = isOpen ? advice.filter((each) => !limitsRedrive(each)) : [];
  const renderRepeats = (problem: Problem) => {
    const count = problems.filter((each) => toSubject(each) === toSubject(problem)).length;
    return count > 1 && ` This happened ${count === 2 ? 'twice' : plural(count, 'time')}.`;
  };
  return (
    <li class={`entry ended ${isOpen ? STATES[state].tone : 'closed'}`}>
      <div class="what">
        <EntryHeading topic={topic} {...STATES[state]}>
          <time dateTime={endedAt} title={`${formatDateTime(since)} to ${formatDateTime(endedAt)}`}>
            <span>Ended {formatTimeAgo(endedAt)},</span>{' '}
            <span>after {formatSpan(Date.parse(endedAt) - Date.parse(since))}</span>
          </time>
        </EntryHeading>
        <ProblemLines
          problems={dropRepeats(problems, toSubject).slice(0, linesMax)}
          renderMore={renderRepeats}
        />
        {steps.length > 0 && (
          <p class="advice">
            <Advice items={steps} problems={problems} />
          </p>
        )}
        {caveat.length > 0 && (
          <p class="advice caveat">
            <Advice items={caveat} problems={problems} />
          </p>
        )}
      </div>
      {topic !== undefined && hasRedrive && (
        <div class="next">
          <div class="affected">
            {state === 'finished' && <p class="all-clear">Its redrive has no jobs left</p>}
            {isOpen && selected && <Figure {...selected} noun="dead letter" />}
            <OtherDeadLetters topic={topic} work={work} selected={selected} />
          </div>
          {primary && <ControlView control={primary} isPrimary />}
          <div class="links">
            <Controls controls={[...links, ...buttons]} />
          </div>
        </div>
      )}
    </li>
  );
}
