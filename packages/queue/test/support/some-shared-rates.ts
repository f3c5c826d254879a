import { type TopicSettings, defaultTopicSettings } from '@rrmq/queue';
import type { Cost, TopicRate } from '@rrmq/queue/internal';
import * as fc from 'fast-check';
import type { Act, SettleStep, Step } from './history.ts';
import { someDurableSteps } from './some-durable-jobs.ts';
import { someJobSteps } from './some-jobs.ts';
import { someMovingSteps } from './some-moves.ts';
import { someSubscriptionSteps } from './some-subscriptions.ts';
import { someTenantSteps } from './some-tenants.ts';
import { someUniqueSteps } from './some-unique-jobs.ts';
import { someWideCalls } from './some-wide-calls.ts';

const CALLS: TopicRate = { limit: 4, periodMs: 2000, burst: 3, unit: 'calls' };
const TOKENS: TopicRate = {
  limit: 100,
  periodMs: 3000,
  burst: 60,
  unit: 'tokens',
  defaultCost: 20,
};
const HOURLY: TopicRate = { ...TOKENS, limit: 400, periodMs: 3_600_000, burst: 400 };

type Limits = Pick<TopicSettings, 'rate' | 'rates' | 'rateFrom'>;

const OWN_LIMITS: readonly Limits[] = [
  { rates: [CALLS, TOKENS] },
  { rates: [TOKENS, HOURLY] },
  { rates: [{ ...TOKENS, limit: 50, burst: 5, periodMs: 700 }] },
  { rates: [{ limit: 5, periodMs: 1000, burst: 2 }, CALLS, { ...HOURLY, defaultCost: 0 }] },
  { rate: { limit: 3, periodMs: 1000, burst: 2 } },
];

const COSTS: readonly Cost[] = [
  { tokens: 0 },
  { tokens: 7 },
  { tokens: 35 },
  { tokens: 35, calls: 2 },
  { tokens: 90, images: 1 },
  { tokens: 150 },
  { calls: 0 },
];

const pick = <Item>(items: readonly Item[], draw: number): Item =>
  items[draw % items.length] as Item;

/** `t` is mostly an owner, and the other topics mostly share its rates. */
function drawLimits(topic: string, draw: number, isOwnerCreated: boolean): Limits {
  if (!isOwnerCreated) return pick(OWN_LIMITS, draw);
  if (draw % 13 === 0) return pick([{}, { rateFrom: 'u' }, { rateFrom: 't' }], draw);
  return topic === 't' || draw % 11 === 0 ? pick(OWN_LIMITS, draw) : { rateFrom: 't' };
}

/** Adds reports before the settlements, and turns some nacks into releases that pause the topic. */
const withReports = (settle: readonly SettleStep[], draw: number): SettleStep[] =>
  settle.flatMap((each): SettleStep[] => {
    const { delivery, anywhere, action } = each;
    const reports = Array.from({ length: draw % 3 }, (_, i): SettleStep => {
      return { action: 'cost', delivery, anywhere, job: { cost: pick(COSTS, draw + i * draw) } };
    });
    if (action !== 'nack' || draw % 2 === 0) return [...reports, each];
    const job = { snoozeMs: (draw % 5) * 400, pausesTopic: true } as const;
    return [...reports, { ...each, action: 'release', job }];
  });

/** Gives most messages a cost, wherever they are in a command. */
function withCosts<Value>(value: Value, next: () => number): Value {
  if (Array.isArray(value)) return value.map((each: unknown) => withCosts(each, next)) as Value;
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return value;
  const entries = Object.entries(value).map(([name, each]) => {
    // The content of a change has no job fields.
    return [name, name === 'content' ? each : withCosts<unknown>(each, next)];
  });
  const copy = Object.fromEntries(entries) as Value & { job?: object };
  const draw = next();
  if (!('contentType' in value) || draw % 5 === 0) return copy;
  return { ...copy, job: { ...copy.job, cost: pick(COSTS, draw) } };
}

function rewrite(act: Act, draw: number, isOwnerCreated: boolean): Act {
  if (act.kind === 'settle') return { ...act, settle: withReports(act.settle, draw) };
  if (act.kind === 'receive') {
    const batch = draw % 7 < 3 && ({ byKey: { kind: 'next' }, max: 5 } as const);
    return { ...act, take: { ...act.take, ...batch, settle: withReports(act.take.settle, draw) } };
  }
  if (act.kind !== 'run') return act;
  const { command } = act;
  if (command.kind !== 'create-topic' && command.kind !== 'update-topic') return act;
  const { rate: _rate, ...others } = command.settings ?? defaultTopicSettings;
  const settings = { ...others, ...drawLimits(command.topic, draw, isOwnerCreated) };
  return { ...act, command: { ...command, settings } };
}

/** The histories of the other features, in topics that share rates, with costs, reports and pauses. */
export const someSharedRates: fc.Arbitrary<Step[]> = fc
  .tuple(
    fc.oneof(
      someJobSteps,
      someDurableSteps,
      someMovingSteps,
      someSubscriptionSteps,
      someTenantSteps,
      someUniqueSteps,
      someWideCalls,
    ),
    fc.array(fc.nat(30_029), { minLength: 23, maxLength: 23 }),
  )
  .map(([steps, draws]) => {
    let drawn = 0;
    const next = (): number => pick(draws, (drawn += 1));
    const ownerAt = steps.findIndex(
      ({ act }) =>
        act.kind === 'run' && act.command.kind === 'create-topic' && act.command.topic === 't',
    );
    return steps.map(({ wait, act }, at) => ({
      wait,
      act: rewrite(withCosts(act, next), next(), at > ownerAt),
    }));
  });
