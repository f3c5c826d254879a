import { hash } from 'node:crypto';
import { fromBytes, toBytes } from '../../bytes/layout.ts';
import { Cache } from '../../collections/cache.ts';
import { patch } from '../../collections/patch.ts';
import { OUTPUT_BYTES_PER_STEP } from '../../limits.ts';
import { isChildPosition, toChildPosition } from '../../message/child-positions.ts';
import {
  RowKind,
  endOf,
  lastU64Of,
  readU64Text,
  rowKey,
  slotPrefix,
  u64Text,
  u8Text,
} from '../../store/keys.ts';
import { ensure } from '../../store/store-map.ts';
import type { Flow, FlowIdentity, StepKind } from '../../views/job-view.ts';
import { Decoded, OrderedRows, type Rows } from '../persistence/rows.ts';
import { LARGE_RESULT, RESULT } from './attempts.ts';
import { CHILD_DIGESTS } from './child-rows.ts';
import { INBOX, type Inbox, SPARES, WAIT_DESCRIPTION } from './durable-rows.ts';
import { FlowBacklog } from './flow-backlog.ts';
import {
  FLOW_IDENTITY,
  FLOW_NUMBER_END,
  FLOW_ROW,
  FLOW_TASK,
  FLOW_TOPICS,
  type FlowRow,
  type FlowTask,
  type FlowsRecord,
  NO_FLOWS,
  NO_PHASES,
  STEP_ROW,
  StepPart,
  type StepRow,
  type TaskId,
  failuresOf,
  flowStateOf,
} from './flow-rows.ts';
import {
  FLOW_SIZE,
  type FlowSize,
  type JobDataPart,
  SIGNAL_OVERHEAD_BYTES,
  STEP_OVERHEAD_BYTES,
  type Share,
  addShare,
  sizeOfDigests,
  sizeOfSpares,
  sizeOfStep,
  sumShares,
} from './job-data.ts';
import { type IndexRow, JobIndex, Term, indexEntry } from './job-index.ts';
import { OUTPUT_HEAD, type OutputHead } from './output-rows.ts';

/** Identifies a step of a flow. */
export interface StepId {
  readonly flow: number;
  readonly position: number;
}

export interface QueuedTask {
  /** Log time at which the task is due. */
  readonly at: number;
  readonly task: FlowTask;
  /** The task's key without the prefix. */
  readonly suffix: string;
}

/** A `StepPart.names` row holds a digest of this size for each step, so a name is found without reading every step. */
export const DIGEST_BYTES = 8;

/** The digest of a forgotten step. */
const NO_NAME = Buffer.alloc(DIGEST_BYTES);

/** A step's name, and the topic that the name belongs to. A name without a topic matches in every topic. */
interface StepName {
  readonly kind: StepKind;
  readonly name: string;
  readonly topic: string | undefined;
}

/** Signals have names of their own, so that a sender cannot take the name of another kind of step. */
function namespaceOf({ kind, topic }: StepName): string {
  if (kind === 'signal' || kind === 'job') return kind;
  return topic === undefined ? 'step' : `topic:${topic.length}:${topic}`;
}

/** The jobs of a topic usually have the same step names, and recording a step needs three digests. */
const digests = new Cache<string, Buffer>(4096);

function nameDigest(name: StepName): Buffer {
  const text = `${namespaceOf(name)}:${name.name}`;
  return (
    digests.get(text) ?? digests.set(text, hash('sha256', text, 'buffer').subarray(0, DIGEST_BYTES))
  );
}

/** Estimated size of a `flow` row. */
const FLOW_BYTES = 256;
/** Size of a share in a `StepPart.size` row. */
const SHARE_BYTES = 16;

function digestOf({ name, durable }: StepRow): Buffer {
  const { kind = 'job', phase, recordedIn: topic } = durable ?? {};
  return phase === 'forgotten' ? NO_NAME : nameDigest({ kind, name, topic });
}

