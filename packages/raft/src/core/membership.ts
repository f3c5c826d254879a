// Validates and starts membership changes (§6, thesis §4.3), one at a time. Requests are idempotent. The later steps of
// a change are in `joint-consensus.ts`.
import type { Configuration, Member, NodeAddress } from './configuration.ts';
import {
  appendConfiguration,
  enterJoint,
  quorumAtRisk,
  withInstance,
  withLearner,
  withPromotion,
} from './joint-consensus.ts';
import { type LogIndex, type NodeId, logIndex } from './numbers.ts';
import { isConfirmed, nameOf, whyUnavailable } from './peer-status.ts';
import type { Leader } from './role.ts';
import type { CoreState } from './state.ts';

/** A request to change the membership (§6, thesis §4). */
export type MembershipChange =
  /**
   * Adds a member as a learner. With `as: 'voter'`, it is promoted automatically when it has caught up, and the member
   * in `replaces` is removed in the same step.
   */
  | {
      readonly kind: 'add';
      readonly address: NodeAddress;
      readonly instanceId: string | undefined;
      readonly as: 'voter' | 'learner';
      readonly replaces: NodeId | undefined;
    }
  /** Promotes learners that have caught up. */
  | { readonly kind: 'promote'; readonly ids: readonly NodeId[] }
  /**
   * Removes voters or learners, which may include the leader. `mayRejoin` records that they were
   * only unreachable, and that no operator has retired them.
   */
  | { readonly kind: 'remove'; readonly ids: readonly NodeId[]; readonly mayRejoin?: boolean }
  /** Records in the cluster's identity that a backup is being restored. No member changes. */
  | { readonly kind: 'record-restore' };

/** Number of dropped members to remember. A member that was dropped earlier needs a restart. */
const DROPPED_MAX = 32;

/** Why a membership change was rejected. Nothing was appended to the log. */
export type MembershipRefusal =
  | 'not-leader'
  /** The leader has not heard from a quorum recently, or has not committed its first entry yet. */
  | 'unconfirmed'
  | 'transferring'
  /** An earlier change has not finished. */
  | 'change-in-progress'
  /** Fewer than a majority of the resulting voters are reachable and caught up. */
  | 'would-lose-quorum'
  | 'unknown-member'
  | 'not-caught-up'
  /** Another member has this address. */
  | 'address-taken'
  | 'invalid-change'
  | 'stopping';

export type MembershipResult =
  /**
   * The change was appended at `index`. If nothing had to change, `index` is 0. `id` is the added member, if any. The
   * change is complete when the configuration is committed and joint consensus has ended.
   */
  | { readonly ok: true; readonly index: LogIndex; readonly id: NodeId | undefined }
  /** `text` is a human-readable explanation. */
  | { readonly ok: false; readonly reason: MembershipRefusal; readonly text: string };

type Add = Extract<MembershipChange, { kind: 'add' }>;

export function changeMembers(core: CoreState, change: MembershipChange): MembershipResult {
  const { role } = core;
  if (role.kind !== 'leader') return refused('not-leader', 'This node is not the leader.');
  if (core.committed < role.termStart) {
    return refused(
      'unconfirmed',
      'The new leader has not committed its first entry yet. Try again shortly.',
    );
  }
  if (!isConfirmed(core, role)) {
    return refused('unconfirmed', 'The leader cannot currently reach a quorum. Try again shortly.');
  }
  if (role.transfer !== undefined) {
    const target = nameOf(core.configuration, role.transfer.target);
    return refused(
      'transferring',
      `A leadership transfer to ${target} is in progress. Try again shortly.`,
    );
  }
  switch (change.kind) {
    case 'add':
      return add(core, role, change);
    case 'promote':
      return promote(core, role, [...new Set(change.ids)]);
    case 'remove':
      return remove(core, role, [...new Set(change.ids)], change.mayRejoin === true);
    case 'record-restore':
      return recordRestore(core, role);
    default:
      change satisfies never;
      return refused(
        'invalid-change',
        'The membership change must be "add", "promote" or "remove".',
      );
  }
}

