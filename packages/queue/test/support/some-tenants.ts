import { type TopicSettings, defaultTopicSettings } from '@rrmq/queue';
import { defaultKeySettings } from '@rrmq/queue/internal';
import * as fc from 'fast-check';
import type { Act, SettleStep, Step, Take } from './history.ts';
import { someHeldKeys, someOrderedKeys } from './some-conversations.ts';
import { someDurableSteps } from './some-durable-jobs.ts';
import { someBatchSteps } from './some-moves.ts';
import { somePrioritySteps } from './some-priorities.ts';
import { someRetriedSteps } from './some-step-retries.ts';
import { someRecheckSteps } from './some-workflows.ts';

function withKeyRate(settings: TopicSettings, draw: number): TopicSettings {
  const rate = { limit: 1, periodMs: draw % 2 === 0 ? 3_600_000 : 2000, burst: 1 + (draw % 3) };
  return { ...settings, keys: { ...(settings.keys ?? defaultKeySettings), rate } };
}

/** Turns some nacks and releases into releases that pause their key. */
const withPauses = (settle: readonly SettleStep[], draw: number): SettleStep[] =>
  settle.map((each) =>
    draw % 3 > 0 && (each.action === 'nack' || each.action === 'release')
      ? { ...each, action: 'release', job: { snoozeMs: (draw % 4) * 700, pausesKey: true } }
      : each,
  );

const BATCH_CHOICES: readonly Take['byKey'][] = [
  { kind: 'next' },
  { kind: 'next' },
  { kind: 'keyless' },
  { kind: 'key', key: 'k' },
  { kind: 'key', key: 'a' },
];

function rewrite(act: Act, draw: number): Act {
  if (act.kind === 'settle') return { ...act, settle: withPauses(act.settle, draw) };
  if (act.kind === 'receive') {
    const byKey = BATCH_CHOICES[draw % 14];
    const batch = byKey && { byKey, max: act.take.max + (draw % 3) };
    return { ...act, take: { ...act.take, ...batch, settle: withPauses(act.take.settle, draw) } };
  }
  if (act.kind !== 'run') return act;
  const { command } = act;
  if ((command.kind === 'create-topic' || command.kind === 'update-topic') && draw % 5 > 0) {
    const settings = withKeyRate(command.settings ?? defaultTopicSettings, draw);
    return { ...act, command: { ...command, settings } };
  }
  if (command.kind !== 'publish' || draw % 7 === 0) return act;
  const messages = command.messages.map((message) => ({ key: 'k', ...message }));
  return { ...act, command: { ...command, messages } };
}

const somePause = fc
  .record({
    kind: fc.constant('pause-key' as const),
    topic: fc.constantFrom('t', 't', 'u'),
    key: fc.constantFrom('k', 'k', 'k', 'a', 'b'),
    paused: fc.boolean(),
  })
  .map((command): Step => ({ wait: 0, act: { kind: 'run', command } }));

/** The histories of the other features, with keys that have a rate, are paused, and are received in batches. */
export const someTenantSteps: fc.Arbitrary<Step[]> = fc
  .tuple(
    fc.oneof(
      someDurableSteps,
      someRetriedSteps,
      someHeldKeys,
      someOrderedKeys,
      somePrioritySteps,
      someRecheckSteps,
      someBatchSteps,
    ),
    fc.array(fc.nat(419), { minLength: 23, maxLength: 23 }),
    fc.array(fc.tuple(fc.nat(), somePause), { maxLength: 5 }),
  )
  .map(([steps, draws, pauses]) => {
    const all = steps.map(({ wait, act }, at): Step => ({
      wait,
      act: rewrite(act, draws[at % draws.length] ?? 0),
    }));
    for (const [at, pause] of pauses) all.splice(at % (all.length + 1), 0, pause);
    return all;
  });
