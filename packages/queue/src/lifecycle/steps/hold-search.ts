/*
 * A depth-first search that follows a job to its children, and a message to the holders of its key.
 * It ends the default holds that could deadlock. Its whole state is its path, so it can stop after
 * any read and continue in a later entry.
 */
import { DEADLOCK_BYTES_PER_READ, DEADLOCK_PATH_MAX } from '../../limits.ts';
import { countLiveChildren } from '../../state/jobs/child-rows.ts';
import { toChildId } from '../../state/jobs/children.ts';
import type { StepRow } from '../../state/jobs/flow-rows.ts';
import type { Visit } from '../../state/jobs/search-rows.ts';
import { type QueueState, topicByNumber } from '../../state/queue-state.ts';
import { type Topic, mayHaveHolds } from '../../state/topics/topic.ts';
import { endDefaultHold, freeKeysOfAncestors, listClaimants } from './held-keys.ts';

/** The flows of the holders that have been examined completely. Any other job is reached only through its parent. */
export interface Cleared {
  has(flow: number): boolean;
  add(flow: number): void;
}

/** Ending a hold can visit every job that its key tracks, so it counts as this many reads. */
const READS_PER_ENDED_HOLD = 32;
/** Looking at this many jobs in memory counts as one read. */
const JOBS_PER_READ = 64;

export class HoldSearch {
  /** The jobs that wait for each other, starting with the first one. The search is complete when it is empty. */
  readonly path: Visit[];
  readsLeft: number;
  readonly #state: QueueState;
  readonly #cleared: Cleared;
  /** The index in `path` of each flow. */
  readonly #depths: Map<number, number>;

  constructor(state: QueueState, cleared: Cleared, reads: number, path: Visit[] = []) {
    this.path = path;
    this.readsLeft = reads;
    this.#state = state;
    this.#cleared = cleared;
    this.#depths = new Map(path.map(({ flow }, depth) => [flow, depth]));
  }

