// The leader's decision whether a damaged member may give up its data (decision 0051).
import { randomUUID } from 'node:crypto';
import type { GroupGauges, GroupStatus, Member, NodeAddress, NodeId } from '@rrmq/raft';
import { isQuorum, isSameAddress } from '@rrmq/raft/internal';

/** A round ends when its member stops asking. This covers the member's restart. */
const ROUND_IDLE_MS = 30_000;

/** A voter counts as caught up if it has every entry that is older than this. */
const LAG_MS_MAX = 5_000;

export type Permit =
  | { readonly kind: 'allowed' }
  /** The leader is working toward an agreement. */
  | { readonly kind: 'pending'; readonly why: string }
  | Refusal;

export interface Refusal {
  readonly kind: 'refused';
  readonly why: string;
  /** Whether the obstacle is known not to pass by itself. */
  readonly needsOperator: boolean;
}

/**
 * A voter's progress in one round. `idle` means that it knows of no damage, and has not begun.
 * `silent` means that it has not responded.
 */
export type CheckState = 'idle' | 'running' | 'passed' | 'failed' | 'silent';

export interface PermitRequest {
  readonly address: NodeAddress;
  /** The newest cluster version that the damaged node supports. */
  readonly version: number;
}

interface RepairPermitsOptions {
  readonly status: () => Pick<GroupStatus, 'id' | 'role' | 'term' | 'ready' | 'configuration'>;
  readonly gauges: () => Pick<GroupGauges, 'startedMembers'> & {
    readonly peers: readonly { id: NodeId; live: boolean; lagMs?: number }[];
    readonly versions: { readonly current: number };
  };
  /** Asks a voter about its data. A round that the voter has not seen starts a full check. */
  readonly askVoter: (voter: Member, round?: string) => Promise<CheckState>;
  readonly nowMs: () => number;
}

/** The checks on behalf of one damaged member. */
interface Round {
  readonly id: string;
  readonly member: NodeId;
  readonly term: number;
  askedAtMs: number;
}

export const refused = (why: string): Refusal => ({ kind: 'refused', why, needsOperator: true });
export const refusedForNow = (why: string): Refusal => ({ ...refused(why), needsOperator: false });
const pending = (why: string): Permit => ({ kind: 'pending', why });

export const NO_MAJORITY = 'the other voters are not a majority that is caught up and intact';

export class RepairPermits {
  readonly #options: RepairPermitsOptions;
  #round: Round | undefined;

  constructor(options: RepairPermitsOptions) {
    this.#options = options;
  }

  async decide({ address, version }: PermitRequest): Promise<Permit> {
    const { configuration } = this.#options.status();
    const { startedMembers = [], versions } = this.#options.gauges();
    const member = configuration.members.find(
      (each) => isSameAddress(each.address, address) && configuration.voters.includes(each.id),
    );
    // A cluster that has never met the member may be a second cluster, without the member's data.
    if (member === undefined || !startedMembers.includes(member.id))
      return refused('the leader does not know this node as a voter');
    if (version < versions.current) return refused('this release is too old for the cluster');
    const permit = await this.#decideFor(member.id);
    if (permit.kind === 'refused' && this.#round?.member === member.id) this.#round = undefined;
    return permit;
  }

  async #decideFor(member: NodeId): Promise<Permit> {
    // A full check is expensive, so first rule out the voters that already know of damage.
    const known = await this.#askVoters(member);
    const mayPass = (voter: NodeId): boolean => voter !== member && known.get(voter) !== 'failed';
    if (!isQuorum(this.#options.status().configuration, mayPass)) return refused(NO_MAJORITY);
    if (!this.#isMajority(known, ['idle'])) return refusedForNow(NO_MAJORITY);
    const earlier = this.#findObstacle(member);
    if (earlier !== undefined) return earlier;
    const round = this.#enterRound(member);
    if (round.member !== member) return pending(`node ${round.member} is replaced first`);
    const states = await this.#askVoters(member, round.id);
    if (!this.#isMajority(states, ['running', 'passed'])) return refusedForNow(NO_MAJORITY);
    const isCurrent = this.#round === round && round.term === this.#options.status().term;
    if (!isCurrent || !this.#isMajority(states, ['passed']))
      return pending('the other voters are checking their data');
    return this.#findObstacle(member) ?? { kind: 'allowed' };
  }

  /** Returns the round in progress, or starts one for `member`. */
  #enterRound(member: NodeId): Round {
    const { term, configuration } = this.#options.status();
    const nowMs = this.#options.nowMs();
    const isOver = (round: Round): boolean =>
      round.term !== term ||
      nowMs - round.askedAtMs > ROUND_IDLE_MS ||
      !configuration.voters.includes(round.member);
    if (this.#round === undefined || isOver(this.#round))
      this.#round = { id: randomUUID(), member, term, askedAtMs: nowMs };
    if (this.#round.member === member) this.#round.askedAtMs = nowMs;
    return this.#round;
  }

  #findObstacle(member: NodeId): Permit | undefined {
    const { outgoing, promoting } = this.#options.status().configuration;
    if (outgoing.length > 0) return pending('a membership change is in progress');
    const other = promoting.find(({ replaces }) => replaces !== undefined && replaces !== member);
    if (other === undefined) return undefined;
    const isLive = this.#options.gauges().peers.some(({ id, live }) => id === other.id && live);
    const why = `the replacement of node ${other.replaces} has not finished`;
    return isLive ? pending(why) : refusedForNow(why);
  }

  async #askVoters(except: NodeId, round?: string): Promise<Map<NodeId, CheckState>> {
    const { members, voters } = this.#options.status().configuration;
    const others = members.filter(({ id }) => id !== except && voters.includes(id));
    const ask = async (voter: Member) =>
      [voter.id, await this.#options.askVoter(voter, round)] as const;
    return new Map(await Promise.all(others.map(ask)));
  }

  /** Returns whether caught-up voters in the wanted states, including the leader, are a quorum. */
  #isMajority(states: ReadonlyMap<NodeId, CheckState>, wanted: readonly CheckState[]): boolean {
    const { id: self, role, ready, configuration } = this.#options.status();
    const { peers } = this.#options.gauges();
    const isCaughtUp = (voter: NodeId): boolean =>
      voter === self ||
      peers.some(({ id, live, lagMs = Infinity }) => id === voter && live && lagMs <= LAG_MS_MAX);
    const counts = (voter: NodeId): boolean =>
      wanted.includes(states.get(voter) ?? 'failed') && isCaughtUp(voter);
    return role === 'leader' && ready && counts(self) && isQuorum(configuration, counts);
  }
}
