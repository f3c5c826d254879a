import { fromBytes, toBytes } from '../../src/bytes/layout.ts';
import type { QueueMachine } from '../../src/queue-machine.ts';
import { leaseEnd } from '../../src/state/leases/leases.ts';
import type { QueueState } from '../../src/state/queue-state.ts';
import { type Topic, recordOf, stateOf } from '../../src/state/topics/topic.ts';
import { areResultsValid, areFailuresValid, findTopicProblem } from '../../src/verify/rules.ts';

/**
 * Checks the invariants of the in-memory state and returns a description of each violation. This reads every live
 * message, including those in the store, so it is meant for tests and the simulator. See `store-walk.ts` for checking a
 * store on disk.
 */
export function findViolations(machine: QueueMachine): readonly string[] {
  const state = machine.inspect();
  const visible = [...state.topics.values()];
  const hidden = Array.from(state.restore?.topics.values() ?? [], ({ topic }) => topic);
  const topics = [...visible, ...hidden];
  const found = visible.flatMap((topic) => topicViolations(topic, state));
  if (!ascending(topics.map(({ number }) => number)))
    found.push('topics are not in creation order');
  if (!ascending(topics.map(({ slot }) => slot)))
    found.push('topic slots are not in creation order');
  if ((topics.at(-1)?.slot ?? 0) > state.slotsUsed)
    found.push('a topic has a slot that was never allocated');
  if ((visible.at(-1)?.number ?? 0) > state.topicsCreated) {
    found.push('a topic number exceeds the number of topics created');
  }
  if (visible.length > 0 && state.restore !== undefined) {
    found.push('a topic is visible during a restore');
  }
  for (const [name, topic] of state.topics) {
    if (name !== topic.name) found.push(`topic ${topic.number} is indexed under the wrong name`);
    if (state.slots.get(topic.slot) !== topic)
      found.push(`topic ${topic.number} is not indexed by its slot`);
  }
  if ([...state.numbers].some((topic, at) => topic !== visible[at])) {
    found.push('the index of topics by number is wrong');
  }
  for (const { layout, value } of state.rows.listDecoded()) {
    if (!isSameValue(value, fromBytes(layout, toBytes(layout, value))))
      found.push(`the unflushed row ${JSON.stringify(value)} differs from its stored form`);
  }
  return [...found, ...producerViolations(state, topics)];
}

/** Compares two values deeply. A missing property equals one that is `undefined`. */
function isSameValue(a: unknown, b: unknown): boolean {
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return a === b;
  if (Buffer.isBuffer(a)) return Buffer.isBuffer(b) && a.equals(b);
  return [...new Set([...Object.keys(a), ...Object.keys(b)])].every((name) =>
    isSameValue(Reflect.get(a, name), Reflect.get(b, name)),
  );
}

function topicViolations(topic: Topic, state: QueueState): string[] {
  const { number, ready, leases, delayed, bytes } = topic;
  const tally = tallyOf(topic);
  const problem = findTopicProblem(recordOf(topic));
  const checks: [boolean, string][] = [
    [number >= 1, 'has a number below 1'],
    [topic.slot > state.discardedThrough, 'is in a discarded slot'],
    [tally.ready === ready.count, 'has the wrong count of ready messages'],
    [tally.leased === leases.size, 'has a lease without a live message'],
    [tally.delayed + tally.waiting === delayed.count, 'has a delay without a live message'],
    [tally.waiting === (topic.jobs?.waiting ?? 0), 'has the wrong count of waiting messages'],
    [tally.bytes === bytes, 'has the wrong byte count'],
    [tally.readyBytes === ready.bytes, 'has the wrong byte count for ready messages'],
    [tally.wrongHistories === 0, 'has a live message with too many failures'],
    [problem === undefined, problem ?? ''],
    [areAllLeasesScheduled(topic, state), 'has a lease that will never expire'],
  ];
  return checks.flatMap(([holds, problemText]) =>
    holds ? [] : [`topic ${number} ${problemText}`],
  );
}

function tallyOf(topic: Topic) {
  const { live, lastSequence, leases, delayed } = topic;
  const tally = {
    ready: 0,
    leased: 0,
    delayed: 0,
    waiting: 0,
    bytes: 0,
    readyBytes: 0,
    wrongHistories: 0,
  };
  for (let after = 0; ;) {
    const message = live.first(after + 1, lastSequence);
    if (message === undefined) return tally;
    const { sequence, bytes } = message.readHead();
    after = sequence;
    const at = stateOf(topic, sequence);
    tally[at] += 1;
    tally.bytes += bytes;
    if (at === 'ready') tally.readyBytes += bytes;
    const history = leases.get(sequence)?.history ?? delayed.find(sequence)?.history;
    if (history !== undefined && !areFailuresValid(topic, history)) tally.wrongHistories += 1;
  }
}

function areAllLeasesScheduled({ leases }: Topic, { allLeases, gapMs }: QueueState): boolean {
  const first = allLeases.first;
  for (const lease of leases) {
    if (first === undefined || leaseEnd(lease, gapMs) < first.deadline) return false;
  }
  return true;
}

function producerViolations(
  { producers, restore }: QueueState,
  topics: readonly Topic[],
): string[] {
  const records = [...producers.records()];
  const lastSequences = new Map(topics.map(({ slot, lastSequence }) => [slot, lastSequence]));
  const found = records.flatMap((producer) =>
    areResultsValid(producer, lastSequences.get(producer.slot) ?? 0)
      ? []
      : [`the stored results of producer ${producer.id} contradict its topic`],
  );
  const orders = records.map(({ order }) => order);
  if (restore === undefined && !ascending(orders)) {
    found.push('producers are not sorted by their last publish');
  }
  if (orders.some((order) => order > producers.publishes))
    found.push("a producer's order exceeds the number of publishes");
  return found;
}

function ascending(numbers: readonly number[]): boolean {
  return numbers.every((number, i) => i === 0 || number > (numbers[i - 1] ?? 0));
}
