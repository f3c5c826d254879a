// Options that a leader of an older release would ignore. Every node checks them before it forwards a request.
import { type V1EndpointName, headers as headerNames } from '@rrmq/contract';
import type { Feature } from '@rrmq/contract/features';
import type { Call, Route } from './call.ts';
import { checkFeature } from '../node/cluster-version.ts';
import { readParameter } from './parameters.ts';

const needs =
  (feature: Feature, isUsed: (call: Call) => boolean): Route['checkSupport'] =>
  (call) =>
    isUsed(call) ? checkFeature(call.node, feature) : undefined;

const preconditions = needs(
  'etags',
  ({ headers }) => (headers['if-match'] ?? headers['if-none-match']) !== undefined,
);

const cancelPreviews = needs('cancelPreviews', (call) => readParameter(call, 'dryRun') === 'true');

const JOB_HEADERS = [headerNames.dedupUntil, headerNames.onDuplicate, headerNames.maxCrashes].map(
  (name) => name.toLowerCase(),
);

export const supportChecks: Partial<Record<V1EndpointName, Route['checkSupport']>> = {
  publishMessages: needs('uniqueJobs', ({ headers }) =>
    JOB_HEADERS.some((name) => headers[name] !== undefined),
  ),
  updateJob: needs('leasedChanges', () => true),
  cancelMessage: cancelPreviews,
  cancelFlow: cancelPreviews,
  putSchedule: preconditions,
  pauseSchedule: preconditions,
  resumeSchedule: preconditions,
  deleteSchedule: preconditions,
  subscribe: preconditions,
  unsubscribe: preconditions,
  recordSteps: needs('durableSteps', () => true),
  recordStepBatch: needs('durableSteps', () => true),
  getStepChanges: needs('stepProtocol', () => true),
  resumeJob: needs('stepProtocol', () => true),
  listSteps: needs('stepProtocol', (call) => readParameter(call, 'afterRevision') !== undefined),
  sendSignal: needs('durableSteps', () => true),
  appendOutput: needs('jobOutput', () => true),
  readOutput: needs('jobOutput', () => true),
  getOutputChecksums: needs('jobOutput', () => true),
  restoreBackup: needs('pausedRestores', (call) => readParameter(call, 'restorePaused') === 'true'),
};
