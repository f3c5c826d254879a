import { has } from '@rrmq/contract/features';
import type { Command, Delivery, QueueResult, Settlement } from '@rrmq/queue';
import type { Receive, ReceiveOutcome, ReceiveRequest } from '@rrmq/queue/internal';
import type { Outcome } from '@rrmq/raft';
import { newSecret, pick, pickWeighted } from '../random.ts';
import type { Client } from './client.ts';
import { requireResult } from './client.ts';
import type { WorkTopic } from './work-topics.ts';

/** Maximum delay between requests. It is short relative to leases, which last a few seconds. */
const THINK_MS = 900;

const RECEIVED_MAX = 5;
/** Range of lease durations for requests that override the topic's default. */
const LEASE_MS = [1_000, 4_000] as const;
const NACK_DELAY_MS = [0, 3_000] as const;

/**
 * Probabilities of the consumer's next action: sending a standalone settle request, popping or crashing. Otherwise, the
 * consumer sends a receive request.
 */
const SETTLE_CHANCE = 0.35;
const POP_CHANCE = 0.05;
const CRASH_CHANCE = 0.04;
/** Probability of sending a receive request even though the topic appears to be empty. */
const EMPTY_RECEIVE_CHANCE = 0.05;
/** Probability that the consumer's next request settles a given message that it holds. */
const SETTLE_MESSAGE_CHANCE = 0.7;
/** Probability that a request repeats an earlier settlement, with either the same or a different action. */
const REPEAT_CHANCE = 0.15;

/** Fraction of receives that are long polls, in the seeds that have them. */
const LONG_POLL_CHANCE = 0.85;
/** Waits to choose from. Periodic heartbeats confirm the empty response to a wait of ten heartbeat intervals or more. */
const WAIT_MS = [0, 0, 0, 30, 200, 600, 1_200, Infinity] as const;
/** Probability that a long poll is a held request, and then that the consumer extends each of its waits. */
const HOLD_CHANCE = 0.4;
const RENEW_CHANCE = 0.7;
const RENEWED_WAIT_MS = [50, 600] as const;
/** Probability that the consumer cancels a long poll that has a timeout. It cancels all others. */
const CANCEL_CHANCE = 0.2;
/** Maximum delays before a cancellation. With the short ones, a command is often in flight. */
const CANCEL_MS = [5, 50, 1_500] as const;

/** Weights of the settlement actions, in percent. */
const ACTIONS = [
  { action: 'ack', weight: 55 },
  { action: 'nack', weight: 18 },
  { action: 'release', weight: 8 },
  { action: 'reject', weight: 5 },
  { action: 'extend', weight: 14 },
] as const;

const EXPECTED_ERRORS = ['paused', 'unknown-topic', 'no-message'] as const;

/** A lease that the consumer holds or once held. */
interface Held {
  readonly topic: string;
  readonly token: Buffer;
}

/** A client that receives and settles messages, sometimes too late. It occasionally crashes and forgets its leases. */
export class Consumer {
  readonly #client: Client;
  readonly #topics: readonly Pick<WorkTopic, 'name'>[];
  readonly #thinkMs: number;
  /** Probability that a request marks its messages as prefetched. The linearizability check does not support this. */
  prefetchChance = 0;
  /** Maximum number of messages per receive request. */
  receivedMax = RECEIVED_MAX;
  #held: Held[] = [];
  /** Earlier settlements that may be repeated. */
  #settled: (Held & { readonly settlement: Settlement })[] = [];

  constructor(client: Client, topics: readonly Pick<WorkTopic, 'name'>[], thinkMs = THINK_MS) {
    this.#client = client;
    this.#topics = topics;
    this.#thinkMs = thinkMs;
  }

