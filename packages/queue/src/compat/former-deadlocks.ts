/*
 * Without `completeSearches`, a suspension searches for a deadlock only once, and gives up at its
 * limits. A wait for a signal ends only the holds on the key of the waiting job.
 */
import { DEADLOCK_BYTES_PER_READ, DEADLOCK_CHILDREN_MAX, DEADLOCK_READS_MAX } from '../limits.ts';
import { toChildId } from '../state/jobs/children.ts';
import type { KeyClaim, StepRow } from '../state/jobs/flow-rows.ts';
import type { StepId } from '../state/jobs/flows.ts';
import { listWaits } from '../state/jobs/open-steps.ts';
import { type QueueState, topicByNumber } from '../state/queue-state.ts';
import { mayHaveHolds } from '../state/topics/topic.ts';

/** Ends the holds of a newly suspended job and of its ancestors, if the job cannot finish while they last. */
export function formerlyEndDeadlocks(state: QueueState, flow: number): void {
  const claims = state.flows.find(flow)?.claims?.filter((claim) => canEnd(state, claim)) ?? [];
  if (claims.length === 0) return;
  const awaited = new HoldSearch(state).findAwaited(flow);
  for (const claim of claims) {
    const topic = awaited.has(claim.flow) ? topicByNumber(state, claim.topicNumber) : undefined;
    if (topic === undefined) continue;
    topic.ready.keys.endHolds(claim.key, [claim.flow]);
    state.dirty.touched(topic);
  }
}

/** Returns whether a claim is in use, and its topic has not asked for holds that last until their job ends. */
function canEnd(state: QueueState, { flow, topicNumber, key }: KeyClaim): boolean {
  const topic = topicByNumber(state, topicNumber);
  if (topic === undefined || topic.settings.keys?.holdWhileWaiting) return false;
  return topic.ready.keys.find(key)?.holds?.isHeldBy(flow) === true;
}

/** Follows a suspended job to its children, each job to the holders of its key, and those holders to their children. */
class HoldSearch {
  readonly #state: QueueState;
  /** The flows of the jobs to visit. */
  readonly #found = new Set<number>();
  readonly #awaited = new Set<number>();
  #readsLeft = DEADLOCK_READS_MAX;

  constructor(state: QueueState) {
    this.#state = state;
  }

  /** Returns the flows of the holders that a job directly or indirectly waits for. */
  findAwaited(start: number): ReadonlySet<number> {
    // A set also visits the items that are added during the iteration.
    for (const flow of this.#found.add(start)) if (this.#readsLeft > 0) this.#visit(flow);
    return this.#awaited;
  }

  #visit(flow: number): void {
    const { flows } = this.#state;
    const row = flows.find(flow);
    const own = flows.step({ flow, position: 0 });
    this.#readsLeft -= 1;
    if (row?.job?.isSuspended !== true || own === undefined) return;
    const { children, calls, hasRetry, hasSignal, reads } = listWaits(flows, flow, row);
    this.#readsLeft -= reads;
    // A later job of the key may send the signal, and that job waits for every holder.
    this.#addHolders(own, flows.identityOf(flow, row)?.key, hasSignal && !hasRetry);
    for (const child of children) if (this.#readsLeft > 0) this.#visitChild(child);
    for (const call of calls) this.#visitCall(call);
  }

  /** Visits the last children of a `calls` step, which usually finish last. It leaves reads for the jobs that they wait for. */
  #visitCall(id: StepId): void {
    const { flows } = this.#state;
    const { published = 0 } = flows.step(id)?.call ?? {};
    const first = Math.max(published - DEADLOCK_CHILDREN_MAX, 0);
    for (let index = published - 1; index >= first && this.#readsLeft > 0; index -= 1) {
      const child = flows.step(toChildId(id, index));
      this.#readsLeft -= 1;
      if (child?.status === 'live' && !child.awaitsKey) this.#visitChild(child);
    }
  }

  #visitChild(child: StepRow): void {
    const { attempts, flows } = this.#state;
    const topic = topicByNumber(this.#state, child.topicNumber);
    if (topic === undefined) return;
    const { ownFlow } = attempts.find(topic, child.sequence) ?? {};
    if (ownFlow !== undefined && flows.find(ownFlow)?.job?.isSuspended === true) {
      this.#found.add(ownFlow);
      return;
    }
    if (!mayHaveHolds(topic) || topic.leases.get(child.sequence) !== undefined) return;
    const { key, bytes = 0 } = topic.live.find(child.sequence)?.readHead() ?? {};
    this.#readsLeft -= 1 + Math.floor(bytes / DEADLOCK_BYTES_PER_READ);
    this.#addHolders(child, key, false);
  }

  /** Adds the holders of a job's key that the job cannot pass. */
  #addHolders(job: StepRow, key: string | undefined, needsAll: boolean): void {
    if (key === undefined) return;
    const holds = topicByNumber(this.#state, job.topicNumber)?.ready.keys.find(key)?.holds;
    const { ancestors = [], holdsAs } = holds?.find(job.sequence) ?? {};
    if (holds === undefined || (holdsAs !== undefined && !needsAll)) return;
    const holders = holds.holders;
    this.#readsLeft -= Math.max(holders.length - 1, 0);
    for (const holder of holders) {
      if (!needsAll && ancestors.includes(holder)) continue;
      this.#awaited.add(holder);
      this.#found.add(holder);
    }
  }
}
