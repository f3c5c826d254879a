import type { V1ReplyOf, WatchedMember } from '@rrmq/contract';
import type { ClusterProblem, ClusterSample } from '@rrmq/contract/internal';
import { connection } from '../api.ts';
import { plural } from '../format.ts';
import type { Attempt } from '../observations.ts';
import { toneOf } from '../problems/problem-text.ts';
import { CLUSTER_HREF } from '../route.ts';
import { useWatch } from './use-watch.ts';

/** Returns the leader with the highest term, because a partitioned former leader may still report itself as the leader. */
export function leaderOf({ members }: ClusterSample): WatchedMember | undefined {
  const leaders = members.filter(({ report, isLeader }) =>
    report ? report.role === 'leader' && report.ready : isLeader,
  );
  return leaders.toSorted((a, b) => (b.report?.term ?? 0) - (a.report?.term ?? 0))[0];
}

type ProblemsAttempt = Attempt<V1ReplyOf<'listProblems'>>;

/** Keeps the problems that belong to no topic. */
export function selectClusterProblems(list: ProblemsAttempt = {}): ProblemsAttempt {
  if (list.value === undefined) return list;
  const problems = list.value.problems.filter(({ topic }) => topic === undefined);
  return { value: { problems, total: problems.length } };
}

/** The cluster's own problems, worst first, or `undefined` while they are unknown. */
export type KnownProblems = readonly ClusterProblem[] | undefined;

/** Returns the tone of the worst problem. The tone is good only if the cluster is known to have none. */
export function findTone(problems: KnownProblems): string {
  if (problems === undefined) return '';
  return problems[0] === undefined ? 'good' : toneOf(problems[0]);
}

function healthOf(sample: ClusterSample, problems: KnownProblems) {
  // The nodes may be fine if the browser's own network is down.
  if (connection.value.isLost) return { tone: 'bad', text: 'No node can be reached.' };
  const { members } = sample;
  const leader = leaderOf(sample);
  const online = members.filter(({ report }) => report !== undefined).length;
  const count = `${online} of ${plural(members.length, 'node')} online`;
  if (leader === undefined) {
    return { tone: 'bad', text: `No leader. Jobs cannot be published or received. ${count}.` };
  }
  const worst = findTone(problems);
  const tone = online < members.length && worst !== 'bad' ? 'warn' : worst;
  const state = problems?.length
    ? `${count}, ${plural(problems.length, 'cluster problem')}`
    : count;
  const isCalm = online === members.length && !problems?.length;
  return {
    tone,
    count: state,
    text: `${state}.${isCalm ? ` Node ${leader.id} is the leader.` : ''}`,
  };
}

/** Says what the nodes that are down mean for the jobs, while the others still form a majority. */
export function Tolerance({ sample }: { sample: ClusterSample }) {
  const isDown = ({ report, problem }: WatchedMember) =>
    report === undefined && problem !== undefined;
  const voters = sample.members.filter(({ role }) => role === 'voter');
  const down = voters.filter(isDown).length;
  const spare = Math.floor((voters.length - 1) / 2) - down;
  // A membership change needs a majority of both the old and the new voters.
  const isChanging = sample.members.some(({ role }) => role === 'leaving');
  if (down === 0 || spare < 0 || isChanging || leaderOf(sample) === undefined) return null;
  return (
    <p class="banner warn">
      The cluster still has enough nodes to serve jobs
      {spare === 0
        ? ', but one more node failure would stop it.'
        : `, and can lose ${plural(spare, 'more node')}.`}
    </p>
  );
}

export function Health({ sample, problems }: { sample: ClusterSample; problems: KnownProblems }) {
  const { tone, text } = healthOf(sample, problems);
  return (
    <p class={`pill ${tone}`} role="status">
      {text}
    </p>
  );
}

/** Summarizes the cluster's health, and links to the cluster page. */
export function HealthLink({ problems }: { problems: KnownProblems }) {
  const { sample } = useWatch();
  if (sample === undefined) return null;
  const { tone, count, text } = healthOf(sample, problems);
  return (
    <p class="actions" role="status">
      <a class={`pill ${tone}`} href={CLUSTER_HREF}>
        {count ?? text}
      </a>
    </p>
  );
}
