import type { StepRef } from '@rrmq/queue/internal';
import type { Coverage } from '../../coverage.ts';
import type { Ack } from './completion-audit.ts';
import {
  type JobEntry,
  type SeenMessage,
  fail,
  isUnfinished,
  listNewFlows,
  textOf,
} from './job-entry.ts';

/** The state of a step, as derived from the log. */
interface TrackedStep {
  readonly name: string;
  readonly after: readonly number[];
  readonly runAnyway: boolean;
  delayMs: number;
  /** The step's live message or dead letter. */
  seen: SeenMessage | undefined;
  completion: Ack | undefined;
  /** Whether the step has ever been a dead letter or was removed without completing. */
  hasFailed: boolean;
  /** When the step first completed or failed. */
  finishedAt: number | undefined;
}

interface TrackedFlow {
  readonly number: number;
  readonly steps: readonly TrackedStep[];
  readonly retentionMs: number;
  /** When the flow lost its last message, and the first idle moment since. Its retention starts between the two. */
  closedAt?: number;
  closedBy?: number;
}

const NEW_STEP = {
  seen: undefined,
  completion: undefined,
  hasFailed: false,
  finishedAt: undefined,
} as const;

const keyOf = ({ flow, position }: Omit<StepRef, 'name'>): string => `${flow}/${position}`;

/** Returns whether a dependency no longer holds up a step. */
const allows = (dependency: TrackedStep, { runAnyway }: TrackedStep): boolean =>
  dependency.completion !== undefined || (runAnyway && dependency.hasFailed);

const hasUnfinishedAncestor = (flow: TrackedFlow, { after }: TrackedStep): boolean =>
  flow.steps.some(
    (each, position) =>
      after.includes(position) && (isUnfinished(each.seen) || hasUnfinishedAncestor(flow, each)),
  );

/** Returns the name of the dependency that made a step a dead letter, if one did. */
const blamedBy = (seen: SeenMessage | undefined): string | undefined =>
  seen?.death && /^Dependency "(.*?)"/.exec(seen.history.at(-1)?.reason ?? '')?.[1];

/** Checks that steps run after their dependencies and complete at most once, and that no step is left behind. */
export class FlowAudit {
  readonly #coverage: Coverage;
  readonly #flows = new Map<number, TrackedFlow>();

  constructor(coverage: Coverage) {
    this.#coverage = coverage;
  }

  applied(entry: JobEntry, acks: readonly Ack[]): void {
    for (const { number, steps: given, retentionMs } of listNewFlows(entry)) {
      const steps = given.map(({ name, after, runAnyway, message }): TrackedStep => {
        return { ...NEW_STEP, name, after, runAnyway, delayMs: message.delayMs ?? 0 };
      });
      this.#flows.set(number, { number, steps, retentionMs });
      if (entry.command.kind === 'publish-flow-batch') this.#coverage.add('flow-in-batch');
    }
    for (const ack of acks) this.#completed(entry, ack);
    const messages = this.#messagesByStep(entry);
    for (const flow of this.#flows.values()) {
      const before = flow.steps.map(({ seen }) => seen);
      for (const [position, step] of flow.steps.entries())
        this.#update(entry, step, messages.get(keyOf({ flow: flow.number, position })));
      for (const [position, step] of flow.steps.entries())
        this.#checkStep(entry, flow, step, before[position]);
      this.#checkFlow(entry, flow);
    }
  }

