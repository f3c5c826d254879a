import { ByteReader } from '../bytes/byte-reader.ts';
import { countLargeBytes } from '../limits.ts';
import { isChildPosition } from '../message/child-positions.ts';
import type { Message } from '../message/message.ts';
import { RunningHash } from '../results/state-hash.ts';
import { ATTEMPT, type Attempt } from '../state/jobs/attempts.ts';
import { toCallId } from '../state/jobs/children.ts';
import { PAGE_RECORDS_MAX, type PlacedMessage, readPage } from '../state/jobs/completed-page.ts';
import { ownerOf } from '../state/jobs/flow-backlog.ts';
import {
  FLOW_NUMBER_END,
  type FlowRow,
  type FlowTask,
  StepPart,
  type StepRow,
  type TaskId,
  failuresOf,
  flowStateOf,
  hasMessage,
  isOpenStep,
} from '../state/jobs/flow-rows.ts';
import { type Flows, type StepId, flowIndexRows, partOfJob } from '../state/jobs/flows.ts';
import {
  type Counting,
  JOB_DATA_PARTS,
  type JobDataPart,
  NO_JOB_DATA,
  SIGNAL_OVERHEAD_BYTES,
  areDetailsCounted,
  isFlowCounted,
  sizeOfDetails,
  sizeOfDigests,
  sizeOfSpares,
  sizeOfStep,
  sumShares,
} from '../state/jobs/job-data.ts';
import {
  type IndexRow,
  POSITION_END,
  completedIndexRows,
  openIndexRows,
} from '../state/jobs/job-index.ts';
import { SEARCH_FLOW } from '../state/jobs/search-rows.ts';
import { SearchStore } from '../state/jobs/search-store.ts';
import { readDeadLetter } from '../state/messages/dead-letter-table.ts';
import type { FlowRecord, StoreRecord } from '../state/persistence/records.ts';
import type { Rows } from '../state/persistence/rows.ts';
import { readDelayedRow } from '../state/timers.ts';
import { type TopicRecord, areTimersHeld } from '../state/topics/topic-record.ts';
import { RowKind, slotPrefix, u64Text } from '../store/keys.ts';
import { ensure } from '../store/store-map.ts';
import { countChild, countForwardLinks, isChildValid, weighCounters } from './child-rules.ts';
import { checkSteps, isFlowValid, isStepValid, needsNotification } from './flow-rules.ts';

/**
 * The sums that must be zero after the last record. A restore stores the index of each sum, so never reorder this list.
 * The names appear in error messages.
 */
export const FLOW_SUMS = [
  'flow records',
  'running flows',
  'completed flows',
  'failed flows',
  'records of flow steps',
  'messages of flow steps',
  'tasks that delete flows',
  'tasks that notify flow steps',
  'tasks that end flow steps',
  'cancelled flows',
  'tasks that release flow steps',
  'suspended jobs',
  'timers of durable steps',
  'tasks that forget durable steps',
  'bytes of flows',
  'children of steps',
  'tasks that admit children',
  'tasks that search for deadlocks',
] as const;

export type FlowSum = (typeof FLOW_SUMS)[number];

/** Gives access to the records that precede the current one, in a store or in a running restore. */
export interface JobContext {
  readonly rows: Rows;
  readonly flows: Flows;
  readonly counting: Counting | undefined;
  readonly topicsCreated: number;
  /** Whether flow numbers may have been used although no flow was ever stored, as after a recovery. */
  readonly allowsSkippedFlows: boolean;
  readonly allowsHeldTimers: boolean;
  /** Whether a step of a deleted topic may still be live after a dependency has failed. */
  readonly allowsOrphans: boolean;
  /** Whether a message that is not a flow step may be waiting. */
  readonly allowsDurableJobs: boolean;
  topic(number: number): TopicRecord | undefined;
  liveMessage(slot: number, sequence: number): Message | undefined;
  /** Replaces a sum, which starts at 0. */
  updateSum(name: FlowSum, update: (sum: number) => number): void;
  /** Replaces the checksum of a slot's job index, which starts at 0 and must end at 0. */
  updateIndexSum(slot: number, update: (sum: number) => number): void;
  /** Adds to the sum for one of a topic's `jobData` counters, which starts at 0 and must end at 0. */
  expectJobData(slot: number, part: JobDataPart, bytes: number): void;
}