  start(): void {
    if (!this.#client.startCall()) return;
    const topic = pick(this.#client.random, this.#topics).name;
    const choice = this.#client.random.next();
    if (choice < CRASH_CHANCE) this.#crash(topic);
    else if (choice < CRASH_CHANCE + POP_CHANCE) this.#pop(topic);
    else if (choice < CRASH_CHANCE + POP_CHANCE + SETTLE_CHANCE) this.#settle(topic);
    else this.#receive(topic);
  }

  #think(): void {
    this.#client.later(() => this.start(), this.#thinkMs);
  }

  #crash(topic: string): void {
    if (this.#held.length > 0)
      this.#client.log(topic, `crashed while holding ${this.#held.length} leases`);
    this.#held = [];
    this.#settled = [];
    this.#think();
  }

  #pop(topic: string): void {
    this.#client.propose({ kind: 'pop', topic }, (outcome) => {
      if (outcome.kind === 'committed') requireResult('pop', outcome.result, EXPECTED_ERRORS);
      this.#think();
    });
  }

  #settle(topic: string): void {
    const settle = this.#settlements(topic);
    if (settle.length === 0) return this.#think();
    return this.#retry({ kind: 'settle', topic, settle }, topic);
  }

  /**
   * Receives messages. Like the real server, this method usually does not propose a command if there are no messages to
   * receive or settle.
   */
  #receive(topic: string): void {
    const { random } = this.#client;
    const settle = this.#settlements(topic);
    if (this.#client.hasLongPolls && random.chance(LONG_POLL_CHANCE))
      return this.#poll(topic, settle);
    const machine = this.#client.target()?.machine;
    const isEmpty = machine === undefined || machine.available(topic) === 0;
    if (isEmpty && settle.length === 0 && !random.chance(EMPTY_RECEIVE_CHANCE))
      return this.#think();
    const command: Receive = {
      kind: 'receive',
      topic,
      max: random.between(0, this.receivedMax),
      settle,
      ...(random.chance(0.4) ? { leaseMs: random.between(...LEASE_MS) } : {}),
      ...this.#prefetch(),
      ...(machine?.hasSecret === true ? {} : { secret: newSecret(random) }),
    };
    if (random.chance(0.4)) return this.#retry(this.#client.once(command), topic);
    // The request has no idempotency key, so if the response is lost, the new leases simply expire.
    return this.#client.propose(command, (outcome) => {
      if (outcome.kind === 'committed') this.#handleResult(topic, outcome.result);
      else this.#retrySettlements(topic, settle, outcome);
      this.#think();
    });
  }

  /** Receives messages through the long-poll server of a node. */
  #poll(topic: string, settle: readonly Settlement[]): void {
    const { random } = this.#client;
    const waitMs = random.pick(WAIT_MS);
    const renew = (): number | undefined =>
      random.chance(RENEW_CHANCE) ? random.between(...RENEWED_WAIT_MS) : undefined;
    const request: ReceiveRequest = {
      topic,
      max: random.between(1, this.receivedMax),
      settle,
      waitMs,
      isAhead: this.#prefetch().prefetch === true,
      ...(random.chance(0.4) ? { leaseMs: random.between(...LEASE_MS) } : {}),
      ...(random.chance(HOLD_CHANCE) ? { renew } : {}),
    };
    const cancels = waitMs === Infinity || random.chance(CANCEL_CHANCE);
    const cancelMs = cancels ? random.next() * random.pick(CANCEL_MS) : Infinity;
    this.#client.poll(request, cancelMs, (outcome) => {
      if (outcome.kind === 'received') this.#hold(topic, outcome.deliveries);
      else if (outcome.kind !== 'empty') this.#retrySettlements(topic, settle, outcome);
      this.#think();
    });
  }

  /** Retries a command, with the same lease tokens each time, until it is committed. */
  #retry(command: Command, topic: string): void {
    this.#client.retry(command, (result) => {
      this.#handleResult(topic, result);
      this.#think();
    });
  }

  /** Resends the settlements from a failed or timed-out receive request as a standalone settle command. */
  #retrySettlements(
    topic: string,
    settle: readonly Settlement[],
    outcome: Outcome<QueueResult> | ReceiveOutcome,
  ): void {
    this.#client.log(topic, `receive: ${outcome.kind}`);
    if (settle.length > 0) this.#client.retry({ kind: 'settle', topic, settle }, () => undefined);
  }

  #handleResult(topic: string, result: QueueResult): void {
    requireResult(`a request to ${topic}`, result, EXPECTED_ERRORS);
    if (result.ok && result.kind === 'received') this.#hold(topic, result.deliveries);
  }

  #hold(topic: string, deliveries: readonly Delivery[]): void {
    const got = deliveries.map(({ message }) => message.sequence);
    if (got.length > 0) this.#client.log(topic, `receive: ${got.join(' ')}`);
    for (const { token } of deliveries) this.#held.push({ topic, token });
  }

  #settlements(topic: string): Settlement[] {
    const { random } = this.#client;
    const mine = this.#held.filter(
      (held) => held.topic === topic && random.chance(SETTLE_MESSAGE_CHANCE),
    );
    const settlements = mine.map(({ token }) => this.#settlement(token));
    const again = this.#settled.filter(
      (held) => held.topic === topic && random.chance(REPEAT_CHANCE),
    );
    for (const { token, settlement } of again) {
      settlements.push(random.chance(0.7) ? settlement : this.#settlement(token));
    }
    const handled = new Set<Held>([...mine, ...again]);
    const extended = mine.filter((_, index) => settlements[index]?.action === 'extend');
    this.#held = [...this.#held.filter((held) => !handled.has(held)), ...extended];
    this.#settled = this.#settled.filter((held) => !handled.has(held));
    for (const [index, held] of mine.entries()) {
      const settlement = settlements[index];
      if (settlement !== undefined) this.#settled.push({ ...held, settlement });
    }
    return settlements;
  }

  #settlement(token: Delivery['token']): Settlement {
    const { random } = this.#client;
    const { action } = pickWeighted(random, ACTIONS);
    switch (action) {
      case 'nack': {
        const delayMs = random.between(...NACK_DELAY_MS);
        return { action, token, reason: 'busy', ...(random.chance(0.5) ? { delayMs } : {}) };
      }
      case 'reject':
        return { action, token, reason: 'useless' };
      case 'extend': {
        const leaseMs = random.between(...LEASE_MS);
        return { action, token, ...(random.chance(0.7) ? { leaseMs } : {}), ...this.#prefetch() };
      }
      default:
        return { action, token };
    }
  }

  #prefetch(): { readonly prefetch?: true } {
    const version = this.#client.target()?.machine.version ?? 0;
    const mayPrefetch = this.prefetchChance > 0 && has(version, 'prefetchFlag');
    return mayPrefetch && this.#client.random.chance(this.prefetchChance) ? { prefetch: true } : {};
  }
}
