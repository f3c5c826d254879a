// Runs wide `calls` steps on the machine alone, and checks them against a ledger that the test keeps.
import assert from 'node:assert/strict';
import { describe, expect, it } from '@jest/globals';
import { type Command, type Delivery, type QueueResult, VERSION_MAX } from '@rrmq/queue';
import * as fc from 'fast-check';
import {
  CHILDREN_MAX,
  CHILD_RESULTS_BYTES_MAX,
  DEADLOCK_DELAY_MS,
  INITIAL_BUDGET,
  BODY_SIZED_RESULT_BYTES_MAX,
} from '../src/limits.ts';
import { findViolations } from './checks/invariants.ts';
import { Life, type LifeEvent } from './support/life.ts';
import { Script, receiveOf } from './support/script.ts';

const CALLS = { kind: 'calls', name: 'all' } as const;
const TOPICS = ['t', 'u'];
const LEASE_MS = 30_000;

interface Parent {
  readonly total: number;
  readonly settle: boolean;
  /** The children in `t` have the key of their parent. */
  readonly to: string;
}

/** Workers for parents, whose bodies are `3`, and for their children, whose bodies are `3:17`. */
class World {
  readonly life: Life;
  readonly t: Script;
  readonly #parents: readonly Parent[];
  /** The ID that each child was published with. */
  readonly #ids = new Map<string, string>();
  readonly #acked = new Set<string>();
  readonly #rejected = new Set<string>();
  readonly completed = new Set<number>();
  readonly cancelled = new Set<number>();

  constructor(life: Life, parents: readonly Parent[]) {
    this.life = life;
    this.t = new Script(life.target);
    this.#parents = parents;
    this.t.run({ kind: 'raise-version', version: VERSION_MAX });
    const settings = {
      holdsKeysDuringCalls: true,
      maxFailures: Infinity,
      leaseMs: LEASE_MS,
    } as const;
    for (const topic of TOPICS) this.t.create(topic, settings);
    this.t.publish(...parents.map((_, at) => ({ text: `${at}`, key: `key ${at}` })));
  }

  /** Runs some jobs. A child fails if `failEvery` divides its sequence, and a parent crashes after `pagesMax` pages. */
  work(
    topic: string,
    { failEvery = Infinity, pagesMax = Infinity, isKilled = false } = {},
  ): number {
    const result = this.t.run({ ...receiveOf(400), topic });
    assert(result.ok && result.kind === 'received');
    for (const delivery of result.deliveries) {
      const text = delivery.message.body.toString();
      if (text.includes(':'))
        this.#runChild(topic, delivery, isKilled, delivery.message.sequence % failEvery === 0);
      else if (!isKilled) this.#runParent(Number(text), delivery, pagesMax);
    }
    return result.deliveries.length;
  }

  cancel(parent: number): void {
    const found = this.t.messages().find(({ message }) => message.body.toString() === `${parent}`);
    if (found === undefined) return;
    this.cancelled.add(parent);
    this.t.run({
      kind: 'remove',
      topic: 't',
      topicNumber: 1,
      sequences: [found.message.sequence],
      state: 'all',
    });
  }

  finishTasks(): void {
    while ((this.t.nextDue() ?? Infinity) <= this.t.at) this.t.advance();
  }

