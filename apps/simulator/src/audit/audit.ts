import { isDeepStrictEqual } from 'node:util';
import {
  type DecodedCommand,
  type QueueMachine,
  type QueueResult,
  decodeCommand,
  defaultTopicSettings,
} from '@rrmq/queue';
import { type DecodedMessage, type DecodedPlainCommand, REQUEST_MS } from '@rrmq/queue/internal';
import { findViolations, withoutLocalFields } from '@rrmq/queue/testing';
import type { AppliedCommand, ClocksSet, TermStart } from '@rrmq/raft/testing/internal';
import type { Coverage } from '../coverage.ts';
import { CHATS, isDurableTopic } from '../durable-topics.ts';
import { isJobTopic } from '../job-topics.ts';
import { isMoveTopic } from '../move-topics.ts';
import { isQuotaTopic } from '../quota-topics.ts';
import { InvariantViolated } from '../report.ts';
import { isUniqueTopic } from '../unique-topics.ts';
import { BudgetAudit } from './budget-audit.ts';
import { ChatAudit } from './chat-audit.ts';
import { CopyAudit } from './copy-audit.ts';
import { DurableAudit } from './durable-audit.ts';
import { JobAudit } from './jobs/job-audit.ts';
import { MoveAudit } from './move-audit.ts';
import { QuotaAudit } from './quota-audit.ts';
import {
  type Lease,
  type LogPosition,
  type Step,
  isValid,
  contentViolation,
  counterViolation,
  sizeViolation,
} from './rules.ts';
import { ScheduleAudit } from './schedule-audit.ts';
import { type Shared, TopicAudit } from './topic-audit.ts';
import { auditUniqueJobs } from './unique-audit.ts';

/** Number of log entries between consistency checks of the whole queue state. These checks are slow. */
const INVARIANTS_EVERY = 50;

const hasOwnAudit = (topic: string): boolean =>
  isJobTopic(topic) ||
  isMoveTopic(topic) ||
  isDurableTopic(topic) ||
  isUniqueTopic(topic) ||
  isQuotaTopic(topic) ||
  topic === CHATS;

type Entry = AppliedCommand<QueueResult>;

/** A request with an idempotency key. */
interface Request {
  readonly hash: string | undefined;
  readonly command: Buffer;
  readonly result: QueueResult;
  readonly at: number;
}

/**
 * Audits each log entry once, when the first node applies it. The audit uses the commands and their results to track
 * every message, and reports an `InvariantViolated` error for any entry that violates a rule in
 * `docs/reference/semantics.md`. The `Safety` class separately checks that all nodes agree.
 */
export class Audit {
  readonly #topics = new Map<string, TopicAudit>();
  readonly #shared: Shared;
  readonly #budget: BudgetAudit;
  readonly #copies: CopyAudit;
  readonly #schedules: ScheduleAudit;
  readonly #jobs: JobAudit;
  readonly #moves: MoveAudit;
  readonly #durableJobs: DurableAudit;
  readonly #chats: ChatAudit;
  readonly #quotas: QuotaAudit;
  readonly #requests = new Map<string, Request>();
  /** The key of the newest receive, pop or settlement in the pool for traffic. No other request may drop its result. */
  #newestTrafficKey: string | undefined;
  /** Entries by index, used to verify the results that clients receive. */
  readonly #entries = new Map<number, Entry>();
  #now: LogPosition = { index: 0, at: 0, gapMs: 0 };
  #topicsCreated = 0;
  #steppedMs = 0;
  readonly #failed: (error: unknown) => void;
  readonly #coverage: Coverage;

  /**
   * @param fail Called with each violation. Violations are not thrown, because that would disrupt the node that is
   * applying the entry.
   */
  constructor(fail: (error: unknown) => void, coverage: Coverage) {
    this.#failed = fail;
    this.#coverage = coverage;
    this.#shared = { byBody: new Map(), leases: new Map(), coverage };
    this.#budget = new BudgetAudit(this.#shared);
    this.#copies = new CopyAudit(this.#topics, coverage);
    this.#jobs = new JobAudit(coverage);
    this.#moves = new MoveAudit(coverage);
    this.#durableJobs = new DurableAudit(coverage);
    this.#chats = new ChatAudit(coverage);
    this.#quotas = new QuotaAudit(coverage);
    this.#schedules = new ScheduleAudit((...run) => this.#publishRun(...run), coverage);
  }

  /** Audits an entry that `machine` has just applied, unless another node applied it first. */
  applied(machine: QueueMachine, entry: Entry): void {
    if (entry.index <= this.#now.index) return;
    this.#guard(() => this.#apply(machine, entry));
  }

  #guard(check: () => void): void {
    try {
      check();
    } catch (error) {
      this.#failed(error);
    }
  }

