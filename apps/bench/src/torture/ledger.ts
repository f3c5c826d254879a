/** The kinds of violation that the ledger can detect. */
export const VIOLATIONS = [
  'lost',
  'unexpected message',
  'published twice',
  'wrong deduplication result',
  'popped twice',
  'acked twice',
  'acked and dead-lettered',
  'delivered after its ack',
  'overlapping leases',
  'out of order',
  'wrong dead-letter reason',
  'wrong count',
  'state hash mismatch',
  'failed call',
  'wrong result',
  'long stall',
  'unclean exit',
  'no snapshot',
  'slow catch-up',
  'backup differs',
  'missing in backup',
  'not a prefix',
  'lost before the lag',
  'unbounded growth',
] as const;
export type Violation = (typeof VIOLATIONS)[number];

/** Maximum number of examples to report for each kind of violation. */
const EXAMPLES_MAX = 5;

/** Tracks every message in a run and records violations of the cluster's guarantees. */
export class Ledger {
  readonly accounts: Account[] = [];
  readonly violations = new Map<Violation, number>();
  readonly examples: string[] = [];

  /** Starts tracking a topic. A number is appended to `name` to make the topic name unique within the run. */
  open(name: string, rules: Rules = {}): Account {
    const account = new Account(this, `${name}-${this.accounts.length}`, rules);
    this.accounts.push(account);
    return account;
  }

  note(kind: Violation, example: string): void {
    const count = (this.violations.get(kind) ?? 0) + 1;
    this.violations.set(kind, count);
    if (count <= EXAMPLES_MAX) this.examples.push(`${kind}: ${example}`);
  }
}

/** The guarantees to check for a topic, in addition to checking that no message is lost or duplicated. */
export interface Rules {
  /** Whether confirmed messages must be popped in the order in which they were sent. */
  readonly isOrdered?: boolean;
  /** Returns a message's key. Messages with the same key must get their first lease in the order in which they were sent. */
  readonly keyOf?: (number: number) => number | undefined;
  /** Returns whether the cluster must report a message as a duplicate. */
  readonly isDuplicate?: (number: number) => boolean;
  readonly mayExpire?: (number: number) => boolean;
  /** Number of failures after which a message is dead-lettered. */
  readonly failuresMax?: number;
}

export interface Receipt {
  readonly sequence: number;
  readonly duplicate: boolean;
}

/** One delivery of a message. The start and end are in log time, the clock that the cluster uses for leases. */
interface Lease {
  readonly sequence: number;
  /** The message's delivery count, starting at 1. */
  readonly delivery: number;
  readonly startMs: number;
  readonly endMs: number;
}

export interface DeadLetter {
  readonly sequence: number;
  readonly failures: number;
  readonly death: { readonly reason: string };
}

// Status bits of a message. A message that was sent but neither confirmed nor rejected may or may not exist.
const SENT = 1;
const CONFIRMED = 2;
/** The message was definitely not added, because its publish was rejected or deduplicated. */
const ABSENT = 4;
const SEEN = 8;
/** The message was popped, acked, or handled by an SDK consumer. */
const CONSUMED = 16;
const DEAD = 32;
const REJECTED = 64;

/**
 * Tracks the messages of one topic, each identified by a number. Tracking a popped message takes only one byte, so
 * hundreds of millions fit in memory.
 */
export class Account {
  readonly topic: string;
  readonly totals = {
    confirmed: 0,
    duplicates: 0,
    refused: 0,
    unknown: 0,
    'unknown but seen': 0,
    delivered: 0,
    consumed: 0,
    'handled again': 0,
    dead: 0,
    /** Pops with an unknown outcome. Each may have removed a message that the client never saw. */
    'unknown pops': 0,
  };
  readonly #ledger: Ledger;
  readonly #rules: Rules;
  readonly #marks = new Column(Uint8Array);
  /** After a restore, sequence numbers need more than 32 bits. */
  readonly #sequence = new Column(Float64Array);
  readonly #firstLeaseMs = new Column(Float64Array);
  /** Delivery count of each message's latest known delivery. */
  readonly #delivery = new Column(Uint16Array);
  readonly #leaseStartMs = new Column(Float64Array);
  /** End of the latest lease. It is set to 0 once a nack, release or reject may have been sent. */
  readonly #leaseEndMs = new Column(Float64Array);
  readonly #ackedDelivery = new Column(Uint16Array);
  /**
   * The order in which messages were popped, recorded only for ordered topics. The order is checked at the end, because
   * a message can be popped before its publish is confirmed.
   */
  readonly #popOrder: number[] = [];
  #size = 0;

