/**
 * Implements `job.guard`. Old and new code take turns on a job during a deploy and after its
 * rollback, so the guard leaves a record from which the old code can continue too.
 */
import { STEP_NAME_BYTES_MAX } from '@rrmq/contract';
import { invalidCall } from '../common/error.ts';
import { isShortText } from '../common/job-ref.ts';
import { checkOptions } from '../common/option-check.ts';
import { OPTIONS } from '../common/option-names.ts';
import { type RecordedStep, type StepJournal, type StepName, stepKey } from './step-journal.ts';
import type { StepRecorder } from './step-recorder.ts';

export interface GuardOptions {
  /**
   * For an added step, the name of the existing call that follows it, or the names of all calls
   * that can follow it. A job that has recorded one of them skips the step. Omit this option if the
   * step is at the end of the handler.
   */
  readonly before?: string | readonly string[] | undefined;
  /** Says that the step is being removed. Only a job that has recorded it still calls it. */
  readonly removed?: boolean | undefined;
}

export interface Guard {
  readonly name: string;
  readonly before: readonly string[];
  readonly isRemoved: boolean;
}

export function parseGuard(name: string, options: GuardOptions): Guard {
  const usage = `job.guard() expects a step name, and either { before: nextName } or { removed: true }. A name has 1 to ${STEP_NAME_BYTES_MAX} bytes.`;
  if (typeof options !== 'object') throw invalidCall('invalid-parameter', usage);
  checkOptions('job.guard()', options, OPTIONS.guard);
  const { removed = false } = options;
  const before = [options.before ?? []].flat();
  const hasNames = [name, ...before].every((each) => isShortText(each, STEP_NAME_BYTES_MAX));
  if (!hasNames || typeof removed !== 'boolean' || (removed && before.length > 0))
    throw invalidCall('invalid-parameter', usage);
  return { name, before, isRemoved: removed };
}

/** Returns the record of a call, or of the first wait of `job.signals`. A signal that has arrived before its wait is none. */
function findCall({ steps }: StepJournal, name: string): RecordedStep | undefined {
  const names: StepName[] = [
    { name, kind: 'run' },
    { name, kind: 'signal' },
    { name: `${name}#1`, kind: 'signal' },
  ];
  return names
    .flatMap((each) => steps.get(stepKey(each)) ?? [])
    .find(({ phase }) => phase !== 'kept');
}

/** The guards that one run has passed. */
export class StepGuards {
  readonly #recorder: StepRecorder;
  /** The added steps that the handler may call, each with the calls that follow it. */
  readonly #added = new Map<string, Guard['before']>();
  readonly #removed = new Set<string>();

  constructor(recorder: StepRecorder) {
    this.#recorder = recorder;
  }

  isAdded(call: StepName): boolean {
    return this.#findBefore(call) !== undefined;
  }

  /** Returns whether later calls were recorded before the result of an added step. */
  isOvertaken(journal: StepJournal, call: StepName): boolean {
    const step = journal.steps.get(stepKey(call));
    if (step === undefined || step.phase === 'kept') return false;
    const order = step.phase === 'due' ? Infinity : (step.order ?? Infinity);
    const before = this.#findBefore(call) ?? [];
    return before.some((each) => (findCall(journal, each)?.after ?? Infinity) < order);
  }

  /** Returns whether the handler should make the call. */
  decide(journal: StepJournal, { name, before, isRemoved }: Guard): boolean {
    const step = findCall(journal, name);
    if (step?.guarded === 'removed') return false;
    if (isRemoved) {
      if (step === undefined) this.#recordPlaceholder(name);
      return step !== undefined;
    }
    if (step === undefined && before.some((each) => findCall(journal, each))) return false;
    this.#added.set(name, before);
    return true;
  }

  /** The guard of a signal queue covers all its waits. */
  #findBefore({ name, kind }: StepName): Guard['before'] | undefined {
    const queue = kind === 'signal' ? name.replace(/#\d+$/, '') : name;
    return this.#added.get(name) ?? this.#added.get(queue);
  }

  #recordPlaceholder(name: string): void {
    if (this.#removed.has(name)) return;
    this.#removed.add(name);
    const members = ',"guarded":"removed"';
    this.#recorder.add({ name, kind: 'run', members, isBarrier: true });
  }
}
