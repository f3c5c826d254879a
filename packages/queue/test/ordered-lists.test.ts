import { describe, expect, it } from '@jest/globals';
import {
  type NewMessage,
  type QueueMachine,
  type Settlement,
  VERSION_MAX,
  defaultTopicSettings,
} from '@rrmq/queue';
import type { PeekRange, PeekedMessage } from '@rrmq/queue/internal';
import * as fc from 'fast-check';
import { create, openMachine, run } from './support/commands.ts';
import { CountingHost } from './support/counting-host.ts';
import { SECRET, START } from './support/histories.ts';
import { newMemory, runStep } from './support/history.ts';
import { Life } from './support/life.ts';
import { someDurableSteps } from './support/some-durable-jobs.ts';
import { someJobSteps } from './support/some-jobs.ts';
import { someSteps } from './support/some-steps.ts';
import { RAISE } from './support/some-upgrades.ts';
import { someWorkflowSteps } from './support/some-workflows.ts';

type State = PeekRange['state'];

const sequencesOf = (list: readonly PeekedMessage[]): number[] =>
  list.map(({ message }) => message.sequence);

function listAll(machine: QueueMachine, topic: string, range: Omit<PeekRange, 'after'>) {
  const all: PeekedMessage[] = [];
  for (let after: number | undefined = 0; after !== undefined;) {
    const page = machine.peek(topic, { ...range, after });
    all.push(...(page?.messages ?? []));
    after = page?.next;
  }
  return all;
}

/** Compares every list of a topic with its messages, which are looked up one by one. */
function checkLists(machine: QueueMachine, topic: string, limit: number): void {
  const messages = Array.from(
    { length: machine.lastSequence(topic) },
    (_, at) => machine.message(topic, at + 1) ?? [],
  ).flat();
  const inState = (wanted: string) => messages.filter(({ state }) => state === wanted);
  const retrying = inState('delayed').filter(({ failures, crashes = 0 }) => failures + crashes > 0);
  const expected: Record<State, PeekedMessage[]> = {
    all: messages.filter(({ state }) => state !== 'completed'),
    ready: inState('ready'),
    leased: inState('leased'),
    delayed: inState('delayed'),
    retrying,
    scheduled: inState('delayed').filter((each) => !retrying.includes(each)),
    waiting: inState('waiting'),
    'step-retrying': inState('waiting').filter(({ ownFlow = 0 }) =>
      machine.flows.snapshot(ownFlow)?.steps.some(({ durable }) => durable?.phase === 'retrying'),
    ),
    dead: inState('dead'),
    completed: listAll(machine, topic, { state: 'completed', limit }).toReversed(),
  };
  const middle = messages[messages.length >> 1]?.message.publishedAt ?? 0;
  for (const [state, list] of Object.entries(expected) as [State, PeekedMessage[]][]) {
    const read = (range: Partial<PeekRange>) => listAll(machine, topic, { state, limit, ...range });
    const oldest = sequencesOf(read({ order: 'oldest' }));
    const newest = sequencesOf(read({ order: 'newest' })).toReversed();
    const sequences = sequencesOf(list);
    expect({ state, oldest, newest }).toEqual({ state, oldest: sequences, newest: sequences });
    const isLate = ({ message, death, completion }: PeekedMessage): boolean =>
      (completion?.at ?? death?.at ?? message.publishedAt) >= middle;
    const late = read({ order: 'newest', since: middle }).filter(isLate);
    const early = read({ order: 'newest', until: middle }).filter((each) => !isLate(each));
    expect(late.length + early.length).toBe(list.length);
  }
  expect([retrying.length, undefined]).toContain(machine.countRetrying(topic));
}

describe('a list', () => {
  it('has the same messages in both orders, in every state and after any history', async () => {
    const histories = fc.oneof(someSteps, someWorkflowSteps, someJobSteps, someDurableSteps);
    const events = ['nothing', 'flush', 'nothing', 'reopen', 'nothing', 'move'] as const;
    await fc.assert(
      fc.asyncProperty(histories, async (steps) => {
        const [life, memory] = [await Life.begin({}), newMemory()];
        for (const [at, step] of [RAISE, ...steps].entries()) {
          runStep(life.target, step, memory);
          if (at % 8 !== 7) continue;
          await life.meet(events[(at >> 3) % events.length] ?? 'nothing');
          const { machine } = life.target;
          for (const topic of machine.topics()) checkLists(machine, topic, 1 + (at % 5));
        }
      }),
      { numRuns: Number(process.env['RRMQ_MODEL_RUNS'] ?? 8) },
    );
  });
});

