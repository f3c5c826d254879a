// Builds durable jobs with many children, for the tests of what happens beside their cancellation or redrive.
import { FEATURES } from '@rrmq/contract/features';
import type { NewMessage, QueueMachine } from '@rrmq/queue';
import type { StepUpdate } from '@rrmq/queue/internal';
import { INITIAL_BUDGET } from '../../src/limits.ts';
import { MachineTarget } from './machine-target.ts';
import { Script } from './script.ts';

export const CALLS = { kind: 'calls', name: 'all' } as const;

interface Call extends Partial<NewMessage> {
  /** The topic of the parent. Default: `t`. */
  readonly topic?: string;
  /** The topic of the children. Default: `u`. */
  readonly to?: string;
  /** Further steps of the parent. */
  readonly steps?: readonly StepUpdate[];
}

/** Lets a leased job call children, whose texts are its own text and their indexes. The job stays leased. */
export function callChildren(t: Script, text: string, total: number, call: Call = {}): void {
  const { topic = 't', to = 'u', steps = [], ...fields } = call;
  const children = { topic: to, total, settle: false, largestBytes: 0 };
  t.record(text, [{ ...CALLS, children }, ...steps], { topic });
  const messages = Array.from({ length: total }, (_, index) => ({
    contentType: '',
    body: `${text}.${index}`,
    ...fields,
  }));
  const { token } = t.delivery(text);
  t.run({ kind: 'add-children', topic, token, step: CALLS.name, to, from: 0, messages });
}

/** Makes long tasks out of small families. A first turn then cancels 5 children, and a later one 8. */
export const lowerBudget = (t: Script, steps = 40) =>
  t.run({ kind: 'set-budget', limits: { ...INITIAL_BUDGET, steps } });

/** Cancels messages of topic `t`. */
export const cancel = (t: Script, ...sequences: number[]) =>
  t.run({ kind: 'remove', topic: 't', topicNumber: 1, sequences, state: 'all' });

export function finishTasks(t: Script): void {
  while ((t.nextDue() ?? Infinity) <= t.at) t.advance();
}

/** Adds a cancellation that has not finished, so that the store has the rows of a backlog. */
export function addBacklog(machine: QueueMachine): void {
  const t = new Script(new MachineTarget(machine));
  const topic = 'family';
  t.at = machine.time;
  t.run({ kind: 'raise-version', version: FEATURES.flowTurns });
  t.create(topic);
  t.publishTo(topic, 'job');
  t.receive(1, { topic });
  callChildren(t, 'job', 10, { topic, to: topic });
  lowerBudget(t);
  const topicNumber = machine.topic(topic)?.number ?? 0;
  t.run({ kind: 'remove', topic, topicNumber, sequences: [1], state: 'all' });
}
