import { inspect, isDeepStrictEqual } from 'node:util';
import type { MessageState, QueueResult, QueueView } from '@rrmq/queue';
import type { PeekedMessage } from '@rrmq/queue/internal';
import {
  ReferenceModel,
  commandOf,
  listFlows,
  listOutput,
  withoutLocalFields,
} from '@rrmq/queue/testing';
import type { AppliedCommand, ClocksSet, TermStart } from '@rrmq/raft/testing/internal';
import { InvariantViolated } from '../report.ts';
import { peekAll } from './rules.ts';

const STATES: readonly MessageState[] = ['ready', 'leased', 'delayed', 'dead', 'waiting'];

/** Number of messages to request per peek. */
const PAGE = 100;

/**
 * Replays each log entry in the queue's reference model and checks that the results match. At the end, it also compares
 * the messages, counters, settings, subscriptions, schedules, flows and output.
 */
export class Replay {
  readonly #model = new ReferenceModel();
  readonly #failed: (error: unknown) => void;
  #index = 0;

  /**
   * @param failed Called with each violation. Violations are not thrown, because that would disrupt the node that is
   * applying the entry.
   */
  constructor(failed: (error: unknown) => void) {
    this.#failed = failed;
  }

  applied({ index, at, command, result }: AppliedCommand<QueueResult>): void {
    if (index <= this.#index) return;
    this.#index = index;
    const known = commandOf(Buffer.from(command));
    if (known === undefined) return;
    const expected = this.#model.run(known, at);
    if (isSame(withoutLocalFields(result), expected)) return;
    // Stop comparing, because any later differences would only be consequences of the first one.
    this.#index = Infinity;
    const text = `${textOf(result)}, but the reference model returned ${textOf(expected)}`;
    this.#failed(new InvariantViolated(`entry ${index}: ${known.kind} returned ${text}`));
  }

  termStarted({ index, at, gapMs }: TermStart): void {
    if (index <= this.#index) return;
    this.#index = index;
    this.#model.termStart(at, gapMs);
  }

  clocksSet({ index, at, ...step }: ClocksSet): void {
    if (index <= this.#index) return;
    this.#index = index;
    this.#model.clocksSet(at, step);
  }

  /** Runs the final checks against a state machine that has applied the whole log. */
  finish(machine: QueueView): void {
    if (!isSame(machine.topics(), this.#model.topics())) {
      throw new InvariantViolated('the topics differ from the reference model');
    }
    for (const topic of machine.topics()) {
      if (!isSame(machine.stats(topic), this.#model.stats(topic))) {
        throw new InvariantViolated(`${topic}: the counters differ from the reference model`);
      }
      if (!isSame(messagesOf(machine, topic), this.#model.messages(topic))) {
        throw new InvariantViolated(`${topic}: the messages differ from the reference model`);
      }
      const completed = peekAll(machine, topic, 'completed', PAGE).map(withoutCursor);
      if (!isSame(completed, this.#model.completed(topic).map(withoutCursor))) {
        throw new InvariantViolated(`${topic}: the history differs from the reference model`);
      }
      for (const read of ['subscriptions', 'available', 'poppable', 'moves'] as const) {
        if (isSame(machine[read](topic), this.#model[read](topic))) continue;
        throw new InvariantViolated(
          `${topic}: the result of ${read}() differs from the reference model`,
        );
      }
      if (!isSame(machine.topic(topic)?.settings, this.#model.topic(topic)?.settings)) {
        throw new InvariantViolated(`${topic}: the settings differ from the reference model`);
      }
    }
    if (!isSame([...machine.schedules.after('')], this.#model.schedules())) {
      throw new InvariantViolated('the schedules differ from the reference model');
    }
    if (!isSame(listFlows(machine.flows), listFlows(this.#model.flows))) {
      throw new InvariantViolated('the flows differ from the reference model');
    }
    for (const { number } of machine.flows.before(Infinity)) {
      if (isSame(listOutput(machine.outputs, number), listOutput(this.#model.outputs, number)))
        continue;
      throw new InvariantViolated(`the output in flow ${number} differs from the reference model`);
    }
  }
}

/** Compares two values. A property that is `undefined` equals a missing one, because callers cannot rely on either. */
const isSame = (a: unknown, b: unknown): boolean =>
  isDeepStrictEqual(withoutUndefined(a), withoutUndefined(b));

function withoutUndefined(value: unknown): unknown {
  if (typeof value !== 'object' || value === null || Buffer.isBuffer(value)) return value;
  if (Array.isArray(value)) return value.map(withoutUndefined);
  const entries = Object.entries(value).filter(([, each]) => each !== undefined);
  return Object.fromEntries(entries.map(([name, each]) => [name, withoutUndefined(each)]));
}

const withoutCursor = ({ cursor: _cursor, ...peeked }: PeekedMessage): PeekedMessage => peeked;

const textOf = (result: QueueResult): string =>
  inspect(result, { depth: 4, breakLength: Infinity, getters: true });

/** Returns all messages in a topic, sorted by sequence number. */
function messagesOf(view: QueueView, topic: string): PeekedMessage[] {
  const all = STATES.flatMap((state) => peekAll(view, topic, state, PAGE));
  return all.toSorted((a, b) => a.message.sequence - b.message.sequence);
}