  #apply(machine: QueueMachine, entry: Entry): void {
    const { index, at, result } = entry;
    this.#now = { ...this.#now, index, at };
    const command = Buffer.from(entry.command);
    this.#entries.set(index, { ...entry, command });
    const decoded = decodeCommand(command);
    if (decoded === undefined) return this.#fail('the command is malformed');
    this.#coverage.result(result);
    switch (decoded.kind) {
      case 'once':
        if (this.#isNew(machine, decoded, result)) {
          this.#executed(machine, decoded.command, result);
        }
        break;
      case 'compare-states':
      case 'raise-version':
      case 'create-token':
      case 'delete-token':
      case 'require-tokens':
        break;
      case 'restore-begin':
      case 'restore-chunk':
      case 'restore-end':
      case 'resume-restored':
        return this.#fail('the log contains a restore command, which no simulated client sends');
      default:
        this.#executed(machine, decoded, result);
    }
    const violations = index % INVARIANTS_EVERY === 0 ? findViolations(machine) : [];
    if (violations.length > 0) this.#fail(violations.join('; '));
  }

  /**
   * Records a term start entry. A leader that cannot write clock entries yet also appends this kind of entry in the
   * middle of a term to move log time forward. `isStep` is true in that case.
   */
  termStarted({ index, at, gapMs }: TermStart, isStep = false): void {
    if (index <= this.#now.index) return;
    this.#now = { index, at, gapMs: this.#now.gapMs + gapMs };
    if (isStep) this.#schedules.clocksSet();
    const isHeld = (lease: Lease): boolean => isValid(lease, this.#now);
    if (gapMs > 0)
      this.#coverage.add('put-off', [...this.#shared.leases.values()].filter(isHeld).length);
  }

  /** Records a clock adjustment. Stepping log time forward postpones all lease deadlines by the same amount. */
  clocksSet({ index, at, steppedMs, aheadMs }: ClocksSet): void {
    if (index <= this.#now.index) return;
    this.#now = { ...this.#now, index, at };
    this.#steppedMs += steppedMs;
    this.#schedules.clocksSet(aheadMs);
    for (const lease of this.#shared.leases.values()) lease.deadline += steppedMs;
    if (steppedMs > 0) this.#coverage.add('clocks-stepped');
    if (aheadMs > 0) this.#coverage.add('clocks-set-back');
  }

  /** Total time added to the log's clock by clock adjustments. */
  get steppedMs(): number {
    return this.#steppedMs;
  }

  /** Checks that the index and result returned to a client match the log entry for the client's command. */
  checkResponse(command: Buffer, { index, result }: Pick<Entry, 'index' | 'result'>): void {
    this.#guard(() => {
      const entry = this.#entries.get(index);
      if (entry === undefined || !entry.command.equals(command)) {
        throw new InvariantViolated(
          `a client received the result of entry ${index}, which contains a different command`,
        );
      }
      if (!isSameResult(entry.result, result)) {
        throw new InvariantViolated(
          `a client received a result that differs from the result of entry ${index}`,
        );
      }
    });
  }

  /** Runs the final checks against a state machine that has applied the whole log. */
  finish(machine: QueueMachine): void {
    for (const topic of this.#topics.values()) {
      const wrong = contentViolation(machine, topic.name);
      if (wrong !== undefined) this.#fail(`${topic.name}: ${wrong}`);
      this.#checkMissing(topic, machine);
    }
  }

  /**
   * Checks that every unacked message is still in the topic, or is accounted for by the topic's counters of discarded
   * and redriven messages.
   */
  #checkMissing(topic: TopicAudit, machine: QueueMachine): void {
    const stats = machine.stats(topic.name);
    if (stats === undefined) return;
    this.#coverage.add('dead-lettered', stats.deadLettered);
    this.#coverage.add('expired-discarded', stats.discarded.expired);
    this.#coverage.add('dropped', stats.discarded.overflow);
    let missing = 0;
    for (const { sequence, end } of topic.messages.values()) {
      const exists = machine.message(topic.name, sequence) !== undefined;
      if (end === 'acked' && exists)
        this.#fail(`${topic.name}: message ${sequence} was acked but is still in the topic`);
      if (end !== 'acked' && !exists) missing += 1;
    }
    const { expired, overflow, purged } = stats.discarded;
    const counted = expired + overflow + purged + stats.redriven;
    // The counters may exceed `missing`, because redriven messages are not tracked until they are delivered.
    if (missing > counted) {
      this.#fail(
        `${topic.name}: ${missing} messages are missing, but the counters explain only ${counted}`,
      );
    }
  }

  /** Returns true if a command with an idempotency key should be executed, or false if the key is already in use. */
  #isNew(
    machine: QueueMachine,
    once: Extract<DecodedCommand, { kind: 'once' }>,
    result: QueueResult,
  ): boolean {
    const { key, bytes: command } = once;
    const hash = once.request?.toString('hex');
    const { at } = this.#now;
    const before = this.#requests.get(key);
    const remember = (): true => {
      if (!result.ok) return true;
      this.#requests.set(key, { command, hash, result, at });
      const isTraffic = once.isTraffic ?? ['receive', 'pop', 'settle'].includes(once.command.kind);
      if (isTraffic) this.#newestTrafficKey = key;
      return true;
    };
    if (before === undefined || at >= before.at + REQUEST_MS) return remember();
    const isSameCommand = before.command.equals(command);
    if (!isSameCommand && hash !== undefined && hash === before.hash)
      this.#coverage.add('repeated-by-hash');
    else if (!isSameCommand) {
      if (!result.ok && result.code === 'key-reused') return false;
      this.#fail(`a different command was executed with the idempotency key ${key}`);
    }
    this.#coverage.add('once-repeated');
    if (isSameResult(before.result, result)) return false;
    const mayBeDropped =
      this.#budget.isSmall &&
      key !== this.#newestTrafficKey &&
      ['receive', 'store-response'].includes(once.command.kind);
    if (!mayBeDropped) this.#fail(`the request with the idempotency key ${key} was executed twice`);
    this.#coverage.add('stored-result-dropped');
    return remember();
  }

  #executed(machine: QueueMachine, command: DecodedPlainCommand, result: QueueResult): void {
    const now = { ...this.#now, view: machine };
    this.#budget.applied(command, result, now);
    this.#jobs.applied(command, result, now);
    this.#moves.applied(command, result, now);
    this.#durableJobs.applied(command, result, now);
    this.#chats.applied(command, result, now);
    this.#quotas.applied(command, result, now);
    auditUniqueJobs(command, result, now, this.#coverage);
    if (
      ('name' in command && command.kind !== 'signal') ||
      'due' in command ||
      'plans' in command
    ) {
      this.#schedules.applied(command, result, now);
      return this.#checkAllCounters(machine);
    }
    if (command.kind === 'advance' || command.kind === 'redrive') this.#noteRedriven(machine);
    if (command.kind === 'skip-ids' && result.ok) this.#skipped(machine, command.skip.floor);
    if (!('topic' in command)) return this.#checkAllCounters(machine);
    if (command.kind === 'create-topic') return this.#created(command, result);
    if (hasOwnAudit(command.topic)) return this.#checkAllCounters(machine);
    const topic = this.#topics.get(command.topic);
    if (topic === undefined) {
      if (result.ok)
        this.#fail(`${command.kind} succeeded on topic ${command.topic}, which does not exist`);
      return;
    }
    if (!result.ok) {
      const isEarlier = command.kind === 'remove' && command.topicNumber !== topic.number;
      if (result.code === 'unknown-topic' && !isEarlier)
        this.#fail(`topic ${command.topic} exists but was reported as unknown`);
      return this.#checkAllCounters(machine);
    }
    if (command.kind === 'delete-topic') {
      this.#topics.delete(command.topic);
      return this.#copies.topicDeleted(command.topic);
    }
    if (result.kind === 'changed') {
      if (command.kind === 'change-message') topic.changed(command, now);
      else if (command.kind === 'subscribe') this.#copies.subscribed(command, now);
      else if (command.kind === 'unsubscribe') this.#copies.unsubscribed(command);
      else this.#mismatch(command, result);
      return this.#checkAllCounters(machine);
    }
    if (!('topicNumber' in result)) return this.#mismatch(command, result);
    if (result.topicNumber !== topic.number) {
      this.#fail(
        `topic ${topic.name} has number ${topic.number}, but the result has ${result.topicNumber}`,
      );
    }
    this.#applyToTopic(topic, { command, result, machine });
    return this.#checkAllCounters(machine);
  }

  /**
   * Reads each topic's last sequence number from the state machine, because command results do not report how many
   * messages a redrive added to each topic.
   */
  #noteRedriven(machine: QueueMachine): void {
    for (const topic of this.#topics.values())
      topic.lastSequence = machine.lastSequence(topic.name);
  }

  #skipped(machine: QueueMachine, floor: number): void {
    const counters = [
      machine.topicsCreated,
      ...machine.topics().map((name) => machine.lastSequence(name)),
    ];
    if (Math.min(...counters) < floor) this.#fail(`the IDs up to ${floor} were not skipped`);
    this.#topicsCreated = machine.topicsCreated;
    this.#noteRedriven(machine);
  }

  #publishRun(name: string, message: DecodedMessage, now: Step): number {
    if (isJobTopic(name)) return now.view.lastSequence(name);
    const topic =
      this.#topics.get(name) ??
      this.#fail(`a schedule published to topic ${name}, which does not exist`);
    const added = topic.addNext(message, now);
    this.#copies.fanOut(topic, added, now);
    return added.tracked.sequence;
  }

  #created(command: DecodedPlainCommand & { kind: 'create-topic' }, result: QueueResult): void {
    const { topic: name, settings = defaultTopicSettings } = command;
    if (!result.ok) return;
    if (this.#topics.has(name)) this.#fail(`topic ${name} was created although it already exists`);
    if (result.kind !== 'topic-created')
      this.#fail(`create-topic returned the unexpected result ${result.kind}`);
    this.#topicsCreated += 1;
    const { topicNumber: number } = result;
    if (number !== this.#topicsCreated)
      this.#fail(`the new topic has number ${number}, expected ${this.#topicsCreated}`);
    if (hasOwnAudit(name)) return;
    this.#topics.set(name, new TopicAudit({ number, name, settings }, this.#shared));
  }

  #applyToTopic(topic: TopicAudit, { command, result, machine }: Executed): void {
    const now = { ...this.#now, view: machine };
    switch (result.kind) {
      case 'published': {
        if (command.kind !== 'publish') return this.#mismatch(command, result);
        for (const added of topic.published(command, result, now))
          this.#copies.fanOut(topic, added, now);
        const stats = machine.stats(topic.name);
        const wrong = stats && result.count > 0 ? sizeViolation(stats, topic.settings) : undefined;
        const mayExceed = topic.isUpdated || this.#budget.isSmall;
        if (wrong !== undefined && !mayExceed) this.#fail(`${topic.name}: ${wrong}`);
        return;
      }
      case 'popped':
        return topic.popped(result.message, now);
      case 'received':
        if (command.kind !== 'receive') return this.#mismatch(command, result);
        topic.settled(command.settle, result.settled, now);
        return topic.received(result.deliveries, now, command.prefetch === true);
      case 'settled':
        if (command.kind !== 'settle') return this.#mismatch(command, result);
        return topic.settled(command.settle, result.settled, now);
      case 'purged':
        if (command.kind === 'remove') return topic.removed(command, now, this.#budget.isSmall);
        topic.isPurged = true;
        return;
      case 'topic-updated':
        if (command.kind !== 'update-topic') return this.#mismatch(command, result);
        return topic.updated(command.settings);
      default:
        return;
    }
  }

  #mismatch({ kind }: DecodedPlainCommand, result: QueueResult): never {
    return this.#fail(
      `${kind} returned the unexpected result ${result.ok ? result.kind : result.code}`,
    );
  }

  #checkAllCounters(machine: QueueMachine): void {
    for (const topic of this.#topics.values()) this.#checkCounters(machine, topic);
  }

  #checkCounters(machine: QueueMachine, topic: TopicAudit): void {
    const stats = machine.stats(topic.name);
    if (stats === undefined) this.#fail(`topic ${topic.name} disappeared without being deleted`);
    const last = machine.lastSequence(topic.name);
    if (last !== topic.lastSequence) {
      this.#fail(
        `the last sequence of ${topic.name} is ${last}, but publishes, schedule runs and copies add up to ${topic.lastSequence}`,
      );
    }
    const wrong = counterViolation(stats, topic.counts);
    if (wrong !== undefined) this.#fail(`${topic.name}: ${wrong}`);
    const { overflow } = topic.settings.limits;
    const mayDrop = topic.isUpdated || overflow === 'drop-oldest';
    if (!mayDrop && stats.discarded.overflow > 0) {
      this.#fail(
        `${topic.name}: ${stats.discarded.overflow} messages were dropped although the overflow policy is ${overflow}`,
      );
    }
  }

  #fail(what: string): never {
    throw new InvariantViolated(`entry ${this.#now.index}: ${what}`);
  }
}

interface Executed {
  readonly command: Exclude<DecodedPlainCommand, { kind: 'advance' | 'create-topic' }>;
  readonly result: Extract<QueueResult, { ok: true; topicNumber: number }>;
  readonly machine: QueueMachine;
}

const isSameResult = (a: QueueResult, b: QueueResult): boolean =>
  isDeepStrictEqual(withoutLocalFields(a), withoutLocalFields(b));
