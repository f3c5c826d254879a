/*
 * Follows a job to its ancestors. A cancellation reaches the descendants of a job over many entries, so a command that must
 * not act on one of them in the meantime has to look upward.
 */
import { has } from '@rrmq/contract/features';
import { ANCESTOR_BYTES_PER_READ, ANCESTOR_READS_MAX } from '../../limits.ts';
import { isChildPosition } from '../../message/child-positions.ts';
import { jobFieldsIn } from '../../message/message-encoding.ts';
import { type QueueState, topicByNumber } from '../queue-state.ts';
import type { Topic } from '../topics/topic.ts';
import { toCallId } from './children.ts';
import type { StepId } from './flows.ts';
import { isForgottenBy } from './rerun-points.ts';

/** Whether a job or one of its ancestors passes a test. It is `unknown` if the search has used up its reads. */
export type Finding = 'found' | 'none' | 'unknown';

/** Tests a step, which is either that of the job itself or that of an ancestor. */
type StepTest = (id: StepId) => boolean;

/** Searches the ancestors of the jobs of one command. Siblings share the search above their parent. */
export class AncestorSearch {
  readonly #state: QueueState;
  readonly #test: StepTest;
  /** For each flow, what the search has found among the ancestors of its job. */
  readonly #known = new Map<number, Finding>();
  #readsLeft = ANCESTOR_READS_MAX;

  constructor(state: QueueState, test: StepTest) {
    this.#state = state;
    this.#test = test;
  }

  /** Returns the step that a live message or a dead letter belongs to, if any. */
  findStep(topic: Topic, sequence: number): StepId | undefined {
    const run = topic.live.find(sequence);
    const letter = run === undefined ? topic.dead.find(sequence)?.message : undefined;
    const bytes = run?.bodyBytes ?? letter?.body.length ?? 0;
    this.#readsLeft -= 1 + Math.floor(bytes / ANCESTOR_BYTES_PER_READ);
    return (run === undefined ? letter?.job : jobFieldsIn(run.head()))?.step;
  }

  get hasReads(): boolean {
    return this.#readsLeft > 0;
  }

  /** Tests a step, and then the steps of its ancestors, up to the first one that has ended. */
  search(start: StepId | undefined): Finding {
    const visited: number[] = [];
    let finding: Finding | undefined;
    for (let id = start; id !== undefined;) {
      finding = this.#test(id) ? 'found' : this.#known.get(id.flow);
      if (finding === undefined && !this.hasReads) finding = 'unknown';
      if (finding !== undefined) break;
      visited.push(id.flow);
      id = this.#findStepOfOwner(id.flow);
    }
    finding ??= 'none';
    for (const flow of visited) this.#known.set(flow, finding);
    return finding;
  }

  /** Returns the step that the job which owns a flow is in another flow. */
  #findStepOfOwner(flow: number): StepId | undefined {
    const own = this.#state.flows.step({ flow, position: 0 });
    const topic = own?.durable?.kind === 'job' && topicByNumber(this.#state, own.topicNumber);
    return topic ? this.findStep(topic, own.sequence) : undefined;
  }
}

/** Starts a search for the descendants of cancelled jobs, unless no cancellation can be unfinished. */
export function searchCancellations(state: QueueState): AncestorSearch | undefined {
  const { flows, at } = state;
  if (!has(state, 'flowTurns') || (flows.backlog.isEmpty && !flows.hasDueTask(at)))
    return undefined;
  return new AncestorSearch(state, (id) => awaitsCancellation(state, id));
}

/** Returns whether a queued task will cancel the message of a step, because of what has happened to its parent. */
function awaitsCancellation(state: QueueState, id: StepId): boolean {
  const { flows } = state;
  const flow = flows.find(id.flow);
  const own = flow?.job && flows.step({ flow: id.flow, position: 0 });
  if (flow === undefined || own === undefined) return false;
  if (own.status === 'completed') return flow.cancelsChildren === true;
  if (own.status === 'removed' || topicByNumber(state, own.topicNumber) === undefined) return true;
  if (flow.rerunFrom === undefined) return false;
  const callId = isChildPosition(id.position) ? toCallId(id) : id;
  const call = flows.step(callId);
  return call !== undefined && isForgottenBy(flow.rerunFrom, callId.position, call);
}