/** Checks whether the latest configuration is committed and joint consensus has ended. */
export function isSettled(core: CoreState): boolean {
  return core.configurationIndex <= core.committed && core.configuration.outgoing.length === 0;
}

function add(core: CoreState, leader: Leader, change: Add): MembershipResult {
  const { configuration } = core;
  const { address, instanceId, replaces } = change;
  const known = configuration.members.find(
    (member) => member.id !== replaces && haveSameAddress(member.address, address),
  );
  if (known !== undefined && !isLostReplacement(core, leader, change, known))
    return addAgain(core, leader, change, known);
  const rest =
    known === undefined
      ? configuration
      : enterJoint(configuration, { promote: [], remove: [known.id] });
  const promotion = change.as === 'voter' ? { replaces } : undefined;
  const next = withLearner(rest, { address, instanceId }, promotion);
  return refusalToAdd(rest, change) ?? append(core, leader, next, configuration.nextId);
}

/**
 * Checks whether `known` is a learner that began the same replacement and then lost its disk too.
 * That learner would otherwise block the address for good.
 */
function isLostReplacement(core: CoreState, leader: Leader, change: Add, known: Member): boolean {
  const { instanceId, replaces } = change;
  if (instanceId === undefined || known.instanceId === undefined) return false;
  if (instanceId === known.instanceId || replaces === undefined) return false;
  const promotion = core.configuration.promoting.find(({ id }) => id === known.id);
  return promotion?.replaces === replaces && whyUnavailable(core, leader, known.id) !== undefined;
}

/** Handles an `add` for an address that a member already has. This is either a retry or a conflict. */
function addAgain(core: CoreState, leader: Leader, change: Add, known: Member): MembershipResult {
  const { configuration } = core;
  const { id } = known;
  const isLearner = configuration.learners.includes(id);
  // A learner that was added without an instance ID takes the ID of the first node that joins from the learner's
  // address.
  const binds = isLearner && known.instanceId === undefined && change.instanceId !== undefined;
  if (binds) {
    const next = withInstance(configuration, { id, instanceId: change.instanceId });
    return refusalToAdd(configuration, change) ?? append(core, leader, next, id);
  }
  if (known.instanceId !== change.instanceId) {
    const name = nameOf(configuration, id);
    const text = `The address is already used by ${name}, which has a different data directory. Remove or replace that member first.`;
    return refused('address-taken', text);
  }
  if (!isLearner && !configuration.voters.includes(id)) return inProgress(core);
  const promoting = configuration.promoting.some((promotion) => promotion.id === id);
  if (change.as === 'learner' || !isLearner || promoting) return nothingToDo(core, id);
  const next = withPromotion(configuration, { id, replaces: change.replaces });
  return refusalToAdd(configuration, change) ?? append(core, leader, next, id);
}

function refusalToAdd(configuration: Configuration, change: Add): MembershipResult | undefined {
  const { address, instanceId, replaces } = change;
  const sameInstance = configuration.members.find(
    (member) => instanceId !== undefined && member.instanceId === instanceId,
  );
  const hasSameAddress =
    sameInstance !== undefined && haveSameAddress(sameInstance.address, address);
  if (sameInstance !== undefined && (!hasSameAddress || sameInstance.id === replaces)) {
    const text = `The data directory already belongs to ${nameOf(configuration, sameInstance.id)}. Remove that member first.`;
    return refused('invalid-change', text);
  }
  if (replaces === undefined) return undefined;
  if (change.as === 'learner')
    return refused(
      'invalid-change',
      'A learner cannot replace a member. Add the node as a voter instead.',
    );
  if (!configuration.members.some(({ id }) => id === replaces)) return unknown(replaces);
  const rival = configuration.promoting.find((promotion) => promotion.replaces === replaces);
  if (rival === undefined) return undefined;
  const [replaced, by] = [nameOf(configuration, replaces), nameOf(configuration, rival.id)];
  return refused(
    'invalid-change',
    `Cannot replace ${replaced}: it is already being replaced by ${by}.`,
  );
}

