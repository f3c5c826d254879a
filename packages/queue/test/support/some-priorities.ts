import { type TopicSettings, defaultTopicSettings } from '@rrmq/queue';
import { defaultKeySettings } from '@rrmq/queue/internal';
import * as fc from 'fast-check';
import type { Act, Step } from './history.ts';
import { someHeldKeys } from './some-conversations.ts';
import { someDurableSteps } from './some-durable-jobs.ts';
import { someBatchSteps, someMovingSteps } from './some-moves.ts';
import { someUniqueSteps } from './some-unique-jobs.ts';
import { withSkippedIds } from './some-upgrades.ts';
import { someRecheckSteps, someWorkflowSteps } from './some-workflows.ts';

/** Turns `keys.byPriority` on, and the settings that conflict with it off. */
function withPriorities({ keys, limits, ...settings }: TopicSettings): TopicSettings {
  const { holdWhileWaiting: _holds, ...others } = keys ?? defaultKeySettings;
  return {
    ...settings,
    keys: { ...others, byPriority: true },
    limits: { ...limits, overflow: 'reject' },
  };
}

const run = (command: Extract<Act, { kind: 'run' }>['command']): Step => ({
  wait: 0,
  act: { kind: 'run', command },
});

/** Rewrites a step. `draws` are random numbers. Most settings get priorities, so that some updates turn them off. */
function prioritize(step: Step, [draw = 0, ...draws]: readonly number[]): Step {
  const { act } = step;
  if (act.kind !== 'run') return step;
  const { command } = act;
  if ((command.kind === 'create-topic' || command.kind === 'update-topic') && draw % 5 > 0) {
    const settings = withPriorities(command.settings ?? defaultTopicSettings);
    return { ...step, act: { ...act, command: { ...command, settings } } };
  }
  if (command.kind !== 'publish') return step;
  const messages = command.messages.map((message, at) => {
    const each = draws[at % draws.length] ?? 0;
    return { ...(each % 7 > 1 && { key: 'k' }), ...message, priority: [0, 4, 9, 5][each % 4] ?? 0 };
  });
  return { ...step, act: { ...act, command: { ...command, messages } } };
}

/** Publishes enough messages to one key to fill several rows per priority. */
const someBacklog = fc
  .array(fc.constantFrom(0, 0, 4, 9), { minLength: 40, maxLength: 90 })
  .map((priorities) =>
    run({
      kind: 'publish',
      topic: 't',
      producer: undefined,
      messages: priorities.map((priority) => ({ contentType: '', body: 'b', key: 'k', priority })),
    }),
  );

/** Changes the setting, sometimes after a purge that leaves only the leased, delayed and waiting messages. */
const someSwitch = fc
  .tuple(fc.boolean(), fc.constantFrom(true, true, false), fc.constantFrom(1, 2, null))
  .map(([purges, isOn, concurrency]): Step[] => {
    const plain = { ...defaultTopicSettings, keys: { ...defaultKeySettings, concurrency } };
    return [
      ...(purges ? [run({ kind: 'purge', topic: 't', state: 'ready' })] : []),
      run({ kind: 'update-topic', topic: 't', settings: isOn ? withPriorities(plain) : plain }),
    ];
  });

/** The histories of the other features, in topics that mostly start the messages of a key by priority. */
export const somePrioritySteps: fc.Arbitrary<Step[]> = fc
  .tuple(
    fc.oneof(
      withSkippedIds(someWorkflowSteps),
      someRecheckSteps,
      someBatchSteps,
      someMovingSteps,
      someUniqueSteps,
      someDurableSteps,
      someHeldKeys,
    ),
    fc.array(fc.nat(139), { minLength: 23, maxLength: 23 }),
    fc.array(fc.tuple(fc.nat(), fc.oneof(someSwitch, fc.tuple(someBacklog))), { maxLength: 4 }),
  )
  .map(([steps, draws, extras]) =>
    extras.reduce(
      (all, [at, extra]) => all.toSpliced(at % (all.length + 1), 0, ...extra),
      steps.map((step, at) => prioritize(step, [...draws, ...draws].slice(at % draws.length))),
    ),
  );
