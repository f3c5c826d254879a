import type { ClusterView, MemberView, NewMember, RrmqError } from '@rrmq/client';
import { V1_TIMEOUT_MS } from '@rrmq/contract';
import { type Command, InvalidArgumentError } from 'commander';
import type { RrmqCommand } from '../../command.ts';
import { Failure, exitCodes, toFailure } from '../../failure.ts';
import { pause, repeatedly, write } from '../../io.ts';
import type { Output } from '../../output.ts';
import { type MemberReport, reportsByNode } from '../../reports.ts';
import type { Session } from '../../session.ts';
import { type Column, field, numeric } from '../../terminal/drawing.ts';
import { printable, capitalize } from '../../terminal/text.ts';
import { formatInstant } from '../../time-bounds.ts';
import { formatBytes, parseInteger, formatQuantity } from '../../units.ts';
import { type WatchOptions, intervalOption, watchOption } from '../monitor/status.ts';

const parseId = parseInteger(1, 1e15);

export function addClusterCommands(program: RrmqCommand): void {
  const cluster = program
    .command('cluster')
    .description('Show and change cluster membership, leadership and version');
  addStatus(cluster);
  addAdd(cluster);
  addRemove(cluster);
  addPromote(cluster);
  addTransfer(cluster);
  addFinalize(cluster);
  addTestNotice(cluster);
}

function addStatus(cluster: RrmqCommand): void {
  cluster
    .command('status')
    .description("Show the cluster's members and their replication state")
    .addOption(watchOption)
    .addOption(intervalOption)
    .details(`
The leader reports this information. If there is no leader, the command shows
what another node knows and exits with code 4. With --watch, -o jsonl prints one
line per refresh.

The lag column counts log entries. If the cluster has a learner, the last column
shows the age of the oldest write that each member lacks, in seconds.

If the leader saves automatic backups, a terminal shows the time of the last
good one. JSON output has it in "lastBackupAt", which is null if none is known.

Examples:
  $ rrmq cluster status
  $ rrmq cluster status --watch
  $ rrmq cluster status -o json | jq '.members[] | {id, lagEntries}'`)
    .runConnected(async (session, options: WatchOptions) =>
      options.watch === true ? watch(session, options.interval) : showOnce(session),
    );
}

function addAdd(cluster: RrmqCommand): void {
  cluster
    .command('add')
    .description('Add a member, which does not vote until it has caught up')
    .argument(
      '<host:port[:internal]>',
      'Host, client port and optional peer port of the node',
      parseAddress,
    )
    .choice(
      '--as <role>',
      'Role of the member after it has caught up',
      ['voter', 'learner'],
      'voter',
    )
    .option(
      '--replaces <id>',
      'Dead member to remove when the new member becomes a voter (default: none)',
      parseId,
    )
    .details(`
The host is an IP address, or a DNS name that all nodes and clients can resolve.
If you omit the peer port, peers use the client port. A node started with --join
adds itself, so you only need this command to register a node before it starts.
The node must then join with exactly this address:
  rrmq-node --join URL --ip HOST --port PORT --internal-port INTERNAL

Examples:
  $ rrmq cluster add 10.0.0.4:7001:7101
  $ rrmq cluster add 10.0.0.4:7001 --as learner
  $ rrmq cluster add '[fd00::4]:7001:7101' --replaces 2`)
    .hook('preAction', allowMoreTime)
    .runConnected(async ({ client, output, call }, address: Address, options: AddOptions) => {
      const addition = await client.cluster.addMember({ address, ...options }, call);
      const { id, added } = addition;
      await output.record(addition, [field('id')]);
      const then = options.as === 'voter' ? ' It will become a voter once it has caught up.' : '';
      await output.note(added ? `Added node ${id}.${then}` : `Node ${id} is already a member.`);
    });
}

