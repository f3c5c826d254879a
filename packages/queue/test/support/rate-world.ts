// Runs simulated workers against a leader whose topics share rates, and records every start.
import assert from 'node:assert/strict';
import { type Settlement, encodeCommand } from '@rrmq/queue';
import {
  DueWorkRunner,
  type ReceiveOutcome,
  type ReceiveRequest,
  type TopicRate,
} from '@rrmq/queue/internal';
import { MachineWorld } from './machine-world.ts';
import { type Settings, publishOf, settingsWith } from './script.ts';

export const MINUTE_MS = 60_000;

export const CALLS: TopicRate = { limit: 600, periodMs: MINUTE_MS, burst: 60, unit: 'calls' };
export const TOKENS: TopicRate = {
  limit: 40_000,
  periodMs: MINUTE_MS,
  burst: 4000,
  unit: 'tokens',
  defaultCost: 100,
};

/** The start of a job. Its body is its true cost in tokens. */
export interface Start {
  readonly topic: string;
  readonly at: number;
  readonly tokens: number;
}

export interface WorkerOptions extends Partial<ReceiveRequest> {
  /** Makes the worker wait with a watch, as one that shares its slots among topics does. */
  readonly watches?: boolean;
  /** Returns the settlements for a delivery. By default, the worker acks it. */
  readonly finish?: (token: Buffer, start: Start) => Settlement[];
}

export class RateWorld {
  readonly leader: MachineWorld;
  readonly starts: Start[] = [];
  /** What the workers do in the next tick. */
  readonly #next: (() => void)[] = [];

  private constructor(leader: MachineWorld) {
    this.leader = leader;
  }

  /** Creates the owner `model` with these settings, and the topics `a`, `b` and `c`, which share its rates. */
  static async start(settings: Settings = { rates: [CALLS, TOKENS] }): Promise<RateWorld> {
    const leader = await MachineWorld.start();
    const create = (topic: string, own: Settings) =>
      leader.run({ kind: 'create-topic', topic, settings: settingsWith(own) });
    assert(create('model', settings).ok);
    for (const topic of ['a', 'b', 'c']) create(topic, { rateFrom: 'model', leaseMs: 3_600_000 });
    new DueWorkRunner({ group: leader, queue: leader.machine, timers: leader.timers }).start();
    return new RateWorld(leader);
  }

  /** Publishes a job for each true cost. `estimate` returns the cost that the job declares. */
  publish(topic: string, costs: readonly number[], estimate = (tokens: number) => tokens): void {
    const texts = costs.map((tokens) => ({
      text: String(tokens),
      job: { cost: { tokens: estimate(tokens) } },
    }));
    assert(this.leader.run(publishOf(topic, texts)).ok);
  }

  /** Starts a worker that sends its next request one tick after each response. Returns a function that stops it. */
  work(topic: string, options: WorkerOptions = {}): () => void {
    const {
      watches,
      finish = (token): Settlement[] => [{ action: 'ack', token }],
      ...terms
    } = options;
    const { receives } = this.leader;
    let cancel: (() => void) | undefined;
    let isStopped = false;
    const later = (act: () => void) => this.#next.push(() => (isStopped ? undefined : act()));
    const took = (outcome: ReceiveOutcome): void => {
      const deliveries = outcome.kind === 'received' ? outcome.deliveries : [];
      const settle = deliveries.flatMap(({ token, message }) => {
        const start = { topic, at: this.leader.nowMs, tokens: Number(message.body.toString()) };
        this.starts.push(start);
        return finish(token, start);
      });
      if (settle.length > 0) later(() => this.settle(topic, settle));
      later(poll);
    };
    const receive = (waitMs: number): void => {
      cancel = receives.receive({ topic, max: 10, settle: [], waitMs, ...terms }, took);
    };
    const poll = (): void => {
      if (watches !== true) return receive(20_000);
      cancel = receives.watch([{ topic, max: 10 }], 20_000, (outcome) =>
        later(outcome.kind === 'ready' && outcome.topics.length > 0 ? () => receive(0) : poll),
      );
    };
    poll();
    return () => {
      isStopped = true;
      cancel?.();
    };
  }

  settle(topic: string, settle: readonly Settlement[]): void {
    this.leader.propose(encodeCommand({ kind: 'settle', topic, settle }), () => undefined);
  }

  /** Advances time in ticks. Each commit, and each round trip of a worker, takes one tick. */
  pass(ms: number, tickMs = 20): void {
    for (let left = ms; left > 0; left -= tickMs) {
      this.leader.pass(tickMs);
      for (const act of this.#next.splice(0)) act();
      this.leader.turn();
    }
  }

  countIn(topic: string): number {
    return this.starts.filter((start) => start.topic === topic).length;
  }
}

/** Returns the largest total of any period. It adds up the starts one by one, and shares no code with the queue. */
export function findPeak(
  starts: readonly Pick<Start, 'at' | 'tokens'>[],
  periodMs: number,
  amountOf: (start: Pick<Start, 'tokens'>) => number = ({ tokens }) => tokens,
): number {
  let peak = 0;
  for (const { at: from } of starts) {
    let total = 0;
    for (const start of starts)
      if (start.at >= from && start.at < from + periodMs) total += amountOf(start);
    peak = Math.max(peak, total);
  }
  return peak;
}
