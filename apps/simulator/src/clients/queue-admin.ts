import type { QueueResult } from '@rrmq/queue';
import type { PlainCommand } from '@rrmq/queue/internal';
import { pick } from '../random.ts';
import type { Client } from './client.ts';
import { requireResult } from './client.ts';
import { type WorkTopic, settingsOf } from './work-topics.ts';

/** Maximum delay between admin actions. The delay is long, so that the actions leave most messages unaffected. */
const THINK_MS = 9_000;
/** Maximum delay between the actions of an admin that only deletes and recreates topics. */
const CHURN_THINK_MS = 1_500;
/** Maximum time for which a topic stays paused. */
const PAUSE_MS = 1_500;

const STATES = ['ready', 'leased', 'delayed', 'dead', 'all'] as const;

const EXPECTED_ERRORS = ['in-progress', 'unknown-topic', 'unknown-target', 'topic-exists'] as const;

/** Admin actions to choose from. Repeating an action makes it more likely. */
const ACTIONS = [
  'redrive',
  'redrive',
  'redrive',
  'redrive-some',
  'purge',
  'pause',
  'pause',
  'update',
  'recreate',
] as const;

/** Checks whether a seed deletes topics often enough for a deletion to coincide with a flush and a crash. */
export const churnsTopics = (seed: number): boolean => seed % 20 === 19;

/** A client that purges, redrives, pauses, reconfigures, deletes and recreates topics. */
export class QueueAdmin {
  readonly #client: Client;
  readonly #topics: readonly WorkTopic[];
  readonly #churns: boolean;

  constructor(client: Client, topics: readonly WorkTopic[], churns: boolean) {
    this.#churns = churns;
    this.#client = client;
    this.#topics = topics;
  }

  start(): void {
    this.#client.later(() => this.#next(), this.#churns ? CHURN_THINK_MS : THINK_MS);
  }

  #next(): void {
    if (!this.#client.startCall()) return;
    const topic = pick(this.#client.random, this.#topics);
    const action = this.#churns ? 'recreate' : this.#client.random.pick(ACTIONS);
    switch (action) {
      case 'redrive':
        return this.#sendAll([this.#redrive(topic)]);
      case 'redrive-some':
        return this.#sendAll([
          { kind: 'redrive', topic: topic.name, sequences: this.#sequences() },
        ]);
      case 'purge':
        return this.#sendAll([this.#purge(topic)]);
      case 'pause':
        return this.#pause(topic);
      case 'update': {
        const settings = settingsOf(this.#client.random);
        return this.#sendAll([{ kind: 'update-topic', topic: topic.name, settings }]);
      }
      case 'recreate':
        return this.#sendAll([
          { kind: 'delete-topic', topic: topic.name },
          { kind: 'create-topic', topic: topic.name, settings: settingsOf(this.#client.random) },
        ]);
      default:
        return action satisfies never;
    }
  }

  /** Sends commands in order, retrying each until it is committed. */
  #sendAll([first, ...rest]: readonly PlainCommand[]): void {
    if (first === undefined) return this.start();
    const command = this.#client.random.chance(0.5) ? this.#client.once(first) : first;
    return this.#client.retry(command, (result) => {
      this.#handleResult(first, result);
      this.#sendAll(rest);
    });
  }

  #handleResult(command: PlainCommand, result: QueueResult): void {
    requireResult(command.kind, result, EXPECTED_ERRORS);
    const topic = 'topic' in command ? command.topic : '';
    this.#client.log(topic, `${command.kind}: ${result.ok ? 'done' : result.code}`);
  }

  #redrive({ name: topic }: WorkTopic): PlainCommand {
    const { random } = this.#client;
    return {
      kind: 'redrive',
      topic,
      ...(random.chance(0.4) ? { max: random.between(1, 5) } : {}),
      ...(random.chance(0.3) ? { to: pick(this.#client.random, this.#topics).name } : {}),
      ...(random.chance(0.4) ? { ratePerSecond: random.between(1, 20) } : {}),
    };
  }

  #sequences(): number[] {
    const { random } = this.#client;
    return Array.from({ length: 20 }, () => random.between(1, 60));
  }

  #purge({ name: topic }: WorkTopic): PlainCommand {
    const { random } = this.#client;
    const olderThanMs = random.between(0, 3_000);
    return {
      kind: 'purge',
      topic,
      state: random.pick(STATES),
      ...(random.chance(0.5) ? { olderThanMs } : {}),
    };
  }

  #pause({ name: topic }: WorkTopic): void {
    const publishing = this.#client.random.chance(0.5);
    const receiving = !publishing || this.#client.random.chance(0.3);
    this.#client.retry({ kind: 'pause-topic', topic, publishing, receiving }, () => {
      const resume = { kind: 'pause-topic', topic, publishing: false, receiving: false } as const;
      this.#client.later(() => this.#sendAll([resume]), PAUSE_MS);
    });
  }
}