function addRemove(cluster: RrmqCommand): void {
  cluster
    .command('remove')
    .description('Remove one or more members, which may include the leader')
    .argument('<id...>', 'Member IDs, as shown by `rrmq cluster status`', collectIds)
    .details(`
All listed members are removed in one membership change. The change is rejected
if the remaining voters could not form a quorum. A removed node cannot rejoin
with its old ID. An unknown ID causes exit code 1.

Examples:
  $ rrmq cluster remove 3
  $ rrmq cluster remove 4 5`)
    .hook('preAction', allowMoreTime)
    .runConnected(async (session, ids: number[]) =>
      show(session, await session.client.cluster.removeMembers(ids, session.call)),
    );
}

function addPromote(cluster: RrmqCommand): void {
  cluster
    .command('promote')
    .description('Promote learners to voters in a single membership change')
    .argument('<id...>', 'Member IDs, as shown by `rrmq cluster status`', collectIds)
    .details(`
Examples:
  $ rrmq cluster promote 4
  $ rrmq cluster promote 4 5`)
    .hook('preAction', allowMoreTime)
    .runConnected(async (session, ids: number[]) =>
      show(session, await session.client.cluster.promote(ids, session.call)),
    );
}

function addTransfer(cluster: RrmqCommand): void {
  cluster
    .command('transfer')
    .description('Transfer leadership to another voter')
    .option('--to <id>', 'ID of the new leader (default: the most up-to-date voter)', parseId)
    .details(`
Examples:
  $ rrmq cluster transfer
  $ rrmq cluster transfer --to 2`)
    .hook('preAction', allowMoreTime)
    .runConnected(async ({ client, output, call }, options: { to?: number }) => {
      const changed = await client.cluster.transferLeadership({ ...call, ...options });
      if (output.isInteractive) await output.note(`Node ${changed.leader} is now the leader.`);
      else await output.record(changed, [field('leader')]);
    });
}

function addFinalize(cluster: RrmqCommand): void {
  cluster
    .command('finalize')
    .description('Finish an upgrade by raising the cluster version')
    .details(`
Use this command after upgrading every node with --hold-version. Afterward, you
can no longer roll back to an older release. Without --hold-version, the cluster
version rises automatically when the last node has been upgraded.

Examples:
  $ rrmq cluster finalize`)
    .hook('preAction', allowMoreTime)
    .runConnected(async ({ client, output, call }) => {
      const version = await client.cluster.finalizeUpgrade(call);
      if (output.isInteractive) await output.note(`The cluster is at version ${version.current}.`);
      else await output.record(version, [field('current')]);
    });
}

function addTestNotice(cluster: RrmqCommand): void {
  cluster
    .command('test-notice')
    .description('Send a test notice to the alert webhook')
    .details(`
The leader posts the notice to the URL in its --alert-url or RRMQ_ALERT_URL. The
command fails unless the webhook accepts the notice. Give every node the same
URL, because any voter can become the leader.

Examples:
  $ rrmq cluster test-notice`)
    .hook('preAction', allowMoreTime)
    .runConnected(async ({ client, output, call }) => {
      const result = await client.cluster.sendTestNotice(call);
      if (!result.delivered) {
        throw new Failure(
          `Node ${result.node} could not deliver the test notice. ${result.error}`,
          'Start every node with the URL of a webhook that it can reach.',
        );
      }
      if (output.isInteractive) await output.note(`Node ${result.node} delivered the test notice.`);
      else await output.record(result, [field('node')]);
    });
}

type AddOptions = Pick<NewMember, 'as' | 'replaces'>;

type Address = NewMember['address'];

/**
 * Raises the default timeout, because membership and leadership changes have to wait for other nodes. Does nothing if
 * the user passed `--timeout`.
 */
function allowMoreTime(change: Command): void {
  const program = change.parent?.parent;
  if (program?.getOptionValueSource('timeout') !== 'default') return;
  program.setOptionValue('timeout', V1_TIMEOUT_MS);
}

