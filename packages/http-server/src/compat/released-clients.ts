// The SDK and CLI from before cluster version 8 reject responses with values that they do not know. Their consumers
// read the topic at startup, and would crash.
import type { IncomingMessage } from 'node:http';
import { FAILURES_MAX, type TopicBody } from '@rrmq/contract';
import type { ClusterProblem } from '@rrmq/contract/internal';
import type { Flow, PeekedMessage } from '@rrmq/queue';

/** The exact `User-Agent` of those clients. Later SDKs append a version. */
export const EARLIER_SDK_AGENT = 'rrmq-client';

const isEarlierSdk = ({ headers }: IncomingMessage): boolean =>
  headers['user-agent'] === EARLIER_SDK_AGENT;

/** The agent of the SDKs and CLIs from before cluster version 12, which know only the first options of a subscription. */
const SECOND_AGENT = `${EARLIER_SDK_AGENT}/2`;

/** The agent of two releases. The first knows the settings of cluster version 12, and the second those of version 16. */
const THIRD_AGENT = `${EARLIER_SDK_AGENT}/3`;

/**
 * The agent of the first SDK with a list of problems. Later ones also send `Prefer: problems=all`,
 * and add `problem-kinds=2` if they know `certificate-expiring`, `data-damaged` and `jobs-dying`.
 * Those that know `THIRD_KINDS` and `jobs.since` add `problem-kinds=3` as well, and those that know
 * `FOURTH_KINDS` add `problem-kinds=4`. The last value, `problem-kinds=any`, accepts every later kind
 * and action.
 */
const FOURTH_AGENT = `${EARLIER_SDK_AGENT}/4`;

/** The agents for which the leader adapts its behavior, so a follower must forward them. */
export const RELEASED_AGENTS: readonly unknown[] = [
  EARLIER_SDK_AGENT,
  SECOND_AGENT,
  THIRD_AGENT,
  FOURTH_AGENT,
];

export const knowsSubscriptionOptions = ({ headers }: IncomingMessage): boolean =>
  headers['user-agent'] !== SECOND_AGENT;

/**
 * Returns whether a `PUT` that names none of the settings of cluster versions 15 and 16 must keep them, because it may come
 * from a `rrmq apply` that cannot see them. Of the two releases with `THIRD_AGENT`, the first applies a file only with
 * `If-Match`, and only if another setting differs. So the second can still remove them in a change of their own.
 */
export function keepsNewerSettings({ headers }: IncomingMessage, changesOthers: boolean): boolean {
  const agent = headers['user-agent'];
  const isApply = headers['if-match'] !== undefined && changesOthers;
  return agent === SECOND_AGENT || (agent === THIRD_AGENT && isApply);
}

/** Returns the topic as the client can read it. An earlier SDK gets the highest `maxFailures` instead of unlimited. */
export function readableTopic(request: IncomingMessage, topic: TopicBody): TopicBody {
  if (!isEarlierSdk(request)) return topic;
  const { purge, ...rest } = topic;
  const isKnownPurge = purge?.state !== 'waiting' && purge?.state !== 'completed';
  const settings = { ...topic.settings, maxFailures: topic.settings.maxFailures ?? FAILURES_MAX };
  if (settings.onCopied === 'remove-all') settings.onCopied = 'remove';
  return { ...(isKnownPurge ? topic : rest), settings };
}

/** Returns the message as the client can read it. To an earlier SDK, a waiting message is delayed and a completed one is gone. */
export function readableMessage(
  request: IncomingMessage,
  peeked: PeekedMessage | undefined,
): PeekedMessage | undefined {
  if (peeked?.state === 'waiting' && isEarlierSdk(request)) return { ...peeked, state: 'delayed' };
  return peeked?.state === 'completed' && isEarlierSdk(request) ? undefined : peeked;
}

const THIRD_KINDS = new Set<ClusterProblem['kind']>([
  'backup-failing',
  'token-expiring',
  'webhook-failing',
]);

const FOURTH_KINDS = new Set<ClusterProblem['kind']>([
  'started-empty',
  'restore-unfinished',
  'restore-from-set',
  'backup-misplaced',
]);

/** Returns a problem with only the kinds and the filters that the client can read. */
export function readableProblem(
  { headers }: IncomingMessage,
  current: ClusterProblem,
  needsSince: boolean,
): ClusterProblem {
  if (headers['user-agent'] !== FOURTH_AGENT || headers['prefer']?.includes('problem-kinds=any'))
    return current;
  if (headers['prefer']?.includes('problem-kinds=4')) return current;
  // `backup-failing` is the only kind about backups that the earlier clients can parse.
  const kind = FOURTH_KINDS.has(current.kind) ? 'backup-failing' : current.kind;
  const full = { ...current, kind };
  if (headers['prefer']?.includes('problem-kinds=3')) return full;
  const { jobs, action: _action, ...rest } = full;
  // These clients drop `jobs.since`, so they would also redrive the dead letters of earlier outages.
  const problem = needsSince ? rest : full;
  const knowsNewKinds = headers['prefer']?.includes('problem-kinds=2');
  if (problem.kind === 'jobs-dying' && !knowsNewKinds) return { ...problem, kind: 'jobs-failing' };
  // `disk-low` is the only advance warning about a node that these clients can parse.
  const isAboutNode = problem.kind === 'certificate-expiring' || problem.kind === 'data-damaged';
  if (isAboutNode && !knowsNewKinds) return { ...problem, kind: 'disk-low' };
  if (THIRD_KINDS.has(problem.kind)) return { ...problem, kind: 'disk-low' };
  if (headers['prefer']?.includes('problems=all')) return problem;
  if (jobs?.state === 'step-retrying') return { ...rest, jobs: { ...jobs, state: 'all' } };
  return problem.kind === 'disk-slow' ? { ...problem, kind: 'disk-low' } : problem;
}

/** SDKs from before cluster version 12 know a cancelled flow as failed. */
export const knowsCancelledFlows = ({ headers }: IncomingMessage): boolean =>
  headers['user-agent'] !== SECOND_AGENT;

/** Returns the states of the flows that the client sees in `state`. */
export const statesShownAs = (request: IncomingMessage, state: Flow['state']): Flow['state'][] =>
  state === 'failed' && !knowsCancelledFlows(request) ? [state, 'cancelled'] : [state];

/** Returns a flow as the client can read it. */
export function readableFlow(request: IncomingMessage, flow: Flow): Flow {
  if (knowsCancelledFlows(request)) return flow;
  const { cancelled = 0, failed, state, ...rest } = flow;
  return { ...rest, failed: failed + cancelled, state: state === 'cancelled' ? 'failed' : state };
}
