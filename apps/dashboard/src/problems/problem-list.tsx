// Shows the leader's list of what is wrong now, with one entry for each topic and one for the cluster.
import type { V1ReplyOf } from '@rrmq/contract';
import type { ComponentChildren } from 'preact';
import { useId, useState } from 'preact/hooks';
import { BackupDialog } from '../components/backup-dialog.tsx';
import { messageOf } from '../components/notices.tsx';
import { plural } from '../format.ts';
import type { Attempt } from '../observations.ts';
import { type FilterChange, FilterDialog } from '../search/filter-dialog.tsx';
import { AcceptDialog } from '../steps/accept-dialog.tsx';
import { useAffectedWork } from './affected-work.ts';
import { CurrentEntry } from './current-entry.tsx';
import { addTopicTotal } from './problem-actions.tsx';
import {
  type Group,
  type Problem,
  groupByOutage,
  isContinued,
  listRedrivesByTopic,
  toScope,
} from './problem-groups.ts';
import { type Thresholds, ThresholdDialog } from './threshold-dialog.tsx';

/** More entries would push the rest of the page out of sight. */
const ENTRIES_AT_FIRST = 8;

interface Props {
  readonly list: Attempt<V1ReplyOf<'listProblems'>>;
  readonly isHiddenIfEmpty?: boolean;
  /** Follows the statement that there are no problems. */
  readonly remark?: ComponentChildren;
}

/** Relates the number of problems to the entries, as in `6 problems in 3 topics`. */
function describeExtent(problems: readonly Problem[], total: number): string {
  const topics = new Set(problems.flatMap(({ topic }) => topic ?? [])).size;
  const places = [
    ...(topics > 0
      ? [`${total > problems.length ? 'at least ' : ''}${plural(topics, 'topic')}`]
      : []),
    ...(problems.some(({ topic }) => topic === undefined) ? ['the cluster'] : []),
  ];
  return `${plural(total, 'problem')} in ${places.join(' and ')}`;
}

export function ProblemList({ list: { value, error }, isHiddenIfEmpty = false, remark }: Props) {
  const id = useId();
  const [showsAll, setShowsAll] = useState(false);
  // The dialogs live here, because their actions remove the entry that opened them.
  const [change, setChange] = useState<FilterChange | undefined>(undefined);
  const [thresholds, setThresholds] = useState<Thresholds | undefined>(undefined);
  const [changedTopic, setChangedTopic] = useState<string | undefined>(undefined);
  const [isBackupOpen, setBackupOpen] = useState(false);
  const { problems = [], total = 0, ended } = value ?? {};
  const entries = groupByOutage(problems).slice(0, showsAll ? Infinity : ENTRIES_AT_FIRST);
  const more = problems.length - entries.flat().length;
  const listEnded = (entry: Group): Problem[] =>
    ended?.problems.filter((each) => isContinued(each, entry)) ?? [];
  const work = useAffectedWork(
    listRedrivesByTopic(entries.map((entry): Group => [...entry, ...listEnded(entry)])),
    // A count must follow the sentence beside it.
    problems.flatMap(({ action, title }) => (action === 'redrive' ? [title] : [])).join(),
  );
  return (
    <>
      {(!isHiddenIfEmpty || total > 0 || error !== undefined) && (
        <section class="card flush panel problems" aria-labelledby={id}>
          <header>
            <h2 id={id}>Problems</h2>
            {total > 1 && <span class="muted">{describeExtent(problems, total)}, worst first</span>}
          </header>
          {error !== undefined && (
            <p class="banner bad">Problems cannot be listed. {messageOf(error)}</p>
          )}
          {value?.total === 0 && <p class="all-clear">No problems. {remark}</p>}
          {total > 0 && (
            <ul>
              {entries.map((entry) => (
                <CurrentEntry
                  key={toScope(entry[0])}
                  problems={entry}
                  ended={listEnded(entry)}
                  work={work.get(entry[0].topic ?? '')}
                  onChange={setChange}
                  onThresholds={setThresholds}
                  onAccept={setChangedTopic}
                  onBackup={() => setBackupOpen(true)}
                />
              ))}
            </ul>
          )}
          {more > 0 && (
            <div class="pager">
              <button class="quiet" onClick={() => setShowsAll(true)}>
                Show {plural(more, 'more problem')}
              </button>
            </div>
          )}
        </section>
      )}
      {change && (
        <FilterDialog {...addTopicTotal(change, work)} onClose={() => setChange(undefined)} />
      )}
      {thresholds && <ThresholdDialog {...thresholds} onClose={() => setThresholds(undefined)} />}
      {changedTopic !== undefined && (
        <AcceptDialog topic={changedTopic} onClose={() => setChangedTopic(undefined)} />
      )}
      {isBackupOpen && <BackupDialog onClose={() => setBackupOpen(false)} />}
    </>
  );
}
