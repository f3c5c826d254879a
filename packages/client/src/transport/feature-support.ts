/** Explains why a feature fails on a cluster of an earlier release, whose nodes report only an invalid request. */
import type { V1EndpointName, V1ReplyOf } from '@rrmq/contract';
import { RrmqError, hasCode, type RrmqErrorCode, invalidCall } from '../common/error.ts';
import { FEATURES, type Feature, has } from '../common/features.ts';
import { isDedupRef } from '../common/job-ref.ts';
import type { CallOptions } from '../common/options.ts';
import { performance } from '../platform/timers.ts';
import type { ApiCaller, V1Request } from './api-caller.ts';

/** A feature that a call needs, and the phrase that describes its use in an error message. */
export type Requirement = readonly [feature: Feature, usage: string];

export const DEDUP_REFS: Requirement = ['jobIndex', 'finding a job or a flow by its dedupId'];
export const JOB_OUTPUT: Requirement = ['jobOutput', 'job output'];
export const LARGE_RESULTS: Requirement = ['largeResults', 'a result of more than 64 KiB'];

/** How earlier releases reject an endpoint, a field or a value that they do not know. */
const REJECTIONS: ReadonlySet<string> = new Set<RrmqErrorCode>([
  'invalid-body',
  'invalid-parameter',
  'method-not-allowed',
  'unknown-path',
]);

/** The last version that each client's cluster reported. A cluster version never goes down. */
const versions = new WeakMap<ApiCaller, number>();

/** How long a version that is too low is trusted, so that a busy worker does not ask for every job. */
const VERSION_TRUST_MS = 1000;

/** The latest request for each client's cluster version. */
const versionRequests = new WeakMap<ApiCaller, { untilMs: number; version: Promise<number> }>();

async function requestVersion(
  api: ApiCaller,
  options: CallOptions = {},
  headers: Record<string, string> = {},
): Promise<number> {
  const { body } = await api.pending.runUncounted(options, (scope) =>
    api.call({ name: 'getCluster', headers }, scope),
  );
  const version = body.clusterVersion?.current ?? 0;
  if (version > (versions.get(api) ?? 0)) versions.set(api, version);
  return version;
}

const knownVersionOf = (api: ApiCaller): number => versions.get(api) ?? FEATURES.base;

/** Returns the cluster version, or 0 if the cluster does not report one. Sends no request once the cluster has `feature`. */
export async function fetchVersion(api: ApiCaller, feature: Feature): Promise<number> {
  if (has(knownVersionOf(api), feature)) return knownVersionOf(api);
  const recent = versionRequests.get(api);
  if (recent !== undefined && performance.now() < recent.untilMs) return recent.version;
  const request = { untilMs: performance.now() + VERSION_TRUST_MS, version: requestVersion(api) };
  versionRequests.set(api, request);
  return request.version;
}

/** Returns the `member-outdated` error for a cluster at `version`. */
export function describeOutdated([feature, usage]: Requirement, version: number): RrmqError {
  const actual = version === 0 ? 'runs an earlier release' : `is at version ${version}`;
  const text = `Cluster version ${FEATURES[feature]} is required for ${usage}, but the cluster ${actual}. Upgrade all nodes first.`;
  return invalidCall('member-outdated', text);
}

/** Rejects with `member-outdated` if the cluster is too old for a feature. `credentials` replace the client token. */
export async function requireFeature(
  api: ApiCaller,
  requirement: Requirement,
  { signal, timeoutMs }: CallOptions = {},
  credentials?: Record<string, string>,
): Promise<void> {
  const [feature] = requirement;
  if (has(knownVersionOf(api), feature)) return;
  const version = await requestVersion(api, { signal, timeoutMs }, credentials);
  if (!has(version, feature)) throw describeOutdated(requirement, version);
}

/** Works like `requireFeature` for the jobs of a worker, which share a request. Passes if a proxy hides the version. */
export async function checkFeature(api: ApiCaller, requirement: Requirement): Promise<void> {
  const [feature] = requirement;
  const version = await fetchVersion(api, feature).catch((error: unknown) => {
    if (error instanceof RrmqError && !error.retryable) return FEATURES[feature];
    // The next attempt must not get the same failure without a request.
    versionRequests.delete(api);
    throw error;
  });
  if (!has(version, feature)) throw describeOutdated(requirement, version);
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

/** Returns the error for something that a node of an earlier release lacks, but that needs no cluster version. */
export const describeOlderNode = (usage: string): RrmqError =>
  invalidCall('member-outdated', `The node is too old for ${usage}. Upgrade all nodes first.`);

/**
 * Sends a request like `ApiCaller.request`. `requirement` names the feature that the request uses, if any. A string describes
 * an endpoint that earlier releases lack, but that needs no cluster version.
 */
export async function requestWith<Name extends V1EndpointName>(
  api: ApiCaller,
  requirement: Requirement | string | undefined,
  request: V1Request<Name>,
  options: CallOptions,
): Promise<V1ReplyOf<Name>> {
  try {
    return await api.request(request, options);
  } catch (error) {
    throw await explainFailure(api, requirement, { request, error }, options);
  }
}

/** Returns the error that `requestWith` reports for a failed request. Never rejects. */
export async function explainFailure<Name extends V1EndpointName>(
  api: ApiCaller,
  requirement: Requirement | string | undefined,
  { request, error }: { readonly request: V1Request<Name>; readonly error: unknown },
  options: CallOptions,
): Promise<unknown> {
  // An earlier release would report that the job does not exist.
  if (isDedupRef(request.params?.['id']) && error instanceof RrmqError && !error.retryable)
    return (await outdatedError(api, DEDUP_REFS, options)) ?? error;
  if (typeof requirement === 'object') return explainOutdated(api, requirement, error, options);
  return requirement !== undefined && hasCode(error, 'unknown-path')
    ? describeOlderNode(requirement)
    : error;
}

/** Returns the feature that is needed to select messages in `state`, if any. */
export const stateRequirement = (state: string | undefined): Requirement | undefined =>
  state === 'completed' || state === 'waiting'
    ? [state === 'waiting' ? 'flows' : 'jobs', `${state} messages`]
    : undefined;
