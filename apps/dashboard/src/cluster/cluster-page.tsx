import type { WatchedMember } from '@rrmq/contract';
import { Problem } from '../components/notices.tsx';
import { formatAge, formatBytes, formatCount, formatDateTime, formatDuration } from '../format.ts';
import { fetchProblems } from '../observations.ts';
import { usePoll } from '../polling.ts';
import { dropRepeats } from '../problems/problem-groups.ts';
import { ProblemList } from '../problems/problem-list.tsx';
import { labelOf, toneOf } from '../problems/problem-text.ts';
import { isAdmin } from '../session.ts';
import {
  Health,
  type KnownProblems,
  Tolerance,
  findTone,
  leaderOf,
  selectClusterProblems,
} from './health.tsx';
import { ClusterActions, MemberActions } from './operations.tsx';
import { Timeline } from './timeline.tsx';
import { Upgrade } from './upgrade.tsx';
import { useWatch } from './use-watch.ts';

export function ClusterPage() {
  const { sample, events, error } = useWatch();
  const leader = sample && leaderOf(sample);
  const list = selectClusterProblems(
    usePoll((signal) => fetchProblems(undefined, signal), []).value,
  );
  const problems = list.value?.problems;
  return (
    <>
      <div class="heading">
        <h1>Cluster</h1>
        {sample && <Health sample={sample} problems={problems} />}
        {sample && <p class="pill">Cluster version {sample.clusterVersion.current}</p>}
        <LastBackup at={leader?.report?.lastBackupAt} problems={problems} />
        {isAdmin() && <ClusterActions />}
      </div>
      <Problem error={error} />
      {sample && <Tolerance sample={sample} />}
      <ProblemList list={list} isHiddenIfEmpty />
      {sample && <Upgrade version={sample.clusterVersion} />}
      {sample && (
        <>
          <ul class="nodes" aria-label="Nodes">
            {sample.members.map((member) => (
              <NodeCard
                key={member.id}
                member={member}
                leader={leader}
                problems={problems}
                isAlone={sample.members.length === 1}
              />
            ))}
          </ul>
          <Timeline sample={sample} events={events} />
        </>
      )}
    </>
  );
}

function LastBackup({ at, problems }: { at: string | null | undefined; problems: KnownProblems }) {
  if (at === undefined) return null;
  const worst = problems?.find(({ kind }) => kind.startsWith('backup-'));
  const tone = worst && toneOf(worst);
  // A new leader learns of earlier backups only by listing their location, which may be failing.
  if (at === null) return <p class={`pill ${tone ?? 'warn'}`}>Last backup unknown</p>;
  return (
    <p class={`pill ${tone ?? ''}`} title={formatDateTime(at)}>
      Last backup {formatAge(at)} ago
    </p>
  );
}

/** The leader reports these about a service of the cluster. They say nothing about the node's own health. */
const SERVICE_KINDS = new Set(['backup-failing', 'backup-misplaced', 'webhook-failing']);

function NodeCard({
  member,
  leader,
  problems,
  isAlone,
}: {
  isAlone: boolean;
  problems: KnownProblems;
  member: WatchedMember;
  leader: WatchedMember | undefined;
}) {
  const { id, url, report, problem, role, room } = member;
  const state = report?.role ?? (problem === undefined ? 'checking' : 'no status');
  const lagMs = leader?.report?.learnerLags?.find((each) => each.id === id)?.lagMs;
  const leaderTone = findTone(problems) === 'good' ? 'good' : '';
  const tone = { leader: leaderTone, follower: '', 'no status': 'bad' }[state as string] ?? 'warn';
  const ofNode = problems?.filter(({ node, kind }) => node === id && !SERVICE_KINDS.has(kind));
  const own = dropRepeats(ofNode ?? [], ({ kind }) => kind);
  const isCritical = own.some(({ severity }) => severity === 'critical');
  const isDown = state === 'no status';
  const hasDownLabel = isDown && own.some(({ kind }) => kind === 'node-down');
  return (
    <li class={`card node ${isCritical ? 'bad' : tone} ${isDown ? 'down' : ''}`}>
      <div class="heading">
        <h2>Node {id}</h2>
        {!hasDownLabel && <span class={`pill ${tone}`}>{state}</span>}
        {role !== 'voter' && <span class="pill warn">{role}</span>}
        {lagMs !== undefined && (
          <span class="pill" title="Age of the oldest write that this learner lacks">
            {lagMs === 0 ? 'caught up' : `${formatDuration(lagMs)} behind`}
          </span>
        )}
        {room === false && !own.some(({ kind }) => kind === 'disk-full') && (
          <span class="pill bad">disk full</span>
        )}
        {own.map((each) => (
          <span key={each.kind} class={`pill ${toneOf(each)}`}>
            {labelOf(each)}
          </span>
        ))}
      </div>
      <p class="muted">
        {report && `Online for ${formatAge(report.startedAt)} · `}
        {new URL(url).host}
        {report && ` · ${report.version}`}
      </p>
      {report ? (
        <NodeStats report={report} leader={leader} />
      ) : (
        problem && <p>Status unavailable: {problem}.</p>
      )}
      {isAdmin() && leader !== undefined && !isAlone && (
        <MemberActions member={member} isLeader={id === leader.id} />
      )}
    </li>
  );
}

function NodeStats(props: {
  report: NonNullable<WatchedMember['report']>;
  leader: WatchedMember | undefined;
}) {
  const { term, indexes, disk, memoryBytes, syncMs } = props.report;
  const committed = props.leader?.report?.indexes.committed;
  const figures = {
    Term: formatCount(term),
    Committed: formatCount(indexes.committed),
    Applied: formatCount(indexes.applied),
    Lag: committed === undefined ? '–' : formatCount(Math.max(0, committed - indexes.applied)),
    Memory: formatBytes(memoryBytes),
    'Log size': formatBytes(disk.logBytes),
    'Disk free': disk.freeBytes === null ? '–' : formatBytes(disk.freeBytes),
    'Disk sync': formatDuration(syncMs),
  };
  return (
    <dl class="figures">
      {Object.entries(figures).map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}
