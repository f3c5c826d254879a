import type { ClusterView, NodeStatus } from '@rrmq/contract';
import { asSentence, RrmqError, plainCause, reasonOf } from '../common/error.ts';
import { delay } from '../platform/delay.ts';
import { performance } from '../platform/timers.ts';
import { isHandshakeFailure } from './tls-errors.ts';

/** Maximum number of discovered node URLs to remember. No cluster has this many nodes. */
const DISCOVERED_MAX = 32;

/** How long to rely on forwarding when the leader is not directly reachable, before trying a direct connection again. */
const FORWARDING_MS = 30_000;

/**
 * How much longer a leader search continues after the first node responds. If the leader has not responded by then, the
 * client uses one of the nodes that did respond.
 */
const LEADER_LATE_MS = 200;

/** Timeout for a status probe during a leader search. The timeout is short because the endpoint never blocks. */
const PROBE_MS = 500;

/**
 * How long a call waits for a newly reported leader address to respond. After that, the call sends its request through
 * a follower.
 */
const HINT_WAIT_MS = 250;

/**
 * Timeout for probing a newly reported leader address. It allows for a DNS lookup and TLS handshake on a slow
 * connection.
 */
const HINT_PROBE_MS = 3000;

/** How long a call waits for a node that was silent before. A nearby node that has recovered responds in this time. */
const SILENT_WAIT_MS = 50;

/**
 * How long a node must keep refusing or resetting connections before the client avoids it. If the node has crashed, the
 * cluster elects a new leader sooner, and a detour would only slow down the failover.
 */
const FAILING_MS = 400;

/** Minimum interval between searches for a direct path while requests take a detour through a follower. */
const DETOUR_CHECK_MS = 1000;

/** Requests a node's status. Rejects if the node does not respond in time or is not trusted. */
export type Probe = (url: string, timeoutMs: number) => Promise<NodeStatus>;

interface ProbeResult {
  readonly url: string;
  readonly isLeader: boolean;
}

/**
 * Tracks and discovers the leader. The result is only a guess, but a wrong guess is harmless because a follower rejects
 * or forwards the request.
 */
export class LeaderLocator {
  readonly #configured: readonly string[];
  readonly #protocols: ReadonlySet<string>;
  readonly #discovered = new Set<string>();
  /** In-flight probes of reported leader addresses, keyed by URL. */
  readonly #hintProbes = new Map<string, Promise<boolean>>();
  /** Addresses that have failed to respond. A hint that names one of them is followed only after a successful probe. */
  readonly #silent = new Set<string>();
  /** When each node first failed a probe after its last response. */
  readonly #failingSinceMs = new Map<string, number>();
  readonly #probe: Probe;
  readonly #isTrusted: (url: string) => boolean;
  #leader: string | undefined;
  /** The highest term seen. A node that claims leadership in an earlier term is a stale leader. */
  #term = 0;
  /** Number of takeovers seen, which tells whether a probe was sent before the latest one. */
  #takeovers = 0;
  #search: Promise<string> | undefined;
  #successorSearch: Promise<string | undefined> | undefined;
  /** When to search for a direct path next, or `undefined` if requests are not taking a detour. */
  #detourCheckMs: number | undefined;
  /** Whether no request has failed and no search has started yet. */
  #isNew = true;
  #rotation = 0;
  #forwardUntilMs = 0;

  constructor(urls: readonly string[], probe: Probe, isTrusted = (_url: string): boolean => true) {
    this.#configured = urls;
    this.#protocols = new Set(urls.map((url) => new URL(url).protocol));
    this.#probe = probe;
    this.#isTrusted = isTrusted;
  }

  /** The configured node URLs plus the discovered URLs that lead to the same cluster. */
  get known(): readonly string[] {
    return this.#candidates.filter(this.#isTrusted);
  }

