import type { QueueMachine } from '@rrmq/queue';
import type { FlowStep } from '@rrmq/queue/internal';

const isLive = ({ state }: FlowStep): boolean => !['completed', 'dead', 'removed'].includes(state);

/** Returns whether a durable step can end while its job is suspended. */
const endsByItself = (step: FlowStep): boolean =>
  isLive(step) &&
  (step.durable?.kind !== 'run' || step.durable.until !== undefined) &&
  (step.children === undefined ||
    step.children.published > step.children.completed + step.children.failed);

/**
 * Checks the promises of flows, job identity and retention directly, so that a mistake which the model shares with the machine is
 * still found. Returns a description of each broken promise.
 */
export function brokenPromises(machine: QueueMachine): string[] {
  const isIdle = (machine.nextDue() ?? Infinity) > machine.time;
  return [
    ...inFlows(machine, isIdle),
    ...inIdentities(machine),
    ...(isIdle ? inRetention(machine) : []),
  ];
}

function* inFlows(machine: QueueMachine, isIdle: boolean): Generator<string> {
  const { flows } = machine;
  for (const { number } of flows.before(Infinity)) {
    const steps = flows.positions(number).flatMap((at) => flows.step(number, at) ?? []);
    if (steps[0]?.durable) yield* inStepRecords(machine, number, steps.slice(1));
    if (isIdle && steps[0]?.durable) yield* inDurableJob(machine, number, steps);
    for (const position of flows.positions(number))
      yield* inCall(machine, number, position, isIdle);
    for (const step of steps.filter(({ durable }) => (durable?.kind ?? 'call') === 'call')) {
      const { name, state, runAnyway, topic, sequence } = step;
      const subject = `"${name}" of flow ${number}`;
      const after = step.after.flatMap((position) => steps[position] ?? []);
      const hasStarted = state === 'completed' || (isLive(step) && state !== 'waiting');
      if (hasStarted && !runAnyway && after.some((each) => each.state !== 'completed'))
        yield `${subject} started before its dependencies completed`;
      const canProceed = runAnyway
        ? hasLiveAncestor(step, steps)
        : after.some(isLive) && after.every((each) => isLive(each) || each.state === 'completed');
      if (isIdle && state === 'waiting' && !canProceed && !waitsForOwnStep(machine, step))
        yield `${subject} waits forever`;
      if (state === 'completed' || state === 'removed') continue;
      const found = machine.message(topic, sequence);
      if (found?.state !== state || found.message.job?.step?.name !== name)
        yield `${subject} contradicts its message`;
    }
  }
}

function* inCall(
  machine: QueueMachine,
  flow: number,
  position: number,
  isIdle: boolean,
): Generator<string> {
  const { name, children: counts, durable } = machine.flows.step(flow, position) ?? {};
  if (counts === undefined) return;
  const subject = `"${name}" of flow ${flow}`;
  const { total, published, settle } = counts;
  const children = Array.from(
    { length: published },
    (_, index) => machine.flows.child(flow, position, index) ?? [],
  ).flat();
  if (children.length < published) yield `${subject} has lost a child`;
  const live = children.filter(isLive);
  const hasResults =
    children.filter(({ state }) => settle ?? state === 'completed').length === total;
  if ((counts.leftOut ?? 0) !== (durable?.closed ? total - published : 0))
    yield `${subject} miscounts the children that it has left out`;
  const hasCompleted = durable?.phase === 'completed' && !durable.closed;
  if (isIdle && hasCompleted && (live.length > 0 || !hasResults))
    yield `${subject} completed before its children`;
  const isStuck = (child: FlowStep): boolean =>
    child.state === 'waiting' && !waitsForOwnStep(machine, child);
  if (isIdle && live.length > 0 && live.every(isStuck) && !(settle && durable?.phase !== 'pending'))
    yield `the children of ${subject} wait forever`;
  for (const { topic, sequence, state } of live)
    if (machine.message(topic, sequence)?.state !== state)
      yield `a child of ${subject} contradicts its message`;
}

