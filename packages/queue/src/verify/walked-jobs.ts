import { CompletedIndex } from '../state/jobs/completed-index.ts';
import { Flows } from '../state/jobs/flows.ts';
import {
  type Counting,
  areDetailsCounted,
  isFlowCounted,
  sizeOfDetails,
} from '../state/jobs/job-data.ts';
import type { StoreMeta } from '../state/persistence/meta-record.ts';
import {
  type FlowRecord,
  type ContentRecord,
  type StoreRecord,
  readRecord,
} from '../state/persistence/records.ts';
import { Rows } from '../state/persistence/rows.ts';
import type { TopicRecord } from '../state/topics/topic-record.ts';
import { RowKind, messageKey } from '../store/keys.ts';
import { openRow } from '../store/sealing.ts';
import { type RowReader, type StoreReader, ensure } from '../store/store-map.ts';
import { type FlowSum, JobChecker } from './job-records.ts';

const DEAD_DETAILS = 'details of dead letters';

/** Runs the `JobChecker` while a store is being verified. Its methods throw `StoreCorrupt`. */
export class WalkedJobs {
  readonly #checker: JobChecker;
  readonly #index: CompletedIndex;
  readonly #topics = new Map<number, TopicRecord>();
  readonly #sums = new Map<FlowSum, number>();
  readonly #indexSums = new Map<number, number>();
  readonly #sizeSums = new Map<number, Map<string, number>>();
  readonly #counting: Counting | undefined;

  constructor(reader: StoreReader, { flows, topicsCreated, counting }: StoreMeta) {
    this.#counting = counting;
    const rows = new Rows(rowReaderOf(reader));
    this.#index = new CompletedIndex(rows);
    this.#checker = new JobChecker({
      rows,
      flows: new Flows(rows, flows, {
        isCounted: (flow) => isFlowCounted(counting, flow),
        add: () => undefined,
      }),
      counting,
      expectJobData: (slot, part, bytes) => this.#expectSize(slot, `${part} job data`, bytes),
      topicsCreated,
      allowsHeldTimers: true,
      allowsSkippedFlows: true,
      allowsOrphans: true,
      allowsDurableJobs: true,
      topic: (number) => this.#topics.get(number),
      liveMessage(slot, sequence) {
        const key = messageKey(slot, sequence);
        const value = reader.get(key);
        return value && readRecord({ key, value }, 'message').value;
      },
      updateSum: (name, update) => this.#sums.set(name, update(this.#sums.get(name) ?? 0)),
      updateIndexSum: (slot, update) =>
        this.#indexSums.set(slot, update(this.#indexSums.get(slot) ?? 0)),
    });
    this.#checker.begin();
  }

  takeTopic(topic: TopicRecord): void {
    this.#checker.takeTopic(topic);
    this.#topics.set(topic.number, topic);
    this.#expectSize(topic.slot, DEAD_DETAILS, topic.deadDetailBytes ?? 0);
  }

  takeContent(topic: TopicRecord, { kind, key, value }: ContentRecord): void {
    const { slot, sequence } = key;
    if (kind === 'delayed' && value.waits) this.#checker.takeWaiting(slot, sequence);
    if (kind === 'attempt') this.#checker.takeAttempt(slot, sequence, value);
    if (kind === 'completed') this.#checker.takePage(topic, key.number, value);
    if (kind !== 'message' && kind !== 'dead') return;
    if (kind === 'dead' && areDetailsCounted(this.#counting, value.death.at))
      this.#expectSize(slot, DEAD_DETAILS, -sizeOfDetails(value));
    if (kind === 'dead') this.#checker.takeMessage(topic, value.message, 'dead');
    else this.#checker.takeMessage(topic, value, 'live');
    if ((topic.jobs?.completed ?? 0) === 0) return;
    const isCompleted = this.#index.pageOf(topic, sequence) > 0;
    ensure(!isCompleted, `message ${sequence} of topic ${topic.number} is also completed`);
  }

  takeFlowRecord(record: FlowRecord): void {
    this.#checker.takeFlowRecord(record);
  }

  takeIndexRow(record: StoreRecord<'jobIndex'>): void {
    this.#checker.takeIndexRow(record.key.slot, record);
  }

  finish(): void {
    for (const [name, sum] of this.#sums)
      ensure(sum === 0, `the number of ${name} is off by ${Math.abs(sum)}`);
    for (const [slot, sum] of this.#indexSums)
      ensure(sum === 0, `the job index in slot ${slot} contradicts its jobs`);
    for (const [slot, sums] of this.#sizeSums)
      for (const [name, sum] of sums)
        ensure(sum === 0, `the size of the ${name} in slot ${slot} is off by ${Math.abs(sum)}`);
  }

  #expectSize(slot: number, name: string, bytes: number): void {
    if (bytes === 0) return;
    const sums = this.#sizeSums.get(slot) ?? new Map<string, number>();
    this.#sizeSums.set(slot, sums.set(name, (sums.get(name) ?? 0) + bytes));
  }
}

function rowReaderOf(reader: StoreReader): RowReader {
  const bytesOf = (key: string): Buffer => Buffer.from(key, 'latin1');
  // Consecutive messages ask for the same block of the index of completed messages.
  let last: { readonly text: string; readonly row: Buffer | undefined } | undefined;
  return {
    row(text) {
      const isIndexBlock = text.charCodeAt(0) === RowKind.completedIndex;
      if (isIndexBlock && text === last?.text) return last.row;
      const key = bytesOf(text);
      const value = reader.get(key);
      const row = value && openRow(key, value);
      if (isIndexBlock) last = { text, row };
      return row;
    },
    rows: (from, to, limit) =>
      reader
        .range(bytesOf(from), bytesOf(to), limit)
        .map(({ key, value }) => ({ key: key.toString('latin1'), value: openRow(key, value) })),
  };
}
