import { has } from '@rrmq/contract/features';
import { CompletedIndex, pagesInBlock } from '../state/jobs/completed-index.ts';
import type { CompletedMessage } from '../state/jobs/completed-page.ts';
import { JOB_DATA_PARTS, startCounting } from '../state/jobs/job-data.ts';
import type { StoreMeta } from '../state/persistence/meta-record.ts';
import type { FlowRecord, StoreRecord } from '../state/persistence/records.ts';
import type { QueueState, Restore } from '../state/queue-state.ts';
import type { TopicRecord } from '../state/topics/topic-record.ts';
import type { Topic } from '../state/topics/topic.ts';
import { RowKind, slotPrefix, u64Text } from '../store/keys.ts';
import { ensure } from '../store/store-map.ts';
import { FLOW_SUMS, JobChecker } from '../verify/job-records.ts';
import { Balance, COUNTER_MAX, type RestoreLedger } from './restore-ledger.ts';

/** Checks the job records of a backup against the ledger. Its methods throw `StoreCorrupt`. */
export class JobRestorer {
  readonly #state: QueueState;
  readonly #ledger: RestoreLedger;
  readonly #restore: Restore;
  /** The topics by number. The map is built for the first step of a flow, which follows all topic records. */
  #numbers: Map<number, TopicRecord> | undefined;

  constructor(state: QueueState, ledger: RestoreLedger, restore: Restore) {
    this.#state = state;
    this.#ledger = ledger;
    this.#restore = restore;
  }

  /** Returns a checker whose sums are balances in the slot of the flows. */
  get checker(): JobChecker {
    const { rows, flows } = this.#state;
    const { topics, progress } = this.#restore;
    return new JobChecker({
      rows,
      flows,
      counting: this.#state.counting,
      topicsCreated: progress.source.topicsCreated,
      allowsSkippedFlows: has(this.#state, 'skippedIds'),
      allowsHeldTimers: has(this.#state, 'heldTimers'),
      allowsOrphans: has(this.#state, 'orphanedSteps'),
      allowsDurableJobs: has(this.#state, 'durableSteps'),
      topic: (number) => {
        this.#numbers ??= new Map(
          [...topics.values()].map(({ record }) => [record.number, record]),
        );
        return this.#numbers.get(number);
      },
      liveMessage: (slot, sequence) => topics.get(slot)?.topic.live.find(sequence)?.read(),
      updateSum: (name, update) =>
        this.#ledger.updateBalance(flows.record.slot, FLOW_SUMS.indexOf(name), update),
      updateIndexSum: (slot, update) => this.#ledger.updateBalance(slot, Balance.jobIndex, update),
      expectJobData: (slot, part, bytes) =>
        this.#ledger.addToBalance(slot, Balance.jobData + JOB_DATA_PARTS.indexOf(part), bytes),
    });
  }

  flows({ flows, slotsUsed, counting, at }: StoreMeta): void {
    const isBounded = Math.max(...Object.values(flows)) <= COUNTER_MAX;
    ensure(isBounded && flows.slot <= slotsUsed, 'a flow counter is out of range');
    const slot = flows.slot === 0 ? 0 : this.#restore.progress.base + flows.slot;
    // A backup must not lower the counter, because the restore can still be rejected.
    const created = Math.max(flows.created, this.#state.flows.record.created);
    this.#state.flows = this.#state.flows.withRecord({ ...flows, slot, created });
    this.#state.counting &&= counting ?? startCounting(at, flows);
    this.checker.begin();
  }

  flowRow(record: FlowRecord, copy: (slot: number) => void): void {
    const { slot } = this.#state.flows.record;
    const fits = slot > 0 && this.#restore.progress.base + record.key.slot === slot;
    ensure(fits, 'a flow record is in the wrong slot');
    copy(slot);
    this.checker.takeFlowRecord(record);
  }

  indexRow(record: StoreRecord<'jobIndex'>, copy: (slot: number) => void): void {
    const slot = this.#restore.progress.base + record.key.slot;
    const isKnown =
      this.#restore.topics.has(slot) || (slot > 0 && slot === this.#state.flows.record.slot);
    ensure(isKnown, 'an index record is in the wrong slot');
    copy(slot);
    this.checker.takeIndexRow(slot, record);
  }

  /** Accounts for a waiting message, which has no timer entry. */
  waiting({ slot }: Topic, sequence: number): void {
    this.checker.takeWaiting(slot, sequence);
    this.#ledger.expect(-1);
    this.#ledger.addToBalance(slot, Balance.waitingMessages, 1);
  }

  /**
   * Checks a page and builds its part of the index. Checking the backup's index against the
   * pages instead would read thousands of pages per chunk.
   */
  page(topic: Topic, number: number, page: readonly CompletedMessage[]): void {
    const { slot, jobs, live, dead } = topic;
    const { section } = this.#ledger;
    const isFirst = number === jobs?.firstPage && page[0]?.completion.at === jobs.oldestAt;
    ensure(section.count > 1 || isFirst, 'the oldest completed message is missing');
    section.bytes += page.length;
    const index = new CompletedIndex(this.#state.rows);
    // The topic's own counters already include the blocks.
    const owner = { slot, jobs: undefined };
    let bytes = 0;
    for (const { message, completion } of page) {
      ensure(index.pageOf(owner, message.sequence) === 0, 'a message is completed twice');
      index.set(owner, message.sequence, number);
      bytes += message.body.length + (completion.result?.length ?? 0);
    }
    index.beginFlush();
    this.#ledger.addToBalance(slot, Balance.completedBytes, bytes);
    const sequences = page.map(({ message }) => message.sequence);
    const [first, last] = [Math.min(...sequences), Math.max(...sequences)];
    // Most pages overlap no live message and no dead letter, and need no lookup per message.
    const hasDead = (dead.after(first - 1)?.message.sequence ?? Infinity) <= last;
    const hasLive = live.first(first, last) !== undefined;
    const isTaken = (sequence: number): boolean =>
      (hasLive && live.find(sequence) !== undefined) ||
      (hasDead && dead.find(sequence) !== undefined);
    ensure(!sequences.some(isTaken), 'a completed message is also live or dead');
  }

  /** Compares a block of the backup's index with the block that was built from the pages. */
  indexBlock({ slot }: Topic, number: number, pages: readonly number[]): void {
    const built = this.#state.rows.get(slotPrefix(RowKind.completedIndex, slot) + u64Text(number));
    const isSame =
      built !== undefined && pagesInBlock(built).every((page, at) => page === pages[at]);
    ensure(isSame, 'the index of completed messages contradicts their pages');
    this.#ledger.section.bytes += pages.filter((page) => page > 0).length;
  }
}