async function showOnce(session: Session): Promise<void> {
  const view = await session.client.cluster.status(session.call);
  await show(session, { ...view, ...(await fetchLastBackup(session, view)) });
  if (view.leader !== null) return;
  const hint =
    'Wait for an election, and check with `rrmq status` that a majority of the voters are running.';
  throw new Failure(
    `Node ${view.node} reports that the cluster has no leader.`,
    hint,
    exitCodes.unavailable,
  );
}

type LastBackup = Pick<MemberReport, 'lastBackupAt'>;

/** Fetches the time of the last backup. The result is empty if the leader saves no backups or sends no report. */
async function fetchLastBackup(session: Session, { leader }: ClusterView): Promise<LastBackup> {
  const { isInteractive, isJson } = session.output;
  if (leader === null || !(isInteractive || isJson)) return {};
  const lastBackupAt = (await reportsByNode(session)).get(leader)?.lastBackupAt;
  return lastBackupAt === undefined ? {} : { lastBackupAt };
}

/** How long a refresh waits for the last backup. An unresponsive member delays the reports by seconds. */
const BACKUP_WAIT_MS = 300;

/** Refreshes the status until stopped. A failed poll is reported and does not end the loop. */
async function watch(session: Session, intervalMs: number): Promise<void> {
  const { client, call, output, io } = session;
  let backup: LastBackup = {};
  let fetching: Promise<void> | undefined;
  const refreshBackup = async (view: ClusterView): Promise<void> => {
    backup = await fetchLastBackup(session, view);
    fetching = undefined;
  };
  await repeatedly(io, intervalMs, async () => {
    const result = await client.cluster.status(call).catch((error: RrmqError) => error);
    if (!(result instanceof Error)) {
      fetching ??= refreshBackup(result);
      await Promise.race([fetching, pause(BACKUP_WAIT_MS, io.stop)]);
    }
    if (io.stop.aborted) return;
    await output.clear();
    if (!(result instanceof Error)) return show(session, { ...result, ...backup });
    await write(io.stderr, printable(`error: ${toFailure(result).message}\n`));
  });
}

async function show({ output }: Session, view: ClusterView & LastBackup): Promise<void> {
  for (const line of summaryOf(view)) await output.note(line);
  for (const line of versionLines(view)) await output.note(line);
  if (view.lastBackupAt !== undefined) await output.note(describeBackup(view.lastBackupAt));
  // Only a leader reports the lag.
  const reportsLag = view.role === 'leader';
  const hasLearner = view.members.some(
    ({ role, lagMs }) => role === 'learner' && (reportsLag || lagMs !== undefined),
  );
  const rows = memberRows(view);
  const layOut = (isCompact: boolean): Column<MemberRow>[] => [
    ...memberColumns(output, isCompact),
    ...(hasLearner ? [LAG_SECONDS] : []),
  ];
  const full = layOut(false);
  const fitting = [full, layOut(true)].find((columns) => output.fits(rows, columns));
  if (fitting !== undefined) return output.object(view, rows, fitting);
  const split = full.findIndex(({ title }) => title === 'state');
  await output.records(rows, full.slice(0, split));
  await output.text('\n');
  return output.records(rows, [numeric('id'), ...full.slice(split)]);
}

const describeBackup = (savedAt: string | null): string =>
  `Last backup: ${savedAt === null ? 'none is known. Run `rrmq problems` to check for failures.' : formatInstant(new Date(savedAt))}`;

/** Returns the cluster version, and one line for each sentence about an incomplete upgrade. */
function versionLines({ clusterVersion }: ClusterView): string[] {
  const { current, detail } = clusterVersion;
  return [`Cluster version ${current}`, ...(detail?.split(/(?<=\.) /) ?? [])];
}

/** Parses `host:port` or `host:port:internal`. An IPv6 address must be in brackets. */
function parseAddress(text: string): Address {
  const [, host = '', port = '', internal] =
    /^(\[[0-9A-Fa-f:.]+\]|[A-Za-z0-9._-]+):(\d{1,5})(?::(\d{1,5}))?$/.exec(text) ?? [];
  const ports = [port, internal ?? port].map(Number);
  if (host === '' || ports.some((each) => each < 1 || each > 65_535)) {
    throw new InvalidArgumentError(
      'It must be host:port or host:port:internal, such as 10.0.0.4:7001:7101.',
    );
  }
  const ip = host.replace(/^\[|\]$/g, '');
  return { ip, port: Number(port), internalPort: Number(internal ?? port) };
}

