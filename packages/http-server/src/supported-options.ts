// Options that a leader of an older release would ignore. Every node checks them before it forwards a request.
import type { V1EndpointName } from '@rrmq/contract';
import { VERSION_10 } from '@rrmq/queue';
import type { Call, Route } from './call.ts';
import { checkVersion } from './cluster-version.ts';
import { readParameter } from './parameters.ts';

const needsVersion10 =
  (isUsed: (call: Call) => boolean): Route['checkSupport'] =>
  (call) =>
    isUsed(call) ? checkVersion(call.node, VERSION_10) : undefined;

const preconditions = needsVersion10(
  ({ headers }) => (headers['if-match'] ?? headers['if-none-match']) !== undefined,
);

export const supportChecks: Partial<Record<V1EndpointName, Route['checkSupport']>> = {
  putSchedule: preconditions,
  pauseSchedule: preconditions,
  resumeSchedule: preconditions,
  deleteSchedule: preconditions,
  subscribe: preconditions,
  unsubscribe: preconditions,
  restoreBackup: needsVersion10((call) => readParameter(call, 'restorePaused') === 'true'),
};