  #find(entry: JobEntry, ref: StepRef): TrackedStep {
    const step = this.#flows.get(ref.flow)?.steps[ref.position];
    return step ?? fail(entry, `step ${keyOf(ref)} has a message, but its flow is gone`);
  }

  #completed(entry: JobEntry, ack: Ack): void {
    const ref = ack.seen.message.job?.step;
    if (ref === undefined) return;
    const step = this.#find(entry, ref);
    if (step.completion !== undefined) fail(entry, `step ${keyOf(ref)} completed twice`);
    step.completion = ack;
    if (step.hasFailed) this.#coverage.add('step-completed-after-failure');
  }

  #messagesByStep(entry: JobEntry): Map<string, SeenMessage> {
    const messages = new Map<string, SeenMessage>();
    for (const seen of entry.after.messages.values()) {
      const ref = seen.message.job?.step;
      if (ref === undefined || seen.state === 'completed') continue;
      if (messages.has(keyOf(ref)) || this.#find(entry, ref).completion !== undefined)
        fail(entry, `${seen.id} is an extra message for step ${keyOf(ref)}`);
      messages.set(keyOf(ref), seen);
    }
    return messages;
  }

  #update({ command, now }: JobEntry, step: TrackedStep, seen: SeenMessage | undefined): void {
    const was = step.seen;
    const isRedriven = was !== undefined && seen !== undefined && was.id !== seen.id;
    step.seen = seen;
    step.hasFailed ||= isRedriven || (step.completion === undefined && !isUnfinished(seen));
    if (step.hasFailed || step.completion !== undefined) step.finishedAt ??= now.at;
    if (isRedriven) {
      step.delayMs = 0;
      this.#coverage.add(blamedBy(was) === undefined ? 'step-redriven' : 'step-resumed');
    }
    if (command.kind === 'delete-topic' && was !== undefined && seen === undefined)
      this.#coverage.add('step-deleted-with-topic');
    if (command.kind !== 'change-message' || command.topicNumber !== seen?.topic.number) return;
    if (command.sequence === seen.message.sequence) step.delayMs = 0;
  }

  #checkStep(entry: JobEntry, flow: TrackedFlow, step: TrackedStep, was?: SeenMessage): void {
    const { seen } = step;
    if (seen === undefined) return;
    const dependencies = flow.steps.filter((_, position) => step.after.includes(position));
    const blockers = dependencies.filter((each) => !allows(each, step));
    const which = `${step.name} of flow ${flow.number} (${seen.id})`;
    if (seen.state === 'dead') {
      const blamed = blamedBy(seen);
      if (blamed === undefined) return;
      if (step.runAnyway || !dependencies.some((each) => each.name === blamed && each.hasFailed))
        fail(entry, `${which} must not fail because of ${blamed}`);
      if (entry.after.isIdle && blockers.length === 0)
        fail(entry, `${which} was not resumed after its dependencies completed`);
      if (was?.state === 'waiting') this.#countFailure(dependencies, blamed);
    } else if (seen.state === 'waiting') {
      const isHeld = step.runAnyway && hasUnfinishedAncestor(flow, step);
      const isStuck =
        (blockers.length === 0 && !isHeld) || blockers.some(({ hasFailed }) => hasFailed);
      if (entry.after.isIdle && (isStuck || seen.waitingFor !== blockers.length))
        fail(entry, `${which} waits for ${seen.waitingFor} dependencies that will not finish`);
    } else {
      if (blockers[0] !== undefined)
        fail(entry, `${which} is ${seen.state} before ${blockers[0].name} has finished`);
      if (was?.state === 'waiting') this.#checkStart(entry, step, dependencies);
    }
  }

  #countFailure(dependencies: readonly TrackedStep[], blamed: string): void {
    const cause = dependencies.find(({ name }) => name === blamed)?.seen;
    if (cause === undefined) this.#coverage.add('dependency-removed');
    else this.#coverage.add(blamedBy(cause) === undefined ? 'dependency-dead' : 'failure-cascaded');
  }

  /** Checks the delay of a step that has just stopped waiting. */
  #checkStart(entry: JobEntry, step: TrackedStep, dependencies: readonly TrackedStep[]): void {
    const { seen, delayMs } = step;
    const lastAt = Math.max(...dependencies.map(({ finishedAt = 0 }) => finishedAt));
    const readyAt = seen?.state === 'delayed' ? (seen.until ?? 0) : entry.now.at;
    if (readyAt < lastAt + delayMs)
      fail(entry, `${seen?.id} is ready ${readyAt - lastAt} ms after its dependencies finished`);
    const ranAnyway = dependencies.some(({ completion }) => completion === undefined);
    this.#coverage.add(ranAnyway ? 'step-ran-anyway' : 'step-started');
    if (delayMs > 0) this.#coverage.add('step-delayed');
    if (!ranAnyway && lastAt < entry.now.at) this.#coverage.add('step-started-later');
  }

  /** Checks the flow's own record, and stops tracking a flow that is gone. */
  #checkFlow(entry: JobEntry, flow: TrackedFlow): void {
    const { command, after, now } = entry;
    const { number, steps, retentionMs } = flow;
    const isOpen = steps.some(({ seen }) => seen !== undefined);
    if (command.kind === 'cancel-flow' && command.flow === number) {
      if (isOpen) fail(entry, `flow ${number} still has messages after it was cancelled`);
      if (flow.closedAt === undefined) this.#coverage.add('flow-cancelled');
    }
    if (!isOpen) flow.closedAt ??= now.at;
    if (!isOpen && after.isIdle) flow.closedBy ??= now.at;
    const found = now.view.flows.find(number);
    if (found === undefined) {
      if ((flow.closedAt ?? Infinity) + retentionMs > now.at)
        fail(entry, `flow ${number} was deleted too early`);
      const isCompleted = steps.every(({ completion }) => completion !== undefined);
      this.#coverage.add(isCompleted ? 'completed-flow-deleted' : 'failed-flow-deleted');
      this.#flows.delete(number);
    } else if (after.isIdle) {
      if ((flow.closedBy ?? Infinity) + retentionMs <= now.at)
        fail(entry, `flow ${number} was kept too long`);
      const completed = steps.filter(({ completion }) => completion !== undefined).length;
      const failed =
        steps.length - completed - steps.filter(({ seen }) => isUnfinished(seen)).length;
      if (found.completed !== completed || found.failed + (found.cancelled ?? 0) !== failed)
        fail(
          entry,
          `flow ${number} does not count ${completed} completed and ${failed} failed steps`,
        );
      checkResults(entry, flow);
    }
  }
}

function checkResults(entry: JobEntry, { number, steps }: TrackedFlow): void {
  const { flows } = entry.now.view;
  for (const [position, { name, completion }] of steps.entries()) {
    if (completion === undefined) continue;
    const result = textOf(flows.result(number, position));
    if (result !== textOf(completion.result))
      fail(entry, `${name} of flow ${number} has the result ${result}, unlike its ack`);
  }
}
