import { type QueueResult, type QueueView, messageId } from '@rrmq/queue';
import type { DecodedPlainCommand, FlowStep, PeekedMessage } from '@rrmq/queue/internal';
import type { Coverage } from '../coverage.ts';
import { DURABLE_TOPICS, isDurableTopic } from '../durable-topics.ts';
import { InvariantViolated } from '../report.ts';
import { type Step, peekAll } from './rules.ts';

const PAGE = 50;

type Redrive = Extract<DecodedPlainCommand, { kind: 'redrive' }>;

/** Returns whether a step can end while its job is suspended. */
const endsByItself = ({ state, durable }: FlowStep): boolean =>
  !['completed', 'dead', 'removed'].includes(state) &&
  (durable?.kind !== 'run' || durable.phase === 'retrying');

/** Identifies a step within its job. Its topic does not, because that follows the job. */
const keyOf = ({ name, durable }: FlowStep, position = 0): string =>
  durable?.kind === 'signal' ? `signal "${name}"` : `"${name}" at ${position}`;

/** What the audit has seen of one durable job. */
interface SeenJob {
  /** The job's message after the previous entry. */
  readonly sequence: number;
  readonly topic: string;
  /** The outcome of each step, which must not change once it is set, by the key of the step. */
  readonly outcomes: Map<string, string | undefined>;
  /** Whether every step was recorded for the topic that held the job. */
  readonly ownsAllSteps: boolean;
  /** The step that a redrive has asked to forget, until the job is ready. */
  fromStep: string | undefined;
}

/** Checks that a job keeps its ID and its recorded steps, and that no durable job is stuck or leaves steps behind. */
export class DurableAudit {
  readonly #coverage: Coverage;
  /** The values that must never change once they are set, by their description. */
  readonly #facts = new Map<string, unknown>();
  /** The durable jobs by flow. */
  readonly #jobs = new Map<number, SeenJob>();
  #index = 0;

  constructor(coverage: Coverage) {
    this.#coverage = coverage;
  }

  applied(command: DecodedPlainCommand, result: QueueResult, { view, index }: Step): void {
    if (!view.has(DURABLE_TOPICS[0]) || ('topic' in command && !isDurableTopic(command.topic)))
      return;
    this.#index = index;
    if ('suspended' in result && result.suspended) this.#coverage.add('job-suspended');
    if (result.ok && result.kind === 'flow-repeated') this.#coverage.add(result.kind);
    if (!result.ok && result.code === 'signal-too-late') this.#coverage.add(result.code);
    if ('lease' in result && result.lease) this.#coverage.add('job-resumed');
    if (command.kind === 'redrive' && command.fromStep !== undefined && result.ok)
      this.#noteRerun(view, command);
    if (command.kind === 'signal' && 'created' in result && result.created) {
      const { ownFlow = 0 } = view.message(command.topic, command.sequence) ?? {};
      const position = view.flows
        .positions(ownFlow)
        .find((each) => view.flows.step(ownFlow, each)?.name === command.name);
      if (position === undefined || !view.flows.result(ownFlow, position)?.equals(command.payload))
        this.#fail(`the signal for message ${command.sequence} was lost`);
      this.#coverage.add('signal-accepted');
    }
    for (const topic of DURABLE_TOPICS) {
      for (const state of ['all', 'completed'] as const)
        for (const peeked of peekAll(view, topic, state, PAGE)) this.#checkJob(view, topic, peeked);
    }
    for (const { number, name, lastOrder } of view.flows.before(Infinity))
      if (lastOrder !== undefined && isDurableTopic(name)) this.#checkSteps(view, number);
  }