/** Returns the rows that describe a flow, besides its steps and results. */
const partsOf = ({ reservedUntil, job, hasOutput, hasInbox }: FlowRow): number[] => [
  StepPart.topics,
  ...(reservedUntil === undefined ? [] : [StepPart.identity]),
  ...(job === undefined ? [] : [StepPart.names]),
  ...(hasOutput ? [StepPart.output] : []),
  ...(hasInbox ? [StepPart.inbox] : []),
];

/** Returns the rows that belong to a step, besides the step itself. */
const payloadsOf = ({ hasResult, durable, digests }: StepRow): number[] => [
  ...(hasResult ? [StepPart.result] : []),
  ...(durable?.hasSpares ? [StepPart.spares] : []),
  ...(durable?.descriptionBytes ? [StepPart.description] : []),
  ...(digests ? [StepPart.digests] : []),
];

const PAYLOAD_PARTS: readonly number[] = [
  StepPart.result,
  StepPart.spares,
  StepPart.digests,
  StepPart.description,
];

const INDEX_SUM_END = 2 ** 48;

/**
 * Cross-checks the records of jobs, for store verification and restores. Records must arrive in key order. The checker has
 * no state, so a restore can continue after a restart. Its methods throw `StoreCorrupt`.
 *
 * A flow that lags behind its messages needs a task to catch up. The checker requires a task of the right kind, but does
 * not match tasks with steps, because that could take a thousand reads per task. It also does not search for cycles.
 */
export class JobChecker {
  readonly #context: JobContext;

  constructor(context: JobContext) {
    this.#context = context;
  }

  /** Expects the records that the meta record counts. */
  begin(): void {
    const { slot, created, ...counters } = this.#context.flows.record;
    const used = this.#context.allowsSkippedFlows ? 0 : created;
    ensure(slot > 0 || Math.max(used, ...Object.values(counters)) === 0, 'the flows have no slot');
    this.#expect('flow records', counters.rows);
    for (const state of ['running', 'completed', 'failed', 'cancelled'] as const)
      this.#expect(`${state} flows`, counters[state]);
  }

  takeTopic({ slot, number, jobData = NO_JOB_DATA }: TopicRecord): void {
    for (const part of JOB_DATA_PARTS) this.#context.expectJobData(slot, part, jobData[part]);
    ensure(slot !== this.#context.flows.record.slot, `topic ${number} is in the slot of the flows`);
  }

  /** Checks a live message or a dead letter. */
  takeMessage(topic: TopicRecord, message: Message, phase: 'live' | 'dead'): void {
    const { job, sequence } = message;
    const rows = openIndexRows(topic.number, message, phase);
    const isCovered = rows.length === 0 || sequence <= (topic.index?.linkedThrough ?? 0);
    ensure(isCovered, `message ${sequence} is outside the job index of its topic`);
    this.#expectIndexRows(topic.slot, rows);
    if (job?.step !== undefined) this.#expectStep(sequence);
  }

  #expectStep(sequence: number): void {
    ensure(this.#context.flows.record.slot > 0, `message ${sequence} belongs to no flow`);
    this.#expect('messages of flow steps', 1);
  }

  takeWaiting(slot: number, sequence: number): void {
    const { job } = this.#context.liveMessage(slot, sequence) ?? {};
    if (job?.step !== undefined) return;
    const { allowsDurableJobs, flows } = this.#context;
    ensure(
      allowsDurableJobs && flows.record.slot > 0,
      `waiting message ${sequence} belongs to no flow`,
    );
    this.#expect('suspended jobs', 1);
  }

  takeAttempt(slot: number, sequence: number, { ownFlow }: Attempt): void {
    if (ownFlow !== undefined) this.#expectStep(sequence);
    const found = this.#context.liveMessage(slot, sequence) ?? this.#deadLetter(slot, sequence);
    ensure(found !== undefined, `the progress record ${sequence} belongs to no message`);
  }

  /** Expects the index entries of a page, and checks that the last page has room for another message. */
  takePage(topic: TopicRecord, page: number, messages: readonly PlacedMessage[]): void {
    const { slot, jobs } = topic;
    for (const { message } of messages) {
      if (message.job?.links?.ownFlow !== undefined) this.#expectStep(message.sequence);
    }
    const detailBytes = messages
      .filter(({ completion }) => areDetailsCounted(this.#context.counting, completion.at))
      .reduce((sum, each) => sum + sizeOfDetails(each), 0);
    this.#context.expectJobData(slot, 'completed', -detailBytes);
    this.#expectIndexRows(
      slot,
      messages.flatMap(({ message, place }) => completedIndexRows(topic, message, place)),
    );
    const reader = page === jobs?.lastPage ? this.#row(RowKind.completed, slot, page) : undefined;
    const hasRoom = reader === undefined || readPage(reader).length < PAGE_RECORDS_MAX;
    ensure(hasRoom, 'the last page of completed messages is full');
  }

  takeIndexRow(slot: number, { key, value: listed }: StoreRecord<'jobIndex'>): void {
    this.#expectIndexRows(
      slot,
      [{ hash: key.number, position: POSITION_END - key.sequence, listed }],
      -1,
    );
  }

  /** Compares the index with the messages by checksum, because matching each row would read a page per row. */
  #expectIndexRows(slot: number, rows: readonly IndexRow[], sign = 1): void {
    if (rows.length === 0) return;
    const add = (sum: number, { hash, position, listed }: IndexRow): number => {
      const checksum = new RunningHash(1);
      for (const number of [hash, position, ...listed]) checksum.add(number);
      return (sum + INDEX_SUM_END + sign * (checksum.value % INDEX_SUM_END)) % INDEX_SUM_END;
    };
    this.#context.updateIndexSum(slot, (sum) => rows.reduce(add, sum));
  }

