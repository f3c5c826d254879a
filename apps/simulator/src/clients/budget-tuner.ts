import { has } from '@rrmq/contract/features';
import type { Command, TopicSettings } from '@rrmq/queue';
import { REQUEST_HASH_BYTES, SECRET_BYTES, defaultKeySettings } from '@rrmq/queue/internal';
import { pick } from '../random.ts';
import type { Client } from './client.ts';
import { KEYS, WORKFLOW_TOPICS, deliveryLimits } from './workflow-topics.ts';

/** Maximum delay between requests. */
const THINK_MS = 500;

/** Fraction of requests that replace the secret for lease tokens and skip IDs, as `force-new-cluster` does. */
const RENEW_CHANCE = 0.08;

const SET_BUDGET_CHANCE = 0.2;

const RECHECK_CHANCE = 0.4;

const REPEAT_EVERY = 5;

/**
 * A client that sets budgets so small that the other clients exhaust them. It also repeats idempotent receive requests,
 * whose results may have been dropped, and replaces the secret for lease tokens, and receives while keys are rechecked.
 */
export class BudgetTuner {
  readonly #client: Client;
  #hasSetBudget = false;
  #published = 0;
  #repeated = 0;
  #lastReceive: Command | undefined;

  constructor(client: Client) {
    this.#client = client;
  }

  start(): void {
    this.#client.later(() => this.#next(), THINK_MS);
  }

  #next(): void {
    const client = this.#client;
    if (!client.startCall()) return;
    const machine = client.target()?.machine;
    if (machine === undefined || !has(machine, 'entryBudget')) return this.start();
    const command = this.#command();
    client.propose(command, () => this.start());
    if (command.kind === 'renew-secret' && has(machine, 'skippedIds'))
      client.propose({ kind: 'skip-ids', skip: { floor: 2 ** 45, gap: 2 ** 36 } }, () => undefined);
    if (has(machine, 'repeatedResponses') && client.calls % REPEAT_EVERY === 0)
      this.#repeatWithOtherCommand();
    const topic = pick(client.random, WORKFLOW_TOPICS);
    const settings = machine.topic(topic)?.settings;
    if (settings !== undefined && client.random.chance(RECHECK_CHANCE))
      this.#receiveDuringRecheck(topic, settings);
  }

  /**
   * Leases messages of every key, changes the per-key limits, and receives again. The commands are sent together,
   * because the leader would otherwise finish the recheck first.
   */
  #receiveDuringRecheck(topic: string, settings: TopicSettings): void {
    const client = this.#client;
    const messages = [...KEYS, ...KEYS].map((key) => {
      this.#published += 1;
      return { contentType: 'text/plain', body: `${client.name}:${this.#published}`, key };
    });
    const loose = { ...defaultKeySettings, concurrency: 3 };
    const { keys = defaultKeySettings } = deliveryLimits(client.random);
    const receive: Command = { kind: 'receive', topic, max: KEYS.length, settle: [] };
    const commands: Command[] = [
      { kind: 'update-topic', topic, settings: { ...settings, keys: loose } },
      { kind: 'publish', topic, producer: undefined, messages },
      receive,
      { kind: 'update-topic', topic, settings: { ...settings, keys } },
      receive,
    ];
    for (const command of commands) client.propose(command, () => undefined);
  }

  /** Sends a request twice, with a command that differs each time, as a server does whose state has changed. */
  #repeatWithOtherCommand(): void {
    const client = this.#client;
    this.#repeated += 1;
    const once = {
      kind: 'once',
      key: `repeated:${this.#repeated}`,
      request: Buffer.alloc(REQUEST_HASH_BYTES),
    } as const;
    for (const text of ['first', 'second']) {
      const command = { kind: 'store-response', response: Buffer.from(text) } as const;
      client.propose({ ...once, command }, () => undefined);
    }
  }

  #command(): Command {
    const { random } = this.#client;
    if (!this.#hasSetBudget || random.chance(SET_BUDGET_CHANCE)) {
      this.#hasSetBudget = true;
      const steps = random.pick([1, 2, 4]);
      // An attribute counts as about 260 bytes, and a stored result as at least 1,024 bytes.
      const [bytes, resultBytes] = [random.pick([20, 250, 4000]), random.pick([0, 2048, 50_000])];
      return { kind: 'set-budget', limits: { steps, bytes, resultBytes } };
    }
    if (random.chance(RENEW_CHANCE)) {
      const secret = Array.from({ length: SECRET_BYTES }, () => random.between(0, 255));
      return { kind: 'renew-secret', secret: Buffer.from(secret) };
    }
    if (this.#lastReceive !== undefined && random.chance(0.6)) return this.#lastReceive;
    const topic = pick(random, WORKFLOW_TOPICS);
    this.#lastReceive = this.#client.once({ kind: 'receive', topic, max: 3, settle: [] });
    return this.#lastReceive;
  }
}
