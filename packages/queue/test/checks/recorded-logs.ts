// Replays recorded logs, to prove that committed entries keep their effect in every later release.
import { crc32 } from 'node:zlib';
import { has } from '@rrmq/contract/features';
import { type ClockStep, logIndex, logTime } from '@rrmq/raft';
import * as limits from '../../src/limits.ts';
import { typedCostOf } from '../../src/message/job-fields.ts';
import type { MessageState } from '../../src/message/message.ts';
import { QueueMachine } from '../../src/queue-machine.ts';
import { RunningHash } from '../../src/results/state-hash.ts';
import { MemoryStoreHost } from '../../src/store/memory-store.ts';
import type { PeekedMessage } from '../../src/views/queue-view.ts';
import { listStoredFields } from './stored-fields.ts';

/** A log time, followed by a command in base64, the gap of a term start, or a clock step. */
export type RecordedEntry = readonly [at: number, content: string | number | ClockStep];

/** The hashes after the last entry of a log. */
interface RecordedOutcome {
  readonly stateHash: number;
  /** A hash of the messages and timers along the way, because the state hashes of versions 3 to 5 cover only the results of commands. */
  readonly messagesHash: number;
}

interface RecordedLog extends RecordedOutcome {
  readonly name: string;
  readonly entries: readonly RecordedEntry[];
}

/** The logs of one cluster version, with the outcomes that the first release of that version computed. */
export interface Recording {
  readonly version: number;
  /** The constants of `limits.ts` in that release. Most of them are too large for a log to reach. */
  readonly limits: Readonly<Record<string, number>>;
  readonly logs: readonly RecordedLog[];
}

/** Number of entries between two looks at the messages. Changing it invalidates the recordings. */
const HASH_EVERY = 4;

const STATES = ['ready', 'leased', 'delayed', 'dead'] as const;
const STATES_OF_JOBS = [...STATES, 'waiting', 'completed'] as const;

/** Returns all numbers in `constants` by name. A nested number has a name such as `INITIAL_BUDGET.steps`. */
export function numbersOf(constants: object, prefix = ''): Record<string, number> {
  const numbers: Record<string, number> = {};
  for (const [name, value] of Object.entries(constants) as [string, unknown][]) {
    if (typeof value === 'number') numbers[prefix + name] = value;
    else if (typeof value === 'object' && value !== null)
      Object.assign(numbers, numbersOf(value, `${prefix}${name}.`));
  }
  return numbers;
}

/** Returns a description of each difference between this release and a recording. The list should be empty. */
export async function differencesFrom(recording: Recording, flushes = false): Promise<string[]> {
  const current = numbersOf(limits);
  const found = Object.entries(recording.limits)
    .filter(([name, value]) => current[name] !== value)
    .map(([name, value]) => `${name} is no longer ${value}`);
  for (const { name, entries, stateHash, messagesHash } of recording.logs) {
    const outcome = await replay(
      new QueueMachine({ host: new MemoryStoreHost() }),
      entries,
      flushes,
    );
    if (outcome.stateHash === stateHash && outcome.messagesHash === messagesHash) continue;
    found.push(`the log "${name}" has a different outcome`);
  }
  return found.map((text) => `a rule of version ${recording.version} has changed: ${text}`);
}

/**
 * Applies entries to an unopened machine, which may be of an older release, and closes the machine. With `flushes`,
 * each entry reads its rows from the store.
 */
export async function replay(
  machine: QueueMachine,
  entries: readonly RecordedEntry[],
  flushes = false,
): Promise<RecordedOutcome> {
  await machine.open(1);
  const hash = new RunningHash();
  for (const [position, [time, content]] of entries.entries()) {
    const [at, index] = [logTime(time), logIndex(position + 1)];
    if (typeof content === 'string') machine.apply(Buffer.from(content, 'base64'), at, index);
    else if (typeof content === 'number') machine.termStart(at, content, index);
    else machine.clocksSet(at, content, index);
    if (flushes) await machine.flush();
    hash.add(machine.nextDue() ?? 0);
    if ((entries.length - index) % HASH_EVERY === 0) hashMessages(hash, machine);
  }
  const outcome = { stateHash: machine.stateHash, messagesHash: hash.value };
  await machine.close();
  return outcome;
}

function hashMessages(hash: RunningHash, machine: QueueMachine): void {
  const hasJobs = has(machine, 'jobs');
  const hasMoves = has(machine, 'moveTasks');
  if (hasJobs) hashFlows(hash, machine);
  if (has(machine, 'sharedRates')) hashText(hash, JSON.stringify(listStoredFields(machine)));
  for (const topic of machine.topics()) {
    for (const { state, total, moved, failure } of (hasMoves && machine.moves(topic)) || [])
      hashText(hash, `${state} ${total} ${moved} ${failure}`);
    if (has(machine, 'laneLeases'))
      hash.add(machine.findLostLeases(topic, { id: 1, received: 1, request: 4 }).length);
    for (const [state, pages] of readPages(machine, topic, hasJobs ? STATES_OF_JOBS : STATES)) {
      hash.add(STATES_OF_JOBS.indexOf(state));
      for (const page of pages) {
        for (const { message, deliveries, failures, history, until = 0 } of page) {
          const { sequence, priority, expiresAt = 0, body, attributes } = message;
          const numbers = [
            sequence,
            priority,
            expiresAt,
            until,
            history.length,
            body.length,
            body[0] ?? 0,
          ];
          for (const number of [...numbers, attributes.length, deliveries, failures])
            hash.add(number);
          for (const { reason } of history)
            if (reason.length > limits.REASON_BYTES_MAX) hash.add(reason.length);
        }
        if (hasJobs) hashText(hash, JSON.stringify(page.map(jobFieldsOf)));
        if (hasMoves) hashText(hash, JSON.stringify(page.map(moveFieldsOf)));
        if (has(machine, 'jobIdentity')) hashText(hash, JSON.stringify(page.map(linksOf)));
        if (has(machine, 'portableSteps'))
          for (const { message } of page) hash.add(message.job?.links?.publishedAt ?? 0);
        if (has(machine, 'stableIds'))
          for (const { message } of page) hash.add(message.job?.links?.redrives ?? 0);
        if (has(machine, 'sharedRates'))
          for (const { message } of page) hashText(hash, JSON.stringify(message.job?.cost));
      }
    }
  }
}