  takeFlowRecord({ kind, key, value }: FlowRecord): void {
    this.#expect('flow records', -1);
    if (kind === 'flow') return this.#takeFlow(FLOW_NUMBER_END - key.number, value);
    if (kind === 'flowTurn')
      return ensure(value.flow <= this.#context.flows.record.created, 'a turn has no flow');
    if (kind === 'flowBacklog') ensure(key.flow === ownerOf(value), 'a task is in the wrong flow');
    if (kind === 'flowTask' || kind === 'flowBacklog')
      return this.#takeTask({ at: key.number, number: key.sequence }, value);
    const id = { flow: key.number, position: key.sequence };
    if (id.flow === SEARCH_FLOW) return this.#takeSearchPart(id.position, key.part);
    if (value === undefined) return this.#takeStepPart(id, key.part);
    return isChildPosition(id.position) ? this.#takeChild(id, value) : this.#takeStep(id, value);
  }

  #takeFlow(number: number, flow: FlowRow): void {
    const isKnown = number >= 1 && number <= this.#context.flows.record.created;
    ensure(isKnown && isFlowValid(flow), `flow ${number} is invalid`);
    this.#expect(`${flowStateOf(flow)} flows`, -1);
    this.#expect('records of flow steps', flow.size + this.#partsOf(number, flow).length);
    if (flow.job?.wake !== undefined) this.#expect('timers of durable steps', 1);
    if (flow.failures?.hold === 'queued') this.#expect('tasks that release flow steps', 1);
    if (flow.rerunFrom !== undefined) this.#expect('tasks that forget durable steps', 1);
    if (flow.open === 0) this.#expect('tasks that delete flows', 1);
  }

  /** Checks a row of the search for deadlocks. The flows that it names may have been deleted since. */
  #takeSearchPart(position: number, part: number): void {
    const { flows } = this.#context;
    const pass = new SearchStore(this.#context).pass;
    const unexpected = 'the search for deadlocks has an unexpected record';
    ensure(pass !== undefined && pass.nextNumber <= flows.record.queued, unexpected);
    if (part === StepPart.suspect) {
      ensure(position > pass.taken && position <= pass.added, unexpected);
      return this.#expect('records of flow steps', -1);
    }
    const isPath = part === StepPart.searchPath && pass.number > 0;
    ensure(position === 0 && (isPath || part === StepPart.searchPass), unexpected);
    if (isPath) return;
    this.#expect('records of flow steps', pass.added - pass.taken);
    this.#expect('tasks that search for deadlocks', 1);
  }