const MESSAGE = { contentType: '', body: 'x' };
const HOUR_MS = 3_600_000;

function publish(machine: QueueMachine, count: number, fields: Partial<NewMessage> = {}): void {
  const messages = Array.from({ length: count }, () => ({ ...MESSAGE, ...fields }));
  run(machine, { kind: 'publish', topic: 't', producer: undefined, messages }, START);
}

/** Publishes and receives messages ahead of the ready ones, and settles them if `fields` is given. */
function deliver(machine: QueueMachine, count: number, fields?: Omit<Settlement, 'token'>): void {
  publish(machine, count, { priority: 9 });
  const receive = { kind: 'receive', topic: 't', max: count, settle: [], secret: SECRET } as const;
  const received = run(machine, receive, START);
  const deliveries = received.ok && received.kind === 'received' ? received.deliveries : [];
  const settle = deliveries.map(({ token }) => ({ ...fields, token }) as Settlement);
  if (fields !== undefined) run(machine, { kind: 'settle', topic: 't', settle }, START);
}

const NACK = { action: 'nack', delayMs: HOUR_MS } as const;

const ADD: Partial<Record<State, (machine: QueueMachine, count: number) => void>> = {
  ready: publish,
  scheduled: (machine, count) => publish(machine, count, { delayMs: HOUR_MS }),
  retrying: (machine, count) => deliver(machine, count, NACK),
  leased: deliver,
  dead: (machine, count) => deliver(machine, count, { action: 'reject' }),
  completed: (machine, count) => deliver(machine, count, { action: 'ack' }),
};

async function waitForCount(machine: QueueMachine): Promise<void> {
  while (machine.countRetrying('t') === undefined) await new Promise(setImmediate);
}

/** Returns the reads of the first two pages of each list, in a topic with one long stretch of each state. */
async function measureReads(perState: number): Promise<Map<string, number>> {
  const host = new CountingHost();
  const machine = await openMachine({ host });
  const retention = { maxMessages: 1_000_000 };
  run(machine, { kind: 'raise-version', version: VERSION_MAX }, START);
  run(machine, { ...create('t'), settings: { ...defaultTopicSettings, retention } }, START);
  for (const add of Object.values(ADD))
    for (let left = perState; left > 0; left -= 1000) add(machine, Math.min(left, 1000));
  await machine.flush();
  await waitForCount(machine);
  const reads = new Map<string, number>();
  for (const state of [...Object.keys(ADD), 'delayed', 'all'] as State[]) {
    for (const order of ['newest', 'oldest'] as const) {
      const read = (): void => {
        const first = machine.peek('t', { state, order, limit: 25, after: 0 });
        const second = machine.peek('t', { state, order, limit: 25, after: first?.next ?? 0 });
        expect([first?.messages.length, second?.messages.length]).toEqual([25, 25]);
      };
      reads.set(`${state} ${order}`, host.readsOf(read));
    }
  }
  return reads;
}

describe('the store reads for a page', () => {
  it('do not grow with the number of messages', async () => {
    const [few, many] = [await measureReads(200), await measureReads(3000)];
    // A backward search crosses a gap in a logarithmic number of probes.
    const grown = [...many].filter(([name, reads]) => reads > (few.get(name) ?? 0) + 200);
    expect(grown).toEqual([]);
  });
});

describe('the number of retrying messages', () => {
  it('is counted in the background, and includes the changes during that time', async () => {
    const machine = await openMachine();
    run(machine, create('t'), START);
    deliver(machine, 1000, NACK);
    publish(machine, 1000, { delayMs: HOUR_MS });
    expect(machine.countRetrying('t')).toBeUndefined();
    expect(listAll(machine, 't', { state: 'retrying', limit: 500 })).toHaveLength(1000);
    const sequences = [1, 1000, 1001];
    run(machine, { kind: 'remove', topic: 't', topicNumber: 1, sequences, state: 'all' }, START);
    deliver(machine, 5, NACK);
    await waitForCount(machine);
    expect(machine.countRetrying('t')).toBe(1003);
  });
});