export function findDigest(names: Buffer, digest: Buffer): number | undefined {
  let at = names.indexOf(digest);
  while (at > 0 && at % DIGEST_BYTES !== 0) at = names.indexOf(digest, at + 1);
  return at === -1 ? undefined : at / DIGEST_BYTES;
}

/** Returns the index entries of a published flow. Its dedup ID belongs to the topic of its first step. */
export function flowIndexRows(
  flow: number,
  { key, dedupId }: FlowIdentity,
  [topic = '']: readonly string[],
): IndexRow[] {
  const terms = key === undefined ? [] : [Term.key(key)];
  if (dedupId !== undefined)
    terms.push(Term.flowDedupId('', dedupId), Term.flowDedupId(topic, dedupId));
  return terms.map((term) => indexEntry(term, flow));
}

/** Returns the counter for a durable job that no history retains, from its step in its own flow. */
export function partOfJob({ status }: StepRow): JobDataPart {
  if (status === 'live') return 'live';
  return status === 'dead' || status === 'skipped' ? 'dead' : 'lingering';
}

/** Keeps the sizes of flows in the counters of their topics. */
interface SizeLedger {
  isCounted(flow: number): boolean;
  add(topicNumber: number, part: JobDataPart, bytes: number): void;
}

/** The keys that a change of a step needs. */
interface FlowKeys {
  readonly flow: number;
  readonly row: string;
  /** The start of the keys of all `flowStep` rows. */
  readonly prefix: string;
  readonly names: string;
  readonly size: string;
  /** The latest keys of a step and of a child. The outcome of a child uses both several times. */
  readonly step: RecentKey;
  readonly child: RecentKey;
}

interface RecentKey {
  position: number;
  key: string;
}

/**
 * Returns whether a step is worth keeping decoded until the next flush, and equals its stored form. A function is read again
 * for the response, and a `calls` step for each child. A child has often finished before it is flushed.
 */
function staysDecoded({ position }: StepId, { durable, original }: StepRow): boolean {
  if (durable === undefined) return isChildPosition(position) && original === undefined;
  return (durable.kind === 'run' || durable.kind === 'calls') && durable.revision !== undefined;
}

const FIRST_POSITION = u64Text(0);

const NO_LEDGER: SizeLedger = { isCounted: () => false, add: () => undefined };

/**
 * The rows of all flows. Only the counters are kept in memory. Every method that changes the size of a flow also
 * changes the counters of its topics, so callers never have to.
 */
export class Flows {
  readonly record: FlowsRecord;
  readonly backlog: FlowBacklog;
  readonly #rows: Rows;
  readonly #ledger: SizeLedger;
  readonly #index: JobIndex;
  readonly #tasks: OrderedRows;
  /**
   * No cancellation from before `flowTurns` is due after this time. The value is not replicated,
   * and is unknown after loading stored flows.
   */
  #cancelsThrough: number | undefined;
  /** A command uses the keys of one flow many times, and a lookup with the same string need not hash it again. */
  #keys: FlowKeys | undefined;

  constructor(rows: Rows, record: Readonly<FlowsRecord> = NO_FLOWS, ledger = NO_LEDGER) {
    this.record = { ...record };
    if (record.created === 0) this.#cancelsThrough = 0;
    this.backlog = new FlowBacklog(rows, this.record);
    this.#rows = rows;
    this.#ledger = ledger;
    this.#index = new JobIndex(rows);
    const prefix = slotPrefix(RowKind.flowTask, record.slot);
    this.#tasks = new OrderedRows(rows, prefix, record.slot === 0 ? 0 : Infinity);
  }

