/*
 * Ends the holds that could deadlock. The model searches recursively, and starts over after each hold that it ends. It has no
 * limits, so its histories must be small enough for the machine to finish each search at once.
 */
import { DEADLOCK_DELAY_MS } from '../../src/limits.ts';
import { ownStepOf, queueTask } from './flow-steps.ts';
import type { Claim } from './held-keys.ts';
import type { ModelFlow, ModelStep, ReferenceState } from './state.ts';

/** Says that a job waits for the job of `flow`, which is its child or holds a key. */
interface Wait {
  readonly flow: ModelFlow;
  readonly isHolder: boolean;
}

const findKeys = ({ topics }: ReferenceState, claim: Claim) =>
  topics.find((topic) => topic === claim.topic)?.heldKeys;

const listHeld = (state: ReferenceState, { claims = [] }: ModelFlow): Claim[] =>
  claims.filter((claim) => findKeys(state, claim)?.isHeldBy(claim.flow));

/** Ends the default holds among some claims, and returns whether there was one. */
const giveWay = (state: ReferenceState, claims: readonly Claim[]): boolean =>
  claims.filter((claim) => findKeys(state, claim)?.giveWay(claim)).length > 0;

const listOwn = (flow: ModelFlow): Claim[] =>
  flow.claims?.filter((each) => each.flow === flow) ?? [];

export const freeAncestors = (state: ReferenceState, flow: ModelFlow): boolean =>
  giveWay(state, flow.claims?.filter((each) => each.flow !== flow) ?? []);

const isLive = ({ status }: ModelStep): boolean => status === 'live';
const isSignal = ({ durable }: ModelStep): boolean => durable?.kind === 'signal';

export function reviewSuspension(
  state: ReferenceState,
  flow: ModelFlow,
  isRetrying: boolean,
): void {
  const awaitsSignal = flow.steps.filter(isLive).some(isSignal);
  if (awaitsSignal) freeAncestors(state, flow);
  if (awaitsSignal && !isRetrying) giveWay(state, listOwn(flow));
  if (listHeld(state, flow).length === 0) return;
  const cleared = new Set<ModelFlow>();
  while (endOneHold(state, [{ flow, isHolder: false }], cleared));
}

export function suspect(state: ReferenceState, flow: ModelFlow): void {
  const holders = listHeld(state, flow).flatMap(
    (claim) => state.flows.get(claim.flow.number) ?? [],
  );
  const [step] = flow.steps;
  if (holders.length === 0 || step === undefined) return;
  if (!state.suspects) queueTask(state, { at: state.at + DEADLOCK_DELAY_MS, kind: 'search', step });
  state.suspects = new Set([...(state.suspects ?? []), ...holders]);
}

export function examineSuspects(state: ReferenceState): void {
  const cleared = new Set<ModelFlow>();
  for (const flow of state.suspects ?? []) {
    const isHeld = (): boolean => listHeld(state, flow).some((claim) => claim.flow === flow);
    while (isHeld() && endOneHold(state, [{ flow, isHolder: true }], cleared));
  }
  state.suspects = undefined;
}

/** Looks at everything that the last job of a chain waits for, and returns whether that has ended a hold. */
function endOneHold(
  state: ReferenceState,
  chain: readonly Wait[],
  cleared: Set<ModelFlow>,
): boolean {
  const last = chain.at(-1);
  if (last === undefined) return false;
  const { flow, isHolder } = last;
  const first = chain.findIndex((each) => each.flow === flow);
  const cycle = chain.slice(first + 1);
  if (cycle.length > 0)
    return cycle.toReversed().some((each) => each.isHolder && giveWay(state, listOwn(each.flow)));
  if (isHolder && cleared.has(flow)) return false;
  const hasEnded = flow.steps
    .filter(isLive)
    .toReversed()
    .some((step) =>
      isSignal(step)
        ? freeAncestors(state, flow)
        : listWaits(state, step).some((wait) => endOneHold(state, [...chain, wait], cleared)),
    );
  if (isHolder && !hasEnded) cleared.add(flow);
  return hasEnded;
}

/** Returns the jobs that a live step waits for. A child without steps is represented by the holders of its key. */
function listWaits(state: ReferenceState, step: ModelStep): Wait[] {
  const { topic, held, call, durable, parent } = step;
  if (call !== undefined)
    return call.children
      .filter(isLive)
      .toReversed()
      .flatMap((child) => listWaits(state, child));
  const isChild = parent !== undefined || durable?.kind === 'call';
  if ((!isChild && durable?.kind !== 'job') || !state.topics.includes(topic)) return [];
  const own = isChild ? ownStepOf(state, held) : undefined;
  if (own !== undefined) return [{ flow: own.flow, isHolder: false }];
  if (held.status.state === 'leased') return [];
  const isUntracked = !topic.heldKeys.tracked(held.message.key).includes(held);
  const passed = (isUntracked && step.flow.claims) || [];
  return topic.heldKeys
    .listHolders(held, true)
    .flatMap((holder) => ownStepOf(state, holder)?.flow ?? [])
    .filter((flow) => !passed.some((claim) => claim.flow === flow))
    .toSorted((a, b) => a.number - b.number)
    .map((flow) => ({ flow, isHolder: true }));
}