  #runChild(topic: string, { message, token }: Delivery, isKilled: boolean, fails: boolean): void {
    const text = message.body.toString();
    const id = `${message.job?.links?.original?.sequence ?? message.sequence}`;
    assert.equal(this.#ids.get(text) ?? id, id, `child ${text} was published twice`);
    assert(!this.#acked.has(text), `child ${text} ran after its ack`);
    this.#ids.set(text, id);
    if (isKilled) return;
    const outcome = fails
      ? ({ action: 'reject', reason: text } as const)
      : ({ action: 'ack', result: message.body } as const);
    if (this.t.settle({ ...outcome, token }, topic).ok)
      (fails ? this.#rejected : this.#acked).add(text);
  }

  #runParent(number: number, { token }: Delivery, pagesMax: number): void {
    const { total, settle, to } = this.#parents[number] ?? assert.fail();
    const job = { topic: 't', token: Buffer.from(token) };
    const children = { topic: to, total, settle, largestBytes: 0 };
    const recorded = this.#twice({ kind: 'record-steps', ...job, steps: [{ ...CALLS, children }] });
    assert(recorded.ok && recorded.kind === 'steps-recorded');
    const read = () => this.t.flows.step(recorded.flow, 1) ?? assert.fail();
    for (let pages = 0; (read().children?.published ?? 0) < total; pages += 1) {
      if (pages === pagesMax) return;
      // The page overlaps with the previous one, like that of a worker with an outdated copy of the step.
      const from = Math.max((read().children?.published ?? 0) - 10, 0);
      const messages = Array.from({ length: Math.min(total - from, 1000) }, (_, at) => ({
        contentType: '',
        body: `${number}:${from + at}`,
        ...(to === 't' && { key: `key ${number}` }),
      }));
      assert(this.#twice({ kind: 'add-children', ...job, step: 'all', to, from, messages }).ok);
    }
    const phase = read().durable?.phase;
    if (phase === 'pending')
      this.#twice({ kind: 'record-steps', ...job, steps: [CALLS], suspend: true });
    else if (phase === 'failed') this.t.settle({ action: 'reject', token });
    else {
      this.#checkOutcomes(number, recorded.flow);
      this.t.settle({ action: 'ack', token });
      this.completed.add(number);
    }
  }

  #checkOutcomes(number: number, flow: number): void {
    const { total, settle } = this.#parents[number] ?? assert.fail();
    const { flows } = this.t;
    for (let index = 0; index < total; index += 1) {
      const text = `${number}:${index}`;
      const { result, reason } = flows.child(flow, 1, index) ?? {};
      assert.equal(result?.toString() ?? reason, text, 'an outcome is in the wrong place');
      assert(result === undefined ? settle && this.#rejected.has(text) : this.#acked.has(text));
    }
  }

  /** Sends a command again, as a worker does after a failover. */
  #twice(command: Command): QueueResult {
    this.t.run(command);
    return this.t.run(command);
  }
}

type Turn = (world: World) => unknown;

const someTopic = fc.constantFrom(...TOPICS);
const someTurn = fc.oneof<fc.WeightedArbitrary<Turn>[]>(
  {
    weight: 12,
    arbitrary: fc
      .tuple(
        someTopic,
        fc.record({
          failEvery: fc.constantFrom(Infinity, 2, 50),
          pagesMax: fc.constantFrom(1, 9),
          isKilled: fc.nat(5).map((n) => n === 0),
        }),
      )
      .map(
        ([topic, faults]) =>
          (world) =>
            world.work(topic, faults),
      ),
  },
  { weight: 3, arbitrary: fc.constant(({ t }) => t.pass(LEASE_MS).advance()) },
  {
    weight: 3,
    arbitrary: someTopic.map(
      (topic) =>
        ({ t }) =>
          t.run({ kind: 'redrive', topic }),
    ),
  },
  { weight: 1, arbitrary: fc.nat(9).map((parent) => (world) => world.cancel(parent)) },
  {
    weight: 3,
    arbitrary: fc
      .constantFrom<LifeEvent>('flush', 'slow-flush', 'crash', 'kill', 'reopen', 'move')
      .map(
        (event) =>
          ({ life }) =>
            life.meet(event),
      ),
  },
  { weight: 1, arbitrary: fc.constant(({ life }) => life.restore()) },
);

const someParents = fc.array(
  fc.record({ total: fc.constantFrom(0, 1, 700, 1100, 2400), settle: fc.boolean(), to: someTopic }),
  { minLength: 3, maxLength: 3 },
);

async function startWide(total: number): Promise<World> {
  const world = new World(await Life.begin(), [{ total, settle: false, to: 'u' }]);
  world.work('t');
  return world;
}

describe('wide calls', () => {
  it('lose no child, publish none twice and misplace no result, through failures, cancels, redrives and crashes', async () => {
    const turns = fc.array(someTurn, { minLength: 40, maxLength: 40 });
    const property = fc.asyncProperty(someParents, turns, async (parents, all) => {
      const world = new World(await Life.begin(), parents);
      const { t, life } = world;
      for (const turn of all) await turn(world);
      for (
        let round = 0;
        round < 20 && world.completed.size + world.cancelled.size < parents.length;
        round += 1
      ) {
        t.pass(3_600_000);
        world.finishTasks();
        for (const topic of TOPICS) t.run({ kind: 'redrive', topic });
        do world.finishTasks();
        while (world.work('t') + world.work('u') > 0);
      }
      expect([...world.completed, ...world.cancelled].toSorted((a, b) => a - b)).toEqual([0, 1, 2]);
      t.pass(3_600_000);
      world.finishTasks();
      for (const { message } of TOPICS.flatMap((topic) => t.messages(topic)))
        assert(
          world.completed.has(Number.parseInt(message.body.toString())),
          'a child has outlived a cancel',
        );
      await life.meet('reopen');
      expect(findViolations(life.target.machine)).toEqual([]);
    });
    await fc.assert(property, {
      numRuns: Number(process.env['RRMQ_WIDE_RUNS'] ?? 6),
      endOnFailure: true,
    });
  });

  it('have up to 100,000 children, which a cancellation removes within the budget of each entry', async () => {
    const { t, life } = await startWide(CHILDREN_MAX);
    await life.meet('flush');
    expect(t.flows.find(1)).toMatchObject({
      size: 2,
      children: { total: CHILDREN_MAX, open: CHILDREN_MAX },
    });
    t.run({ kind: 'remove', topic: 't', topicNumber: 1, sequences: [1], state: 'all' });
    let largest = 0;
    while ((t.nextDue() ?? Infinity) <= t.at) {
      const { ready } = t.stats('u');
      t.advance();
      largest = Math.max(largest, ready - t.stats('u').ready);
    }
    expect([largest, t.stats('u').ready]).toEqual([8, 0]);
    // The suspension has queued a search for deadlocks, which finds that its suspect is gone.
    t.pass(DEADLOCK_DELAY_MS).advance();
    expect(life.target.machine.inspect().flows.record.rows).toBe(0);
  });

  it.each<[string, Command]>([
    ['a cancellation', { kind: 'cancel-flow', flow: 1 }],
    ['a redrive', { kind: 'redrive', topic: 't' }],
    ['a redrive from the step', { kind: 'redrive', topic: 't', sequences: [1], fromStep: 'all' }],
    ['the deletion of their topic', { kind: 'delete-topic', topic: 'u' }],
  ])('pass the checks of a store and of a restore after each entry of %s', async (_, command) => {
    const world = await startWide(6);
    const { t, life } = world;
    world.work('u', { failEvery: 2 });
    world.work('t');
    let next = command;
    do {
      t.run({ kind: 'set-budget', limits: { ...INITIAL_BUDGET, steps: 1 } });
      expect(t.run(next).ok).toBe(true);
      await life.meet('reopen');
      await life.restore();
      next = { kind: 'advance' };
    } while ((t.nextDue() ?? Infinity) <= t.at);
  });

  it('drop the first result that exceeds their total', async () => {
    const fitting = CHILD_RESULTS_BYTES_MAX / BODY_SIZED_RESULT_BYTES_MAX;
    const { t } = await startWide(fitting + 1);
    const result = Buffer.alloc(BODY_SIZED_RESULT_BYTES_MAX, '1');
    for (const text of t.receive(fitting + 1, { topic: 'u' }))
      t.settle({ action: 'ack', token: t.delivery(text).token, result }, 'u');
    expect(t.flows.step(1, 1)).toMatchObject({
      resultDropped: true,
      children: { completed: fitting, failedIndex: fitting },
    });
  });
});