  /** Returns a table with other counters, which replaces this one. */
  withRecord(record: Readonly<FlowsRecord>): Flows {
    return new Flows(this.#rows, record, this.#ledger);
  }

  find(flow: number): FlowRow | undefined {
    return flow > this.record.created ? undefined : this.#rows.read(this.#flowKey(flow), FLOW_ROW);
  }

  /** Returns the newest flow whose number is less than `flow`. */
  before(flow: number): Flow | undefined {
    const after = this.#flowKey(Math.min(flow, this.record.created + 1));
    const row = this.#rows.next(after, endOf(slotPrefix(RowKind.flow, this.record.slot)));
    return (
      row && this.describe(FLOW_NUMBER_END - lastU64Of(row.key), fromBytes(FLOW_ROW, row.value))
    );
  }

  /** Stores a new flow, whose number must be `record.created + 1`. */
  add(flow: FlowRow, steps: readonly StepRow[], identity?: FlowIdentity): void {
    this.record.created += 1;
    const { created: number } = this.record;
    this.#add(this.#flowKey(number), new Decoded(FLOW_ROW, flow, FLOW_BYTES));
    this.record[flowStateOf(flow)] += 1;
    const topics = [...new Set(steps.map(({ topic }) => topic))];
    const first = { flow: number, position: 0 };
    this.#add(this.#stepKey(first, StepPart.topics), toBytes(FLOW_TOPICS, topics));
    if (identity !== undefined)
      this.#add(this.#stepKey(first, StepPart.identity), toBytes(FLOW_IDENTITY, identity));
    if (flow.job !== undefined)
      this.#add(this.#stepKey(first, StepPart.names), Buffer.concat(steps.map(digestOf)));
    else if (identity !== undefined)
      this.#index.add(this.record.slot, flowIndexRows(number, identity, topics));
    for (const [position, step] of steps.entries()) {
      this.#add(this.#stepKey({ flow: number, position }, StepPart.step), toBytes(STEP_ROW, step));
    }
    if (this.#ledger.isCounted(number)) this.addSize(number, this.#measure(number, flow, steps));
  }

  update(flow: number, before: FlowRow, after: FlowRow): void {
    this.record[flowStateOf(before)] -= 1;
    this.record[flowStateOf(after)] += 1;
    this.#rows.put(this.#flowKey(flow), new Decoded(FLOW_ROW, after, FLOW_BYTES));
    if (before.job?.isRetained !== after.job?.isRetained)
      this.#moveSize(flow, after.job?.isRetained === true ? 'completed' : 'lingering');
  }

  /** Makes a flow invisible, and returns the cost in steps of the budget. The caller must then delete its steps. */
  delete(flow: number): number {
    const row = this.find(flow);
    if (row === undefined) return 0;
    this.record[flowStateOf(row)] -= 1;
    this.#delete(this.#flowKey(flow));
    const [first, identity] = [{ flow, position: 0 }, this.identityOf(flow, row)];
    if (row.job !== undefined) this.#delete(this.#stepKey(first, StepPart.names));
    else if (identity !== undefined)
      this.#index.delete(this.record.slot, flowIndexRows(flow, identity, this.topicsOf(flow)));
    if (identity !== undefined) this.#delete(this.#stepKey(first, StepPart.identity));
    this.#delete(this.#stepKey(first, StepPart.topics));
    this.#deleteSize(flow);
    return (
      (row.hasOutput ? this.#deleteOutput(flow) : 0) + (row.hasInbox ? this.#deleteInbox(flow) : 0)
    );
  }

  describe(number: number, row: FlowRow): Flow {
    const {
      name,
      createdAt,
      finishedAt,
      completed,
      job,
      revisions,
      leftOutChildren: leftOut,
    } = row;
    const { forgotten } = row.phases ?? NO_PHASES;
    const [{ cancelled }, identity] = [failuresOf(row), this.identityOf(number, row)];
    return {
      number,
      name,
      state: flowStateOf(row),
      createdAt,
      finishedAt,
      size: row.size - forgotten,
      completed,
      failed: row.failed - cancelled - forgotten,
      ...(cancelled > 0 && { cancelled }),
      ...(identity && { identity }),
      ...(job && { lastOrder: job.lastOrder }),
      ...(revisions && { revision: revisions.last }),
      ...(row.hasOutput && { hasOutput: true }),
      ...(row.generation !== undefined && { generation: row.generation }),
      ...(row.home && { homeTopic: row.home.topic, formerHomes: row.home.former }),
      ...(row.children && { children: { ...row.children, ...(leftOut && { leftOut }) } }),
      ...(row.awaitedRoom && { awaitedTopics: row.awaitedRoom.needs.map(({ topic }) => topic) }),
    };
  }

  identityOf(flow: number, { reservedUntil }: FlowRow): FlowIdentity | undefined {
    if (reservedUntil === undefined) return undefined;
    return this.#rows.read(this.#stepKey({ flow, position: 0 }, StepPart.identity), FLOW_IDENTITY);
  }

  /** Returns the durable step that a name refers to. `name.topic` is a stored `recordedIn`. Its kind may differ. */
  findStep(
    flow: number,
    name: StepName,
  ): { readonly id: StepId; readonly step: StepRow } | undefined {
    const names = this.#namesOf(flow);
    const mayBeShared = name.topic !== undefined && name.kind !== 'signal';
    const position =
      findDigest(names, nameDigest(name)) ??
      (mayBeShared ? findDigest(names, nameDigest({ ...name, topic: undefined })) : undefined);
    if (position === undefined) return undefined;
    const step = this.step({ flow, position });
    return step && { id: { flow, position }, step };
  }

  /** Returns whether the names of a flow lead to a durable step, or mark it as forgotten. */
  isNamed({ flow, position }: StepId, step: StepRow): boolean {
    const [names, digest] = [this.#namesOf(flow), digestOf(step)];
    if (digest !== NO_NAME) return findDigest(names, digest) === position;
    return digest.equals(names.subarray(position * DIGEST_BYTES, (position + 1) * DIGEST_BYTES));
  }

  /**
   * Assigns a position to a new live step of a durable job. The position of a forgotten step is used first. The caller must
   * store the step and the returned flow.
   */
  reserve(flow: number, step: StepRow): { readonly id: StepId; readonly row: FlowRow } {
    const row = this.find(flow);
    ensure(row !== undefined, `flow ${flow} is missing from the store`);
    const { size, open, failed, phases = NO_PHASES } = row;
    const free = phases.forgotten > 0 ? findDigest(this.#namesOf(flow), NO_NAME) : undefined;
    const id = { flow, position: free ?? size };
    this.#setName(id, digestOf(step));
    this.record.rows += 1;
    if (free === undefined) return { id, row: patch(row, { size: size + 1, open: open + 1 }) };
    this.#charge(id, -STEP_OVERHEAD_BYTES);
    this.#delete(this.#stepKey(id, StepPart.step));
    const forgotten = phases.forgotten - 1;
    return {
      id,
      row: { ...row, open: open + 1, failed: failed - 1, phases: { ...phases, forgotten } },
    };
  }

  deleteName(id: StepId): void {
    this.#setName(id, NO_NAME);
  }

  /** Adds the topics of new children. This rewrites the whole list, so pass all children of a command at once. */
  addTopics(flow: number, added: readonly string[]): void {
    if (added.length === 0) return;
    const known = this.topicsOf(flow);
    const all = [...new Set([...known, ...added])];
    if (all.length > known.length)
      this.#rows.put(
        this.#stepKey({ flow, position: 0 }, StepPart.topics),
        toBytes(FLOW_TOPICS, all),
      );
  }

  topicsOf(flow: number): readonly string[] {
    return (
      this.#rows.read(this.#stepKey({ flow, position: 0 }, StepPart.topics), FLOW_TOPICS) ?? []
    );
  }

  step(id: StepId): StepRow | undefined {
    return this.#rows.read(this.#stepKey(id, StepPart.step), STEP_ROW);
  }

  steps(flow: number, { size }: FlowRow): StepRow[] {
    const all = Array.from({ length: size }, (_, position) => this.step({ flow, position }));
    return all.filter((step) => step !== undefined);
  }

  updateStep(id: StepId, step: StepRow, isNew = false): void {
    if (this.#ledger.isCounted(id.flow))
      this.#chargeStep(id, isNew ? undefined : this.step(id), step);
    const value = staysDecoded(id, step)
      ? new Decoded(STEP_ROW, step, sizeOfStep(id.position, step))
      : toBytes(STEP_ROW, step);
    this.#rows.put(this.#stepKey(id, StepPart.step), value, isNew);
  }

  /** Stores a new child of a `calls` step. The caller must count it in that step. */
  addChild(id: StepId, child: StepRow): void {
    this.record.rows += 1;
    this.updateStep(id, child, true);
  }

  deleteStep(id: StepId, step: StepRow): void {
    this.#charge(id, -sizeOfStep(id.position, step));
    this.#delete(this.#stepKey(id, StepPart.step));
    this.deletePayloads(id, step);
  }

  /** Deletes the result, the spare payloads, the description and the digests of a step. */
  deletePayloads(id: StepId, step: StepRow): void {
    if (step.hasResult) this.deleteResult(id, step.largeResultBytes);
    this.setSpares(id, step, []);
    if (step.durable?.descriptionBytes !== undefined)
      this.#delete(this.#stepKey(id, StepPart.description));
    if (step.digests === undefined) return;
    this.#charge(id, -sizeOfDigests(step));
    this.#delete(this.#stepKey(id, StepPart.digests));
  }

  description(id: StepId): string | undefined {
    return this.#rows.read(this.#stepKey(id, StepPart.description), WAIT_DESCRIPTION);
  }

  /** Stores the description of a wait. The caller must also set its `descriptionBytes`, which counts against the topic. */
  addDescription(id: StepId, json: string): void {
    this.#add(this.#stepKey(id, StepPart.description), toBytes(WAIT_DESCRIPTION, json));
  }

  childDigests(id: StepId): Buffer | undefined {
    return this.#rows.read(this.#stepKey(id, StepPart.digests), CHILD_DIGESTS);
  }

  /** Stores the digests of the children of a step. The caller must also set its `digests`. */
  setChildDigests(id: StepId, each: Buffer, isNew: boolean): void {
    this.#add(this.#stepKey(id, StepPart.digests), toBytes(CHILD_DIGESTS, each), isNew);
    if (isNew) this.#charge(id, each.length);
  }

  result(id: StepId): Buffer | undefined {
    return this.#rows.read(this.#stepKey(id, StepPart.result), LARGE_RESULT);
  }

  addResult(id: StepId, result: Buffer): void {
    this.#add(this.#stepKey(id, StepPart.result), toBytes(LARGE_RESULT, result));
    this.#charge(id, result.length);
  }

  /** With `largeBytes`, the result is not read, because one entry can delete a thousand large ones. */
  deleteResult(id: StepId, largeBytes?: number): void {
    if (this.size(id.flow) !== undefined)
      this.#charge(id, -(largeBytes ?? this.result(id)?.length ?? 0));
    this.#delete(this.#stepKey(id, StepPart.result));
  }

  /** Returns the later payloads of a signal, oldest first. */
  spares(id: StepId, { durable }: StepRow): readonly Buffer[] {
    return (
      (durable?.hasSpares && this.#rows.read(this.#stepKey(id, StepPart.spares), SPARES)) ?? []
    );
  }

  /** Replaces the later payloads of a signal. The caller must then update `hasSpares`. */
  setSpares(id: StepId, step: StepRow, spares: readonly Buffer[]): void {
    this.#charge(id, sizeOfSpares(spares) - sizeOfSpares(this.spares(id, step)));
    if (step.durable?.hasSpares) this.#delete(this.#stepKey(id, StepPart.spares));
    if (spares.length > 0) this.#add(this.#stepKey(id, StepPart.spares), toBytes(SPARES, spares));
  }

  output(flow: number): Readonly<OutputHead> | undefined {
    return this.#rows.read(this.#stepKey({ flow, position: 0 }, StepPart.output), OUTPUT_HEAD);
  }

  setOutput(flow: number, head: OutputHead, isNew = false): void {
    if (this.#ledger.isCounted(flow))
      this.#charge({ flow, position: 0 }, head.bytes - (this.output(flow)?.bytes ?? 0));
    this.#add(
      this.#stepKey({ flow, position: 0 }, StepPart.output),
      new Decoded(OUTPUT_HEAD, patch(head, {}), head.tail.length),
      isNew,
    );
  }

  outputPage(flow: number, page: number): Buffer | undefined {
    return this.#rows.get(this.#stepKey({ flow, position: page + 1 }, StepPart.outputPage));
  }

  addOutputPage(flow: number, page: number, events: Buffer): void {
    this.#add(this.#stepKey({ flow, position: page + 1 }, StepPart.outputPage), events);
  }

  inbox(flow: number): Inbox | undefined {
    return this.#rows.read(this.#stepKey({ flow, position: 0 }, StepPart.inbox), INBOX);
  }

  setInbox(flow: number, inbox: Inbox, isNew: boolean): void {
    this.#add(this.#stepKey({ flow, position: 0 }, StepPart.inbox), toBytes(INBOX, inbox), isNew);
  }

  addUnread(flow: number, number: number, payload: Buffer): void {
    this.#add(this.#stepKey({ flow, position: number }, StepPart.unread), toBytes(RESULT, payload));
    this.#charge({ flow, position: 0 }, SIGNAL_OVERHEAD_BYTES + payload.length);
  }

  unread(flow: number, number: number): Buffer | undefined {
    return this.#rows.read(this.#stepKey({ flow, position: number }, StepPart.unread), RESULT);
  }

  /** Deletes and returns the payload of an unread signal. */
  takeUnread(flow: number, number: number): Buffer | undefined {
    const payload = this.unread(flow, number);
    this.#delete(this.#stepKey({ flow, position: number }, StepPart.unread));
    this.#charge({ flow, position: 0 }, -SIGNAL_OVERHEAD_BYTES - (payload?.length ?? 0));
    return payload;
  }

  /** Returns what a flow has added to the counters of topics, or `undefined` if the flow does not count. */
  size(flow: number): FlowSize | undefined {
    if (!this.#ledger.isCounted(flow)) return undefined;
    return this.#rows.read(this.#sizeKey(flow), FLOW_SIZE, true);
  }

  /** Reads a whole flow that does not count yet, and returns the size to add for it. */
  measure(flow: number): FlowSize | undefined {
    const row = this.find(flow);
    return row && this.#measure(flow, row, this.steps(flow, row));
  }

  addSize(flow: number, size: FlowSize): void {
    this.#putSize(flow, size, true);
    for (const { topicNumber, bytes } of size.shares)
      this.#ledger.add(topicNumber, size.part, bytes);
  }

  /** The task that is due first, outside the backlog. Tasks with the same time run in the order in which they were queued. */
  get firstTask(): QueuedTask | undefined {
    const row = this.#tasks.first;
    if (row === undefined) return undefined;
    const suffix = row.key.slice(this.#tasks.prefix.length);
    return { at: readU64Text(suffix, 0), task: fromBytes(FLOW_TASK, row.value), suffix };
  }

  /** Returns whether a task is due that has not had its first turn. */
  hasDueTask(now: number): boolean {
    const row = this.#tasks.first;
    return row !== undefined && readU64Text(row.key, this.#tasks.prefix.length) <= now;
  }

  queue(at: number, task: FlowTask): TaskId {
    this.record.queued += 1;
    this.record.rows += 1;
    this.#tasks.add(u64Text(at) + u64Text(this.record.queued), toBytes(FLOW_TASK, task));
    return { at, number: this.record.queued };
  }

  /** Records that a cancellation from before `flowTurns` was queued at a log time. */
  closeTopics(at: number): void {
    this.#cancelsThrough = at;
  }

  /**
   * Returns whether a cancellation from before `flowTurns` may still be queued. `now` is the time
   * of the last applied entry.
   */
  isCancelling(now: number): boolean {
    this.#cancelsThrough ??= now;
    if (this.#cancelsThrough > 0 && (this.firstTask?.at ?? Infinity) > this.#cancelsThrough)
      this.#cancelsThrough = 0;
    return this.#cancelsThrough > 0;
  }

  /** Deletes a task that is not running. */
  cancelTask(flow: number, { at, number }: TaskId): void {
    const suffix = u64Text(at) + u64Text(number);
    if (this.backlog.cancel(flow, suffix)) return;
    this.#tasks.delete(suffix);
    this.record.rows -= 1;
  }

  /** Replaces a task with its remaining work, or deletes the task if `rest` is `undefined`. */
  replaceTask({ suffix }: QueuedTask, rest: FlowTask | undefined): void {
    this.#tasks.delete(suffix);
    if (rest === undefined) this.record.rows -= 1;
    else this.#tasks.add(suffix, toBytes(FLOW_TASK, rest));
  }

  #measure(flow: number, row: FlowRow, steps: readonly StepRow[]): FlowSize {
    let shares: readonly Share[] = [];
    for (const [position, step] of this.#withChildren(flow, steps)) {
      const id = { flow, position };
      const resultBytes = step.hasResult ? (step.largeResultBytes ?? this.result(id)?.length) : 0;
      const payloadBytes =
        (resultBytes ?? 0) + sizeOfSpares(this.spares(id, step)) + sizeOfDigests(step);
      shares = addShare(shares, step.topicNumber, sizeOfStep(position, step) + payloadBytes);
    }
    const [own] = steps;
    if (row.job === undefined || own === undefined) return { part: 'flows', shares };
    let bytes = sumShares(shares) + ((row.hasOutput && this.output(flow)?.bytes) ?? 0);
    const { queues = [] } = (row.hasInbox && this.inbox(flow)) ?? {};
    for (const number of queues.flatMap(({ unread }) => unread))
      bytes += SIGNAL_OVERHEAD_BYTES + (this.unread(flow, number)?.length ?? 0);
    const part = row.job.isRetained ? 'earlier' : partOfJob(own);
    return { part, shares: [{ topicNumber: own.topicNumber, bytes }] };
  }

  *#withChildren(flow: number, steps: readonly StepRow[]): Generator<[number, StepRow]> {
    for (const [call, step] of steps.entries()) {
      yield [call, step];
      for (let index = 0; index < (step.call?.published ?? 0); index += 1) {
        const position = toChildPosition(call, index);
        const child = this.step({ flow, position });
        if (child !== undefined) yield [position, child];
      }
    }
  }

  #chargeStep(id: StepId, before: StepRow | undefined, after: StepRow): void {
    const { flow, position } = id;
    const [removed, added] = [
      before ? sizeOfStep(position, before) : 0,
      sizeOfStep(position, after),
    ];
    if (after.durable === undefined && before && before.topicNumber !== after.topicNumber) {
      this.#charge(id, added, after);
      return this.#charge(id, -removed, before);
    }
    this.#charge(id, added - removed, after);
    const hasMoved = before?.status !== after.status || before.topicNumber !== after.topicNumber;
    if (after.durable?.kind === 'job' && hasMoved)
      this.#moveSize(flow, partOfJob(after), after.topicNumber);
  }

  /** Adds bytes to the topic of a durable job, or to the topic of a step of a published flow. */
  #charge(id: StepId, bytes: number, step?: StepRow): void {
    const size = bytes === 0 ? undefined : this.size(id.flow);
    const holder = size?.part === 'flows' ? (step ?? this.step(id)) : size?.shares[0];
    if (size === undefined || holder === undefined) return;
    const { part, shares } = size;
    this.#putSize(id.flow, { part, shares: addShare(shares, holder.topicNumber, bytes) }, false);
    this.#ledger.add(holder.topicNumber, part, bytes);
  }

  /** Moves the size of a durable job to another counter, and optionally to another topic. */
  #moveSize(flow: number, part: JobDataPart, to?: number): void {
    const size = this.size(flow);
    const share = size?.shares[0];
    if (size === undefined || share === undefined) return;
    const [{ bytes }, topicNumber] = [share, to ?? share.topicNumber];
    this.#ledger.add(share.topicNumber, size.part, -bytes);
    this.#ledger.add(topicNumber, part, bytes);
    this.#putSize(flow, { part, shares: [{ topicNumber, bytes }] }, false);
  }

  #deleteSize(flow: number): void {
    const size = this.size(flow);
    if (size === undefined) return;
    this.#delete(this.#sizeKey(flow));
    for (const { topicNumber, bytes } of size.shares)
      this.#ledger.add(topicNumber, size.part, -bytes);
  }

  #putSize(flow: number, size: FlowSize, isNew: boolean): void {
    const bytes = size.shares.length * SHARE_BYTES;
    this.#add(this.#sizeKey(flow), new Decoded(FLOW_SIZE, size, bytes), isNew);
  }

  #sizeKey(flow: number): string {
    return this.#keysOf(flow).size;
  }

  #deleteOutput(flow: number): number {
    const { pages = 0, bytes = 0 } = this.output(flow) ?? {};
    for (let position = 1; position <= pages; position += 1)
      this.#delete(this.#stepKey({ flow, position }, StepPart.outputPage));
    this.#delete(this.#stepKey({ flow, position: 0 }, StepPart.output));
    return Math.floor(bytes / OUTPUT_BYTES_PER_STEP);
  }

  #deleteInbox(flow: number): number {
    const numbers = this.inbox(flow)?.queues.flatMap(({ unread }) => unread) ?? [];
    for (const position of numbers)
      this.#delete(this.#stepKey({ flow, position }, StepPart.unread));
    this.#delete(this.#stepKey({ flow, position: 0 }, StepPart.inbox));
    return numbers.length;
  }

