import { setTimeout as delay } from 'node:timers/promises';
import type { NodeStatus } from '@rrmq/contract';
import { RrmqError, plainCause, reasonOf } from '../error.ts';
import { isHandshakeFailure } from './tls-errors.ts';

/** How many nodes known by hints only are remembered: more than any cluster has. */
const LEARNT_MAX = 32;

/** For how long nodes are let to ask a leader that cannot be reached from here, in ms; then it is tried again. */
const HIDDEN_MS = 30_000;

/** How long to wait for the leader after a first answer, in ms: by then the node that answered will know the leader. */
const LEADER_LATE_MS = 200;

/** Asks a node for its status; rejects when it does not answer. */
export type Probe = (url: string) => Promise<NodeStatus>;

interface Asked {
  readonly url: string;
  readonly leads: boolean;
}

/**
 * Knows, or finds out, which node leads. What it says is a guess that the cluster corrects: a node that
 * does not lead refuses, and nothing is lost by having asked it.
 */
export class LeaderLocator {
  readonly #configured: readonly string[];
  readonly #protocols: ReadonlySet<string>;
  readonly #learnt = new Set<string>();
  readonly #probe: Probe;
  #leader: string | undefined;
  /** The highest term seen: a node that claims to lead an earlier one was cut off. */
  #term = 0;
  #search: Promise<string> | undefined;
  #succession: Promise<string | undefined> | undefined;
  #turn = 0;
  #hiddenUntilMs = 0;

  constructor(urls: readonly string[], probe: Probe) {
    this.#configured = urls;
    this.#protocols = new Set(urls.map((url) => new URL(url).protocol));
    this.#probe = probe;
  }

  /** The nodes that were given, and those that hints named. */
  get known(): readonly string[] {
    return [...new Set([...this.#configured, ...this.#learnt])];
  }

  /** All known nodes, the leader first. */
  get nodes(): readonly string[] {
    const { known } = this;
    return this.#leader === undefined ? known : [...new Set([this.#leader, ...known])];
  }

  /**
   * The leader's URL if it is known or one of the nodes says that it leads, else some node that answers.
   * Calls at the same time share one search. Rejects when no node answers: with `untrusted-certificate` or
   * `wrong-scheme` when one of them is there and TLS fails, else with `unreachable`.
   */
  locate(): Promise<string> {
    if (this.#leader !== undefined) return Promise.resolve(this.#leader);
    this.#search ??= this.#searchAll().finally(() => {
      this.#search = undefined;
    });
    return this.#search;
  }

  /** Another node than `url` that says that it leads. Calls at the same time share one search. Never rejects. */
  findSuccessor(url: string): Promise<string | undefined> {
    const others = this.known.filter((each) => each !== url);
    this.#succession ??= this.#leaderAmong(others.map((each) => this.#ask(each))).finally(() => {
      this.#succession = undefined;
    });
    return this.#succession;
  }

  /** The node at `url` did what only a leader does. */
  confirm(url: string): void {
    this.#leader = url;
  }

  /** The node at `url` does not lead, or does not answer. */
  forget(url: string): void {
    if (this.#leader === url) this.#leader = undefined;
  }

  /** No connection to the node at `url` can be opened. */
  miss(url: string): void {
    this.forget(url);
    // Only other nodes know it by this address: behind a load balancer, say, or in another network.
    if (this.#learnt.delete(url)) this.#hiddenUntilMs = performance.now() + HIDDEN_MS;
  }

  /** Whether the leader may be out of reach from here: then other nodes shall ask it. */
  get isHidden(): boolean {
    return performance.now() < this.#hiddenUntilMs;
  }

  /**
   * A node said that `url` leads. Returns `false` when that is no usable URL: nobody leads this client to another
   * protocol than those it was given.
   */
  follow(url: string): boolean {
    if (!URL.canParse(url) || !this.#protocols.has(new URL(url).protocol)) return false;
    const leader = url.replace(/\/+$/, '');
    if (!this.#configured.includes(leader)) this.#learn(leader);
    this.#leader = leader;
    return true;
  }

  #learn(url: string): void {
    this.#learnt.add(url);
    const [oldest] = this.#learnt;
    if (this.#learnt.size > LEARNT_MAX && oldest !== undefined) this.#learnt.delete(oldest);
  }

  async #searchAll(): Promise<string> {
    const { known } = this;
    const answers = known.map((url) => this.#ask(url));
    const answered = new Set<string>();
    const late = Promise.any(
      answers.map(async (answer) => {
        answered.add((await answer).url);
        await delay(LEADER_LATE_MS, undefined, { ref: false });
      }),
    ).catch(() => undefined);
    const leader = await Promise.race([this.#leaderAmong(answers), late]);
    if (leader !== undefined) {
      this.#leader ??= leader;
      return this.#leader;
    }
    const next = this.#next(known.filter((url) => answered.has(url)));
    return next ?? this.#nextSlow(await Promise.allSettled(answers));
  }

  #leaderAmong(answers: readonly Promise<Asked>[]): Promise<string | undefined> {
    const leaders = answers.map(async (answer) => {
      const { url, leads } = await answer;
      if (!leads) throw new RrmqError('not the leader', notLeading(url));
      return url;
    });
    return Promise.any(leaders).catch(() => undefined);
  }

  async #ask(url: string): Promise<Asked> {
    const { role, term } = await this.#probe(url);
    const leads = role === 'Leader' && term >= this.#term;
    this.#term = Math.max(this.#term, term);
    return { url, leads };
  }

  /** The next of these nodes. They take turns: one of them may know the leader's address. */
  #next(nodes: readonly string[]): string | undefined {
    return nodes.length === 0 ? undefined : nodes[this.#turn++ % nodes.length];
  }

  /**
   * The next of the nodes that were only too slow to say who leads: they may have the time for a call. Throws when
   * there is none.
   */
  #nextSlow(answers: readonly PromiseSettledResult<unknown>[]): string {
    const reasons = answers.flatMap((a) => (a.status === 'rejected' ? [a.reason as unknown] : []));
    const url = this.#next(reasons.flatMap(slowNode));
    if (url !== undefined) return url;
    const failed = reasons.find((reason) => isHandshakeFailure(reason));
    throw failed ?? noneReachable(reasons);
  }
}

function slowNode(reason: unknown): string[] {
  const isSlow = reason instanceof RrmqError && reason.code === 'timeout';
  return isSlow && reason.outcome === 'unknown' && reason.url !== undefined ? [reason.url] : [];
}

/** The error when no node answers. They were asked at once; the first of them stands for all. */
function noneReachable(reasons: readonly unknown[]): RrmqError {
  const [first] = reasons;
  const url = first instanceof RrmqError ? first.url : undefined;
  // It is there, and does not tell its status: such as the port by which nodes talk to each other.
  const isOther = first instanceof RrmqError && first.status !== undefined;
  const other = isOther ? `${url} answers ${first.status}, so it is no port for clients: ` : '';
  const text = `no node can be reached (${reasons.length} tried): ${other}${reasonOf(first)}`;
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
