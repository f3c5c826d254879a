import type { ClusterView, MemberView, NodeReport, RrmqError } from '@rrmq/client';
import { Option } from 'commander';
import type { RrmqCommand } from '../../command.ts';
import { Failure, exitCodes } from '../../failure.ts';
import { hintFor, describeError } from '../../hints.ts';
import { reasonOf, repeatedly } from '../../io.ts';
import { DependentOption } from '../../options.ts';
import { matchesProtocol, reportsByNode } from '../../reports.ts';
import type { Session } from '../../session.ts';
import { type Column, field, numeric } from '../../terminal/drawing.ts';
import { parseDuration } from '../../units.ts';
import { fetchSummary } from './problems.ts';

/** One row of `rrmq status`. */
interface NodeRow {
  /** The node's member ID, or `null` if the node did not report an ID. */
  readonly node: number | null;
  readonly url: string;
  readonly reachable: boolean;
  readonly role: string | null;
  readonly term: number | null;
  readonly latencyMs: number | null;
  readonly error: string | null;
}

/** The result of querying all nodes once. */
interface Poll {
  readonly rows: readonly NodeRow[];
  /** Errors from the nodes that did not respond. Non-retryable errors come first, because the user has to fix those. */
  readonly errors: readonly RrmqError[];
  /** The leader, according to the most recent cluster view. */
  readonly leader: MemberView | undefined;
}

export interface WatchOptions {
  readonly watch?: true;
  readonly interval: number;
}

export const watchOption = new Option('--watch', 'Refresh continuously until you press Ctrl-C');
export const intervalOption = new DependentOption(
  '--interval <duration>',
  'Refresh interval for --watch',
)
  .needs('--watch')
  .argParser(parseDuration)
  .default(1000, '1s');

export function addStatusCommand(program: RrmqCommand): void {
  program
    .command('status')
    .description('Show the role, term and latency of each node')
    .addOption(watchOption)
    .addOption(intervalOption)
    .details(`
Shows the nodes in --url and the other members of their cluster. A member that
can only be reached through another node, for example behind a proxy, is shown
as "indirect". Exits with code 4 if no node responds or no leader is reachable.
On a terminal, the worst entries of \`rrmq problems\` follow the table.

Examples:
  $ rrmq status
  $ rrmq status --watch --interval 500ms
  $ rrmq status -o json | jq -r '.[] | select(.role == "Leader").url'`)
    .runConnected(async (session, options: WatchOptions) =>
      options.watch === true ? watch(session, options.interval) : showOnce(session),
    );
}

const hasLeader = (rows: readonly NodeRow[]): boolean => rows.some(({ role }) => role === 'Leader');

async function showOnce(session: Session): Promise<void> {
  const { rows, errors, leader } = await poll(session);
  await session.output.records(rows, columns);
  const [error] = errors;
  if (error !== undefined && !rows.some(({ reachable }) => reachable)) {
    const what = `No node is reachable. ${describeError(error)}`;
    throw new Failure(what, hintFor(error), exitCodes.unavailable);
  }
  if (hasLeader(rows)) return session.output.text(await fetchSummary(session));
  if (leader !== undefined) {
    const what = `The leader, node ${leader.id} at ${leader.url}, is not reachable from this machine.`;
    throw new Failure(
      what,
      'Check the network connection to that node. If the node is down, wait for a new leader.',
      exitCodes.unavailable,
    );
  }
  const hint =
    'Check that --url lists all nodes, or wait for a leader election. An election needs a majority of the voters to be running.';
  throw new Failure('None of the reachable nodes is the leader.', hint, exitCodes.unavailable);
}

async function watch(session: Session, intervalMs: number): Promise<void> {
  const { output, io } = session;
  await repeatedly(io, intervalMs, async () => {
    const { rows } = await poll(session);
    const summary = hasLeader(rows) ? await fetchSummary(session) : '';
    if (io.stop.aborted) return;
    await output.clear();
    await output.records(rows, columns);
    await output.text(summary);
  });
}

async function poll(session: Session): Promise<Poll> {
  const reports = await reportsOf(session);
  const views = await Promise.all(
    reports.map(async ({ url, reachable }) => (reachable ? viewFrom(session, url) : undefined)),
  );
  const listed = reports.map((report, i) => toRow(report, views[i]));
  const errors = reports
    .flatMap((report) => (report.reachable ? [] : [report.error]))
    .toSorted((a, b) => Number(a.retryable) - Number(b.retryable));
  const members = newestMembers(views);
  const others = await Promise.all(
    othersThan(listed, members).map(async (member) =>
      matchesProtocol(session, member.url)
        ? memberRow(session, member)
        : unreachable(member.id, member.url, 'it was not asked: --url names another protocol'),
    ),
  );
  const needsRelay = others.length > 0 && !others.some(({ reachable }) => reachable);
  const rows = [...listed, ...(needsRelay ? await withReports(session, others) : others)];
  return { rows, errors, leader: members.find(({ isLeader }) => isLeader) };
}

