import { type TopicBody, isCoveredByProblems } from '@rrmq/contract/internal';
import { call, hasCode, read, topicPath } from '../api.ts';
import { Charts } from '../charts/charts.tsx';
import { hasActivity } from '../charts/series.ts';
import { DiagnosisBanner } from '../components/diagnosis.tsx';
import { act } from '../components/forms.tsx';
import { Name } from '../components/name.tsx';
import { Empty, Problem, Stale } from '../components/notices.tsx';
import { formatAge, formatBytes, formatCount, plural } from '../format.ts';
import { MessageList } from '../messages/message-list.tsx';
import {
  attempt,
  fetchDiagnosis,
  fetchHistory,
  fetchProblemsWithEnded,
  fetchWorkers,
} from '../observations.ts';
import { usePoll } from '../polling.ts';
import { ENDED_POLLED, EndedProblems } from '../problems/ended-problems.tsx';
import { ProblemList } from '../problems/problem-list.tsx';
import { type Query, topicsHref } from '../route.ts';
import { may } from '../session.ts';
import { TopicWorkers } from '../workers/workers-page.tsx';
import { countIn } from './counts.ts';
import { listDeadLetterTopics } from './dead-letter-topics.ts';
import { Features } from './features.tsx';
import { JobNames } from './job-names.tsx';
import { Limits } from './limits.tsx';
import { LastMove, fetchLastMove } from './moves.tsx';
import { PausedKeys } from './paused-keys.tsx';
import { Subscriptions, fetchSubscriptions } from './subscriptions.tsx';
import { TopicActions } from './topic-actions.tsx';

async function fetchTopic(name: string, signal: AbortSignal) {
  const topic = await read<'getTopic'>(topicPath(name), { signal });
  const copyTopic = topic.settings.copyDeadTo?.topic;
  const [subscriptions, problems, history, workers, diagnosis, move, copyTarget] =
    await Promise.all([
      fetchSubscriptions(topic, signal),
      topic.isStale ? undefined : fetchProblemsWithEnded(name, ENDED_POLLED, signal),
      topic.isStale ? undefined : attempt(fetchHistory(name, signal)),
      topic.isStale ? undefined : attempt(fetchWorkers(name, signal)),
      topic.isStale ? undefined : attempt(fetchDiagnosis(topicPath(name), signal)),
      // A move task is running, or worth reporting as failed, only while the topic has ready messages.
      topic.isStale || topic.stats.ready === 0 ? undefined : attempt(fetchLastMove(name, signal)),
      copyTopic === undefined
        ? undefined
        : attempt(read<'getTopic'>(topicPath(copyTopic), { signal })),
    ]);
  return {
    ...topic,
    subscriptions,
    problems,
    history: history?.value,
    workers: workers?.value,
    diagnosis: diagnosis?.value,
    move: move?.value,
    missingCopyTopic: hasCode(copyTarget?.error, 'unknown-topic') ? copyTopic : undefined,
  };
}

export function TopicPage({ name, query }: { name: string; query: Query }) {
  const { value: topic, error } = usePoll((signal) => fetchTopic(name, signal), []);
  const isGone = hasCode(error, 'unknown-topic');
  return (
    <>
      <div class="heading">
        <h1>
          <a href={topicsHref()}>Topics</a> <span class="muted">/</span> <Name text={name} />
        </h1>
        {topic && !isGone && <TopicActions topic={topic} />}
      </div>
      {isGone ? <Empty title="Topic not found." /> : <Problem error={error} />}
      {topic && !isGone && (
        <>
          {topic.isStale && <Stale />}
          <Health {...topic} />
          <PausedKeys {...topic} />
          {topic.missingCopyTopic !== undefined && (
            <p class="banner bad">
              Dead letters are not being copied, because topic{' '}
              <Name text={topic.missingCopyTopic} /> does not exist. Create that topic, or change
              the settings.
            </p>
          )}
          <Ongoing {...topic} />
          {topic.move && <LastMove topic={topic.name} task={topic.move} />}
          <EndedProblems topic={name} list={topic.problems?.value} />
          <section class="card flush" aria-label="Statistics">
            <Stats {...topic.stats} />
            {topic.workers && <TopicWorkers {...topic.workers} />}
          </section>
          {topic.history && hasActivity(topic.history) && (
            <Charts history={topic.history} isCompact />
          )}
          {topic.history?.names && <JobNames topic={name} names={topic.history.names} />}
          {may('read', name) ? (
            <MessageList
              topic={topic}
              query={query}
              deadLetterTopics={listDeadLetterTopics(topic, topic.subscriptions.sources)}
            />
          ) : (
            <p class="muted">Viewing jobs requires a token with the read scope for this topic.</p>
          )}
          <div class="columns rules">
            <Subscriptions topic={topic} {...topic.subscriptions} />
            <Limits settings={topic.settings} usage={topic.rateUsage} />
            <Features {...topic.settings} />
          </div>
        </>
      )}
    </>
  );
}

