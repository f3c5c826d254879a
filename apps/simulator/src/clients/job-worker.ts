import type { Command, QueueResult, QueueView, Settlement } from '@rrmq/queue';
import { type FollowUp, SECRET_BYTES } from '@rrmq/queue/internal';
import { JOB_TOPICS, supportsJobs } from '../job-topics.ts';
import { maybePick, pickWeighted } from '../random.ts';
import { type Client, requireResult } from './client.ts';
import { JobMessages, type JobPace, repeat } from './job-client.ts';

const RECEIVED_MAX = 5;
const LARGE_BYTES = 17_000;

const POP_CHANCE = 0.08;
/** Probability of holding back a delivery, usually until its lease has expired. */
const STALL_CHANCE = 0.06;
/** Probability of sending a settlement again later. */
const REPEAT_CHANCE = 0.15;
/** Probability that a request also carries the settlements that were held back. */
const CATCH_UP_CHANCE = 0.25;

const ACTIONS = [
  { action: 'ack', weight: 60 },
  { action: 'nack', weight: 20 },
  { action: 'release', weight: 8 },
  { action: 'reject', weight: 5 },
  { action: 'extend', weight: 7 },
] as const;

const EXPECTED_ERRORS = ['unknown-topic', 'no-message'] as const;

interface Held {
  readonly topic: string;
  readonly token: Uint8Array;
}

/** A client that reports progress and results, snoozes messages and publishes follow-ups, sometimes too late or twice. */
export class JobWorker {
  readonly #client: Client;
  readonly #pace: JobPace;
  readonly #messages: JobMessages;
  #held: Held[] = [];
  #heldBack: { readonly topic: string; readonly settlement: Settlement }[] = [];
  #values = 0;

  constructor(client: Client, pace: JobPace) {
    this.#client = client;
    this.#pace = pace;
    this.#messages = new JobMessages(client);
  }

  start(): void {
    repeat(this.#client, this.#pace.thinkMs, (view, done) => {
      const busy = JOB_TOPICS.filter((topic) => view.available(topic) > 0);
      const topic = this.#held[0]?.topic ?? maybePick(this.#client.random, busy);
      if (topic === undefined) return done();
      const command = this.#command(topic, view);
      return this.#client.retry(command, (result) => {
        this.#handleResult(command, topic, result);
        done();
      });
    });
  }

  #command(topic: string, view: QueueView): Command {
    const { random } = this.#client;
    const settle = this.#settlements(topic, view);
    if (settle.length === 0 && random.chance(POP_CHANCE)) return { kind: 'pop', topic };
    // The server accepts follow-ups only in a settle request.
    const publishes = settle.some((each) => 'publish' in each);
    if (publishes || (settle.length > 0 && view.available(topic) === 0))
      return { kind: 'settle', topic, settle };
    const secret = view.hasSecret ? {} : { secret: Buffer.alloc(SECRET_BYTES, this.#client.name) };
    return { kind: 'receive', topic, max: random.between(1, RECEIVED_MAX), settle, ...secret };
  }

  #handleResult(command: Command, topic: string, result: QueueResult): void {
    requireResult(`${command.kind} on ${topic}`, result, EXPECTED_ERRORS);
    if (!result.ok || result.kind !== 'received') return;
    const got = result.deliveries.map(({ message }) => message.sequence);
    if (got.length > 0) this.#client.log(topic, `receive: ${got.join(' ')}`);
    for (const { token } of result.deliveries) this.#held.push({ topic, token });
  }

  #settlements(topic: string, view: QueueView): Settlement[] {
    const { random } = this.#client;
    const late = random.chance(CATCH_UP_CHANCE)
      ? this.#heldBack.filter((each) => each.topic === topic)
      : [];
    this.#heldBack = this.#heldBack.filter((each) => !late.includes(each));
    const mine = this.#held.filter((each) => each.topic === topic);
    this.#held = this.#held.filter((each) => each.topic !== topic);
    const settle = late.map(({ settlement }) => settlement);
    for (const { token } of mine) {
      if (supportsJobs(view) && random.chance(0.3))
        settle.push({ action: 'progress', token, progress: this.#value() });
      const settlement = this.#settlement(token, view);
      const stalls = random.chance(STALL_CHANCE);
      if (!stalls) settle.push(settlement);
      if (stalls || random.chance(REPEAT_CHANCE)) this.#heldBack.push({ topic, settlement });
      if (settlement.action === 'extend') this.#held.push({ topic, token });
    }
    return settle;
  }

  #settlement(token: Uint8Array, view: QueueView): Settlement {
    const { random } = this.#client;
    const { action } = pickWeighted(random, ACTIONS);
    if (!supportsJobs(view)) return { action, token };
    if (action === 'release') return { action, token, delayMs: random.pick([0, 150, 700]) };
    if (action !== 'ack') return { action, token };
    const padding = random.chance(this.#pace.largeShare) ? LARGE_BYTES : 0;
    return {
      action,
      token,
      ...(random.chance(0.7) && { result: this.#value().padEnd(padding) }),
      ...(random.chance(0.5) && { worker: this.#client.name }),
      ...(random.chance(0.3) && { runMs: random.between(0, 300) }),
      ...(random.chance(0.3) && { publish: this.#followUps(view) }),
    };
  }

  #followUps(view: QueueView): FollowUp[] {
    const { random } = this.#client;
    return Array.from({ length: random.between(1, 2) }, () => ({
      topic: random.chance(0.05) ? 'nowhere' : random.pick(JOB_TOPICS),
      message: this.#messages.deduplicated(view),
    }));
  }

  /** Returns a JSON value that no other result or progress has. */
  #value(): string {
    this.#values += 1;
    return JSON.stringify(`${this.#client.name}:${this.#values}`);
  }
}