  #noteRerun(view: QueueView, { topic, sequences = [], fromStep }: Redrive): void {
    for (const job of this.#jobs.values()) {
      const isListed = job.topic === topic && sequences.includes(job.sequence);
      if (isListed && view.message(topic, job.sequence) === undefined) job.fromStep = fromStep;
    }
  }

  #checkJob(view: QueueView, topic: string, { message, ownFlow, state }: PeekedMessage): void {
    const { sequence, dedupId, job } = message;
    const original = job?.links?.original ?? {
      topicNumber: view.topic(topic)?.number ?? 0,
      sequence,
      dedupId,
    };
    const id = messageId(original.topicNumber, original.sequence);
    const found = view.jobs.find(original);
    if (found?.topic !== topic || found.peeked.message.sequence !== sequence)
      this.#fail(`job ${id} is not found by its ID`);
    if (original.dedupId !== undefined && !view.jobs.idOf(DURABLE_TOPICS[0], original.dedupId))
      this.#fail(`job ${id} is not found by its dedup ID`);
    this.#keep(`the flow of job ${id}`, ownFlow);
    // The completed child of a forgotten step can stay in the history of its topic.
    if (job?.step && state !== 'completed')
      this.#keep(`the job of "${job.step.name}" in flow ${job.step.flow}`, id);
    if (ownFlow === undefined) return;
    if (view.flows.find(ownFlow) === undefined) this.#fail(`job ${id} has lost its steps`);
    if (state === 'completed')
      this.#coverage.add(job?.links?.original ? 'redriven-job-completed' : 'durable-job-completed');
  }

  #checkSteps(view: QueueView, flow: number): void {
    const positions = view.flows.positions(flow);
    const [own, ...steps] = positions.flatMap((position) => view.flows.step(flow, position) ?? []);
    if (own === undefined) return;
    const isIdle = (view.nextDue() ?? Infinity) > view.time;
    const outcomes = new Map<string, string | undefined>();
    for (const [at, step] of steps.entries()) {
      const { name, state, durable, original } = step;
      const { kind, phase, order, until = Infinity, attempts = [] } = durable ?? {};
      const result = view.flows.result(flow, positions[at + 1] ?? 0)?.toString();
      // Each payload of a signal has an outcome of its own.
      const key =
        kind === 'signal'
          ? `${keyOf(step)} ${attempts.length} ${attempts.at(-1)?.finishedAt}`
          : keyOf(step, positions[at + 1]);
      outcomes.set(
        key,
        phase === 'completed' || phase === 'timed-out' ? `${order} ${result}` : undefined,
      );
      if (isIdle && state === 'waiting' && until <= view.time)
        this.#fail(`"${name}" in flow ${flow} has missed its time`);
      if (state === 'completed' && kind === 'sleep' && until > view.time)
        this.#fail(`"${name}" in flow ${flow} ended early`);
      if (state === 'completed' && original) this.#coverage.add('redriven-child-completed');
      if (phase === 'due') this.#coverage.add('step-due');
      if (kind === 'signal' && attempts.length > 0) this.#coverage.add('signal-invalid');
    }
    this.#checkChanges(view, flow, { own, steps }, outcomes);
    if (!isIdle) return;
    if (own.state === 'waiting' && !steps.some(endsByItself))
      this.#fail(`the job of flow ${flow} waits forever`);
    if (own.state === 'removed') this.#fail(`the steps of flow ${flow} have outlived their job`);
  }

  /** Checks that outcomes never change, and that steps disappear only between a redrive from a step and the next run. */
  #checkChanges(
    view: QueueView,
    flow: number,
    { own, steps }: { readonly own: FlowStep; readonly steps: readonly FlowStep[] },
    outcomes: SeenJob['outcomes'],
  ): void {
    const { fromStep, outcomes: before = [], ownsAllSteps: ownedAll } = this.#jobs.get(flow) ?? {};
    const ownsAllSteps = steps.every(
      ({ durable }) => (durable?.recordedIn ?? own.topic) === own.topic,
    );
    if (ownedAll === true && !ownsAllSteps)
      this.#fail(`the job of flow ${flow} has left its steps in another topic`);
    for (const [key, outcome] of before) {
      if (outcomes.has(key)) {
        if ((outcome ?? outcomes.get(key)) !== outcomes.get(key))
          this.#fail(`the outcome of ${key} in flow ${flow} has changed`);
      } else if (fromStep !== undefined) this.#coverage.add('step-forgotten');
      else if (!key.startsWith('signal')) this.#fail(`${key} in flow ${flow} has disappeared`);
    }
    const mayRun = own.state === 'ready' || own.state === 'leased';
    const isStart = ({ name, durable }: FlowStep): boolean =>
      name === fromStep && durable?.kind !== 'signal' && durable?.recordedIn === own.topic;
    if (mayRun && steps.some(isStart))
      this.#fail(`the job of flow ${flow} is ready before "${fromStep}" was forgotten`);
    if (fromStep !== undefined) this.#facts.delete(`the job of "page" in flow ${flow}`);
    const { topic, sequence } = own;
    this.#jobs.set(flow, {
      topic,
      sequence,
      outcomes,
      ownsAllSteps,
      fromStep: mayRun ? undefined : fromStep,
    });
  }

  #keep(what: string, value: unknown): void {
    if ((this.#facts.get(what) ?? value) !== value) this.#fail(`${what} has changed`);
    this.#facts.set(what, value);
  }

  #fail(what: string): never {
    throw new InvariantViolated(`entry ${this.#index}: ${what}`);
  }
}
