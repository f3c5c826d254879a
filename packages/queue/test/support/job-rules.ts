import type { FlowStep, QueueMachine } from '@rrmq/queue';

const isLive = ({ state }: FlowStep): boolean => !['completed', 'dead', 'removed'].includes(state);

/**
 * Checks the promises of flows and retention directly, so that a mistake which the model shares with the machine is
 * still found. Returns a description of each broken promise.
 */
export function brokenPromises(machine: QueueMachine): string[] {
  const isIdle = (machine.nextDue() ?? Infinity) > machine.time;
  return [...inFlows(machine, isIdle), ...(isIdle ? inRetention(machine) : [])];
}

function* inFlows(machine: QueueMachine, isIdle: boolean): Generator<string> {
  const { flows } = machine;
  for (const { number, size } of flows.before(Infinity)) {
    const steps = Array.from({ length: size }, (_, at) => flows.step(number, at) ?? []).flat();
    for (const step of steps) {
      const { name, state, runAnyway, topic, sequence } = step;
      const subject = `"${name}" of flow ${number}`;
      const after = step.after.flatMap((position) => steps[position] ?? []);
      const hasStarted = state === 'completed' || (isLive(step) && state !== 'waiting');
      if (hasStarted && !runAnyway && after.some((each) => each.state !== 'completed'))
        yield `${subject} started before its dependencies completed`;
      const canProceed = runAnyway
        ? after.some(isLive)
        : after.some(isLive) && after.every((each) => isLive(each) || each.state === 'completed');
      if (isIdle && state === 'waiting' && !canProceed) yield `${subject} waits forever`;
      if (state === 'completed' || state === 'removed') continue;
      const found = machine.message(topic, sequence);
      if (found?.state !== state || found.message.job?.step?.name !== name)
        yield `${subject} contradicts its message`;
    }
  }
}

function* inRetention(machine: QueueMachine): Generator<string> {
  for (const { name, settings } of machine.topicsAfter(0)) {
    const { completed = 0, completedBytes = 0 } = machine.stats(name) ?? {};
    const { oldestCompletedAt = Infinity } = machine.activity(name, 0) ?? {};
    const { retention = { maxMessages: 0 } } = settings;
    const { maxMessages = Infinity, maxBytes = Infinity, completedMs = Infinity } = retention;
    const isOverdue = machine.time - oldestCompletedAt >= completedMs + 1000;
    if (completed > maxMessages || completedBytes > maxBytes || isOverdue)
      yield `${name} keeps more than its retention allows`;
  }
}