  constructor(ledger: Ledger, topic: string, rules: Rules) {
    this.#ledger = ledger;
    this.topic = topic;
    this.#rules = rules;
  }

  /** Records that a message is about to be published, and returns its number (the next unused one by default). */
  sending(number = this.#size): number {
    this.#size = Math.max(this.#size, number + 1);
    this.#mark(number, SENT);
    return number;
  }

  /** Records a successful publish. */
  confirmed(number: number, receipt?: Receipt): void {
    const duplicate = receipt?.duplicate ?? false;
    if (duplicate !== (this.#rules.isDuplicate?.(number) ?? false)) {
      this.#note(
        'wrong deduplication result',
        number,
        `was confirmed with duplicate = ${duplicate}`,
      );
    }
    this.#mark(number, duplicate ? ABSENT : CONFIRMED);
    this.totals[duplicate ? 'duplicates' : 'confirmed']++;
    if (receipt && !duplicate) this.#checkSequence(number, receipt.sequence);
  }

  /** Records a publish that definitely had no effect. */
  refused(number: number): void {
    this.#mark(number, ABSENT);
    this.totals.refused++;
  }

  popped(number: number): void {
    if (!this.#see(number)) return;
    if (!this.#consume(number)) this.#note('popped twice', number);
    else if (this.#rules.isOrdered) this.#popOrder.push(number);
  }

  /** Marks a message as handled by an SDK consumer. The message may be handled again after a lost lease. */
  handled(number: number, sequence: number): void {
    if (!this.#see(number, sequence)) return;
    this.totals.delivered++;
    if (!this.#consume(number)) this.totals['handled again']++;
  }

  /** Records a delivery. Call this as soon as the receive response arrives, before settling the message. */
  leased(number: number, { sequence, delivery, startMs, endMs }: Lease): void {
    if (!this.#see(number, sequence)) return;
    this.totals.delivered++;
    if (this.#has(number, CONSUMED) && delivery > this.#ackedDelivery.get(number)) {
      this.#note('delivered after its ack', number, `in delivery ${delivery}`);
    }
    this.#firstLeaseMs.set(number, Math.min(startMs, this.#firstLeaseMs.get(number) || Infinity));

    const newest = this.#delivery.get(number);
    // If the responses arrive out of order, the earlier delivery cannot have been settled. The earlier lease must
    // therefore have expired before the later lease started.
    const isExclusive =
      delivery > newest
        ? startMs >= this.#leaseEndMs.get(number)
        : delivery < newest && endMs <= this.#leaseStartMs.get(number);
    if (!isExclusive)
      this.#note('overlapping leases', number, `in deliveries ${newest} and ${delivery}`);
    if (delivery <= newest) return;
    this.#delivery.set(number, delivery);
    this.#leaseStartMs.set(number, startMs);
    this.#leaseEndMs.set(number, endMs);
  }

  /** Records that a nack, release or reject is about to be sent. */
  returning(number: number, delivery: number, how: 'nack' | 'release' | 'reject'): void {
    if (delivery === this.#delivery.get(number)) this.#leaseEndMs.set(number, 0);
    if (how === 'reject') this.#mark(number, REJECTED);
  }

  /** Records a successful ack of a delivery. */
  acked(number: number, delivery: number): void {
    const before = this.#ackedDelivery.get(number);
    if (!this.#consume(number) && before !== delivery) {
      this.#note('acked twice', number, `in deliveries ${before} and ${delivery}`);
    }
    if (this.#delivery.get(number) > delivery) this.#note('delivered after its ack', number);
    this.#ackedDelivery.set(number, delivery);
  }

  /** Records that the message is in the dead-letter queue at the end of the run. */
  dead(number: number, { sequence, failures, death: { reason } }: DeadLetter): void {
    if (!this.#see(number, sequence)) return;
    if (this.#has(number, DEAD))
      this.#note('published twice', number, 'is in the dead-letter queue twice');
    this.#mark(number, DEAD);
    this.totals.dead++;
    const isExpected =
      (reason === 'failures' && failures === this.#rules.failuresMax) ||
      (reason === 'rejected' && this.#has(number, REJECTED)) ||
      (reason === 'expired' && this.#rules.mayExpire?.(number));
    if (!isExpected)
      this.#note(
        'wrong dead-letter reason',
        number,
        `was dead-lettered with reason "${reason}" after ${failures} failures`,
      );
  }

  /** Checks the final state of every message. Call this after the topic has been drained. */
  close(): void {
    let allowedLosses = this.totals['unknown pops'];
    for (let number = 0; number < this.#size; number++) {
      if (this.#has(number, CONSUMED) && this.#has(number, DEAD))
        this.#note('acked and dead-lettered', number);
      if (this.#has(number, CONFIRMED)) {
        if (!this.#has(number, CONSUMED | DEAD) && allowedLosses-- <= 0) this.#note('lost', number);
      } else if (this.#has(number, ABSENT)) {
        if (this.#has(number, SEEN))
          this.#note(
            'unexpected message',
            number,
            'was delivered although its publish was rejected or deduplicated',
          );
      } else if (this.#has(number, SENT)) {
        this.totals.unknown++;
        if (this.#has(number, SEEN)) this.totals['unknown but seen']++;
      }
    }
    this.#checkPopOrder();
    this.#checkKeyOrder();
  }

  #checkPopOrder(): void {
    let highest = -1;
    for (const number of this.#popOrder.filter((each) => this.#has(each, CONFIRMED))) {
      if (number < highest)
        this.#note('out of order', number, `was popped after message ${highest}`);
      highest = Math.max(highest, number);
    }
  }

  #checkKeyOrder(): void {
    const newestMs = new Column(Float64Array);
    for (let number = 0; number < this.#size; number++) {
      const [key, leasedMs] = [this.#rules.keyOf?.(number), this.#firstLeaseMs.get(number)];
      if (key === undefined || leasedMs === 0) continue;
      if (leasedMs < newestMs.get(key))
        this.#note('out of order', number, `was leased before an earlier message with key ${key}`);
      else newestMs.set(key, leasedMs);
    }
  }

  /**
   * Records that the cluster delivered a message, and returns whether a producer ever sent that message. `number` may
   * be invalid, because a buggy cluster could deliver anything.
   */
  #see(number: number, sequence?: number): boolean {
    if (!this.#has(number, SENT)) {
      this.#note('unexpected message', number, 'was never sent');
      return false;
    }
    this.#mark(number, SEEN);
    if (sequence !== undefined) this.#checkSequence(number, sequence);
    return true;
  }

  #checkSequence(number: number, sequence: number): void {
    const known = this.#sequence.get(number) || sequence;
    if (known !== sequence)
      this.#note('published twice', number, `has sequence numbers ${known} and ${sequence}`);
    this.#sequence.set(number, sequence);
  }

  /** Marks a message as consumed. Returns `false` if it was already consumed. */
  #consume(number: number): boolean {
    if (this.#has(number, CONSUMED)) return false;
    this.#mark(number, CONSUMED);
    this.totals.consumed++;
    return true;
  }

  /** Returns whether the message has any of these status bits. */
  #has(number: number, marks: number): boolean {
    return (this.#marks.get(number) & marks) !== 0;
  }

  #mark(number: number, mark: number): void {
    this.#marks.set(number, this.#marks.get(number) | mark);
  }

  #note(kind: Violation, number: number, detail = ''): void {
    this.#ledger.note(kind, `message ${number} of ${this.topic} ${detail}`.trimEnd());
  }
}

type Page = Uint8Array | Uint16Array | Float64Array;
const PAGE_LENGTH = 65_536;

/** A sparse array with one number per message, initially 0. Pages are allocated on first write. */
class Column {
  readonly #pages: Page[] = [];
  readonly #Page: new (length: number) => Page;

  constructor(kind: new (length: number) => Page) {
    this.#Page = kind;
  }

  get(index: number): number {
    return this.#pages[Math.floor(index / PAGE_LENGTH)]?.[index % PAGE_LENGTH] ?? 0;
  }

  set(index: number, value: number): void {
    const page = (this.#pages[Math.floor(index / PAGE_LENGTH)] ??= new this.#Page(PAGE_LENGTH));
    page[index % PAGE_LENGTH] = value;
  }
}
