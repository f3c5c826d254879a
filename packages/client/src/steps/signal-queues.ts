import { SIGNAL_QUEUE_NAME_BYTES_MAX } from '@rrmq/contract';
import { invalidCall } from '../common/error.ts';
import { isShortText } from '../common/job-ref.ts';
import type { JobParts } from '../handlers/job.ts';
import type { BranchEndings } from './branch-endings.ts';
import { type Operation, queueOperation } from './operations.ts';
import type { WaitForSignalOptions } from './step-types.ts';

interface Run {
  readonly endings: BranchEndings;
  readonly isInStepFunction: boolean;
  add(name: string, kind: 'signal', create: () => Operation): Promise<unknown>;
}

const DONE = { done: true, value: undefined } as const;

/** Implements `job.signals` for one run of a handler. The n-th wait on a queue is the signal step `name#n`. */
export class SignalQueues {
  readonly #run: Run;
  readonly #parts: JobParts;
  readonly #waitCounts = new Map<string, number>();
  /** The queues with a pending wait. */
  readonly #awaited = new Set<string>();

  constructor(run: Run, parts: JobParts) {
    this.#run = run;
    this.#parts = parts;
  }

  iterate<Payload>(
    name: string,
    options: WaitForSignalOptions<Payload>,
  ): AsyncIterableIterator<Payload> {
    let hasTimedOut = false;
    const iterator: AsyncIterableIterator<Payload> = {
      [Symbol.asyncIterator]: () => iterator,
      next: () => {
        if (hasTimedOut) return Promise.resolve(DONE);
        const wait = this.#wait(name, options);
        const result = wait.then((received) => {
          this.#run.endings.noteDerived(result, wait);
          hasTimedOut = received === undefined;
          return (received ?? DONE) as IteratorResult<Payload>;
        });
        // A wait can fail before the handler awaits it, which must not end the process.
        result.catch(() => undefined);
        return result;
      },
    };
    return iterator;
  }

  #wait(name: string, options: WaitForSignalOptions): Promise<unknown> {
    const count = (this.#waitCounts.get(name) ?? 0) + 1;
    const received = this.#run.add(`${name}#${count}`, 'signal', () => {
      this.#check(name);
      return queueOperation(this.#parts, name, options);
    });
    this.#waitCounts.set(name, count);
    this.#awaited.add(name);
    const close = (): void => void this.#awaited.delete(name);
    received.then(close, close);
    return received;
  }

  #check(name: string): void {
    if (!isShortText(name, SIGNAL_QUEUE_NAME_BYTES_MAX)) {
      const text = `The first argument must be a signal name of 1 to ${SIGNAL_QUEUE_NAME_BYTES_MAX} bytes.`;
      throw invalidCall('invalid-parameter', text);
    }
    // Later runs skip a recorded step function, so they would number the waits differently.
    if (this.#run.isInStepFunction) {
      const text =
        'job.signals() cannot be used in a step function. Move the loop out of the step.';
      throw invalidCall('invalid-parameter', text);
    }
    if (!this.#awaited.has(name)) return;
    const text = `The handler is already waiting for the next signal ${JSON.stringify(name)}. Read each name in one loop at a time, and reuse a pending next() that has lost a race.`;
    throw invalidCall('step-conflict', text);
  }
}
