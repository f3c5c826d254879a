import { isDeepStrictEqual } from 'node:util';
import type { Delivery, QueueResult, Settlement } from '@rrmq/queue';
import type { PlainCommand, ReceiveOutcome, ReceiveRequest, Settled } from '@rrmq/queue/internal';
import type { Outcome, ReadOutcome } from '@rrmq/raft';
import type { Boot, Cluster } from '../cluster.ts';
import type { Coverage } from '../coverage.ts';
import { isQuotaTopic } from '../quota-topics.ts';
import { InvariantViolated, ReadStale } from '../report.ts';

/** Interval between checks for neglected requests. It is longer than the 20 ms after which a node retries a command. */
const CHECK_MS = 50;

/** A former leader waits one second for the outcome of a command. The audit allows twice as long. */
const DOUBT_MS = 2_000;

/** A timed-out request may wait half a second for its turn under shared rates. The audit allows twice as long. */
const TURN_MS = 1_000;

type Settling = Extract<PlainCommand, { readonly kind: 'receive' | 'settle' }>;

/** A receive request that has reached the node. */
interface Poll {
  /** The client's request, with a `renew` function that also informs the audit. */
  readonly request: ReceiveRequest;
  /** The highest index that any node had committed when the client sent the request. */
  readonly committed: number;
  /** The results that the log gave to the request's settlements. A small budget can leave some to later entries. */
  settled: readonly Settled[];
  isOverdue: boolean;
  cancelTimer: () => void;
  /** Whether the previous check found the request neglected, and the node has done nothing for it since. */
  isSuspect: boolean;
}

/** A command that the node has proposed for its long polls. */
interface Proposal {
  readonly topic: string;
  /** The request whose settlements the command carries. */
  readonly poll: Poll | undefined;
  /** Whether the node lost leadership while the command was in flight. */
  isInDoubt: boolean;
  /** Whether the command is a receive without settlements whose request must still be open. */
  needsRequest: boolean;
}

/**
 * Checks the long polls of one process, by comparing its responses with its commands and its state. Each response must
 * be true, each leased message must be delivered or released, and no request may wait without a reason.
 */
export class LongPollAudit {
  readonly #boot: Boot;
  readonly #cluster: Cluster;
  readonly #coverage: Coverage;
  readonly #open = new Set<Poll>();
  readonly #inFlight = new Set<Proposal>();
  /** The tokens of the messages that the current command has leased, until they are delivered or released. */
  #unclaimed = new Set<string>();
  #reads = 0;
  /** Number of heartbeats that other nodes have received from this node. */
  #heartbeats = 0;
  #isChecking = false;

  constructor(boot: Boot, cluster: Cluster, coverage: Coverage) {
    this.#boot = boot;
    this.#cluster = cluster;
    this.#coverage = coverage;
  }

  opened(request: ReceiveRequest, committed: number): Poll {
    const renew: ReceiveRequest['renew'] = (settled) => {
      this.#checkSettled(poll, settled);
      const waitMs = request.renew?.(settled);
      if (waitMs === undefined) return undefined;
      this.#coverage.add('poll-renewed');
      this.#startTimer(poll, waitMs);
      return waitMs;
    };
    const poll: Poll = {
      request: { ...request, renew: request.renew && renew },
      committed,
      settled: [],
      isOverdue: false,
      cancelTimer: () => undefined,
      isSuspect: false,
    };
    this.#open.add(poll);
    if (request.waitMs < Infinity) this.#startTimer(poll, request.waitMs);
    this.#checkSoon();
    return poll;
  }