type Pages = (readonly PeekedMessage[])[];

/** The states whose messages the first releases read to fill a page of another state. */
const SCANNED_FOR: Partial<Record<MessageState, readonly MessageState[]>> = {
  ready: ['ready', 'leased', 'delayed', 'waiting'],
  delayed: ['delayed', 'waiting'],
  waiting: ['delayed', 'waiting'],
};

/** Lists the messages by state. The recorded hashes depend on where a page ends, so the pages are those of the first releases. */
function readPages(machine: QueueMachine, topic: string, states: readonly MessageState[]) {
  const lists = new Map(states.map((state): [MessageState, Pages] => [state, []]));
  for (const [state, pages] of lists) {
    for (let after: number | undefined = 0; after !== undefined;) {
      const page = machine.peek(topic, { state, after, limit: limits.MESSAGES_PER_COMMAND_MAX });
      pages.push(page?.messages ?? []);
      after = page?.next;
    }
  }
  return Array.from(lists, ([state, pages]): [MessageState, Pages] => {
    const scanned = SCANNED_FOR[state]?.flatMap((each) => lists.get(each)?.flat() ?? []);
    return [state, scanned === undefined ? pages : splitIntoPages(scanned, state)];
  });
}

function splitIntoPages(scanned: readonly PeekedMessage[], state: MessageState): Pages {
  const pages: PeekedMessage[][] = [[]];
  let [count, bytes] = [0, 0];
  for (const peeked of scanned.toSorted((a, b) => a.message.sequence - b.message.sequence)) {
    if (peeked.state === state) pages.at(-1)?.push(peeked);
    count += 1;
    bytes += peeked.message.body.length + typedCostOf(peeked.message.job);
    if (count < limits.MESSAGES_PER_COMMAND_MAX && bytes < limits.RECEIVE_BYTES_MAX) continue;
    pages.push([]);
    [count, bytes] = [0, 0];
  }
  return pages;
}

const hashText = (hash: RunningHash, text = ''): void => hash.add(crc32(Buffer.from(text)));

/** Returns a list instead of an object, so that a later release can add fields to the view. */
function jobFieldsOf({ progress, waitingFor, completion, history }: PeekedMessage): unknown[] {
  const { at, startedAt, worker, result } = completion ?? {};
  return [
    progress?.length,
    waitingFor,
    at,
    startedAt,
    worker,
    result?.length,
    history.at(-1)?.reason,
  ];
}

function moveFieldsOf({ firstDeliveredAt, message: { job, dedupId } }: PeekedMessage): unknown[] {
  const { topic, topicNumber, sequence, publishedAt, deliveries, reason } = job?.origin ?? {};
  const origin = [topic, topicNumber, sequence, publishedAt, deliveries, reason];
  const sizes = job?.typedAttributes?.map(({ value }) => value.length);
  return [firstDeliveredAt, job?.origin?.firstDeliveredAt, dedupId, sizes, origin];
}

function linksOf({ ownFlow, message: { job } }: PeekedMessage): unknown[] {
  const { original, schedule, replayOf } = job?.links ?? {};
  return [
    ownFlow,
    original?.topicNumber,
    original?.sequence,
    original?.dedupId,
    schedule,
    replayOf?.flow,
  ];
}

function hashFlows(hash: RunningHash, machine: QueueMachine): void {
  const { flows } = machine;
  const hasUsage = has(machine, 'jobUsage');
  for (const { number, state, finishedAt, ...flow } of flows.before(Infinity)) {
    hashText(hash, `${number} ${state} ${finishedAt}`);
    if (hasUsage)
      hashText(hash, `${flow.generation} ${flow.homeTopic} ${flow.formerHomes?.join()}`);
    for (const position of flows.positions(number)) {
      const step = flows.step(number, position);
      const resultBytes = flows.result(number, position)?.length;
      hashText(hash, `${step?.state} ${step?.sequence} ${step?.reason} ${resultBytes}`);
      if (step?.durable === undefined) continue;
      const { order, startedAt, until, phase, revision } = step.durable;
      hashText(hash, `${order} ${startedAt} ${until} ${phase === 'caught'}`);
      if (revision === undefined) continue;
      const { after, within, optional, recordedIn, failedIn, attempts = [] } = step.durable;
      hashText(hash, `${phase} ${revision} ${after} ${within} ${optional} ${recordedIn}`);
      hashText(hash, `${failedIn?.attempt} ${failedIn?.failures} ${attempts.length}`);
      const { behind, difference, generation, usagePercent } = step.durable;
      if (hasUsage) hashText(hash, `${behind} ${difference} ${generation} ${usagePercent}`);
      const { rank } = step.durable;
      if (rank !== undefined) hashText(hash, `${rank.call} ${rank.result}`);
      if (step.durable.thrownAfter !== undefined) hashText(hash, step.durable.thrownAfter);
      const { descriptionBytes } = step.durable;
      if (descriptionBytes !== undefined) hashText(hash, `described in ${descriptionBytes}`);
      if (step.durable.answered) hashText(hash, 'answered');
      if (step.durable.closed) hashText(hash, 'closed');
    }
  }
}
