import type { ClusterView, MemberView, NewMember, RrmqError } from '@rrmq/client';
import { V1_TIMEOUT_MS } from '@rrmq/contract';
import { type Command, InvalidArgumentError } from 'commander';
import type { RrmqCommand } from '../command.ts';
import { Failure, exitCodes, toFailure } from '../failure.ts';
import { repeatedly, write } from '../io.ts';
import type { Session } from '../session.ts';
import { type Column, field, numeric } from '../terminal/drawing.ts';
import { printable } from '../terminal/text.ts';
import { formatBytes, parseWhole } from '../units.ts';
import { type WatchOptions, intervalOption, watchOption } from './status.ts';

const parseId = parseWhole(1, 1e15);

/** `rrmq cluster …` */
export function addClusterCommands(program: RrmqCommand): void {
  const cluster = program.command('cluster').description('see and change who belongs to a cluster');
  addStatus(cluster);
  addAdd(cluster);
  addRemove(cluster);
  addPromote(cluster);
  addTransfer(cluster);
}

function addStatus(cluster: RrmqCommand): void {
  cluster
    .command('status')
    .description('show the members as the leader sees them')
    .addOption(watchOption)
    .addOption(intervalOption)
    .details(`
When no leader can be asked, another node says what it knows, and the exit code
is 4. With -o json one object, with -o jsonl one line a look.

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
    .description('make a node a member; it is a learner until it has caught up')
    .argument('<host:port[:internal]>', 'where clients and peers reach it', parseAddress)
    .choice('--as <role>', 'what it is to be', ['voter', 'learner'], 'voter')
    .option('--replaces <id>', 'the member that leaves when this one is promoted', parseId)
    .details(`
The host is an IP address, or a name that all nodes and clients can look up.
Without a port for peers they use the first, too. A node that is started with
--join adds itself; what is added here is the place of one that joins at this
very address (rrmq-node --join URL --ip HOST --port PORT --internal-port
INTERNAL).

Examples:
  $ rrmq cluster add 10.0.0.4:7001:7101
  $ rrmq cluster add 10.0.0.4:7001 --as learner
  $ rrmq cluster add '[fd00::4]:7001:7101' --replaces 2`)
    .hook('preAction', allowMoreTime)
    .runConnected(async ({ client, output, call }, address: Address, options: AddOptions) => {
      const addition = await client.cluster.addMember({ address, ...options }, call);
      const { id, added } = addition;
      await output.record(addition, [field('id')]);
      const then = options.as === 'voter' ? ', and becomes a voter once it has caught up' : '';
      await output.note(added ? `node ${id} was added${then}` : `node ${id} is a member already`);
    });
}

function addRemove(cluster: RrmqCommand): void {
  cluster
    .command('remove')
    .description('make members leave, all in one change; the leader may be among them')
    .argument('<id...>', 'ids as `rrmq cluster status` shows them', collectIds)
    .details(`
Refused when the rest could not go on. A removed node never comes back under its
id.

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
    .description('make learners voters, all in one change')
    .argument('<id...>', 'ids as `rrmq cluster status` shows them', collectIds)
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
    .description('hand leadership over, by default to the voter that has the most')
    .option('--to <id>', 'the voter that shall lead', parseId)
    .details(`
Examples:
  $ rrmq cluster transfer
  $ rrmq cluster transfer --to 2`)
    .hook('preAction', allowMoreTime)
    .runConnected(async ({ client, output, call }, options: { to?: number }) => {
      const changed = await client.cluster.transferLeadership({ ...call, ...options });
      if (output.isForPeople) await output.note(`node ${changed.leader} leads`);
      else await output.record(changed, [field('leader')]);
    });
}

type AddOptions = Pick<NewMember, 'as' | 'replaces'>;

type Address = NewMember['address'];

/** Changes wait for the nodes, so they are given more time than other calls, unless --timeout says how much. */
function allowMoreTime(change: Command): void {
  const program = change.parent?.parent;
  if (program?.getOptionValueSource('timeout') !== 'default') return;
  program.setOptionValue('timeout', V1_TIMEOUT_MS);
}

async function showOnce(session: Session): Promise<void> {
  const view = await session.client.cluster.status(session.call);
  await show(session, view);
  if (view.leader !== null) return;
  const next = 'wait for an election: it needs a majority of the voters';
  throw new Failure(`node ${view.node} knows no leader`, next, exitCodes.unavailable);
}

/** A poll that fails is reported, and the next one follows. */
async function watch(session: Session, intervalMs: number): Promise<void> {
  const { client, call, output, io } = session;
  await repeatedly(io, intervalMs, async () => {
    const seen = await client.cluster.status(call).catch((error: RrmqError) => error);
    if (io.stop.aborted) return;
    await output.clear();
    if (!(seen instanceof Error)) return show(session, seen);
    await write(io.stderr, printable(`error: ${toFailure(seen).message}\n`));
  });
}

async function show({ output }: Session, view: ClusterView): Promise<void> {
  for (const line of summaryOf(view)) await output.note(line);
  await output.object(view, memberRows(view), memberColumns);
}

/** `host:port` or `host:port:internal`; an IPv6 address in brackets. */
function parseAddress(text: string): Address {
  const [, host = '', port = '', internal] =
    /^(\[[0-9A-Fa-f:.]+\]|[A-Za-z0-9._-]+):(\d{1,5})(?::(\d{1,5}))?$/.exec(text) ?? [];
  const ports = [port, internal ?? port].map(Number);
  if (host === '' || ports.some((each) => each < 1 || each > 65_535)) {
    throw new InvalidArgumentError(
      'It must be host:port or host:port:internal, as 10.0.0.4:7001:7101.',
    );
  }
  const ip = host.replace(/^\[|\]$/g, '');
  return { ip, port: Number(port), internalPort: Number(internal ?? port) };
}

function collectIds(text: string, before: readonly number[] | undefined): number[] {
  return [...(before ?? []), parseId(text)];
}

/** A member, and what only the answering node knows of itself. */
interface MemberRow extends MemberView {
  /** `null`: not known yet. */
  readonly freeBytes?: number | null;
}

/** The members of a view. The leader's own figures come from the top of the view; its lag is 0. */
function memberRows({ members, node, role, indexes, disk }: ClusterView): MemberRow[] {
  return members.map((member) => {
    if (member.id !== node || role !== 'leader') return member;
    return { ...member, match: indexes.last, lagEntries: 0, freeBytes: disk.freeBytes };
  });
}

/** A member's line in the table. */
const memberColumns: readonly Column<MemberRow>[] = [
  numeric('id'),
  { ...field('url'), isWhole: true },
  {
    title: 'role',
    text: roleOf,
    color: ({ isLeader }) => isLeader && 'green',
  },
  {
    title: 'state',
    text: stateOf,
    color: ({ live }) => live === false && 'red',
  },
  numeric('match'),
  numeric('lagEntries', 'lag'),
  {
    title: 'disk',
    text: diskOf,
    color: ({ room }) => room === false && 'red',
  },
];

/** What the table leaves out, in two lines. */
function summaryOf(view: ClusterView): string[] {
  const { clusterId, node, term, leader, isSettled, indexes, members } = view;
  const voters = members.filter(({ role }) => role === 'voter').length;
  const state = [
    `term ${term}`,
    leader === null ? 'no leader' : `leader ${leader}`,
    `${voters} voters of ${members.length} members${isSettled ? '' : ', a change is under way'}`,
    `committed ${indexes.committed}, flushed ${indexes.flushed}`,
  ];
  return [`cluster ${clusterId}, seen by node ${node}`, state.join('; ')];
}

function roleOf({ role, isLeader, promoting, replaces }: MemberView): string {
  if (isLeader) return `${role}, leader`;
  if (promoting !== true) return role;
  return replaces === undefined ? `${role}, to be voter` : `${role}, to replace ${replaces}`;
}

/** The state of a member: only the leader knows it, and not its own. */
function stateOf({ live, state }: MemberView): string {
  if (live === undefined) return '-';
  return live ? (state ?? '-') : 'silent';
}

/** The disk of a member. The state of a silent one is unknown. */
function diskOf({ room, live, freeBytes }: MemberRow): string {
  if (room === false) return 'full';
  if (room === true) return live === true ? 'ok' : '?';
  return typeof freeBytes === 'number' ? `${formatBytes(freeBytes)} free` : '-';
}
