import type { SimRandom } from '@rrmq/raft/testing';

export const STEP_TOPICS = ['extract', 'render', 'notify'] as const;

/** The topic that receives the messages that steps publish with their acks. */
export const RECEIPTS = 'receipts';

/** The body of a step. */
export interface Task {
  /** Identifies the step among all flows. */
  readonly key: string;
  readonly workMs: number;
  /** Whether the handler publishes a receipt with its ack. */
  readonly hasReceipt: boolean;
}

export interface PlannedStep {
  readonly name: string;
  readonly topic: string;
  readonly body: Task;
  readonly after: string[];
}

/** One call of a handler. It is the step's result and the body of its receipt. */
export interface Attempt {
  readonly key: string;
  readonly attemptId: string;
}

/** A line of the journal that all workers append to. */
export interface JournalLine extends Attempt {
  readonly event: 'start' | 'end';
  /** The process ID of the worker. */
  readonly pid: number;
  /** At the end, the results that the handler read, by step name. */
  readonly inputs?: Readonly<Record<string, unknown>>;
}

/** For each step, the positions of its dependencies. */
type Shape = (random: SimRandom) => number[][];

const upTo = (count: number): number[] => Array.from({ length: count }, (_, n) => n);

const chain: Shape = (random) => upTo(random.between(3, 8)).map((n) => (n === 0 ? [] : [n - 1]));

const diamond: Shape = (random) => {
  const middle = upTo(random.between(2, 5));
  return [[], ...middle.map(() => [0]), middle.map((n) => n + 1)];
};

const fanIn: Shape = (random) => {
  const parts = upTo(random.between(20, 60));
  return [...parts.map(() => []), parts];
};

const WORK_MS_MAX = 60;
const RECEIPT_CHANCE = 0.3;

/** Plans a chain, a diamond or a wide fan-in, whose steps are spread over the topics. */
export function planFlow(random: SimRandom, number: number): PlannedStep[] {
  const shape = random.pick([chain, diamond, fanIn]);
  return shape(random).map((after, position) => ({
    name: `step-${position}`,
    topic: random.pick(STEP_TOPICS),
    body: {
      key: `${number}/step-${position}`,
      workMs: random.between(0, WORK_MS_MAX),
      hasReceipt: random.chance(RECEIPT_CHANCE),
    },
    after: after.map((each) => `step-${each}`),
  }));
}
