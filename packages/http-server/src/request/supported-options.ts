// Options that a leader of an older release would ignore. Every node checks them before it forwards a request.
import type { V1EndpointName } from '@rrmq/contract';
import { FEATURES, type Feature, has } from '@rrmq/contract/features';
import { optionHeaders } from '@rrmq/contract/internal';
import { checkFeature } from '../node/cluster-version.ts';
import type { Call, Route } from './call.ts';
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

/** The option headers from `uniqueJobs` on, newest first. Only the leader checks the older ones. */
const NEWER_HEADERS = optionHeaders
  .filter(({ feature }) => has(FEATURES[feature], 'uniqueJobs'))
  .toSorted((a, b) => FEATURES[b.feature] - FEATURES[a.feature])
  .map(({ name, feature }) => ({ name: name.toLowerCase(), feature }));

export const supportChecks: Partial<Record<V1EndpointName, Route['checkSupport']>> = {
  publishMessages: ({ headers, node }) => {
    const used = NEWER_HEADERS.find(({ name }) => headers[name] !== undefined);
    return used && checkFeature(node, used.feature);
  },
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