/**
 * Fills in the role and term of members that this machine cannot reach, using status reports relayed by a reachable
 * node.
 */
async function withReports(session: Session, rows: readonly NodeRow[]): Promise<NodeRow[]> {
  const reports = await reportsByNode(session);
  return rows.map((row) => {
    const report = row.node === null ? undefined : reports.get(row.node);
    return report === undefined ? row : { ...row, role: ROLES[report.role], term: report.term };
  });
}

/**
 * Returns the member list from the cluster view with the highest term. Views that name a leader are preferred, because
 * a node that knows of no leader may have been removed or partitioned.
 */
function newestMembers(views: readonly (ClusterView | undefined)[]): readonly MemberView[] {
  const [newest] = views
    .filter((view) => view !== undefined)
    .toSorted((a, b) => Number(b.leader !== null) - Number(a.leader !== null) || b.term - a.term);
  return newest?.members ?? [];
}

/** Returns the members that are not listed in `--url`. */
function othersThan(listed: readonly NodeRow[], members: readonly MemberView[]): MemberView[] {
  return members.filter(({ id, url }) => !listed.some((row) => row.node === id || row.url === url));
}

/**
 * Fetches the status of the nodes in `--url`. If all respond, repeats the request, because the first latency includes
 * connection setup.
 */
async function reportsOf({ client, call }: Session): Promise<NodeReport[]> {
  const first = await client.status(call);
  return first.every(({ reachable }) => reachable) ? client.status(call) : first;
}

/** Fetches a node's view of the cluster. Returns `undefined` on failure, for example if the node needs a token. */
async function viewFrom({ client, call }: Session, url: string): Promise<ClusterView | undefined> {
  return client.cluster.status({ ...call, from: url }).catch(() => undefined);
}

/** Maps the role names used by `/v1` to the names used by the status endpoint of the root API. */
const ROLES = {
  leader: 'Leader',
  follower: 'Follower',
  candidate: 'Candidate',
  'pre-candidate': 'Follower',
} as const;

async function memberRow({ client, call }: Session, { id, url }: MemberView): Promise<NodeRow> {
  try {
    await client.cluster.status({ ...call, from: url, sameCluster: true });
    // The latency must not include that check.
    const startedMs = performance.now();
    const { role, term } = await client.cluster.status({ ...call, from: url });
    return reachableRow(id, {
      url,
      role: ROLES[role],
      term,
      latencyMs: performance.now() - startedMs,
    });
  } catch (error) {
    return unreachable(id, url, reasonOf(error));
  }
}

/**
 * Builds the row for a node. Behind a proxy, `report` and `view` may come from different nodes, so the ID, role and
 * term are all taken from the same response.
 */
function toRow(report: NodeReport, view: ClusterView | undefined): NodeRow {
  if (!report.reachable) return unreachable(null, report.url, report.error.reason);
  if (view === undefined) return reachableRow(null, report);
  return reachableRow(view.node, { ...report, role: ROLES[view.role], term: view.term });
}

type NodeResponse = Pick<NodeRow, 'url' | 'role' | 'term'> & { readonly latencyMs: number };

function reachableRow(
  node: number | null,
  { url, role, term, latencyMs: ms }: NodeResponse,
): NodeRow {
  const latencyMs = Math.round(ms * 10) / 10;
  return { node, url, reachable: true, role, term, latencyMs, error: null };
}

function unreachable(node: number | null, url: string, error: string): NodeRow {
  return { node, url, reachable: false, role: null, term: null, latencyMs: null, error };
}

const columns: readonly Column<NodeRow>[] = [
  numeric('node'),
  { ...field('url'), keepIntact: true },
  { ...field('role'), color: ({ role }) => role === 'Leader' && 'green' },
  numeric('term'),
  {
    title: 'state',
    text: ({ reachable, role }) => {
      if (reachable) return 'reachable';
      return role === null ? 'unreachable' : 'indirect';
    },
    color: ({ role }) => role === null && 'red',
  },
  {
    title: 'latency',
    text: ({ latencyMs }) => (latencyMs === null ? '-' : `${latencyMs.toFixed(1)} ms`),
    align: 'right',
  },
];