function promote(core: CoreState, leader: Leader, ids: readonly NodeId[]): MembershipResult {
  const { members, learners, promoting } = core.configuration;
  if (ids.length === 0) return refused('invalid-change', 'Specify at least one member ID.');
  const unknownId = ids.find((id) => !members.some((member) => member.id === id));
  if (unknownId !== undefined) return unknown(unknownId);
  const chosen = ids.filter((id) => learners.includes(id));
  if (chosen.length === 0) return nothingToDo(core, undefined);
  if (!isSettled(core)) return inProgress(core);
  const reasons = chosen
    .map((id) => whyUnavailable(core, leader, id))
    .filter((reason) => reason !== undefined);
  if (reasons.length > 0)
    return refused('not-caught-up', `Cannot promote yet: ${reasons.join('; ')}.`);
  const replaced = promoting
    .filter(({ id }) => chosen.includes(id))
    .map(({ replaces }) => replaces)
    .filter((id) => id !== undefined);
  return move(core, leader, enterJoint(core.configuration, { promote: chosen, remove: replaced }));
}

function remove(
  core: CoreState,
  leader: Leader,
  ids: readonly NodeId[],
  mayRejoin: boolean,
): MembershipResult {
  const { voters, learners, nextId } = core.configuration;
  if (ids.length === 0) return refused('invalid-change', 'Specify at least one member ID.');
  const unknownId = ids.find((id) => id < 1 || id >= nextId);
  if (unknownId !== undefined) return unknown(unknownId);
  const chosen = ids.filter((id) => voters.includes(id) || learners.includes(id));
  if (chosen.length === 0) return nothingToDo(core, undefined);
  if (!isSettled(core)) return inProgress(core);
  const next = enterJoint(core.configuration, { promote: [], remove: chosen });
  const dropped = [...(next.dropped ?? []), ...chosen].slice(-DROPPED_MAX);
  return move(core, leader, mayRejoin ? { ...next, dropped } : next);
}

/** Marks the cluster as restored. The voters stay the same, so another change may be in progress. */
function recordRestore(core: CoreState, leader: Leader): MembershipResult {
  const { configuration } = core;
  if (configuration.founding === undefined || configuration.founding.isRestored)
    return nothingToDo(core, undefined);
  const founding = { ...configuration.founding, isRestored: true } as const;
  appendConfiguration(core, leader, { ...configuration, founding });
  return { ok: true, index: core.configurationIndex, id: undefined };
}

function move(core: CoreState, leader: Leader, next: Configuration): MembershipResult {
  if (next.voters.length === 0)
    return refused('invalid-change', 'The last voter cannot be removed.');
  const risk = next.outgoing.length > 0 ? quorumAtRisk(core, leader, next.voters) : undefined;
  if (risk !== undefined) return refused('would-lose-quorum', risk);
  return append(core, leader, next);
}

/** Starts a change unless an earlier one is still in progress. `id` is the member being added, if any. */
function append(
  core: CoreState,
  leader: Leader,
  next: Configuration,
  id?: NodeId,
): MembershipResult {
  if (!isSettled(core)) return inProgress(core);
  appendConfiguration(core, leader, next);
  return { ok: true, index: core.configurationIndex, id };
}

/** Returns success for a change that was already requested. The entry for that change may not be committed yet. */
function nothingToDo(core: CoreState, id: NodeId | undefined): MembershipResult {
  return { ok: true, index: isSettled(core) ? logIndex(0) : core.configurationIndex, id };
}

function inProgress({ configuration, configurationIndex }: CoreState): MembershipResult {
  const names = configuration.voters.map((id) => nameOf(configuration, id)).join(', ');
  const text = `A membership change (entry ${configurationIndex}) is still in progress. Its voters are ${names}. Try again when it has finished.`;
  return refused('change-in-progress', text);
}

const unknown = (id: NodeId): MembershipResult =>
  refused('unknown-member', `Node ${id} is not a member of the cluster.`);

function refused(reason: MembershipRefusal, text: string): MembershipResult {
  return { ok: false, reason, text };
}

/** Checks whether two addresses conflict, meaning that they have the same host and the same client port or peer port. */
function haveSameAddress(a: NodeAddress, b: NodeAddress): boolean {
  return a.ip === b.ip && (a.port === b.port || a.internalPort === b.internalPort);
}