  #takeStepPart(id: StepId, part: number): void {
    const { flows } = this.#context;
    const flow = flows.find(id.flow);
    ensure(this.#isExpected(id, part, flow), `flow ${id.flow} has an unexpected record`);
    ensure(
      part !== StepPart.result ||
        countLargeBytes(flows.result(id)) === (flows.step(id)?.largeResultBytes ?? 0),
      `a result of flow ${id.flow} has the wrong size`,
    );
    ensure(
      part !== StepPart.digests ||
        flows.childDigests(id)?.length === sizeOfDigests(flows.step(id) ?? {}),
      `the digests of flow ${id.flow} have the wrong size`,
    );
    ensure(
      part !== StepPart.description ||
        Buffer.byteLength(flows.description(id) ?? '') ===
          flows.step(id)?.durable?.descriptionBytes,
      `a description in flow ${id.flow} has the wrong size`,
    );
    if (flow !== undefined) this.#checkPart(id.flow, flow, part);
    if (flow !== undefined && this.#isCounted(id.flow))
      this.#expect('bytes of flows', -this.#sizeOfPart(id, part));
    this.#expect('records of flow steps', -1);
  }

  #isCounted(flow: number): boolean {
    return isFlowCounted(this.#context.counting, flow);
  }

  #partsOf(number: number, flow: FlowRow): number[] {
    return this.#isCounted(number) ? [...partsOf(flow), StepPart.size] : partsOf(flow);
  }