  cancelled(poll: Poll): void {
    if (!this.#close(poll)) return;
    this.#coverage.add('poll-cancelled');
    this.#abandon(poll);
  }

  responded(poll: Poll, outcome: ReceiveOutcome): void {
    const { topic, waitMs } = poll.request;
    if (!this.#close(poll)) this.#fail(topic, 'responded to a request that had already ended');
    switch (outcome.kind) {
      case 'received':
        this.#coverage.add('poll-delivered');
        for (const delivery of outcome.deliveries) {
          if (!this.#unclaimed.delete(hexOf(delivery)))
            this.#fail(topic, `delivered message ${delivery.message.sequence} without a new lease`);
        }
        return this.#checkSettled(poll, outcome.settled);
      case 'empty':
        this.#coverage.add('poll-empty');
        this.#checkFresh(poll.committed, `reported that ${topic} is empty`);
        if (isDeliverable(this.#boot, topic))
          this.#fail(topic, 'returned an empty response although messages are available');
        return this.#checkSettled(poll, outcome.settled);
      case 'refused':
        this.#coverage.add('poll-refused');
        // The caller of a request without a timeout is responsible for confirming leadership.
        if (waitMs < Infinity)
          this.#checkFresh(poll.committed, `refused a receive from ${topic} as ${outcome.code}`);
        return this.#checkNoEffect(poll, outcome);
      case 'moved':
        this.#coverage.add('poll-moved');
        return this.#checkNoEffect(poll, outcome);
      case 'group-refused':
      case 'too-many':
        return this.#checkNoEffect(poll, outcome);
      case 'unknown':
        this.#coverage.add('poll-unknown');
        return this.#abandon(poll);
      default:
        return outcome satisfies never;
    }
  }

  proposed({ kind, topic, settle }: Settling): Proposal {
    const polls = this.#findPolls(topic);
    for (const poll of polls) poll.isSuspect = false;
    for (const settlement of settle) {
      if (settlement.action === 'release' && this.#unclaimed.delete(hexOf(settlement)))
        this.#coverage.add('poll-lease-released');
    }
    const isCarried = ({ request }: Poll): boolean =>
      isDeepStrictEqual(request.settle.map(hexOf), settle.map(hexOf));
    const poll = kind === 'receive' && settle.length > 0 ? polls.find(isCarried) : undefined;
    const needsRequest = kind === 'receive' && settle.length === 0;
    const proposal = { topic, poll, isInDoubt: false, needsRequest };
    this.#inFlight.add(proposal);
    return proposal;
  }

  /** Calls `notify` to pass the outcome of a command to the node, and checks what the node does with the new leases. */
  ended(proposal: Proposal, outcome: Outcome<QueueResult>, notify: () => void): void {
    if (outcome.kind === 'unknown' && outcome.later !== undefined) {
      proposal.isInDoubt = true;
      this.#boot.process.timers.after(DOUBT_MS, () => this.#inFlight.delete(proposal));
      return notify();
    }
    this.#inFlight.delete(proposal);
    const result = outcome.kind === 'committed' ? outcome.result : undefined;
    if (result?.ok !== true || result.kind !== 'received') return notify();
    const { topic, poll, isInDoubt } = proposal;
    if (poll !== undefined) {
      poll.settled = result.settled;
      this.#coverage.add('poll-settled');
    }
    this.#unclaimed = new Set(result.deliveries.map(hexOf));
    notify();
    const { size } = this.#unclaimed;
    this.#unclaimed.clear();
    if (size < result.deliveries.length && isInDoubt) this.#coverage.add('poll-outlived-leader');
    // A former leader may have stopped waiting for the outcome, in which case the leases expire.
    if (size > 0 && !isInDoubt)
      this.#fail(topic, `neither delivered nor released ${size} messages that it had leased`);
  }

  heartbeatArrived(): void {
    this.#heartbeats += 1;
  }

  /** Records the start of a read, and returns a callback that checks the read before it calls `done`. */
  reading(done: (outcome: ReadOutcome) => void): (outcome: ReadOutcome) => void {
    const { committed } = this.#cluster.safety;
    const { core } = this.#boot;
    const needsQuorum = (): boolean =>
      core.role === 'leader' && core.configuration.voters.length > 1;
    const heartbeats = needsQuorum() ? this.#heartbeats : undefined;
    this.#reads += 1;
    for (const poll of this.#open) if (poll.isOverdue) poll.isSuspect = false;
    return (outcome) => {
      this.#reads -= 1;
      if (outcome.kind === 'ready') {
        this.#checkFresh(committed, 'served a read');
        // An unconfirmed read is only rarely stale, because a new leader must commit within a heartbeat interval.
        if (needsQuorum() && heartbeats === this.#heartbeats)
          this.#fail('a read', 'confirmed its leadership before any peer had received a heartbeat');
      }
      done(outcome);
    };
  }

  #findPolls(topic: string): Poll[] {
    return [...this.#open].filter(({ request }) => request.topic === topic);
  }

  #findProposals(topic: string): Proposal[] {
    return [...this.#inFlight].filter((proposal) => proposal.topic === topic);
  }

  /** Records that a request has ended without an outcome. Any command in flight for its topic could belong to it. */
  #abandon({ request }: Poll): void {
    for (const proposal of this.#findProposals(request.topic)) proposal.needsRequest = false;
  }

  #close(poll: Poll): boolean {
    poll.cancelTimer();
    return this.#open.delete(poll);
  }

  #startTimer(poll: Poll, waitMs: number): void {
    poll.cancelTimer();
    poll.isOverdue = false;
    const dueMs = isQuotaTopic(poll.request.topic) ? waitMs + TURN_MS : waitMs;
    poll.cancelTimer = this.#boot.process.timers.after(dueMs, () => (poll.isOverdue = true));
  }

  /** Checks that the node's state includes every entry that was committed before a request or read started. */
  #checkFresh(committed: number, what: string): void {
    const { core, machine } = this.#boot;
    const applied = Math.max(core.applied, machine.appliedIndex);
    if (applied >= committed) return;
    this.#cluster.fail(
      new ReadStale(
        `node ${core.id} ${what} at index ${applied}, but index ${committed} was committed before the request started`,
      ),
    );
  }

  #checkSettled({ request, settled: logged }: Poll, settled: readonly Settled[]): void {
    const { topic, settle } = request;
    if (settled.length !== settle.length)
      this.#fail(topic, `reported ${settled.length} results for ${settle.length} settlements`);
    const isLogged = settled.length === 0 || logged.length > 0;
    if (!isLogged || !isDeepStrictEqual(settled.slice(0, logged.length), logged))
      this.#fail(topic, 'reported settlement results that differ from those in the log');
  }

  /** Checks a response which promises that the request has had no effect. */
  #checkNoEffect(poll: Poll, { kind }: ReceiveOutcome): void {
    const { topic } = poll.request;
    const proposals = this.#findProposals(topic);
    if (poll.settled.length > 0)
      this.#fail(topic, `responded with "${kind}" although settlements took effect`);
    const isInFlight =
      proposals.some((proposal) => proposal.poll === poll) ||
      proposals.filter(({ needsRequest }) => needsRequest).length > this.#findPolls(topic).length;
    if (isInFlight) this.#fail(topic, `responded with "${kind}" although a command is in flight`);
  }

  /** Schedules the next check. It uses the process's timers, so that a paused process neglects no request. */
  #checkSoon(): void {
    if (this.#isChecking || this.#open.size === 0) return;
    this.#isChecking = true;
    this.#boot.process.timers.after(CHECK_MS, () => {
      this.#isChecking = false;
      for (const poll of this.#open) {
        const neglect = this.#findNeglect(poll);
        if (neglect !== undefined && poll.isSuspect)
          this.#fail(poll.request.topic, `left a request waiting although ${neglect}`);
        poll.isSuspect = neglect !== undefined;
      }
      this.#checkSoon();
    });
  }

  /** Returns why the node should have served or ended a request, if it has no command in flight that could do so. */
  #findNeglect({ request: { topic }, isOverdue }: Poll): string | undefined {
    const { core, machine } = this.#boot;
    if (this.#findProposals(topic).length > 0) return undefined;
    if (core.role !== 'leader') return 'the node is not the leader';
    if (machine.isPurging(topic)) return undefined;
    if (isDeliverable(this.#boot, topic)) return 'messages are available';
    return isOverdue && this.#reads === 0 ? 'its wait has timed out' : undefined;
  }

  #fail(subject: string, what: string): void {
    this.#cluster.fail(new InvariantViolated(`${subject}: node ${this.#boot.core.id} ${what}`));
  }
}

/** A job that fits shared rates may still have to wait for the turn of its topic. */
const isDeliverable = ({ machine }: Boot, topic: string): boolean =>
  machine.available(topic) > 0 && !isQuotaTopic(topic);

const hexOf = ({ token }: Delivery | Settlement): string => Buffer.from(token).toString('hex');
