import { V1_TIMEOUT_MS, headers } from '@rrmq/contract';
import { HOLD } from '@rrmq/contract/internal';
import { amended, asSentence, RrmqError, plainCause } from '../common/error.ts';
import { type Retry, type Settings, TIMER_MS_MAX } from '../common/options.ts';
import { untraced } from '../common/tracing.ts';
import { delay } from '../platform/delay.ts';
import { type Timer, clearTimeout, performance, setTimeout } from '../platform/timers.ts';
import type { CallScope } from './call-scope.ts';
import { ClusterEpoch } from './cluster-epoch.ts';
import type { Hold } from './connection.ts';
import { JobSources } from './job-sources.ts';
import type { LeaderLocator } from './leader-locator.ts';
import type { NodeTrust } from './node-trust.ts';
import { exchangeRawJson } from './raw-json.ts';
import { type Failure, type RawReply, type AttemptResult, failed } from './reply.ts';
import { allowCertificateRetry, isHandshakeFailure } from './tls-errors.ts';
import type { RawRequest, TransportPort } from './transport.ts';

/**
 * Interval between checks for a new leader while a response is overdue, and the delay before the first check. The
 * cluster needs about 0.5 seconds to replace a stalled leader.
 */
const LEADER_CHECK_MS = 250;

/** Maximum number of consecutive leader hints to follow without a delay. Stale hints can form a cycle. */
const REDIRECTS_MAX = 3;

/**
 * A retry is skipped if less than this much time remains and no attempt can have taken effect. If the deadline cut off
 * the retry, a definite failure would turn into an unknown outcome.
 */
const LAST_TRY_MS_MIN = 100;

const COMMIT_MS = headers.commitMs.toLowerCase();

/** A request that only the leader can serve. */
export interface LeaderRequest extends RawRequest {
  /** How long the leader is expected to wait before it responds. */
  readonly dueMs: number;
}

/** An operation that can be attempted on one node after another. */
export interface Operation<Value> {
  readonly name: Retry['call'];
  /** Makes one attempt on the node at `url`. Never rejects. */
  attempt(url: string): Promise<AttemptResult<Value>>;
  /** Decides whether to retry after an error. By default, `retryable` errors are retried. */
  readonly shouldRetry?: ((error: RrmqError) => boolean) | undefined;
  /** The error of an attempt that was made before this run. */
  readonly earlierError?: RrmqError | undefined;
  /** Whether only the leader can serve the request. */
  readonly needsLeader: boolean;
}

/**
 * Backoff multiplier. After an election, a client may still be waiting to retry. With a multiplier of 1.5, that extra
 * wait is at most half the election's duration. With a multiplier of 2, the wait could be as long as the election
 * itself.
 */
const DELAY_GROWTH = 1.5;

/** Caps the backoff exponent. The maximum delay is reached long before this many attempts. */
const TRIES_COUNTED_MAX = 60;

type RetrySettings = Pick<
  Settings,
  'retryDelayMs' | 'retryDelayMsMax' | 'onRetry' | 'onRequest' | 'rawJson'
>;

/** Sends a request to the leader and retries until the request succeeds, fails permanently, times out or is aborted. */
export class RetryingCaller {
  readonly #transport: TransportPort;
  readonly #leaders: LeaderLocator;
  readonly trust: NodeTrust;
  readonly #settings: RetrySettings;
  readonly #epoch = new ClusterEpoch();
  readonly #sources = new JobSources();
  /** Extra time for each attempt while the leader reports slow commits, and otherwise 0. */
  #patienceMs = 0;
  /** Whether a certificate has passed verification, which shows that the TLS options are right. */
  #hasVerified = false;

  constructor(
    transport: TransportPort,
    leaders: LeaderLocator,
    trust: NodeTrust,
    settings: RetrySettings,
  ) {
    this.trust = trust;
    this.#transport = transport;
    this.#leaders = leaders;
    this.#settings = settings;
  }

  /**
   * Whether the client talks to the leader directly. If so, followers are asked to redirect requests, which is faster
   * than forwarding each request.
   */
  get isDirect(): boolean {
    return !this.#leaders.isHidden;
  }

