// Runs conversations. Every result lists the values that its run has emitted, so that the audit can compare the two.
import type { Delivery } from '@rrmq/queue';
import {
  type FlowStep,
  type OutputItem,
  SECRET_BYTES,
  type StepUpdate,
} from '@rrmq/queue/internal';
import { RESULT_BYTES_MAX } from '@rrmq/queue/testing';
import { CHATS, CHAT_QUEUE } from '../durable-topics.ts';
import { InvariantViolated } from '../report.ts';
import { type Client, requireResult } from './client.ts';
import { repeat } from './job-client.ts';

const THINK_MS = 15;
const TURNS = 2;
const GREETING = 'hello';
const RESTART_CHANCE = 0.15;
const FAILURE_CHANCE = 0.15;
/** Large results slow down snapshots, so only a few are large. */
const LARGE_CHANCE = 0.06;

const toItem = (text: string): OutputItem => ({
  kind: 'value',
  value: Buffer.from(JSON.stringify(text)),
});

/** One delivery of a conversation, or of a tool that a conversation has called. */
class ChatRun {
  readonly #client: Client;
  readonly #delivery: Delivery;
  readonly #done: () => void;
  readonly #items: OutputItem[] = [];

  constructor(client: Client, delivery: Delivery, done: () => void) {
    this.#client = client;
    this.#delivery = delivery;
    this.#done = done;
  }

  start(): void {
    if (this.#delivery.message.job?.step !== undefined) return this.#runTool();
    return this.#readSteps((steps) => {
      const greeting = steps.length === 0 ? [toItem(GREETING)] : [];
      this.#emit(greeting, () => this.#listen(1));
    });
  }

  #runTool(): void {
    const texts = this.#newTexts();
    this.#emit(texts.map(toItem), () => this.#finish(texts));
  }

  #listen(turn: number, more: Pick<StepUpdate, 'invalid'> = {}): void {
    if (turn > TURNS) return this.#callTool();
    const name = `${CHAT_QUEUE}#${turn}`;
    const wait = { kind: 'signal', name, queue: CHAT_QUEUE, durationMs: 120, ...more } as const;
    return this.#record(wait, () =>
      this.#readSteps((steps) => {
        const find = (wanted: string) => steps.find((step) => step.name === wanted)?.durable;
        const [{ phase, order = 0 } = {}, answer] = [find(name), find(`answer-${turn}`)];
        if (phase === 'timed-out') this.#callTool();
        else if (answer?.phase === 'completed') this.#listen(turn + 1);
        else if (answer !== undefined || this.#client.random.chance(0.85)) this.#answer(turn);
        else this.#listen(turn, { invalid: { order, reason: 'empty' } });
      }),
    );
  }

  #answer(turn: number): void {
    const [{ random }, step, texts] = [this.#client, `answer-${turn}`, this.#newTexts()];
    const run = { kind: 'run', name: step } as const;
    const failure = { error: '{}', reason: 'overloaded', isCaught: false };
    const items = texts.map((text) => ({ ...toItem(text), step }));
    this.#emit(items, () => {
      if (random.chance(RESTART_CHANCE))
        this.#emit([{ kind: 'restart', step }], () => this.#answer(turn));
      else if (random.chance(FAILURE_CHANCE))
        this.#record({ ...run, failure }, () => this.#settle('nack'));
      else this.#record({ ...run, result: this.#toResult(texts) }, () => this.#listen(turn + 1));
    });
  }

  #callTool(): void {
    const { key = '', contentType, body } = this.#delivery.message;
    const child = { topic: CHATS, message: { key, contentType, body } };
    this.#record({ kind: 'call', name: 'tool', child }, () => this.#finish([GREETING]));
  }

  /** Returns the values of one run. A run may emit nothing, and a long value fills half of a page. */
  #newTexts(): string[] {
    const { random } = this.#client;
    return Array.from({ length: random.between(0, 3) }, () =>
      `${random.between(1, 1_000_000)}`.padEnd(random.chance(0.1) ? 1_000 : 0, '.'),
    );
  }

  #toResult(texts: readonly string[]): Buffer {
    const bytes = this.#client.random.chance(LARGE_CHANCE) ? RESULT_BYTES_MAX + 1 : 0;
    return Buffer.from(JSON.stringify(texts).padStart(bytes));
  }

  /** Reads the steps from a node that knows of this delivery, and therefore of all earlier runs. */
  #readSteps(then: (steps: readonly FlowStep[]) => void): void {
    const view = this.#client.target()?.machine;
    const job = view?.message(CHATS, this.#delivery.message.sequence);
    if (job?.deliveries !== this.#delivery.deliveries) this.#settle('release');
    else then(view?.flows.snapshot(job.ownFlow ?? 0)?.steps.slice(1) ?? []);
  }

  /** Stores items, and sometimes gives up the job afterward. Some requests also repeat earlier items. */
  #emit(items: readonly OutputItem[], then: () => void): void {
    if (items.length === 0) return then();
    const { random } = this.#client;
    const offset = Math.max(this.#items.length - random.between(0, 2), 0);
    this.#items.push(...items);
    const jobs = [{ token: this.#delivery.token, offset, items: this.#items.slice(offset) }];
    const send = (): void =>
      this.#client.retry({ kind: 'append-output', topic: CHATS, jobs }, (result) => {
        requireResult('append-output', result, []);
        const [status] = 'statuses' in result ? result.statuses : [];
        if (status === 'offset-gap') throw new InvariantViolated('confirmed output was lost');
        if (status === undefined) send();
        else if (status !== 'stored') this.#done();
        else if (random.chance(FAILURE_CHANCE))
          this.#settle(random.pick(['nack', 'release'] as const));
        else then();
      });
    return send();
  }

  /** Records a step, and continues unless the job must wait for that step. */
  #record(step: StepUpdate, then: () => void): void {
    const lease = { topic: CHATS, token: this.#delivery.token };
    const options = {
      ordered: true,
      ...(step.kind !== 'run' && { suspend: true as const }),
    } as const;
    this.#client.retry({ kind: 'record-steps', ...lease, steps: [step], ...options }, (result) => {
      requireResult('record-steps', result, ['lease-lost', 'cancelled']);
      if ('suspended' in result && !result.suspended) then();
      else this.#done();
    });
  }

  #finish(texts: readonly string[]): void {
    if (this.#client.random.chance(0.2)) this.#settle('reject');
    else this.#settle('ack', { result: this.#toResult(texts) });
  }

  #settle(action: 'ack' | 'nack' | 'release' | 'reject', more: { result?: Buffer } = {}): void {
    const settle = [{ action, token: this.#delivery.token, ...more }];
    this.#client.retry({ kind: 'settle', topic: CHATS, settle }, this.#done);
  }
}

export function startChatWorker(client: Client): void {
  repeat(client, THINK_MS, (view, done) => {
    if (view.available(CHATS) === 0) return done();
    const secret = Buffer.alloc(SECRET_BYTES, client.name);
    return client.retry({ kind: 'receive', topic: CHATS, max: 1, settle: [], secret }, (result) => {
      const [delivery] = 'deliveries' in result ? result.deliveries : [];
      return delivery === undefined ? done() : new ChatRun(client, delivery, done).start();
    });
  });
}
