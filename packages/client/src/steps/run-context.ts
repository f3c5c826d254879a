import type { ExecutionHost } from './execution-host.ts';
import type { RunLifecycle } from './run-lifecycle.ts';
import type { RunLink } from './run-link.ts';
import type { StepCalls } from './step-calls.ts';
import type { StepConflicts } from './step-conflicts.ts';
import type { StepFailures } from './step-failures.ts';
import type { StepRecorder } from './step-recorder.ts';
import type { TurnScheduler } from './turn-scheduler.ts';

/** The objects that the parts of one run share. */
export interface RunContext {
  readonly host: ExecutionHost;
  readonly calls: StepCalls;
  readonly turns: TurnScheduler;
  readonly lifecycle: RunLifecycle;
  readonly recorder: StepRecorder;
  readonly link: RunLink;
  readonly failures: StepFailures;
  readonly conflicts: StepConflicts;
}
