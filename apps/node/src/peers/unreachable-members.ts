import type { Group, GroupAdmin, Member, NodeAddress, NodeId } from '@rrmq/raft';
import { isSameAddress } from '@rrmq/raft/internal';
import type { Logger } from 'pino';

const CHECKS_MIN = 4;
const CHECK_INTERVAL_MS_MAX = 1_000;

interface UnreachableMembersOptions {
  readonly node: Pick<Group<unknown>, 'status'> & { readonly admin: GroupAdmin };
  /** The initial members, or the number of initial members if `--peers` is a single DNS name. */
  readonly first: readonly NodeAddress[] | number;
  readonly logger: Logger;
}

/**
 * Removes members that stay unreachable, so that a cluster that was scaled up shrinks again when the extra nodes are
 * shut down. Members are removed only while this node is the leader.
 */
export class UnreachableMembers {
  readonly #options: UnreachableMembersOptions;
  /** When each unreachable member was first seen to be unreachable. */
  #unreachableSince = new Map<NodeId, number>();

  constructor(options: UnreachableMembersOptions) {
    this.#options = options;
  }

  /**
   * Starts checking for unreachable members. The timer never needs clearing, because a stopping node rejects membership
   * changes.
   */
  dropAfter(afterMs: number): void {
    const everyMs = Math.min(CHECK_INTERVAL_MS_MAX, afterMs / CHECKS_MIN);
    setInterval(() => this.#dropUnreachable(afterMs), everyMs).unref();
  }

  #dropUnreachable(afterMs: number): void {
    const { node, logger } = this.#options;
    const nowMs = performance.now();
    const unreachable = node.admin.gauges().peers.filter(({ live }) => !live);
    this.#unreachableSince = new Map(
      unreachable.map(({ id }) => [id, this.#unreachableSince.get(id) ?? nowMs]),
    );
    const gone = node
      .status()
      .members.findLast(
        (member) =>
          nowMs - (this.#unreachableSince.get(member.id) ?? nowMs) >= afterMs &&
          this.#isRemovable(member),
      );
    if (gone === undefined) return;
    // If the removal is rejected, the next check tries again.
    node.admin.changeMembers({ kind: 'remove', ids: [gone.id], mayRejoin: true }, ({ kind }) => {
      const text = `Removed node ${gone.id} (${gone.address.ip}) after it was unreachable for ${afterMs} ms`;
      if (kind === 'done') logger.warn({ event: 'member-dropped', id: gone.id }, text);
    });
  }

  /**
   * Returns whether the member may be removed. Members listed in `--peers` are kept, and so are learners that do not
   * await promotion, such as a standby. The number of voters never drops below the initial cluster size.
   */
  #isRemovable({ id, address }: Member): boolean {
    const { node, first } = this.#options;
    const { voters, learners, promoting } = node.status().configuration;
    if (learners.includes(id) && !promoting.some((each) => each.id === id)) return false;
    const count = typeof first === 'number' ? first : first.length;
    const isListed =
      typeof first !== 'number' && first.some((each) => isSameAddress(each, address));
    return !isListed && (!voters.includes(id) || voters.length > count);
  }
}
