import { type Command, type QueueResult, commandEffect, encodeCommand } from '@rrmq/queue';
import type { PlainCommand, ReceiveOutcome, ReceiveRequest } from '@rrmq/queue/internal';
import type { Outcome } from '@rrmq/raft';
import type { SimRandom } from '@rrmq/raft/testing';
import type { Audit } from '../audit/audit.ts';
import type { Boot, Cluster } from '../cluster.ts';
import type { Calls } from '../linearizability/lease-history.ts';
import type { LongPollServer } from '../long-poll-server.ts';
import { maybePick } from '../random.ts';
import { InvariantViolated } from '../report.ts';
import type { Log } from '../timeline.ts';

/** How long a client waits for a response before it treats the outcome as unknown. */
const TIMEOUT_MS = 750;

/** Maximum delay before a retry. */
const RETRY_MS = 150;

/** Fraction of requests sent to a random node instead of the leader. */
const ANY_NODE_CHANCE = 0.1;

/** Context shared by all clients. */
export interface ClientWorld {
  readonly cluster: Cluster;
  readonly audit: Audit;
  readonly log: Log | undefined;
  /** Records requests and responses for the linearizability search. */
  readonly calls: Calls | undefined;
  /** The long-poll server of each process, or `undefined` if the seed has no long polls. */
  readonly servers: WeakMap<Boot, LongPollServer> | undefined;
}

/** A simulated client's connection to the cluster. Every result that it receives is checked against the log. */
export class Client {
  readonly name: string;
  readonly random: SimRandom;
  /** Number of requests started, not counting retries. */
  calls = 0;
  isStopped = false;
  readonly #world: ClientWorld;
  #requests = 0;

  constructor(name: string, world: ClientWorld) {
    this.name = name;
    this.#world = world;
    this.random = world.cluster.random.fork();
  }

  get hasLongPolls(): boolean {
    return this.#world.servers !== undefined;
  }

  /** Counts a new request. Returns false if the client has stopped and must not send the request. */
  startCall(): boolean {
    if (!this.isStopped) this.calls += 1;
    return !this.isStopped;
  }

  /** Wraps a command with a unique idempotency key, so that the command is safe to retry. */
  once(command: PlainCommand): Command {
    this.#requests += 1;
    return { kind: 'once', key: `${this.name}:${this.#requests}`, command };
  }

  /** Retries a command until it is applied or the client stops. */
  retry(command: Command, done: (result: QueueResult) => void): void {
    if (this.isStopped) return;
    this.propose(command, (outcome) => {
      if (outcome.kind === 'committed' && !mustRepeat(outcome.result)) done(outcome.result);
      else this.later(() => this.retry(command, done));
    });
  }

  later(act: () => void, withinMs = RETRY_MS): void {
    this.#world.cluster.world.after(this.random.next() * withinMs, act);
  }

  log(topic: string, what: string): void {
    const { log, cluster } = this.#world;
    log?.({ atMs: cluster.world.now(), who: this.name, what: `${what} (${topic})` });
  }

  /** Proposes a command, usually to the leader and sometimes to a random node. Calls `done` exactly once. */
  propose(command: Command, done: (outcome: Outcome<QueueResult>) => void): void {
    const target = this.target();
    if (target === undefined) {
      this.later(() => done({ kind: 'refused', reason: 'not-leader' }));
      return;
    }

    const bytes = encodeCommand(command);
    const { world } = this.#world.cluster;
    const call = this.#world.calls?.begin(this.name, command, world.now());
    const finish = withTimeout<Outcome<QueueResult>>(world, { kind: 'unknown' }, (outcome) => {
      if (call !== undefined) this.#world.calls?.end(call, outcome, world.now());
      done(outcome);
    });
    const respond = (outcome: Outcome<QueueResult>): void => {
      if (outcome.kind === 'committed') this.#world.audit.checkResponse(bytes, outcome);
      finish(outcome);
    };
    // A paused process does not read the request until it resumes.
    target.process.run(() => {
      target.node.propose(bytes, respond, commandEffect(command));
      this.#world.servers?.get(target)?.proposed(command);
    });
  }

  /**
   * Sends a long poll, and calls `done` exactly once. The client closes the connection after `cancelMs`, or if the node
   * stays silent for too long. The outcome is then unknown.
   */
  poll(request: ReceiveRequest, cancelMs: number, done: (outcome: ReceiveOutcome) => void): void {
    const target = this.target();
    const server = target && this.#world.servers?.get(target);
    if (server === undefined) {
      this.later(() => done({ kind: 'group-refused', reason: 'not-leader' }));
      return;
    }

    const { world } = this.#world.cluster;
    const cancelAtMs = world.now() + cancelMs;
    let isFinished = false;
    let stopTimer: (() => void) | undefined;
    const finish = (outcome: ReceiveOutcome): void => {
      if (isFinished) return;
      isFinished = true;
      stopTimer?.();
      done(outcome);
    };
    const startTimer = (waitMs: number): void => {
      stopTimer?.();
      stopTimer = world.after(Math.min(waitMs + TIMEOUT_MS, cancelAtMs - world.now()), () => {
        close();
        finish({ kind: 'unknown' });
      });
    };
    const renew: ReceiveRequest['renew'] = (settled) => {
      const waitMs = isFinished || this.isStopped ? undefined : request.renew?.(settled);
      if (waitMs !== undefined) startTimer(waitMs);
      return waitMs;
    };
    startTimer(request.waitMs);
    const close = server.receive({ ...request, renew: request.renew && renew }, finish);
  }

  /** Returns a topic's number and last sequence from one node's local state, which may be stale. */
  peekTopic(topic: string): { topicNumber: number; lastSequence: number } | undefined {
    const machine = this.target()?.machine;
    const topicNumber = machine?.topic(topic)?.number;
    if (machine === undefined || topicNumber === undefined) return undefined;
    return { topicNumber, lastSequence: machine.lastSequence(topic) };
  }

  target(): Boot | undefined {
    const { running } = this.#world.cluster;
    const anyNode = maybePick(this.random, running);
    if (anyNode === undefined || this.random.chance(ANY_NODE_CHANCE)) return anyNode;
    // Clients cannot distinguish the current leader from a deposed leader that has not stepped down yet.
    const leaders = running.filter(({ core }) => core.role === 'leader');
    return maybePick(this.random, leaders) ?? anyNode;
  }
}

/** Wraps `done` so that it is called exactly once, with the first response or with `fallback` on timeout. */
export function withTimeout<T>(world: Cluster['world'], fallback: T, done: (response: T) => void) {
  let isFinished = false;
  const finish = (response: T): void => {
    if (isFinished) return;
    isFinished = true;
    cancel();
    done(response);
  };
  const cancel = world.after(TIMEOUT_MS, () => finish(fallback));
  return finish;
}

/** Returns whether the entry only did earlier work, so that the server would propose the command again. */
const mustRepeat = (result: QueueResult): boolean =>
  !result.ok && result.code === 'dependents-pending';

type ErrorCode = Extract<QueueResult, { ok: false }>['code'];

/** Throws unless the result is a success or one of the expected errors. */
export function requireResult(
  what: string,
  result: QueueResult,
  expectedErrors: readonly ErrorCode[],
): void {
  if (result.ok || mustRepeat(result) || expectedErrors.includes(result.code)) return;
  throw new InvariantViolated(`${what} failed with the unexpected error ${result.code}`);
}
