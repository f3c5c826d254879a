import { expect, it } from '@jest/globals';
import type { Command, QueueResult } from '@rrmq/queue';
import { ReferenceModel } from '@rrmq/queue/testing';
import * as fc from 'fast-check';
import { newMemory, runStep } from './support/history.ts';
import { someJobSteps } from './support/some-jobs.ts';
import { RAISE, withSmallBudget } from './support/some-upgrades.ts';
import { flowsOf } from './support/target.ts';

const HARD_CASES = [
  'follow-ups published',
  'follow-ups: unknown-target',
  'follow-ups: paused',
  'follow-ups: topic-full',
  'follow-ups: message-too-large',
  'flow: unknown-topic',
  'flow: topic-full',
  'replayed',
  'settlements left over',
  'completed with result, progress and worker',
  'history trimmed by advance',
  'history purged',
  'run skipped',
  'step: waiting to ready',
  'step: waiting to delayed',
  'step: dead to ready',
  'step ran after a failed dependency',
  'step redriven automatically',
  'cascade continued in advance',
  'cascade unfinished after advance',
  'flow: running to completed',
  'flow: running to failed',
  'flow: failed to running',
  'flow deleted',
  'dependency became a dead letter',
  'dependency was cancelled',
  'dependency was purged',
  'dependency expired',
  'dependency was dropped because its topic was full',
  'dependency was deleted with its topic',
];

const pictureOf = (model: ReferenceModel) => ({
  flows: flowsOf(model).all,
  completed: model.topics().flatMap((topic) => model.completed(topic)),
  skipped: model.schedules()[0]?.counts.skipped ?? 0,
});

type Picture = ReturnType<typeof pictureOf>;

function* casesOfResult(command: Command, result: QueueResult): Generator<string> {
  if (command.kind === 'publish-flow' && !result.ok) yield `flow: ${result.code}`;
  if (command.kind === 'replay' && result.ok) yield 'replayed';
  if (command.kind !== 'settle' || !result.ok || result.kind !== 'settled') return;
  const [first] = result.settled;
  if (first === undefined || !('publish' in (command.settle[0] ?? {}))) return;
  if (!first.ok) yield `follow-ups: ${first.code}`;
  else if (!first.already) yield 'follow-ups published';
}

const stoppedEarly = (command: Command, result: QueueResult): boolean =>
  'settle' in command && 'settled' in result && result.settled.length < command.settle.length;

function* casesOfHistory({ kind }: Command, before: Picture, after: Picture): Generator<string> {
  const growth = after.completed.length - before.completed.length;
  if (kind === 'advance' && growth < 0) yield 'history trimmed by advance';
  if (kind === 'purge' && growth < 0) yield 'history purged';
  if (after.skipped > before.skipped) yield 'run skipped';
  const [{ completion, progress } = {}] = after.completed;
  if (growth > 0 && completion?.result && completion.worker !== undefined && progress)
    yield 'completed with result, progress and worker';
}

function* casesOfFlows({ kind }: Command, before: Picture, after: Picture): Generator<string> {
  for (const old of before.flows) {
    const flow = after.flows.find(({ number }) => number === old.number);
    yield flow === undefined ? 'flow deleted' : `flow: ${old.state} to ${flow.state}`;
    const steps = flow?.steps ?? [];
    const hasFailed = (position: number): boolean => steps[position]?.reason !== undefined;
    for (const [position, step] of steps.entries()) {
      const { state: was, reason } = old.steps[position] ?? {};
      if (was === step.state) continue;
      yield `step: ${was} to ${step.state}`;
      if (step.state === 'leased' && step.after?.some(hasFailed))
        yield 'step ran after a failed dependency';
      if (reason?.startsWith('Dependency') && step.state === 'ready' && kind === 'settle')
        yield 'step redriven automatically';
      const [, verb] = /^Dependency .*\) (.*)\.$/.exec(step.reason ?? '') ?? [];
      if (verb === undefined || was !== 'waiting') continue;
      yield `dependency ${verb}`;
      if (kind !== 'advance') continue;
      yield 'cascade continued in advance';
      const isLeft = steps.some(
        (each) => each.state === 'waiting' && each.after?.includes(position),
      );
      if (isLeft) yield 'cascade unfinished after advance';
    }
  }
}

it('generated histories reach the hard cases of jobs', () => {
  const met = new Map<string, number>();
  const atNewest = someJobSteps.map((steps) => [RAISE, ...steps]);
  const histories = fc.oneof(atNewest, withSmallBudget(someJobSteps));
  for (const steps of fc.sample(histories, { numRuns: 200, seed: 1, unbiased: true })) {
    const [model, memory] = [new ReferenceModel(), newMemory()];
    let before = pictureOf(model);
    for (const step of steps) {
      const result = runStep(model, step, memory);
      const [command] = memory.commands;
      if (result === undefined || command === undefined) continue;
      const after = pictureOf(model);
      const cases = [
        ...casesOfResult(command, result),
        ...(stoppedEarly(command, result) ? ['settlements left over'] : []),
        ...casesOfHistory(command, before, after),
        ...casesOfFlows(command, before, after),
      ];
      for (const each of cases) met.set(each, (met.get(each) ?? 0) + 1);
      before = after;
    }
  }
  expect(HARD_CASES.filter((each) => (met.get(each) ?? 0) < 3)).toEqual([]);
});
