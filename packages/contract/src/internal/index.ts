// Only other RRMQ packages use these names. They can change or disappear in any release.

export { encodeChunkHead } from '../backup-format.ts';
export { type BulkProgress, type BulkRun, type BulkTotals, runBulkSteps } from '../bulk-steps.ts';
export { describeCascade, sumCascades } from '../cascades.ts';
export {
  type StepAttempt,
  findStepStart,
  hasForeignSteps,
  listStepAttempts,
  resolveStepPhase,
} from '../step-timeline.ts';
export type { StepChangesBody } from '../calls/step-bodies.ts';
export type { OutputEventBody, SupersededBody } from '../calls/output.ts';
export { type PastTime, readPastTime, resolveRangeEnd } from '../past-times.ts';
export { inheritBackoffCap } from '../topic-settings.ts';
export { isCoveredByProblems } from '../covered-diagnoses.ts';
export { HOLD } from '../held-receives.ts';
export { FAST_ROUTES } from '../fast-routes.ts';
export { RANKS_PER_ORDER } from '../limits.ts';
export { type ClusterProblem, PROBLEM_KINDS } from '../calls/observations.ts';
export { findDedupConflict } from '../dedup-conflict.ts';
export { type Issue, describeIssue, findIssue } from '../fields.ts';
export { buildFields } from '../field-path.ts';
export {
  type OptionContext,
  type OptionIn,
  headerOptionsSchema,
  listOptions,
  optionHeaders,
  optionValues,
} from '../message-options.ts';
