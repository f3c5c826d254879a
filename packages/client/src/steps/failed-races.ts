import { stringifyExact } from '../common/exact-json.ts';
import type { RaceFailure } from './operations.ts';
import type { RaceLosers } from './race-losers.ts';
import type { Scope, StepCall } from './step-call.ts';
import type { StepRecorder } from './step-recorder.ts';

export interface FailedRace {
  readonly call: StepCall;
  readonly failure: RaceFailure;
  /** Number of calls that the scope had made when the race threw, or `Infinity` until then. */
  callsBefore: number;
  /** Whether the scope has continued after the race threw. */
  hasContinued: boolean;
}

/**
 * Tracks the races in which a failure came first. The step of such a race is recorded as a caught
 * failure, so that the race has the same outcome after a crash. If the error escapes, the race is
 * undone, and the next attempt decides it again.
 */
export class FailedRaces {
  readonly #recorder: StepRecorder;
  readonly #losers: RaceLosers;
  readonly #races = new Map<RaceFailure, FailedRace>();
  /** The failures that a run has thrown while it could not record their races yet. */
  readonly #thrown = new Set<RaceFailure>();

  constructor(recorder: StepRecorder, losers: RaceLosers) {
    this.#recorder = recorder;
    this.#losers = losers;
  }

  /** Adds a race whose failure is recorded, or is queued to be recorded. */
  add(call: StepCall, failure: RaceFailure): void {
    const callsBefore = this.#thrown.delete(failure)
      ? call.scope.calls.indexOf(call) + 1
      : Infinity;
    this.#races.set(failure, { call, failure, callsBefore, hasContinued: false });
  }

  /** Notes that the application is about to receive the error of a race. */
  noteThrown(failure: RaceFailure): void {
    const race = this.#races.get(failure);
    if (race === undefined) this.#thrown.add(failure);
    else race.callsBefore = race.call.scope.calls.length;
  }

  /** Closes the losers of the races that have thrown, because their scope has continued. */
  markCaught(scope: Scope): void {
    for (const race of this.#races.values()) {
      if (race.call.scope !== scope || race.hasContinued || race.callsBefore === Infinity) continue;
      race.hasContinued = true;
      this.#losers.close(race.call);
    }
  }

  list(scope: Scope): FailedRace[] {
    return [...this.#races.values()].filter(({ call }) => call.scope === scope);
  }

  undo({ call, failure }: FailedRace): void {
    this.#races.delete(failure);
    this.#losers.reopen(call);
    const members = `,"error":${stringifyExact(failure.error)},"caught":false`;
    this.#recorder.add({ name: call.name, kind: call.kind, members, isBarrier: true });
  }
}
