import type { ClusterSample, WatchedMember } from '@rrmq/contract';
import { plural } from '../format.ts';
import { CLUSTER_HREF } from '../route.ts';
import { useWatch } from './use-watch.ts';

/** Returns the leader with the highest term, because a partitioned former leader may still report itself as the leader. */
export function leaderOf({ members }: ClusterSample): WatchedMember | undefined {
  const leaders = members.filter(({ report, isLeader }) =>
    report ? report.role === 'leader' && report.ready : isLeader,
  );
  return leaders.toSorted((a, b) => (b.report?.term ?? 0) - (a.report?.term ?? 0))[0];
}

function healthOf(sample: ClusterSample) {
  const { members } = sample;
  const leader = leaderOf(sample);
  const online = members.filter(({ report }) => report !== undefined).length;
  const count = `${online} of ${plural(members.length, 'node')} online`;
  if (leader === undefined) {
    return { tone: 'bad', text: `No leader. Jobs cannot be published or received. ${count}.` };
  }
  const tone = online < members.length ? 'warn' : 'good';
  return { tone, count, text: `Node ${leader.id} is the leader. ${count}.` };
}

export function Health({ sample }: { sample: ClusterSample }) {
  const { tone, text } = healthOf(sample);
  return (
    <p class={`pill ${tone}`} role="status">
      {text}
    </p>
  );
}

/** Summarizes the cluster's health, and links to the cluster page. */
export function HealthLink() {
  const { sample } = useWatch();
  if (sample === undefined) return null;
  const { tone, count, text } = healthOf(sample);
  return (
    <p class="actions" role="status">
      <a class={`pill ${tone}`} href={CLUSTER_HREF}>
        {count ?? text}
      </a>
    </p>
  );
}
