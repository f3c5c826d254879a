/*
 * Decides when to search for holds that would deadlock. A job holds its key during child calls by
 * default, so two jobs that call children with each other's key must still finish.
 *
 * A suspension searches briefly. If that settles nothing, the holders among the job and its
 * ancestors become *suspects*, and a background task examines them in *passes*. A pass examines each
 * holder once, however many suspects wait for it and however often they were suspended. The job's later
 * suspensions examine only its new steps, because any other new wait starts a search of its own.
 */
import { has } from '@rrmq/contract/features';
import { formerlyEndDeadlocks } from '../../compat/former-deadlocks.ts';
import {
  DEADLOCK_DELAY_MS,
  DEADLOCK_DOUBLINGS_MAX,
  DEADLOCK_FIRST_READS,
  DEADLOCK_PAUSE_MS,
  DEADLOCK_SLICE_READS,
} from '../../limits.ts';
import type { DurableTask, KeyClaim } from '../../state/jobs/flow-rows.ts';
import { listWaits } from '../../state/jobs/open-steps.ts';
import type { SearchPass } from '../../state/jobs/search-rows.ts';
import { SearchStore } from '../../state/jobs/search-store.ts';
import type { QueueState } from '../../state/queue-state.ts';
import { endDefaultHold, freeKeysOfAncestors, isHeld } from './held-keys.ts';
import { type Cleared, HoldSearch } from './hold-search.ts';

/** Taking a suspect from the queue costs as much as this many reads. */
const READS_PER_SUSPECT = 4;

/** Returns the claims in use among a job and its ancestors. A new wait of the job can only deadlock through one of them. */
const listHeldClaims = (state: QueueState, flow: number): KeyClaim[] =>
  state.flows.find(flow)?.claims?.filter((claim) => isHeld(state, claim)) ?? [];

/** Ends the default holds that could keep a newly suspended job from finishing. */
export function endDeadlocks(state: QueueState, flow: number): void {
  if (!has(state, 'completeSearches')) return formerlyEndDeadlocks(state, flow);
  if (listHeldClaims(state, flow).length === 0) return;
  freeKeysForSender(state, flow);
  const row = state.flows.find(flow);
  if (row === undefined || listHeldClaims(state, flow).length === 0) return;
  const search = new HoldSearch(state, new Set<number>(), DEADLOCK_FIRST_READS);
  // A rerun can put new steps at earlier positions.
  const from = row.generation === undefined ? row.unsearchedFrom : undefined;
  const recent = from === undefined ? undefined : surveySteps(state, flow, from, row.size);
  search.follow(flow, false, recent?.live);
  const isComplete = search.run();
  if (isComplete && recent === undefined) return;
  if (!isComplete) suspectHolders(state, flow);
  const { unsearchedFrom } = recent ?? surveySteps(state, flow, 1, row.size);
  const current = state.flows.find(flow) ?? row;
  state.flows.update(flow, current, { ...current, unsearchedFrom });
}

/** Frees the keys whose later jobs may send a signal that a suspended job waits for. */
function freeKeysForSender(state: QueueState, flow: number): void {
  const row = state.flows.find(flow);
  const { hasSignal, hasRetry } = (row && listWaits(state.flows, flow, row)) ?? {};
  if (hasSignal !== true) return;
  freeKeysOfAncestors(state, flow);
  const own = row?.claims?.at(-1);
  // The retry of a step goes before the later jobs of its key in any case.
  if (own?.flow === flow && hasRetry !== true) endDefaultHold(state, own);
}

/** Counts the live steps in a range of positions, and finds the first position that can still get new children. */
function surveySteps(
  { flows }: QueueState,
  flow: number,
  from: number,
  end: number,
): { readonly live: number; readonly unsearchedFrom: number } {
  let live = 0;
  let unsearchedFrom = end;
  for (let position = end - 1; position >= from; position -= 1) {
    const step = flows.step({ flow, position });
    if (step?.status !== 'live') continue;
    live += 1;
    if (step.call !== undefined && step.call.published < step.call.total) unsearchedFrom = position;
  }
  return { live, unsearchedFrom };
}