function collectIds(text: string, before: readonly number[] | undefined): number[] {
  return [...(before ?? []), parseId(text)];
}

/** A row of the member table. Free disk space is only known for the node that handled the request. */
interface MemberRow extends MemberView {
  /** Free disk space, or `null` if the node has not measured it yet. */
  readonly freeBytes?: number | null;
}

/**
 * Returns one row per member. The leader does not track replication to itself, so the leader's row is filled in with
 * the last log index and a lag of 0.
 */
function memberRows({ members, node, role, indexes, disk }: ClusterView): MemberRow[] {
  return members.map((member) => {
    if (member.id !== node || role !== 'leader') return member;
    return { ...member, match: indexes.last, lagEntries: 0, lagMs: 0, freeBytes: disk.freeBytes };
  });
}

const memberColumns = (output: Output, isCompact: boolean): readonly Column<MemberRow>[] => [
  numeric('id'),
  { ...field('url'), keepIntact: true },
  {
    title: 'role',
    text: (member) => (isCompact && member.isLeader ? 'leader' : roleOf(member, output)),
    color: ({ isLeader }) => isLeader && 'green',
  },
  {
    title: 'state',
    text: (member) => stateOf(member, output),
    color: ({ live }) => live === false && 'red',
  },
  numeric('match'),
  numeric('lagEntries', 'lag'),
  {
    title: isCompact ? 'disk free' : 'disk',
    text: (member) => diskOf(member, isCompact ? '' : ' free'),
    color: ({ room }) => room === false && 'red',
  },
];

/** The lag is rounded up, so that it is never understated. */
const LAG_SECONDS: Column<MemberRow> = {
  title: 'lag (s)',
  text: ({ lagMs }) => (lagMs === undefined ? '-' : (Math.ceil(lagMs / 100) / 10).toFixed(1)),
  align: 'right',
};

/** Returns the two summary lines that appear above the member table. */
function summaryOf(view: ClusterView): string[] {
  const { clusterId, node, term, leader, isSettled, indexes, members } = view;
  const voters = members.filter(({ role }) => role === 'voter').length;
  const state = [
    `term ${term}`,
    leader === null ? 'no leader' : `leader ${leader}`,
    `${formatQuantity(members.length, 'member')} (${voters} voting)${isSettled ? '' : ', membership change in progress'}`,
    `commit index ${indexes.committed}, flushed index ${indexes.flushed}`,
  ];
  return [`Cluster ${clusterId}, as reported by node ${node}`, capitalize(state.join(', '))];
}

function roleOf({ role, isLeader, promoting, replaces }: MemberView, output: Output): string {
  if (isLeader) return `${role}, leader`;
  if (promoting !== true) return role;
  if (replaces !== undefined) {
    const verb = output.wording({ table: 'replacing node', plain: 'to replace' });
    return `${role}, ${verb} ${replaces}`;
  }
  return `${role}, ${output.wording({ table: 'catching up', plain: 'to be voter' })}`;
}

/** Returns a member's replication state. Only the leader tracks replication, and only for members other than itself. */
function stateOf({ live, state }: MemberView, output: Output): string {
  if (live === undefined) return '-';
  return live ? (state ?? '-') : output.wording({ table: 'unreachable', plain: 'silent' });
}

/** Returns a member's disk status, or `?` if the member is unreachable. */
function diskOf({ room, live, freeBytes }: MemberRow, suffix: string): string {
  if (room === false) return 'full';
  if (room === true) return live === true ? 'ok' : '?';
  return typeof freeBytes === 'number' ? formatBytes(freeBytes) + suffix : '-';
}
