// Counts every charge on its own. See `docs/internals/queue-rules.md#shared-rates-and-costs`.
import type { Cost } from '../../src/message/cost.ts';
import { type Refused, refused } from '../../src/results/result.ts';
import type { TopicRate } from '../../src/settings/limit-settings.ts';
import type { TopicSettings } from '../../src/settings/topic-settings.ts';
import type { ModelMessage } from './model-message.ts';

interface Charge {
  /** The time from which the charge counts for one period. */
  at: number;
  amount: number;
}

/** The usage of one rate. */
class Ledger {
  rate: TopicRate;
  charges: Charge[] = [];
  /** What the bucket lacked at `#at`, multiplied by the period. */
  #owed = 0n;
  #at: number;

  constructor(rate: TopicRate, at: number) {
    this.rate = rate;
    this.#at = at;
  }

  passTo(at: number): this {
    const { limit, burst, periodMs } = this.rate;
    for (;;) {
      const from = this.#at;
      this.charges = this.charges.filter((each) => each.amount > 0 && from - each.at < periodMs);
      if (from >= at) return this;
      this.#at = Math.min(at, ...this.charges.map((each) => each.at + periodMs));
      this.#owe(0, BigInt(from - this.#at) * BigInt(limit));
      // Up to the default burst, the bucket holds no more than the window has room for, or else one unit.
      const room = 10 * (burst - 1) < limit ? Math.max(limit - this.used, 1) : burst;
      const least = BigInt(burst - room) * BigInt(periodMs);
      if (this.#owed < least) this.#owed = least;
    }
  }

  /** The whole units in the bucket, which can be negative. */
  get tokens(): number {
    const period = BigInt(this.rate.periodMs);
    return this.rate.burst - Number((this.#owed + period - 1n) / period);
  }

  get used(): number {
    return this.charges.reduce((sum, { amount }) => sum + amount, 0);
  }

  fits(amount: number): boolean {
    return this.used === 0 || this.used + amount <= this.rate.limit;
  }

  /** Adds a charge. The latest charges move to its time if they are in the same 128th of the period. */
  add(amount: number): Charge {
    const charge = { at: this.#at, amount };
    if (amount === 0) return charge;
    const sliceOf = (at: number): number => Math.floor(at / Math.ceil(this.rate.periodMs / 128));
    const latest = this.charges.at(-1)?.at;
    for (const each of this.charges)
      if (each.at === latest && sliceOf(latest) === sliceOf(charge.at)) each.at = charge.at;
    this.charges.push(charge);
    this.#owe(amount);
    return charge;
  }

  refund(paid: readonly Charge[], amount: number): void {
    const charge = this.charges.find((each) => paid.includes(each));
    if (charge === undefined) return;
    charge.amount -= amount;
    this.#owe(-amount);
  }

  changeTo(rate: TopicRate): this {
    this.rate = rate;
    this.#owe(0);
    return this;
  }

  #owe(units: number, fraction = 0n): void {
    const { limit, burst, periodMs } = this.rate;
    const owed = this.#owed + BigInt(units) * BigInt(periodMs) + fraction;
    const most = BigInt(limit + burst - 1) * BigInt(periodMs);
    this.#owed = owed < 0n ? 0n : owed > most ? most : owed;
  }
}

/** What one delivery has paid in one unit. */
interface Paid {
  atStart: number;
  later: number;
  readonly charges: Charge[];
}

const payments = new WeakMap<ModelMessage, { delivery: number; units: Map<string, Paid> }>();

/** Returns whether the current delivery has paid for units or has reported a cost. */
export function hasPaid(held: ModelMessage): boolean {
  const payment = payments.get(held);
  return payment?.delivery === held.deliveries && payment.units.size > 0;
}

/** A job that is about to start. `batch` has the jobs of its batch by key that have paid for units so far. */
export interface Start {
  readonly held: ModelMessage;
  readonly isFree: boolean;
  readonly batch?: readonly ModelMessage[] | undefined;
}

function amountOf({ message }: ModelMessage, { unit = '', defaultCost = 1 }: TopicRate): number {
  return new Map(Object.entries(message.job?.cost ?? {})).get(unit) ?? defaultCost;
}

function priceOf({ held, batch = [] }: Start, rate: TopicRate): number {
  if (rate.unit !== 'calls') return amountOf(held, rate);
  const callsOf = (jobs: readonly ModelMessage[]): number =>
    Math.max(0, ...jobs.map((each) => amountOf(each, rate)));
  return callsOf([...batch, held]) - callsOf(batch);
}

/** The `rates` of one topic, and the pause that a consumer has asked for. */
export class Quota {
  pausedUntil = 0;
  #ledgers: Ledger[] = [];

  configure(rates: readonly TopicRate[] | undefined, at: number): void {
    const before = this.#at(at).toSorted((a, b) => b.rate.periodMs - a.rate.periodMs);
    this.#ledgers = (rates ?? []).map((rate) => {
      const ofUnit = before.filter((each) => each.rate.unit === rate.unit);
      const same = ofUnit.find((each) => each.rate.periodMs === rate.periodMs);
      if (same !== undefined) return same.changeTo(rate);
      const ledger = new Ledger(rate, at);
      ledger.charges = structuredClone(ofUnit[0]?.charges ?? []);
      return ledger;
    });
  }

  allows(start: Start, at: number): boolean {
    return this.#counting(start, at).every((ledger) => {
      const price = priceOf(start, ledger.rate);
      const joinsBatch = ledger.rate.unit !== undefined && (start.batch?.length ?? 0) > 0;
      return joinsBatch
        ? price === 0 || ledger.fits(price)
        : ledger.tokens >= 1 && ledger.fits(price);
    });
  }

  /** Returns how many jobs like this one could start one after another. */
  estimate(start: Start, at: number): number {
    if (!this.allows(start, at)) return 0;
    const counts = this.#counting(start, at).map(({ rate, used, tokens }) => {
      const price = priceOf(start, rate);
      if (price === 0) return Infinity;
      return Math.min(Math.floor((rate.limit - used) / price), Math.ceil(tokens / price));
    });
    return Math.max(1, Math.min(...counts));
  }

  /** Charges a start, and returns whether it has paid for units. */
  pay(start: Start, at: number): boolean {
    const units = new Map<string, Paid>();
    for (const ledger of this.#counting(start, at)) {
      const { unit } = ledger.rate;
      const charge = ledger.add(priceOf(start, ledger.rate));
      if (unit === undefined) continue;
      const charges = [...(units.get(unit)?.charges ?? []), charge];
      units.set(unit, { atStart: charge.amount, later: 0, charges });
    }
    payments.set(start.held, { delivery: start.held.deliveries + 1, units });
    return units.size > 0;
  }

  /** Applies a report, and returns whether it names a unit that has a rate. */
  report(held: ModelMessage, cost: Cost, at: number): boolean {
    const ledgersOf = (unit: string) => this.#at(at).filter(({ rate }) => rate.unit === unit);
    const totals = Object.entries(cost).filter(([unit]) => ledgersOf(unit).length > 0);
    if (totals.length === 0) return false;
    const payment = payments.get(held);
    const known = payment?.delivery === held.deliveries ? [...payment.units] : [];
    const units = new Map(known.filter(([unit]) => ledgersOf(unit).length > 0));
    payments.set(held, { delivery: held.deliveries, units });
    for (const [unit, total] of totals) {
      const paid = units.get(unit) ?? { atStart: 0, later: 0, charges: [] };
      units.set(unit, paid);
      if (total > paid.atStart + paid.later) {
        for (const ledger of ledgersOf(unit)) ledger.add(total - paid.atStart - paid.later);
        paid.later = total - paid.atStart;
      } else if (total < paid.atStart) {
        for (const ledger of ledgersOf(unit)) ledger.refund(paid.charges, paid.atStart - total);
        paid.atStart = total;
      }
    }
    return true;
  }

  #at(at: number): Ledger[] {
    return this.#ledgers.map((ledger) => ledger.passTo(at));
  }

  #counting({ isFree }: Start, at: number): Ledger[] {
    return this.#at(at).filter(({ rate }) => !isFree || rate.unit === undefined);
  }
}

interface Named {
  readonly name: string;
  readonly settings: TopicSettings;
}

/** Refuses a change after which some `rateFrom` would not name a topic with rates. No `settings` stand for a deletion. */
export function checkOwners(
  topics: readonly Named[],
  name: string,
  settings: TopicSettings | undefined,
): Refused | undefined {
  const others = topics.filter((each) => each.name !== name);
  const after = settings === undefined ? others : [...others, { name, settings }];
  const findOwner = ({ settings: { rateFrom } }: Named) =>
    after.find((each) => each.name === rateFrom)?.settings;
  const isBroken = (each: Named): boolean =>
    each.settings.rateFrom !== undefined && !(findOwner(each)?.rate ?? findOwner(each)?.rates);
  const broken = after.filter(isBroken);
  const [sharer] = broken.flatMap((each) => (each.name === name ? [] : each.name)).toSorted();
  if (sharer !== undefined) return { ...refused('rate-in-use'), topic: sharer };
  if (broken[0] === undefined) return undefined;
  const code = findOwner(broken[0]) === undefined ? 'unknown-target' : 'invalid-rate-owner';
  return { ...refused(code), topic: settings?.rateFrom ?? '' };
}
