import { RrmqError } from '../common/error.ts';
import { Reject } from '../handlers/handler-errors.ts';
import { isLeaseCode } from '../handlers/settle-errors.ts';
import { explainOutdated } from '../transport/feature-support.ts';
import type { RunContext } from './run-context.ts';
import type { RunFinisher } from './run-finisher.ts';
import { DURABLE_STEPS } from './step-requests.ts';

/**
 * Handles a failed request without involving the handler, whose `catch` block would take a branch
 * that is not recorded.
 */
export async function handleError(
  { host, lifecycle, recorder, link }: RunContext,
  finisher: RunFinisher,
  cause: unknown,
): Promise<void> {
  const error = await explainOutdated(host.parts.api, DURABLE_STEPS, cause);
  const { code = '', retryable = false } = error instanceof RrmqError ? error : {};
  if (code === 'disk-full' && (await link.outlastFullDisk(error))) return undefined;
  const isOutage = (retryable && code !== 'member-outdated') || code === 'disk-full';
  // The request has already been retried until the client's timeout. The next turn still repeats
  // it, so that no result is lost.
  const repeats =
    isOutage && !host.isStopping() && (lifecycle.isAway || host.checkLease() !== 'lost');
  const state = lifecycle.state;
  if (state.kind === 'ended') return undefined;
  if (state.kind === 'resuming') {
    if (repeats) return void lifecycle.enter({ ...state, kind: 'suspended' });
    // The job stays suspended until one of its waits ends.
    if (isOutage) host.report(error);
    return finisher.finish({ kind: 'handed-back', delayMs: 0 });
  }
  if (repeats) return undefined;
  if (state.kind === 'suspending') lifecycle.leaveSuspension(state.suspension);
  const isGone = isLeaseCode(code) || code === 'unknown-message';
  // A request is atomic, so the results that were refused together with a child are sent again
  // without it.
  recorder.discard(!isOutage && !isGone);
  if (error instanceof RrmqError && isLeaseCode(code)) host.onLeaseLost(error);
  else if (isGone) await host.confirmLease();
  if (isGone || isOutage)
    return host.checkLease() === 'lost'
      ? lifecycle.interrupt({ kind: 'lost' })
      : lifecycle.handBack(0);
  if (error instanceof RrmqError && code === 'member-outdated')
    return lifecycle.interrupt({ kind: 'outdated', error });
  // A retry would run into the same limit, and repeat the functions whose results did not fit.
  const isFinal =
    error instanceof RrmqError && (code === 'too-many-steps' || code === 'results-too-large');
  return lifecycle.interrupt({ kind: 'threw', error: isFinal ? new Reject(error.reason) : error });
}