  #namesOf(flow: number): Buffer {
    return this.#rows.get(this.#keysOf(flow).names) ?? Buffer.alloc(0);
  }

  #setName({ flow, position }: StepId, digest: Buffer): void {
    const [names, at] = [this.#namesOf(flow), position * DIGEST_BYTES];
    const parts = [names.subarray(0, at), digest, names.subarray(at + DIGEST_BYTES)];
    this.#rows.put(this.#keysOf(flow).names, Buffer.concat(parts));
  }

  #add(key: string, value: Buffer | Decoded, isNew = true): void {
    this.#rows.put(key, value, isNew);
    if (isNew) this.record.rows += 1;
  }

  #delete(key: string): void {
    this.#rows.delete(key);
    this.record.rows -= 1;
  }

  #flowKey(flow: number): string {
    return this.#keysOf(flow).row;
  }

  #stepKey({ flow, position }: StepId, part: number): string {
    const keys = this.#keysOf(flow);
    if (part !== StepPart.step) return keys.prefix + u64Text(position) + u8Text(part);
    const recent = isChildPosition(position) ? keys.child : keys.step;
    if (recent.position !== position) {
      recent.position = position;
      recent.key = keys.prefix + u64Text(position) + u8Text(part);
    }
    return recent.key;
  }

  #keysOf(flow: number): FlowKeys {
    if (this.#keys?.flow === flow) return this.#keys;
    const { slot } = this.record;
    const prefix = rowKey(RowKind.flowStep, slot, flow);
    return (this.#keys = {
      flow,
      row: rowKey(RowKind.flow, slot, FLOW_NUMBER_END - flow),
      prefix,
      names: prefix + FIRST_POSITION + u8Text(StepPart.names),
      size: prefix + FIRST_POSITION + u8Text(StepPart.size),
      step: { position: -1, key: '' },
      child: { position: -1, key: '' },
    });
  }
}