/** Lets the background task examine the holders among a job and its ancestors. */
export function suspectHolders(state: QueueState, flow: number): void {
  const claims = listHeldClaims(state, flow);
  if (claims.length === 0) return;
  const { flows } = state;
  const store = new SearchStore(state);
  const pass = store.pass ?? queueSearch(state, flow);
  let { added } = pass;
  for (const claim of claims) {
    const row = flows.find(claim.flow);
    // The running pass does not count, because it may have cleared a job before this wait began.
    if (row === undefined || row.suspectIn === pass.nextNumber) continue;
    flows.update(claim.flow, row, { ...row, suspectIn: pass.nextNumber });
    added += 1;
    store.addSuspect(added, claim.flow);
  }
  if (added > pass.added) store.setPass({ ...pass, added });
}

/** Queues the task, and returns its first state. A pass has the number of a task, which makes that number unique. */
function queueSearch({ flows, at }: QueueState, flow: number): SearchPass {
  const task = flows.queue(at + DEADLOCK_DELAY_MS, { kind: 'search', flow, next: 0 });
  const suspects = { taken: 0, through: 0, added: 0 };
  return { number: 0, nextNumber: task.number, ...suspects, pauses: 0, doublings: 0 };
}

/** Runs one slice of the search. The rest is queued for a later time, so other tasks and commands never wait for it. */
export function continueSearch(state: QueueState, task: DurableTask): undefined {
  const { flows, at } = state;
  const store = new SearchStore(state);
  const stored = store.pass;
  if (stored === undefined) return;
  const pass = stored.number > 0 ? stored : beginPass(state, stored);
  const { taken, isComplete } = searchSlice(state, store, pass);
  const { pauses, doublings } = pass;
  if (!isComplete) {
    store.setPass({ ...pass, taken, pauses: pauses + 1 });
    flows.queue(at + DEADLOCK_PAUSE_MS, task);
  } else if (pauses > 0 || taken < pass.added) {
    const doubled = Math.min(doublings + 1, DEADLOCK_DOUBLINGS_MAX);
    store.setPass({ ...pass, number: 0, taken, pauses: 0, doublings: doubled });
    const restMs = pauses * DEADLOCK_PAUSE_MS * 2 ** doublings;
    flows.queue(at + Math.max(restMs, DEADLOCK_DELAY_MS), task);
  } else store.setPass(undefined);
}

const beginPass = ({ flows }: QueueState, before: SearchPass): SearchPass => ({
  ...before,
  number: before.nextNumber,
  nextNumber: flows.record.queued + 1,
  through: before.added,
});

function searchSlice(
  state: QueueState,
  store: SearchStore,
  pass: SearchPass,
): { readonly taken: number; readonly isComplete: boolean } {
  const cleared = markInFlows(state, pass.number);
  const search = new HoldSearch(state, cleared, DEADLOCK_SLICE_READS, store.readPath());
  let { taken } = pass;
  while (search.run() && search.readsLeft > 0 && taken < pass.through) {
    taken += 1;
    const flow = store.takeSuspect(taken);
    search.readsLeft -= READS_PER_SUSPECT;
    if (listHeldClaims(state, flow).at(-1)?.flow === flow) search.follow(flow, true);
  }
  store.setPath(search.path);
  return { taken, isComplete: search.path.length === 0 && taken === pass.through };
}

/** Keeps the cleared holders of a pass in their flows, so that the next pass has nothing to clean up. */
const markInFlows = ({ flows }: QueueState, pass: number): Cleared => ({
  has: (flow) => flows.find(flow)?.searchedIn === pass,
  add(flow) {
    const row = flows.find(flow);
    if (row !== undefined) flows.update(flow, row, { ...row, searchedIn: pass });
  },
});
