/** Sends the signals of one job, as an application would. */
import { RrmqError } from '@rrmq/client';
import { waitName } from './interpreter.ts';
import type { Arrival, Block, Statement } from './program.ts';
import { Random } from './random.ts';

/** The payload that a loop over a signal queue must skip. */
const INVALID_PAYLOAD = 'invalid';

export const PAYLOAD_SCHEMA = {
  '~standard': {
    version: 1,
    vendor: 'test',
    validate: (value: unknown) =>
      value === INVALID_PAYLOAD ? { issues: [{ message: 'The payload is invalid.' }] } : { value },
  },
} as const;

/** How long a sender waits before it repeats a signal that the cluster has refused. */
const RETRY_MS = 20;
const RETRY_MS_MAX = 10_000;

interface Recipient {
  readonly seed: number;
  signal(name: string, payload: string, options: object): Promise<unknown>;
  sleep(ms: number): Promise<void>;
  durationOf(name: string): number;
  isFinished(): boolean;
  /** Resolves when a run has called a wait, or has received its result. */
  when(event: 'called' | 'received', wait: string): Promise<void>;
  /** Called before a payload is sent to a wait. */
  onSend(wait: string, payload: string): void;
  /** Called when the cluster has accepted that payload. */
  onAccepted?(wait: string): void;
}

/** Returns the signals of a block that need not wait for their calls. Those in a loop over a queue do wait. */
export function listEarlySignals(block: Block, suffix = ''): string[] {
  return block.flatMap((statement) => {
    if (statement.kind === 'signal')
      return statement.arrival === 'early' ? statement.name + suffix : [];
    if (statement.kind !== 'loop') return listEarlySignals(listParts(statement), suffix);
    const suffixes = Array.from({ length: statement.times }, (_, index) => `${suffix}.${index}`);
    return suffixes.flatMap((each) => listEarlySignals(statement.body, each));
  });
}

function listParts(statement: Statement): Block {
  switch (statement.kind) {
    case 'io':
    case 'change':
    case 'progress':
      return statement.next === undefined ? [] : [statement.next];
    case 'parallel':
      return [...statement.branches.flat(), ...statement.ifFirst, ...statement.otherwise];
    case 'helper':
      return [...statement.helper, ...statement.body];
    case 'try':
      return [...statement.body, ...(statement.onError ?? []), ...statement.cleanup];
    case 'step':
    case 'timeout':
    case 'limited':
      return statement.body;
    default:
      return [];
  }
}

export class Sender {
  readonly #job: Recipient;
  readonly #started = new Set<string>();

  constructor(job: Recipient) {
    this.#job = job;
  }

  /** Sends a signal after `delayMs`, unless it is already on its way. */
  async send(name: string, delayMs: number): Promise<void> {
    if (!this.#start(name)) return;
    await this.#job.sleep(delayMs);
    this.#job.onSend(name, `${name}-payload`);
    if (await this.#deliver(name, `${name}-payload`)) this.#job.onAccepted?.(name);
  }

  /** Sends the signals of a queue in order, with duplicates and invalid payloads between them. */
  async fill(queue: string, arrivals: readonly Arrival[]): Promise<void> {
    if (!this.#start(queue)) return;
    const job = this.#job;
    let first: string | undefined;
    for (const [index, arrival] of arrivals.entries()) {
      const wait = waitName(queue, index);
      if (arrival === 'too-late') {
        await job.when('received', wait);
        continue;
      }
      // A queue refuses signals between a timeout and the next wait.
      if (arrival !== 'early' || arrivals[index - 1] === 'too-late') await job.when('called', wait);
      if (arrival !== 'early') await job.sleep(job.durationOf(wait));
      const random = new Random('noise', job.seed, wait);
      if (first !== undefined && random.chance(0.5)) await this.#deliver(queue, 'repeat', first);
      if (random.chance(0.25)) await this.#deliver(queue, INVALID_PAYLOAD, `${wait}-invalid`);
      job.onSend(wait, `${wait}-payload`);
      if (await this.#deliver(queue, `${wait}-payload`, wait)) job.onAccepted?.(wait);
      first ??= wait;
    }
  }

  #start(name: string): boolean {
    return !this.#started.has(name) && this.#started.add(name).has(name);
  }

  /** Returns whether the cluster accepted the signal. With a `dedupId`, the signal joins a queue. */
  async #deliver(name: string, payload: string, dedupId?: string): Promise<boolean> {
    for (let pauseMs = RETRY_MS; !this.#job.isFinished(); pauseMs *= 2) {
      try {
        await this.#job.signal(
          name,
          payload,
          dedupId === undefined ? {} : { append: true, dedupId },
        );
        return true;
      } catch (error) {
        if (!(error instanceof RrmqError)) throw error;
        if (error.code === 'signal-too-late' && dedupId === undefined) return false;
        await this.#job.sleep(Math.min(pauseMs, RETRY_MS_MAX));
      }
    }
    return false;
  }
}
