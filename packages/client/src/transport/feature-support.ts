/** Explains why a feature fails on a cluster of an earlier release, whose nodes report only an invalid request. */
import type { V1EndpointName, V1ReplyOf } from '@rrmq/contract';
import { FEATURES, type Feature, has } from '@rrmq/contract/features';
import { RrmqError, type RrmqErrorCode, invalidCall } from '../common/error.ts';
import { isDedupRef } from '../common/job-ref.ts';
import type { CallOptions } from '../common/options.ts';
import type { ApiCaller, V1Request } from './api-caller.ts';

/** A feature that a call needs, and the phrase that describes its use in an error message. */
export type Requirement = readonly [feature: Feature, usage: string];

export const DEDUP_REFS: Requirement = ['jobIndex', 'finding a job or a flow by its dedupId'];

/** How earlier releases reject an endpoint, a field or a value that they do not know. */
const REJECTIONS: ReadonlySet<string> = new Set<RrmqErrorCode>([
  'invalid-body',
  'invalid-parameter',
  'method-not-allowed',
  'unknown-path',
]);

/** The last version that each client's cluster reported. A cluster version never goes down. */
const versions = new WeakMap<ApiCaller, number>();

/** Rejects with `member-outdated` if the cluster is too old for a feature. */
export async function requireFeature(
  api: ApiCaller,
  [feature, usage]: Requirement,
  { signal, timeoutMs }: CallOptions = {},
): Promise<void> {
  if (has({ version: versions.get(api) ?? FEATURES.base }, feature)) return;
  const { body } = await api.pending.runUncounted({ signal, timeoutMs }, (scope) =>
    api.call({ name: 'getCluster' }, scope),
  );
  const current = body.clusterVersion?.current;
  if (current !== undefined && has({ version: current }, feature))
    return void versions.set(api, current);
  const actual = current === undefined ? 'runs an earlier release' : `is at version ${current}`;
  const text = `Cluster version ${FEATURES[feature]} is required for ${usage}, but the cluster ${actual}. Upgrade all nodes first.`;
  throw invalidCall('member-outdated', text);
}

/** Returns the error of `requireFeature` if the cluster is known to be too old. Never rejects. */
export const outdatedError = (
  api: ApiCaller,
  requirement: Requirement,
  options?: CallOptions,
): Promise<RrmqError | undefined> =>
  requireFeature(api, requirement, options).then(
    () => undefined,
    (error: unknown) =>
      error instanceof RrmqError && error.code === 'member-outdated' ? error : undefined,
  );

/** Returns `member-outdated` in place of a node's error if that is the cause. Never rejects. */
export async function explainOutdated(
  api: ApiCaller,
  requirement: Requirement,
  error: unknown,
  options?: CallOptions,
): Promise<unknown> {
  const isRejection =
    error instanceof RrmqError && error.status !== undefined && REJECTIONS.has(error.code);
  return (isRejection ? await outdatedError(api, requirement, options) : undefined) ?? error;
}

/** Sends a request like `ApiCaller.request`. `requirement` names the feature that the request uses, if any. */
export async function requestWith<Name extends V1EndpointName>(
  api: ApiCaller,
  requirement: Requirement | undefined,
  request: V1Request<Name>,
  options: CallOptions,
): Promise<V1ReplyOf<Name>> {
  try {
    return await api.request(request, options);
  } catch (error) {
    // An earlier release would report that the job does not exist.
    if (isDedupRef(request.params?.['id']) && error instanceof RrmqError && !error.retryable)
      throw (await outdatedError(api, DEDUP_REFS, options)) ?? error;
    throw requirement === undefined
      ? error
      : await explainOutdated(api, requirement, error, options);
  }
}

/** Returns the feature that is needed to select messages in `state`, if any. */
export const stateRequirement = (state: string | undefined): Requirement | undefined =>
  state === 'completed' || state === 'waiting'
    ? [state === 'waiting' ? 'flows' : 'jobs', `${state} messages`]
    : undefined;
