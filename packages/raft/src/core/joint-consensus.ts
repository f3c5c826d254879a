// Joint consensus (§6): the steps of a membership change, and the configuration that each step produces.
import {
  type Configuration,
  type Member,
  type Promotion,
  encodeConfiguration,
  receiversOf,
} from './configuration.ts';
import { EntryType } from './entries.ts';
import { beginRound } from './heartbeats.ts';
import { encodeLeaderEntries } from './leader-time.ts';
import { NO_NODE, type NodeId, nodeId } from './numbers.ts';
import { isConfirmed, whyUnavailable } from './peer-status.ts';
import { Progress } from './progress.ts';
import { replicate } from './replication.ts';
import type { Leader } from './role.ts';
import type { CoreState } from './state.ts';
import { transfer } from './transfer.ts';

/**
 * Takes the next step of a membership change after the previous step has been committed. The leader confirms a new
 * cluster's identity, leaves the joint configuration, steps down if it was removed, or promotes learners that have
 * caught up.
 *
 * The leader takes no step until the first entry of its term is committed. Before that, a competing configuration from
 * an earlier term could still take effect (the single-server change bug reported on raft-dev in 2015).
 */
export function advanceMembership(core: CoreState): void {
  const { role, configuration } = core;
  if (role.kind !== 'leader' || role.transfer !== undefined) return;
  if (core.committed < role.termStart || core.committed < core.configurationIndex) return;
  const { founding } = configuration;
  if (founding?.isConfirmed === false) {
    const confirmed = { ...founding, isConfirmed: true };
    appendConfiguration(core, role, { ...configuration, founding: confirmed });
  } else if (configuration.outgoing.length > 0) {
    appendConfiguration(core, role, leaveJoint(configuration));
  } else if (!core.isVoter) {
    resign(core, role);
  } else if (configuration.promoting.length > 0 && isConfirmed(core, role)) {
    promoteCaughtUp(core, role);
  }
}

/** Appends a configuration entry that includes all known instance IDs. The configuration takes effect immediately. */
export function appendConfiguration(
  core: CoreState,
  leader: Leader,
  configuration: Configuration,
): void {
  const named = withInstances(configuration, core.instances);
  core.append(encodeLeaderEntries(core, EntryType.configuration, [encodeConfiguration(named)]));
  const receivers = receiversOf(core.configuration);
  for (const id of leader.progress.keys()) {
    if (!receivers.includes(id)) leader.progress.delete(id);
  }
  for (const id of receivers) {
    if (id === core.id || leader.progress.has(id)) continue;
    leader.progress.set(id, new Progress(id, core.configurationIndex, core.settings));
  }
  replicate(core, leader);
}

/** Returns `undefined` if a majority of `voters` are live and caught up. Otherwise returns an error message. */
export function quorumAtRisk(
  core: CoreState,
  leader: Leader,
  voters: readonly NodeId[],
): string | undefined {
  const reasons = voters
    .map((id) => whyUnavailable(core, leader, id))
    .filter((reason) => reason !== undefined);
  const reliable = voters.length - reasons.length;
  const needed = Math.floor(voters.length / 2) + 1;
  if (reliable >= needed) return undefined;
  const count = `only ${reliable} of the ${voters.length} resulting voters would be available`;
  return `This change is unsafe: ${count}, and a quorum needs ${needed}. Currently, ${reasons.join('; ')}.`;
}

/** Promotes all caught-up learners in one change. A stuck learner does not block the others. */
function promoteCaughtUp(core: CoreState, leader: Leader): void {
  const ready = core.configuration.promoting.filter(
    ({ id }) => whyUnavailable(core, leader, id) === undefined,
  );
  if (ready.length === 0) return;
  const promote = ready.map(({ id }) => id);
  const remove = ready.map(({ replaces }) => replaces).filter((id) => id !== undefined);
  const next = enterJoint(core.configuration, { promote, remove });
  if (quorumAtRisk(core, leader, next.voters) !== undefined) return;
  appendConfiguration(core, leader, next);
}

/**
 * Steps down after this leader's removal has been committed (§6). The leader announces the commit and transfers
 * leadership to the most up-to-date voter. If no voter is reachable, a new leader is elected after an election timeout.
 */
function resign(core: CoreState, leader: Leader): void {
  beginRound(core, leader);
  if (!transfer(core, undefined).ok) core.becomeFollower(core.term, NO_NODE);
}

/** Adds a learner. The voters do not change, so joint consensus is not needed. */
export function withLearner(
  configuration: Configuration,
  member: Omit<Member, 'id'>,
  promotion: Omit<Promotion, 'id'> | undefined,
): Configuration {
  const id = configuration.nextId;
  const { members, learners, promoting } = configuration;
  return {
    ...configuration,
    members: [...members, { ...member, id }],
    learners: [...learners, id],
    promoting: promotion === undefined ? promoting : [...promoting, { ...promotion, id }],
    nextId: nodeId(id + 1),
  };
}

/** Records the instance ID of a member. The voters do not change. */
export function withInstance(
  configuration: Configuration,
  { id, instanceId }: Pick<Member, 'id' | 'instanceId'>,
): Configuration {
  const members = configuration.members.map((member) =>
    member.id === id ? { ...member, instanceId } : member,
  );
  return { ...configuration, members };
}

/**
 * Fills in the instance IDs that this node knows. Without those IDs, a new member could not detect that a peer's disk
 * was wiped, and would trust a node that has forgotten its votes and acknowledgments.
 */
function withInstances(
  configuration: Configuration,
  instances: ReadonlyMap<NodeId, string>,
): Configuration {
  const members = configuration.members.map((member) => ({
    ...member,
    instanceId: member.instanceId ?? instances.get(member.id),
  }));
  return { ...configuration, members };
}

/** Marks a learner for automatic promotion. */
export function withPromotion(configuration: Configuration, promotion: Promotion): Configuration {
  return { ...configuration, promoting: [...configuration.promoting, promotion] };
}

interface MemberChanges {
  /** Learners to promote to voters. */
  readonly promote: readonly NodeId[];
  /** Voters and learners to remove. */
  readonly remove: readonly NodeId[];
}

/**
 * Returns the configuration for the first phase of a change. If the voters change, the result is the joint
 * configuration C_old,new, in which the old voters still count until `leaveJoint`. Removed learners are dropped
 * immediately.
 */
export function enterJoint(
  configuration: Configuration,
  { promote, remove }: MemberChanges,
): Configuration {
  const stays = (id: NodeId): boolean => !remove.includes(id);
  const voters = [...configuration.voters, ...promote].filter(stays);
  const changes = promote.length > 0 || !configuration.voters.every(stays);
  const learners = configuration.learners.filter((id) => stays(id) && !promote.includes(id));
  const promoting = configuration.promoting
    .filter(({ id }) => learners.includes(id))
    .map(({ id, replaces }) => ({
      id,
      replaces: replaces !== undefined && stays(replaces) ? replaces : undefined,
    }));
  const outgoing = changes ? configuration.voters : [];
  return keepReceivers({ ...configuration, voters, outgoing, learners, promoting });
}

/** Returns C_new, the second phase of a change. The old voters stop counting, and removed members are dropped. */
function leaveJoint(configuration: Configuration): Configuration {
  return keepReceivers({ ...configuration, outgoing: [] });
}

function keepReceivers(configuration: Configuration): Configuration {
  const receivers = receiversOf(configuration);
  const members = configuration.members.filter(({ id }) => receivers.includes(id));
  return { ...configuration, members };
}