const hasLiveAncestor = ({ after }: FlowStep, steps: readonly FlowStep[]): boolean =>
  after
    .flatMap((position) => steps[position] ?? [])
    .some((each) => isLive(each) || hasLiveAncestor(each, steps));

function waitsForOwnStep(machine: QueueMachine, { topic, sequence }: FlowStep): boolean {
  const { ownFlow } = machine.message(topic, sequence) ?? {};
  const steps = ownFlow === undefined ? [] : (machine.flows.snapshot(ownFlow)?.steps ?? []);
  return steps.slice(1).some(endsByItself) || awaitsRoom(machine, ownFlow ?? 0);
}

/** Returns whether a job waits for room, and the machine will still look for that room. */
const awaitsRoom = (machine: QueueMachine, flow: number): boolean =>
  machine.flows.find(flow)?.awaitedTopics !== undefined &&
  (machine.nextDue() ?? Infinity) <= machine.time + 30_000;

function* inStepRecords(
  { flows }: QueueMachine,
  flow: number,
  steps: readonly FlowStep[],
): Generator<string> {
  const keys = steps.map(({ name, durable }) =>
    JSON.stringify([name, durable?.kind === 'signal' || durable?.recordedIn]),
  );
  if (new Set(keys).size < keys.length) yield `two steps of flow ${flow} match the same call`;
  const { generation: latest = 0 } = flows.find(flow) ?? {};
  for (const { name, durable } of steps) {
    const { generation = 0, order, usagePercent } = durable ?? {};
    if (generation > latest) yield `"${name}" of flow ${flow} is newer than its job`;
    if (order === 0 && usagePercent !== undefined)
      yield `"${name}" of flow ${flow} has a usage but no outcome`;
  }
}

function* inDurableJob(
  machine: QueueMachine,
  flow: number,
  [own, ...steps]: readonly FlowStep[],
): Generator<string> {
  // Output lingers after its job.
  const lingers = machine.flows.find(flow)?.hasOutput && machine.nextDue() !== undefined;
  if (own?.state === 'removed' && !lingers)
    yield `the steps of flow ${flow} have outlived their job`;
  const isStep = own && machine.message(own.topic, own.sequence)?.message.job?.step;
  if (
    own?.state === 'waiting' &&
    !isStep &&
    !steps.some(endsByItself) &&
    !awaitsRoom(machine, flow)
  )
    yield `the job of flow ${flow} waits forever`;
  for (const { name, state, durable, topic } of steps)
    if (
      state === 'waiting' &&
      (durable?.until ?? Infinity) <= machine.time &&
      !machine.topic(topic)?.paused.byRestore &&
      !machine.topic(topic)?.paused.holdsTimers
    )
      yield `"${name}" of flow ${flow} has missed its time`;
}

function* inIdentities(machine: QueueMachine): Generator<string> {
  const names = new Map(Array.from(machine.topicsAfter(0), ({ number, name }) => [number, name]));
  for (const [number, name] of names) {
    for (const state of ['all', 'completed'] as const) {
      for (const { message } of machine.peek(name, { state, after: 0, limit: 100 })?.messages ??
        []) {
        const { original, formerId } = message.job?.links ?? {};
        const home = original && names.get(original.topicNumber);
        for (const id of [original, formerId].filter((each) => each !== undefined)) {
          const found = machine.jobs.find(id, name);
          if (found?.topicNumber !== number || found.peeked.message.sequence !== message.sequence)
            yield `message ${message.sequence} of ${name} is not found by an earlier ID`;
        }
        if (original === undefined || home === undefined) continue;
        if (original.dedupId !== undefined && !machine.jobs.idOf(home, original.dedupId))
          yield `message ${message.sequence} of ${name} is not found by its dedup ID`;
      }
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