  /** The URLs to probe. A member that has been down so far can become trusted in any search. */
  get #candidates(): readonly string[] {
    return [...new Set([...this.#configured, ...this.#discovered])];
  }

  /** The URL of the leader, or of the follower that forwards this client's requests, if either is known. */
  get leader(): string | undefined {
    if (this.#leader !== undefined && !this.#isTrusted(this.#leader)) this.#leader = undefined;
    return this.#leader;
  }

  /** The only URL of a new client. A search could not choose any other node. */
  get firstGuess(): string | undefined {
    if (!this.#isNew || this.#leader !== undefined) return undefined;
    return this.known.length === 1 ? this.#configured[0] : undefined;
  }

  /** All known node URLs, with the leader first. */
  get nodes(): readonly string[] {
    const { known, leader } = this;
    return leader === undefined ? known : [...new Set([leader, ...known])];
  }

  /**
   * Returns the leader's URL. If no leader is found, returns the URL of any responding node. Concurrent calls share one
   * search. If no node responds, the call rejects with `untrusted-certificate` or `wrong-scheme` for a TLS failure, and
   * otherwise with `unreachable`.
   */
  locate(): Promise<string> {
    const { leader } = this;
    if (leader !== undefined) return Promise.resolve(leader);
    this.#isNew = false;
    this.#search ??= this.#searchAll().finally(() => {
      this.#search = undefined;
    });
    return this.#search;
  }

  /** Looks for a node other than `url` that claims to be the leader. Concurrent calls share one search. Never rejects. */
  findSuccessor(url: string): Promise<string | undefined> {
    const others = this.#candidates.filter((each) => each !== url);
    this.#successorSearch ??= this.#leaderAmong(
      others.map((each) => this.#probeRole(each)),
    ).finally(() => {
      this.#successorSearch = undefined;
    });
    return this.#successorSearch;
  }

  /** Returns whether the node at `url` fails a status probe. Returns `false` if no other node is known. Never rejects. */
  async isUnresponsive(url: string): Promise<boolean> {
    if (this.#candidates.length === 1) return false;
    return (await this.#probeRole(url).catch(() => undefined)) === undefined;
  }

  /** Searches for the leader in the background if requests are taking a detour. Call this before each request. */
  checkDetour(): void {
    if (this.#detourCheckMs === undefined || performance.now() < this.#detourCheckMs) return;
    this.#detourCheckMs = performance.now() + DETOUR_CHECK_MS;
    const probes = this.#candidates.map((url) => this.#probeRole(url, HINT_PROBE_MS));
    void this.#leaderAmong(probes).then((leader) => this.#endDetour(leader));
  }

  /**
   * Remembers the members reported by the node at `url`, but only if `url` is that node's advertised URL. A mismatch
   * means that the client is behind a proxy or mapped port, where the advertised URLs may lead to unrelated servers.
   */
  addMembers(url: string, { node, members }: ClusterView): void {
    if (!members.some((member) => member.id === node && member.url === url)) return;
    for (const member of members) {
      if (this.#candidates.includes(member.url) || !this.#mayTry(member.url, url)) continue;
      remember(this.#discovered, member.url);
    }
    this.verifyMembers();
  }

  /** Probes the members that are not trusted yet, because the lease thread cannot check an address itself. */
  verifyMembers(): void {
    for (const url of this.#discovered) {
      if (!this.#isTrusted(url)) this.#probe(url, HINT_PROBE_MS).catch(() => undefined);
    }
  }

  /**
   * Records that the node at `url` has served a leader-only request. The node may have forwarded it, so a known leader
   * stays. A client that gets no redirects would never leave a follower, so it keeps looking for the leader.
   */
  confirm(url: string, getsRedirects: boolean): void {
    if (this.#leader === undefined && !getsRedirects && this.#candidates.length > 1)
      this.#startDetour(url);
    this.#leader ??= url;
    this.#markResponsive(url);
  }

  /** Stops treating `url` as the leader. */
  forget(url: string): void {
    this.#isNew = false;
    if (this.#leader === url) this.#leader = undefined;
  }

  /** Forgets the leader and its term after a takeover, because both may belong to the replaced cluster. */
  startOver(): void {
    this.#leader = undefined;
    this.#term = 0;
    this.#takeovers += 1;
  }

  /** Records that the node at `url` did not respond. Returns whether that is news. */
  markSilent(url: string): boolean {
    const isNew = !this.#silent.has(url);
    remember(this.#silent, url);
    return isNew;
  }

  /**
   * Whether this client seems unable to reach the leader directly. If so, other nodes must forward the client's
   * requests.
   */
  get isHidden(): boolean {
    return performance.now() < this.#forwardUntilMs;
  }

  /**
   * Handles a hint from the node at `from` that the leader is at `url`. Returns whether the leader is directly
   * reachable. If the leader is not reachable, the client switches to sending requests through followers. An unknown
   * address is used only if it passes a probe and has the same protocol as a configured URL. Never rejects.
   */
  async follow(url: string, from: string): Promise<boolean> {
    const leader = url.replace(/\/+$/, '');
    if (this.known.includes(leader)) {
      if (!this.#silent.has(leader)) this.#leader = leader;
      else if (!(await this.#respondsWithin(leader, SILENT_WAIT_MS))) {
        this.#startDetour(from);
        this.#startForwarding();
        return false;
      }
      return true;
    }
    if (this.#mayTry(leader, from)) {
      if (await this.#respondsWithin(leader, this.#silent.has(leader) ? 0 : HINT_WAIT_MS))
        return true;
      remember(this.#silent, leader);
    }
    // If only one URL is known, keep using it instead of searching. Behind a round-robin proxy, probes and requests
    // would alternate, so every probe could reach the leader while every request reaches a follower.
    if (this.known.length === 1) this.#leader = from;
    else if (this.#detourCheckMs === undefined) this.forget(from);
    this.#startForwarding();
    return false;
  }

  #markFailing(url: string): void {
    const sinceMs = this.#failingSinceMs.get(url);
    if (sinceMs === undefined) this.#failingSinceMs.set(url, performance.now());
    else if (performance.now() - sinceMs >= FAILING_MS) this.markSilent(url);
  }

  #markResponsive(url: string): void {
    this.#silent.delete(url);
    this.#failingSinceMs.delete(url);
  }

  #respondsWithin(url: string, ms: number): Promise<boolean> {
    const trial = this.#hintProbes.get(url) ?? this.#probeHint(url);
    return Promise.race([trial, delay(ms, { ref: false }).then(() => false)]);
  }

  #mayTry(url: string, from: string): boolean {
    if (!URL.canParse(url)) return false;
    const hint = new URL(url);
    return this.#protocols.has(hint.protocol) && !isInternal(hint, new URL(from));
  }

  /**
   * Probes the node at `url`. If the node responds, it is recorded as the leader, even if no call is still waiting for
   * the probe.
   */
  #probeHint(url: string): Promise<boolean> {
    const reached = (): boolean => {
      remember(this.#discovered, url);
      this.#markResponsive(url);
      this.#leader = url;
      this.#forwardUntilMs = 0;
      this.#detourCheckMs = undefined;
      return true;
    };
    const trial = this.#probe(url, HINT_PROBE_MS)
      .then(reached, () => false)
      .finally(() => this.#hintProbes.delete(url));
    this.#hintProbes.set(url, trial);
    return trial;
  }

  #startDetour(follower: string | undefined): void {
    this.#leader = follower;
    this.#detourCheckMs ??= performance.now() + DETOUR_CHECK_MS;
  }

  #endDetour(leader: string | undefined): void {
    if (leader === undefined || this.#detourCheckMs === undefined) return;
    this.#leader = leader;
    this.#detourCheckMs = undefined;
    this.#forwardUntilMs = 0;
  }

  #startForwarding(): void {
    this.#forwardUntilMs = performance.now() + FORWARDING_MS;
  }

  async #searchAll(): Promise<string> {
    const urls = this.#candidates;
    const probes = urls.map((url) => this.#probeRole(url));
    const responded = new Set<string>();
    const late = Promise.any(
      probes.map(async (probe) => {
        responded.add((await probe).url);
        const isComplete = urls.every((url) => responded.has(url) || this.#silent.has(url));
        await delay(isComplete ? SILENT_WAIT_MS : LEADER_LATE_MS, { ref: false });
      }),
    ).catch(() => undefined);
    const leader = await Promise.race([this.#leaderAmong(probes), late]);
    if (leader !== undefined) {
      this.#endDetour(leader);
      this.#leader ??= leader;
      return this.#leader;
    }
    const next = this.#next(urls.filter((url) => responded.has(url)));
    if (next === undefined) return this.#nextSlow(await Promise.allSettled(probes));
    for (const url of urls.filter((each) => !responded.has(each))) {
      if (!this.#failingSinceMs.has(url)) this.markSilent(url);
      this.#startDetour(this.#leader ?? (this.#silent.has(url) ? next : undefined));
    }
    return next;
  }

  #leaderAmong(probes: readonly Promise<ProbeResult>[]): Promise<string | undefined> {
    const leaders = probes.map(async (probe) => {
      const { url, isLeader } = await probe;
      if (!isLeader) throw new RrmqError('The node is not the leader.', notLeading(url));
      return url;
    });
    return Promise.any(leaders).catch(() => undefined);
  }

  async #probeRole(url: string, timeoutMs = PROBE_MS): Promise<ProbeResult> {
    const takeovers = this.#takeovers;
    const { role, term } = await this.#probe(url, timeoutMs).catch((error: unknown) => {
      this.#markFailing(url);
      throw error;
    });
    this.#markResponsive(url);
    if (takeovers !== this.#takeovers) return { url, isLeader: false };
    const isLeader = role === 'Leader' && term >= this.#term;
    this.#term = Math.max(this.#term, term);
    return { url, isLeader };
  }

  /** Picks one of `nodes` in round-robin order, because any of them may know the leader. */
  #next(nodes: readonly string[]): string | undefined {
    return nodes.length === 0 ? undefined : nodes[this.#rotation++ % nodes.length];
  }

  /**
   * Picks a node whose probe timed out, because requests have a longer timeout than probes and may still succeed.
   * Throws if there is no such node.
   */
  #nextSlow(probes: readonly PromiseSettledResult<unknown>[]): string {
    const reasons = probes.flatMap((a) => (a.status === 'rejected' ? [a.reason as unknown] : []));
    const url = this.#next(reasons.flatMap(slowNode).filter(this.#isTrusted));
    if (url !== undefined) return url;
    const failed = reasons
      .filter((reason) => reason instanceof RrmqError && this.#isTrusted(reason.url ?? ''))
      .find((reason) => isHandshakeFailure(reason) || isReplaced(reason));
    throw failed ?? noneReachable(reasons);
  }
}

/** Adds a URL to a set and evicts the oldest URL if the set exceeds `DISCOVERED_MAX`. */
function remember(urls: Set<string>, url: string): void {
  urls.add(url);
  const [oldest] = urls;
  if (urls.size > DISCOVERED_MAX && oldest !== undefined) urls.delete(oldest);
}

const LOOPBACK = /^(?:localhost|127(?:\.\d+){3}|\[::1\])$/;

/**
 * Returns whether a leader hint is valid only inside the cluster's own network. That is the case if `from` has a
 * proxy's path prefix and the hint does not, or if a remote node reported a loopback address. On the client's machine,
 * that address could belong to another cluster.
 */
function isInternal(hint: URL, from: URL): boolean {
  if (from.pathname !== '/' && hint.pathname === '/') return true;
  return LOOPBACK.test(hint.hostname) && !LOOPBACK.test(from.hostname);
}

/** A status probe fails with `no-leader` only on a node that a takeover has left behind. */
const isReplaced = (reason: unknown): boolean =>
  reason instanceof RrmqError && reason.code === 'no-leader';

function slowNode(reason: unknown): string[] {
  const isSlow = reason instanceof RrmqError && reason.code === 'timeout';
  return isSlow && reason.outcome === 'unknown' && reason.url !== undefined ? [reason.url] : [];
}

/** Builds the error for a search in which no node responded. The error reports only the first node's failure. */
function noneReachable(reasons: readonly unknown[]): RrmqError {
  const [first] = reasons;
  const url = first instanceof RrmqError ? first.url : undefined;
  // A server responded, but not with a node status. The server could be a proxy or a node's peer port.
  const isOther = first instanceof RrmqError && first.status !== undefined;
  const isProxy = isOther && first.status >= 502 && first.status <= 504;
  const meaning = isProxy
    ? 'which suggests a proxy that cannot reach any node'
    : isOther && first.status === 407
      ? 'so the proxy URL needs a valid user name and password'
      : 'so that URL is not the client port of an RRMQ node';
  const other = isOther ? `${url} responded with status ${first.status}, ${meaning}. ` : '';
  const text = `No node is reachable (${reasons.length} tried). ${other}${asSentence(reasonOf(first))}`;
  return new RrmqError(text, {
    code: 'unreachable',
    outcome: 'none',
    retryable: true,
    ...(url === undefined ? {} : { url }),
    cause: plainCause(first),
  });
}

function notLeading(url: string) {
  return { code: 'not-leader', outcome: 'none', retryable: true, url } as const;
}