function Health({
  name,
  paused,
  problems = {},
  diagnosis,
}: Awaited<ReturnType<typeof fetchTopic>>) {
  const found = problems.value?.problems ?? [];
  const shown = found.length > 0 && isCoveredByProblems(diagnosis?.cause) ? undefined : diagnosis;
  const isListed = (side: string) => found.some(({ action }) => action === `resume-${side}`);
  const diagnosed = shown?.cause === 'paused' && (paused.receiving ? 'receiving' : 'publishing');
  const pauses = [
    ['publishing', 'Publishing is paused, so new jobs are rejected.'],
    ['receiving', 'Receiving is paused, so no jobs are delivered to consumers.'],
  ] as const;
  return (
    <>
      <ProblemList list={problems} isHiddenIfEmpty />
      {shown && <DiagnosisBanner topic={name} diagnosis={shown} />}
      {pauses
        .filter(([side]) => paused[side] && side !== diagnosed && !isListed(side))
        .map(([side, text]) => (
          <p key={side} class="banner warn">
            {text}
          </p>
        ))}
    </>
  );
}

function Stats(stats: TopicBody['stats']) {
  const { expired, overflow, purged } = stats.discarded;
  const { waitingMessages = 0, completedBytes = 0, flowBytes = 0 } = stats;
  const { deduplicated = 0, replaced = 0, deadRemoved = 0, deadCopiesLost = 0 } = stats;
  const figures = {
    Ready: formatCount(stats.ready),
    ...(stats.heldBack !== undefined && { 'Held back': formatCount(stats.heldBack) }),
    Leased: formatCount(stats.leased),
    Retrying: formatCount(countIn({ stats }, 'retrying')),
    Scheduled: formatCount(countIn({ stats }, 'scheduled')),
    ...(waitingMessages > 0 && { Waiting: formatCount(waitingMessages) }),
    Dead: formatCount(stats.dead),
    Oldest: stats.oldestPublishedAt === null ? '–' : formatAge(stats.oldestPublishedAt),
    Size: formatBytes(stats.bytes + stats.deadBytes + completedBytes + flowBytes),
    Published: formatCount(stats.published),
    Acked: formatCount(stats.acked),
    Failures: formatCount(stats.failed),
    Discarded: formatCount(expired + overflow + purged),
    ...(deduplicated > 0 && { 'Duplicates dropped': formatCount(deduplicated) }),
    ...(replaced > 0 && { Replaced: formatCount(replaced) }),
    ...(deadRemoved > 0 && { 'Dead letters removed': formatCount(deadRemoved) }),
    ...(deadCopiesLost > 0 && { 'Dead letters not copied': formatCount(deadCopiesLost) }),
  };
  return (
    <dl class="figures strip">
      {Object.entries(figures).map(([title, value]) => (
        <div key={title}>
          <dt>{title}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

/** Shows any purge or redrive that is in progress, including one started by another client. */
function Ongoing({ name, purge, redrive }: TopicBody) {
  const cancel = async () => {
    const { moved } = await call<'cancelRedrive'>(`${topicPath(name)}/dead/redrive`, {
      method: 'DELETE',
    });
    return `The redrive was stopped after ${plural(moved, 'job')}.`;
  };
  return (
    <>
      {purge && <p class="banner">A purge is in progress.</p>}
      {redrive && (
        <p class="banner">
          A redrive to <bdi>{redrive.to}</bdi> is in progress: {formatCount(redrive.moved)} moved,{' '}
          {formatCount(redrive.remaining)} remaining.
          {redrive.waiting &&
            ' The redrive is waiting because the destination topic is paused or full.'}{' '}
          {may('manage', name) && <button onClick={() => act(cancel)}>Stop redrive</button>}
        </p>
      )}
    </>
  );
}