  /**
   * Extends the path to a job. That can close a cycle, which ends a hold and shortens the path. With
   * `lastSteps`, the search examines only that many of the job's last live steps.
   */
  follow(flow: number, isHolder: boolean, lastSteps?: number): void {
    this.readsLeft -= 1;
    const depth = this.#depths.get(flow);
    if (depth !== undefined) return this.#breakChain(flow, isHolder, depth + 1);
    const row = this.#state.flows.find(flow);
    if (row === undefined || (isHolder && this.#cleared.has(flow))) return;
    // The search cannot rule out a cycle here, and interleaving does less harm than a deadlock.
    if (this.path.length === DEADLOCK_PATH_MAX) return this.#breakChain(flow, isHolder, 0);
    const liveSteps = lastSteps ?? Math.max(row.size - row.completed - row.failed - 1, 0);
    const position = liveSteps > 0 ? row.size - 1 : 0;
    this.#depths.set(flow, this.path.length);
    this.path.push({ flow, isHolder, position, liveSteps, ...NEW_STEP });
  }

  /** Searches until the path is empty or the reads are used up, and returns whether the path is empty. */
  run(): boolean {
    for (let visit = this.path.at(-1); visit && this.readsLeft > 0; visit = this.path.at(-1)) {
      this.readsLeft -= 1;
      if (visit.position === 0) this.#examineJob(visit);
      else if (visit.children > 0) this.#examineChild(visit);
      else this.#examineStep(visit);
    }
    return this.path.length === 0;
  }

  // Each of the next three methods updates the visit first, because following a wait can remove it from the path.

  #examineJob(visit: Visit): void {
    const { flows } = this.#state;
    const { flow } = visit;
    const row = flows.find(flow);
    const own = flows.step({ flow, position: 0 });
    const topic = own?.status === 'live' ? this.#findWaitingTopic(own) : undefined;
    const key = row && topic && flows.identityOf(flow, row)?.key;
    const [holder] = own && topic ? this.#listHolders(visit, own, topic, key) : [];
    this.readsLeft -= 1;
    if (holder !== undefined) {
      visit.lastHolder = holder;
      return this.follow(holder, true);
    }
    this.#shorten(this.path.length - 1);
    if (visit.isHolder) this.#cleared.add(flow);
  }

  #examineStep(visit: Visit): void {
    const { flow, position } = visit;
    const step = this.#state.flows.step({ flow, position });
    if (step?.status !== 'live') return leaveStep(visit, false);
    const { call, durable } = step;
    if (durable?.kind === 'call')
      return this.#examineMessage(visit, step, () => leaveStep(visit, true));
    if (call !== undefined && countLiveChildren(call) > 0) {
      visit.children = call.published;
      visit.liveChildren = countLiveChildren(call);
      return;
    }
    leaveStep(visit, true);
    if (durable?.kind !== 'signal') return;
    this.readsLeft -= 1;
    for (const freed of freeKeysOfAncestors(this.#state, flow)) this.#noteEndedHold(freed);
  }

  #examineChild(visit: Visit): void {
    const child = this.#state.flows.step(toChildId(visit, visit.children - 1));
    if (child?.status !== 'live') return leaveChild(visit, false);
    this.#examineMessage(visit, child, () => leaveChild(visit, true));
  }

  /** Follows a live child, or the next holder that it waits for. Calls `leave` once the child needs no further look. */
  #examineMessage(visit: Visit, child: StepRow, leave: () => void): void {
    const owner = topicByNumber(this.#state, child.topicNumber);
    const ownFlow = owner && this.#state.attempts.find(owner, child.sequence)?.ownFlow;
    if (ownFlow !== undefined) {
      leave();
      return this.follow(ownFlow, false);
    }
    const topic = this.#findWaitingTopic(child);
    if (topic === undefined) return leave();
    const { key, bytes = 0 } = topic.live.find(child.sequence)?.readHead() ?? {};
    this.readsLeft -= 1 + Math.floor(bytes / DEADLOCK_BYTES_PER_READ);
    const [holder, another] = this.#listHolders(visit, child, topic, key);
    if (holder !== undefined && another !== undefined) visit.lastHolder = holder;
    else leave();
    if (holder !== undefined) this.follow(holder, true);
  }

  /** Returns the topic of a live message, if the message could be waiting for a holder of its key. */
  #findWaitingTopic({ topicNumber, sequence }: StepRow): Topic | undefined {
    const topic = topicByNumber(this.#state, topicNumber);
    if (topic === undefined || !mayHaveHolds(topic)) return undefined;
    return topic.leases.get(sequence) === undefined ? topic : undefined;
  }

  /** Returns the holders that a message cannot pass and that the visit has yet to follow, oldest first. */
  #listHolders(visit: Visit, message: StepRow, topic: Topic, key: string | undefined): number[] {
    const holds = key === undefined ? undefined : topic.ready.keys.find(key)?.holds;
    if (key === undefined || holds === undefined) return [];
    const tracked = holds.find(message.sequence);
    if (tracked?.holdsAs !== undefined) return [];
    const { holders } = holds;
    this.readsLeft -= Math.floor(holders.length / JOBS_PER_READ);
    // A child that its key has yet to admit is not tracked, but it will pass its ancestors too.
    const ancestors = tracked?.ancestors ?? listClaimants(this.#state, topic, key, visit.flow);
    return holders.filter((flow) => flow > visit.lastHolder && !ancestors.includes(flow));
  }

  /** Ends the last default hold in the chain that runs from `path[start]` to the job of `flow`. */
  #breakChain(flow: number, isHolder: boolean, start: number): void {
    if (isHolder && this.#endHold(flow)) return;
    for (let depth = this.path.length - 1; depth >= start; depth -= 1) {
      const visit = this.path[depth];
      if (depth % JOBS_PER_READ === 0) this.readsLeft -= 1;
      if (visit?.isHolder === true && this.#endHold(visit.flow)) return;
    }
  }

  #endHold(flow: number): boolean {
    const claim = this.#state.flows.find(flow)?.claims?.at(-1);
    this.readsLeft -= 1;
    if (claim?.flow !== flow || !endDefaultHold(this.#state, claim)) return false;
    this.#noteEndedHold(flow);
    return true;
  }

  /** Drops the part of the path that only a hold has led to, because the earlier jobs no longer wait for it. */
  #noteEndedHold(flow: number): void {
    this.readsLeft -= READS_PER_ENDED_HOLD;
    const depth = this.#depths.get(flow);
    if (depth !== undefined && this.path[depth]?.isHolder === true) this.#shorten(depth);
  }

  #shorten(length: number): void {
    for (const { flow } of this.path.splice(length)) this.#depths.delete(flow);
  }
}

const NEW_STEP = { children: 0, liveChildren: 0, lastHolder: 0 } as const;

function leaveStep(visit: Visit, isLive: boolean): void {
  if (isLive) visit.liveSteps = Math.max(visit.liveSteps - 1, 0);
  visit.position = visit.liveSteps > 0 ? visit.position - 1 : 0;
  Object.assign(visit, NEW_STEP);
}

function leaveChild(visit: Visit, isLive: boolean): void {
  if (isLive) visit.liveChildren -= 1;
  visit.children -= 1;
  visit.lastHolder = 0;
  if (visit.children === 0 || visit.liveChildren <= 0) leaveStep(visit, true);
}
