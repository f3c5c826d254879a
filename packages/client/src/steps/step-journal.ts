import { RECORDED_STEPS_MAX } from '@rrmq/contract';
import type { JobParts } from '../handlers/job.ts';
import type { Performed } from './operations.ts';
import { fetchSteps, recordSteps } from './step-requests.ts';
import type { JobStep } from './step-types.ts';

/** The size at which a request takes no further update. It keeps requests well below a node's limit. */
const REQUEST_CHARS_MAX = 1_000_000;

export type StepName = Pick<JobStep, 'name' | 'kind'>;

interface Update extends StepName, Performed {
  /** Whether the update only says if a recorded failure was caught. */
  readonly isMark?: true;
}

/** Signals have names of their own. */
export const stepKey = ({ kind, name }: StepName): string =>
  `${kind === 'signal' ? 'signal' : 'step'} ${JSON.stringify(name)}`;

export interface LeasedJob {
  readonly id: string;
  readonly originalId: string;
  readonly deliveries: number;
  readonly token: string;
}

/** A worker's copy of the recorded steps of one job, and the updates that the cluster has not confirmed yet. */
export class StepJournal {
  readonly #parts: JobParts;
  readonly #job: LeasedJob;
  readonly steps = new Map<string, JobStep>();
  updates: Update[] = [];
  /** Every step that finished at or before this position is known, with its result. */
  lastOrder = 0;
  state: 'unloaded' | 'behind' | 'current';

  constructor(parts: JobParts, job: LeasedJob) {
    this.#parts = parts;
    this.#job = job;
    // A new job can only have signals, which show up as a gap in the order.
    this.state = job.deliveries === 1 && job.originalId === job.id ? 'current' : 'unloaded';
  }

  /** Reads the steps that this copy lacks. */
  async refresh(): Promise<void> {
    const { api, topic } = this.#parts;
    const afterOrder = this.state === 'unloaded' ? undefined : this.lastOrder;
    const { steps, lastOrder } = await api.pending.runUncounted({}, (scope) =>
      fetchSteps(api, { topic, id: this.#job.id }, scope, afterOrder),
    );
    for (const step of steps) {
      if (api.isRawJson && typeof step.result === 'string') step.result = JSON.parse(step.result);
      this.steps.set(stepKey(step), step);
    }
    this.lastOrder = lastOrder;
    this.state = 'current';
  }

  /** Sends the oldest updates. If those are all of them, `suspend` applies. Returns whether the job is suspended. */
  async flush(suspend: boolean): Promise<boolean> {
    const batch = this.#nextBatch();
    const list = batch.map(
      ({ name, kind, members }) => `{"name":${JSON.stringify(name)},"kind":"${kind}"${members}}`,
    );
    const rest =
      suspend && batch.length === this.updates.length
        ? `,"suspend":true,"lastOrder":${this.lastOrder}`
        : '';
    const text = `{"token":${JSON.stringify(this.#job.token)},"steps":[${list.join(',')}]${rest}}`;
    const reply = await recordSteps(this.#parts, text, batch.length);
    this.updates.splice(0, batch.length);
    for (const [index, step] of reply.steps.entries()) {
      const outcome = batch[index]?.outcome;
      if (outcome === undefined || step.order !== this.lastOrder + 1) continue;
      this.steps.set(stepKey(step), Object.assign(step, outcome));
      this.lastOrder++;
    }
    if (reply.lastOrder > this.lastOrder) this.state = 'behind';
    return reply.suspended;
  }

  #nextBatch(): Update[] {
    const names = new Set<string>();
    let chars = 0;
    for (const { name, members } of this.updates) {
      chars += members.length;
      const isFull =
        names.size === RECORDED_STEPS_MAX || (names.size > 0 && chars > REQUEST_CHARS_MAX);
      if (isFull || names.has(name)) break;
      names.add(name);
    }
    return this.updates.slice(0, names.size);
  }
}
