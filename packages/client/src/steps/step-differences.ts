import { type RrmqError, invalidCall } from '../common/error.ts';
import type { ExecutionHost } from './execution-host.ts';
import type { ReplayOrder } from './replay-order.ts';
import type { StepCall } from './step-call.ts';
import { type Difference, type RecordedStep, type StepJournal, stepKey } from './step-journal.ts';
import type { StepRecorder } from './step-recorder.ts';

const TEXTS: Readonly<Record<Difference, string>> = {
  added: 'is new, and the handler called it before it had repeated the recorded steps',
  removed: 'is recorded, but the handler no longer calls it',
  moved: 'is recorded, but the handler called it later than before',
};

/** Reports how the calls of a run differ from the recorded steps, in the worker and on the job's timeline. */
export class StepDifferences {
  readonly #host: ExecutionHost;
  readonly #recorder: StepRecorder;
  /**
   * The added calls since the handler last repeated a recorded one. Only the first is reported at once, because the others
   * are simply the job's next steps if a deploy has removed the rest of its recorded ones.
   */
  #detour: StepCall[] = [];

  constructor(host: ExecutionHost, recorder: StepRecorder) {
    this.#host = host;
    this.#recorder = recorder;
  }

  /** Whether the handler seems to have left the recorded steps for good. */
  get hasLeft(): boolean {
    return this.#detour.length > 1;
  }

  /** Notes a call that an earlier run has recorded. */
  noteRepeated(journal: StepJournal, call: StepCall): void {
    if (call.place === 'added') return void this.#detour.push(call);
    for (const each of this.#detour.splice(0)) this.#report(journal, each, 'added');
    if (call.order.unskip(call.key)) this.#report(journal, call, 'moved');
    return undefined;
  }

  /** Warns if the handler of a dead-letter topic repeats the work of the job's own handler. */
  noteNew(journal: StepJournal, { key }: StepCall): void {
    if (journal.deadLetterTopic === undefined || !journal.completedElsewhere.has(key)) return;
    const text = `has completed in another topic, and runs again because the handler of a dead-letter topic has its own steps. To continue the job instead, redrive it.`;
    this.#host.warn(`The ${key}`, text, 'RRMQ_STEP_REPEATED');
  }

  /** Lets a call's result precede those of the missing calls, in this run and in later ones. */
  markAdded(journal: StepJournal, call: StepCall): void {
    call.place = 'added';
    this.#recorder.mark(call, { isOptional: true });
    if (this.#detour.push(call) === 1) this.#report(journal, call, 'added');
  }

  /** Records the skipped steps, so that later runs do not wait for them. */
  markRemoved(journal: StepJournal, order: ReplayOrder): void {
    for (const step of order.takeSkipped()) {
      this.#recorder.mark(step, { isOptional: true });
      this.#report(journal, step, 'removed');
    }
  }

  #report(journal: StepJournal, step: StepCall | RecordedStep, difference: Difference): void {
    if (journal.steps.get(step.key)?.difference === difference) return;
    this.#recorder.mark(step, { difference });
    const text = `${TEXTS[difference]}. If a deploy has renamed steps, their work runs again. To refuse changed steps, set strictSteps.`;
    this.#host.warn(`The ${step.key}`, text, 'RRMQ_STEPS_CHANGED');
  }
}

/** Returns the error for a run that may not continue with `call`, or may not complete, because it is behind. */
export function describeMismatch({ doubt, missing }: ReplayOrder, call?: StepCall): RrmqError {
  const next = call === undefined ? 'returned' : `called ${call.key}`;
  const problem =
    doubt === undefined
      ? `The handler ${next} instead of the recorded ${missing && stepKey(missing)}, and strictSteps is set.`
      : `The handler got ${doubt.by.key} without having called ${doubt.overtaken.key}, which finished first in an earlier run. It then ${next}, so it may be on another branch.`;
  const advice =
    'If the handler was only slow, a retry waits longer. If its code has changed, roll the change back and redrive the job, or redrive the job with fromStep.';
  return invalidCall('step-conflict', `${problem} ${advice}`);
}
