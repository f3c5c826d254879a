// Charges the starts and the reports of jobs to the rates of their topic's owner.
import { CALLS, type Cost, findAmount } from '../message/cost.ts';
import type { Payment } from '../state/jobs/attempts.ts';
import type { Lease } from '../state/leases/lease-run.ts';
import { noteRefill, spendTopicRate } from '../state/limits/delivery-limits.ts';
import { chargeMeter, findBucketTime, findWindowTime, refundMeter } from '../state/limits/meter.ts';
import {
  type MeteredRate,
  findPrice,
  priceJob,
  readMeters,
} from '../state/limits/metered-rates.ts';
import type { ReadyMessage } from '../state/messages/ready-message.ts';
import type { QueueState } from '../state/queue-state.ts';
import type { Topic } from '../state/topics/topic.ts';

/** Counts deliveries toward the single `rate` of a topic's owner, if it has one. */
export function spendOwnerRate(state: QueueState, topic: Topic, deliveries: number): void {
  const owner = topic.findRateOwner();
  spendTopicRate(state, owner, deliveries);
  if (owner.settings.rate === undefined) return;
  owner.recentStarts.add(owner.settings.rate.periodMs, state.at, deliveries);
  state.dirty.touched(owner);
}

/** Returns the gate for the starts of one command, or `undefined` if the topic's owner has no `rates`. */
export function openCostGate(
  state: QueueState,
  topic: Topic,
  kind: 'leases' | 'batch' | 'pop',
): CostGate | undefined {
  const owner = topic.findRateOwner();
  return owner.meters && new CostGate(state, topic, owner, kind);
}

interface Charge extends MeteredRate {
  /** It is `undefined` if the rate ignores the start. */
  readonly price: number | undefined;
}

/** Every start in a topic with `rates` passes a gate, so no command can exceed a limit. */
export class CostGate {
  readonly #state: QueueState;
  readonly #topic: Topic;
  readonly #owner: Topic;
  readonly #kind: 'leases' | 'batch' | 'pop';
  /** The calls that a batch has paid, or `undefined` until one of its jobs has paid for units. */
  #batchCalls: number | undefined;

  constructor(state: QueueState, topic: Topic, owner: Topic, kind: 'leases' | 'batch' | 'pop') {
    this.#state = state;
    this.#topic = topic;
    this.#owner = owner;
    this.#kind = kind;
  }

  /** Returns whether a job may start now. This changes nothing. */
  allows(found: ReadyMessage): boolean {
    return this.#listCharges(found).every(({ rate, meter, price }) => {
      if (price === undefined) return true;
      // A batch is one call, so pacing must not split it.
      const isPaced = this.#batchCalls === undefined || rate.unit === undefined;
      if (isPaced && findBucketTime(meter, rate) > 0) return false;
      return (!isPaced && price === 0) || findWindowTime(meter, rate, price) === 0;
    });
  }

  /** Charges the start of a job that `allows` has accepted. Call this before the job leaves the ready state. */
  charge(found: ReadyMessage): void {
    const { at, attempts, dirty } = this.#state;
    const owner = this.#owner;
    const charges = this.#listCharges(found);
    owner.meters = charges.map(({ rate, meter, price }) => chargeMeter(meter, rate, price ?? 0));
    dirty.touched(owner);
    const paid = new Map<string, number>();
    for (const { rate, price } of charges)
      if (rate.unit !== undefined && price !== undefined) paid.set(rate.unit, price);
    if (paid.size === 0 || this.#kind === 'pop') return;
    if (this.#kind === 'batch') this.#batchCalls = (this.#batchCalls ?? 0) + (paid.get(CALLS) ?? 0);
    const payment: Payment = {
      delivery: found.history.deliveries + 1,
      owner: { number: owner.number, version: owner.version },
      at: charges[0]?.meter.at ?? at,
      units: Array.from(paid, ([unit, refundable]) => ({ unit, refundable, excess: 0 })),
    };
    attempts.update(this.#topic, found.meta.sequence, { payment });
  }

  #listCharges(found: ReadyMessage): Charge[] {
    const job = priceJob(this.#topic, found.run());
    return readMeters(this.#owner, this.#state.at).map(({ rate, meter }) => {
      const price = findPrice(rate, job);
      // A batch pays the calls of its most expensive job.
      const paid = rate.unit === CALLS ? (this.#batchCalls ?? 0) : 0;
      return { rate, meter, price: price && Math.max(price - paid, 0) };
    });
  }
}

/** Replaces what a delivery has paid with its true total, in each unit that the cost has and the rates count. */
export function reportCost(state: QueueState, topic: Topic, lease: Lease, cost: Cost): void {
  const owner = topic.findRateOwner();
  const rates = readMeters(owner, state.at);
  if (rates.every(({ rate }) => findAmount(cost, rate.unit ?? '') === undefined)) return;
  const before = findPayment(state, topic, lease);
  const names = new Set(rates.flatMap(({ rate }) => rate.unit ?? []));
  const changes = Array.from(names, (unit) => {
    const { refundable = 0, excess = 0 } = before.units.find((each) => each.unit === unit) ?? {};
    const total = findAmount(cost, unit) ?? refundable + excess;
    const added = Math.max(total - refundable - excess, 0);
    const refund = Math.max(refundable - total, 0);
    return {
      added,
      refund,
      after: { unit, refundable: refundable - refund, excess: excess + added },
    };
  });
  owner.meters = rates.map(({ rate, meter }) => {
    const { added = 0, refund = 0 } = changes.find(({ after }) => after.unit === rate.unit) ?? {};
    if (added > 0) return chargeMeter(meter, rate, added);
    const hasPaid = before.owner.number === owner.number && before.owner.version >= meter.version;
    return hasPaid ? refundMeter(meter, rate, before.at, refund) : meter;
  });
  state.dirty.touched(owner);
  const payment = { ...before, units: changes.map(({ after }) => after) };
  state.attempts.update(topic, lease.sequence, { payment });
}

/** Returns the payment of a delivery. A free resume has paid nothing, and so has a delivery from before the rates. */
function findPayment(state: QueueState, topic: Topic, { sequence, history }: Lease): Payment {
  const { payment } = state.attempts.find(topic, sequence) ?? {};
  if (payment?.delivery === history.deliveries) return payment;
  const { number, version } = topic.findRateOwner();
  return { delivery: history.deliveries, owner: { number, version }, at: state.at, units: [] };
}

/** Stops the deliveries of all topics that share a topic's rates until a log time. An existing pause is never shortened. */
export function pauseRates(state: QueueState, topic: Topic, until: number): void {
  const owner = topic.findRateOwner();
  setRatePause(state, owner, Math.max(owner.ratePausedUntil ?? 0, until));
}

export function setRatePause(state: QueueState, owner: Topic, until: number | undefined): void {
  if (owner.ratePausedUntil === until) return;
  owner.ratePausedUntil = until;
  noteRefill(state, owner);
  state.dirty.touched(owner);
}