  /** Adds the headers that make a replaced cluster, or an unrelated one, reject a request. */
  withIdentity(url: string, fields: RawRequest['headers']): RawRequest['headers'] {
    const founding = this.trust.findExpected(url);
    return this.#withEpoch(
      founding === undefined ? fields : { ...fields, [headers.founding]: founding },
    );
  }

  #withEpoch(fields: Readonly<Record<string, string>>): Readonly<Record<string, string>> {
    const { header } = this.#epoch;
    return header === undefined ? fields : { ...fields, [headers.cluster]: header };
  }

  /**
   * Sends one request to one node. Any HTTP response counts as a success, except for a refusal of
   * another cluster. Never rejects.
   */
  async ask(
    url: string,
    given: RawRequest & Partial<LeaderRequest>,
    scope: CallScope,
  ): Promise<AttemptResult<RawReply>> {
    const isProbe = given.name === 'status';
    const fields = isProbe ? this.#withEpoch(given.headers) : this.withIdentity(url, given.headers);
    const request = this.#withPatience(
      fields === given.headers ? given : { ...given, headers: fields },
    );
    const { rawJson, onRequest } = this.#settings;
    const exchange = (sent: RawRequest): Promise<RawReply | RrmqError> =>
      untraced(() => this.#transport.exchange(url, sent, scope));
    const startedMs = performance.now();
    const result = await (rawJson ? exchangeRawJson(request, exchange) : exchange(request));
    const reply =
      result instanceof RrmqError && this.#hasVerified ? allowCertificateRetry(result) : result;
    onRequest?.({
      call: request.name,
      url,
      status: reply.status,
      error: reply instanceof RrmqError ? reply : undefined,
      tookMs: performance.now() - startedMs,
    });
    if (reply instanceof RrmqError) {
      // A deadline that ends a long poll early says nothing about the connection.
      const isEarly = scope.end !== undefined && performance.now() - startedMs < (given.dueMs ?? 0);
      if (!isEarly) this.#suspectPath(reply, request.name);
      return failed(reply);
    }
    this.#hasVerified ||= url.startsWith('https:');
    this.trust.observe(reply, isProbe);
    if (this.trust.has(url) && this.#epoch.observe(reply)) this.#leaders.startOver();
    this.#observeCommits(reply, request.name);
    const refusal = this.#sources.observe(request.path, reply);
    return refusal === undefined ? { kind: 'success', value: reply } : failed(refusal);
  }

  /**
   * Extends a request's timeouts while commits are slow. An attempt that gives up early only adds another write, and a
   * consumer would never receive a message.
   */
  #withPatience(request: RawRequest): RawRequest {
    if (this.#patienceMs === 0) return request;
    const { responseTimeoutMs, headers: fields } = request;
    const nodeMs = fields[headers.timeoutMs];
    if (responseTimeoutMs === undefined || nodeMs === undefined) return request;
    return {
      ...request,
      responseTimeoutMs: Math.min(responseTimeoutMs + this.#patienceMs, TIMER_MS_MAX),
      headers: { ...fields, [headers.timeoutMs]: String(Number(nodeMs) + this.#patienceMs) },
    };
  }

  /** Allows for twice the reported commit time, because a write may have to wait for the one before it. */
  #observeCommits(reply: RawReply, name: RawRequest['name']): void {
    const reported = reply.headers[COMMIT_MS];
    if (typeof reported === 'string' && /^\d+$/.test(reported))
      this.#patienceMs = Math.min(2 * Number(reported), V1_TIMEOUT_MS);
    // Errors and a follower's status never carry the header.
    else if (reply.status < 300 && name !== 'status') this.#patienceMs = 0;
  }

  /**
   * Sends one request to the leader. If no response arrives within `dueMs`, the client starts checking for a new
   * leader. If a new leader is found before the response starts to arrive, the request is abandoned.
   */
  askLeader(
    url: string,
    request: LeaderRequest,
    scope: CallScope,
  ): Promise<AttemptResult<RawReply>> {
    return new Promise((resolve, reject) => {
      let isSilent = true;
      const checkLeader = async (): Promise<void> => {
        const started = timer;
        const leader = await this.#leaders.findSuccessor(url);
        // An interim response has replaced the timer if it arrived during the check.
        if (!isSilent || timer !== started) return;
        if (leader === undefined || leader === url) timer = checkAfter(0);
        else {
          stopChecking();
          resolve(leaderReplaced(url, leader));
        }
      };
      const checkAfter = (ms: number): Timer =>
        setTimeout(() => void checkLeader(), ms + LEADER_CHECK_MS).unref();
      let timer = checkAfter(Math.min(request.dueMs, TIMER_MS_MAX - LEADER_CHECK_MS));
      const stopChecking = (): void => {
        isSilent = false;
        clearTimeout(timer);
      };
      const onHeaders = (): void => {
        stopChecking();
        request.onHeaders?.();
      };
      const given = request.hold;
      const hold: Hold | undefined = given && {
        extraMs: given.extraMs,
        onInterim: (fields) => {
          if (!isSilent) return false;
          clearTimeout(timer);
          timer = checkAfter(HOLD.intervalMs);
          return given.onInterim(fields);
        },
      };
      const answered = this.ask(url, { ...request, onHeaders, hold }, scope);
      answered.then(stopChecking, stopChecking);
      answered.then(resolve, reject);
    });
  }

  /**
   * Runs the operation with retries. On failure, the error has the code of the last attempt. The error's `outcome` is
   * `none` only if no attempt could have taken effect.
   */
  async run<Value>(operation: Operation<Value>, scope: CallScope): Promise<Value> {
    const { shouldRetry = ({ retryable }: RrmqError) => retryable } = operation;
    const failures = new FailedAttempts(scope);
    if (operation.earlierError !== undefined) failures.add(operation.earlierError);
    for (let redirects = 0; ;) {
      const tried = await this.#attempt(operation, scope);
      if (tried.kind === 'success') return tried.value;
      failures.add(tried.error);
      const hasLeaderHint = await scope.race(this.#learnLeader(tried)).catch(() => false);
      const isRedirect = hasLeaderHint && redirects < REDIRECTS_MAX;
      redirects = isRedirect ? redirects + 1 : 0;
      if (scope.end !== undefined || !shouldRetry(tried.error)) throw failures.toError();
      const delayMs = isRedirect ? 0 : this.#delayMs(failures.count);
      const { error } = tried;
      this.#settings.onRetry({ call: operation.name, tries: failures.count, error, delayMs });
      if (delayMs > 0) await scope.sleep(delayMs);
      if (!failures.mayHaveWorked) scope.endIfLate(LAST_TRY_MS_MIN);
      if (scope.end !== undefined) throw failures.toError();
    }
  }

  /** Prepares the retry of a transfer, which has no deadline and therefore cannot use `run`. */
  async backOff(retry: Omit<Retry, 'delayMs'>, signal: AbortSignal | undefined): Promise<void> {
    // The error of a transfer does not say whether its connection was reset or silent.
    if (retry.error.status === undefined) this.#transport.discardIdle();
    if (retry.error.url !== undefined) this.#leaders.forget(retry.error.url);
    const delayMs = this.#delayMs(retry.tries);
    this.#settings.onRetry({ ...retry, delayMs });
    await delay(delayMs, signal === undefined ? {} : { signal });
  }

  /**
   * Reacts to a request that got no response. A gateway that has forgotten one connection has probably forgotten all of
   * them, including those to other nodes, so the next requests get new connections. A reset is quick to notice, so
   * it affects only its own node, and a failover can use the open connections to the others.
   */
  #suspectPath({ code, status, url }: RrmqError, name: RawRequest['name']): void {
    if (url === undefined || status !== undefined) return;
    if (code === 'connection-lost') this.#transport.discardIdle(url);
    // The repeated probes of a silent node must not keep closing the connections to the other nodes.
    else if (code === 'timeout' && (this.#leaders.markSilent(url) || name !== 'status'))
      this.#transport.discardIdle();
  }

  async #attempt<Value>(
    operation: Operation<Value>,
    scope: CallScope,
  ): Promise<AttemptResult<Value>> {
    this.#leaders.checkDetour();
    const guess = this.#guessLeader(operation.name);
    let url = scope.end === undefined ? (this.#leaders.leader ?? guess) : undefined;
    try {
      url ??= await scope.race(this.#leaders.locate());
    } catch (error) {
      if (!(error instanceof RrmqError)) throw error;
      return failed(error);
    }
    const tried = await operation.attempt(url);
    if (tried.kind === 'success' && operation.needsLeader)
      this.#leaders.confirm(url, this.#transport.getsRedirects);
    return tried.kind === 'failure' && guess !== undefined ? retryIfUnexpected(tried) : tried;
  }

  /** Saves a new client's publish the two round trips of a probe. A publish is safe to retry. */
  #guessLeader(name: Retry['call']): string | undefined {
    const guess = name === 'publishMessages' ? this.#leaders.firstGuess : undefined;
    return guess !== undefined && this.#transport.maySkipProbe?.() === true ? guess : undefined;
  }

  /** Updates the known leader from a failure. Returns whether the failure pointed to a reachable leader. */
  async #learnLeader({ error, leaderHint }: Failure): Promise<boolean> {
    if (leaderHint !== undefined && error.url !== undefined && error.code !== 'unexpected-reply') {
      return this.#leaders.follow(leaderHint, error.url);
    }
    if (error.code === 'not-leader' && this.#leaders.known.length === 1) return false; // See `LeaderLocator.follow`.
    const isGone = error.retryable ? error.code !== 'overloaded' : isHandshakeFailure(error);
    if (error.url !== undefined && isGone) this.#leaders.forget(error.url);
    return false;
  }

  /** Returns the exponential backoff delay, with jitter of up to 50% to spread out clients. */
  #delayMs(tries: number): number {
    const { retryDelayMs, retryDelayMsMax } = this.#settings;
    const grown = retryDelayMs * DELAY_GROWTH ** Math.min(tries - 1, TRIES_COUNTED_MAX);
    const longest = Math.min(retryDelayMsMax, grown);
    return Math.ceil(longest * (0.5 + Math.random() / 2));
  }
}

/** Allows a retry if a guessed URL may not lead to a node. The retry's probe then finds out. */
function retryIfUnexpected(failure: Failure): Failure {
  const { error } = failure;
  if (error.code !== 'unexpected-reply') return failure;
  return failed(amended(error, error.reason, { retryable: true }));
}

/** Creates the failure for an attempt abandoned because the leader changed. The attempt may have taken effect. */
function leaderReplaced(url: string, leader: string): Failure {
  const text = `${url} did not respond, and ${leader} has become the leader.`;
  const error = new RrmqError(text, { code: 'timeout', outcome: 'unknown', retryable: true, url });
  return failed(error, leader);
}

/** Accumulates the failed attempts of one call. */
class FailedAttempts {
  readonly #scope: CallScope;
  #last: RrmqError | undefined;
  #unknown = false;
  count = 0;

  constructor(scope: CallScope) {
    this.#scope = scope;
  }

  /** Whether any attempt may have taken effect. */
  get mayHaveWorked(): boolean {
    return this.#unknown;
  }

  add(error: RrmqError): void {
    this.count++;
    this.#unknown ||= error.outcome === 'unknown';
    // A timeout during the leader search is less informative than the previous error.
    const isLessSpecific = error.code === 'timeout' && error.outcome === 'none';
    if (this.#last === undefined || !isLessSpecific) this.#last = error;
  }

  /** Combines all failed attempts into one error. */
  toError(): RrmqError {
    const last = this.#last ?? this.#scope.endedUnsent();
    const aborted = this.#scope.end === 'aborted';
    const outcome = this.#unknown ? 'unknown' : 'none';
    const gaveUp = this.#scope.end !== undefined && last.code !== this.#scope.end;
    if (!aborted && !gaveUp && outcome === last.outcome) return last;
    const parts = [asSentence(last.reason)];
    if (gaveUp) parts.push(`${this.#scope.describeEnd()} Attempts made: ${this.count}.`);
    if (outcome !== last.outcome) parts.push('An earlier attempt may have taken effect.');
    return amended(last, parts.join(' '), {
      code: aborted ? 'aborted' : last.code,
      outcome,
      retryable: last.retryable && !aborted,
      cause: plainCause(last),
    });
  }
}