  #sizeOfPart(id: StepId, part: number): number {
    const { flows } = this.#context;
    if (part === StepPart.result) return flows.result(id)?.length ?? 0;
    if (part === StepPart.digests) return flows.childDigests(id)?.length ?? 0;
    if (part === StepPart.output) return flows.output(id.flow)?.bytes ?? 0;
    if (part === StepPart.unread)
      return SIGNAL_OVERHEAD_BYTES + (flows.unread(id.flow, id.position)?.length ?? 0);
    const step = part === StepPart.spares ? flows.step(id) : undefined;
    return step === undefined ? 0 : sizeOfSpares(flows.spares(id, step));
  }

  /** Checks that a flow counts in the right place, and expects the rows that make up its size. */
  #checkSize(number: number, { job }: FlowRow): void {
    const { flows } = this.#context;
    const [size, own] = [flows.size(number), flows.step({ flow: number, position: 0 })];
    ensure(size !== undefined && own !== undefined, `flow ${number} has an unexpected record`);
    const { part, shares } = size;
    const isInPlace =
      job === undefined
        ? part === 'flows'
        : shares[0]?.topicNumber === own.topicNumber &&
          (job.isRetained ? part === 'completed' || part === 'earlier' : part === partOfJob(own));
    ensure(isInPlace, `the size of flow ${number} contradicts its job`);
    this.#expect('bytes of flows', sumShares(shares));
    for (const { topicNumber, bytes } of shares) {
      const topic = this.#context.topic(topicNumber);
      if (topic !== undefined) this.#context.expectJobData(topic.slot, part, -bytes);
    }
  }

  #isExpected(id: StepId, part: number, flow: FlowRow | undefined): boolean {
    const { flows } = this.#context;
    const { position } = id;
    if (part === StepPart.outputPage)
      return position > 0 && position <= (flows.output(id.flow)?.pages ?? 0);
    if (part === StepPart.unread)
      return flows.inbox(id.flow)?.queues.some(({ unread }) => unread.includes(position)) === true;
    const step = PAYLOAD_PARTS.includes(part) ? flows.step(id) : undefined;
    return step === undefined
      ? position === 0 && flow !== undefined && this.#partsOf(id.flow, flow).includes(part)
      : payloadsOf(step).includes(part);
  }

  #checkPart(number: number, flow: FlowRow, part: number): void {
    const { flows } = this.#context;
    if (part === StepPart.size) this.#checkSize(number, flow);
    if (part === StepPart.names) this.#checkName({ flow: number, position: 0 });
    if (part === StepPart.output)
      this.#expect('records of flow steps', flows.output(number)?.pages ?? 0);
    const { queues = [], appended = 0 } = (part === StepPart.inbox && flows.inbox(number)) || {};
    for (const { unread } of queues) {
      ensure(Math.max(0, ...unread) <= appended, `flow ${number} has an invalid signal queue`);
      this.#expect('records of flow steps', unread.length);
    }
    const identity =
      part === StepPart.identity && flow.job === undefined
        ? flows.identityOf(number, flow)
        : undefined;
    if (identity !== undefined)
      this.#expectIndexRows(
        flows.record.slot,
        flowIndexRows(number, identity, flows.topicsOf(number)),
      );
  }

  #checkName(id: StepId): void {
    const { flows } = this.#context;
    const step = flows.step(id);
    ensure(
      step?.durable !== undefined && flows.isNamed(id, step),
      `step "${step?.name ?? ''}" is missing from the names of flow ${id.flow}`,
    );
  }

  #takeChild(id: StepId, child: StepRow): void {
    const { flows, topicsCreated } = this.#context;
    const flow = flows.find(id.flow);
    const fits = isChildValid(flows, id, child) && (flow !== undefined || !isOpenStep(child));
    const isKnown = child.topicNumber <= topicsCreated;
    ensure(fits && isKnown && isStepValid(child), `flow ${id.flow} has an invalid child`);
    this.#expect('records of flow steps', payloadsOf(child).length - 1);
    if (flow === undefined) return;
    this.#expectChildren(
      countForwardLinks(id, child) - weighCounters(toCallId(id), countChild(child)),
    );
    if (this.#isCounted(id.flow)) this.#expect('bytes of flows', -sizeOfStep(id.position, child));
    if (isOpenStep(child)) this.#checkMessage(id, flow, child);
  }

  #expectChildren(weight: number): void {
    this.#context.updateSum(
      'children of steps',
      (sum) => (sum + INDEX_SUM_END + weight) % INDEX_SUM_END,
    );
  }

  #takeStep(id: StepId, step: StepRow): void {
    const { flows, topicsCreated } = this.#context;
    const flow = flows.find(id.flow);
    const fits = flow === undefined ? !isOpenStep(step) : id.position < flow.size;
    const isKnown = id.flow <= flows.record.created && step.topicNumber <= topicsCreated;
    ensure(fits && isKnown && isStepValid(step), `flow ${id.flow} has an invalid step`);
    this.#expect('records of flow steps', payloadsOf(step).length + (step.call?.published ?? 0));
    if (flow === undefined) {
      if (this.#isNextToDelete(id)) this.#expect('tasks that delete flows', 1);
      return;
    }
    this.#expect('records of flow steps', -1);
    if (this.#isCounted(id.flow)) this.#expect('bytes of flows', -sizeOfStep(id.position, step));
    if (step.call !== undefined) this.#expectChildren(weighCounters(id, step.call));
    if (step.call?.isAdmitting) this.#context.updateSum('tasks that admit children', () => 1);
    if (step.timer !== undefined) this.#expect('timers of durable steps', 1);
    if (flow.job !== undefined && id.position > 0) this.#checkName(id);
    const isRetained = id.position === 0 && flow.job?.isRetained === true;
    if (isRetained || (isOpenStep(step) && hasMessage(step))) this.#checkMessage(id, flow, step);
    if (id.position < flow.size - 1) return;
    const steps = flows.steps(id.flow, flow);
    checkSteps(id.flow, flow, steps);
    for (const each of steps) this.#checkTimer(id.flow, each);
    const isOrphan = ({ topicNumber }: StepRow): boolean =>
      this.#context.allowsOrphans && this.#context.topic(topicNumber) === undefined;
    if (needsNotification(steps, isOrphan))
      this.#context.updateSum('tasks that notify flow steps', () => 1);
  }

  #checkMessage(
    id: StepId,
    flow: FlowRow,
    { name, topic, topicNumber, sequence, ...step }: StepRow,
  ): void {
    const record = this.#context.topic(topicNumber);
    if (record === undefined) return this.#context.updateSum('tasks that end flow steps', () => 1);
    this.#expect('messages of flow steps', -1);
    if (step.status === 'completed') return;
    const { slot } = record;
    const isLive = step.status === 'live';
    const message = isLive
      ? this.#context.liveMessage(slot, sequence)
      : this.#deadLetter(slot, sequence);
    const delayed = this.#row(RowKind.delayed, slot, sequence);
    const waits = delayed !== undefined && readDelayedRow(delayed).waits === true;
    const attempt = this.#row(RowKind.attempt, slot, sequence);
    const { ownFlow } = attempt === undefined ? {} : ATTEMPT.read(attempt);
    const isSuspended =
      ownFlow !== undefined && this.#context.flows.find(ownFlow)?.job?.isSuspended === true;
    const own = message?.job?.step;
    const isJob = step.durable?.kind === 'job';
    const isOwn = isJob
      ? message !== undefined && ownFlow === id.flow
      : own?.flow === id.flow && own.position === id.position && own.name === name;
    // A durable job can also be a step of another flow, which then decides whether the job waits.
    const mayWait = isJob ? own !== undefined : step.runAnyway && failuresOf(flow).hold !== 'none';
    const mustWait = isLive && (step.waitingFor > 0 || isSuspended || step.awaitsKey === true);
    ensure(
      isOwn && record.name === topic && (waits === mustWait || (waits && mayWait)),
      `step "${name}" of flow ${id.flow} contradicts its message`,
    );
    if (waits && own === undefined) this.#expect('suspended jobs', -1);
  }

  #takeTask(id: TaskId, task: FlowTask): void {
    const { flows } = this.#context;
    const isKnown = id.number <= flows.record.queued && task.flow <= flows.record.created;
    ensure(isKnown && this.#isTaskValid(task, id), `a task of flow ${task.flow} is invalid`);
    if (task.kind === 'delete') return this.#expect('tasks that delete flows', -1);
    if (task.kind === 'forget')
      return this.#expect(
        'tasks that forget durable steps',
        flows.find(task.flow)?.rerunFrom ? -1 : 0,
      );
    if (task.kind === 'release')
      return this.#expect('tasks that release flow steps', flows.find(task.flow) ? -1 : 0);
    if (task.kind === 'timer' || task.kind === 'wake')
      return this.#expect('timers of durable steps', -1);
    if (task.kind === 'search') return this.#expect('tasks that search for deadlocks', -1);
    if (task.kind === 'admit') return this.#context.updateSum('tasks that admit children', () => 0);
    if (task.kind !== 'notify' && task.kind !== 'scan') return;
    const verb = task.kind === 'notify' ? 'notify' : 'end';
    this.#context.updateSum(`tasks that ${verb} flow steps`, () => 0);
  }

  /** Checks that a step with a deadline has a timer, or will get one when its topic is resumed or scanned. */
  #checkTimer(flow: number, { status, durable, timer, topicNumber }: StepRow): void {
    if (status !== 'live' || durable?.until === undefined || timer !== undefined) return;
    ensure(this.#context.allowsHeldTimers, `a step of flow ${flow} has no timer`);
    if (!areTimersHeld(this.#context.topic(topicNumber)))
      this.#expect('tasks that end flow steps', 1);
  }

  #isTaskValid(task: FlowTask, id: TaskId): boolean {
    const { flows } = this.#context;
    const isThis = (other: TaskId | undefined): boolean =>
      other?.at === id.at && other.number === id.number;
    if (task.kind === 'timer')
      return isThis(flows.step({ flow: task.flow, position: task.next })?.timer);
    if (task.kind === 'wake') return isThis(flows.find(task.flow)?.job?.wake);
    if (task.kind === 'notify') {
      const step = flows.step(task);
      return step?.hasFinished === true && task.next < step.dependents.length;
    }
    if (task.kind !== 'delete') return true;
    const flow = flows.find(task.flow);
    if (flow !== undefined) return flow.open === 0 && task.next === 0;
    return this.#isNextToDelete({ flow: task.flow, position: task.next });
  }

  /** Returns whether a step is the first remaining one of a flow whose deletion has begun. */
  #isNextToDelete({ flow, position }: StepId): boolean {
    const exists = (at: number): boolean =>
      at >= 0 && this.#context.flows.step({ flow, position: at }) !== undefined;
    return exists(position) && !exists(position - 1);
  }

  #expect(name: FlowSum, count: number): void {
    if (count !== 0) this.#context.updateSum(name, (sum) => sum + count);
  }

  #deadLetter(slot: number, sequence: number): Message | undefined {
    const reader = this.#row(RowKind.dead, slot, sequence);
    return reader && readDeadLetter(reader, sequence).message;
  }

  #row(kind: RowKind, slot: number, number: number): ByteReader | undefined {
    const value = this.#context.rows.get(slotPrefix(kind, slot) + u64Text(number));
    return value && new ByteReader(value);
  }
}
