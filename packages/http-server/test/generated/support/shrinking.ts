import * as fc from 'fast-check';
import type { Scenario, Step } from './scenario.ts';
import { Placeholder } from './values.ts';

/**
 * Shrinks scenarios by removing steps and then fields. fast-check's own shrinker starts again at the first step after
 * each success, which takes thousands of runs. This one continues where it left off.
 */
export class ShrinkingScenarios extends fc.Arbitrary<Scenario> {
  readonly #scenarios: fc.Arbitrary<Scenario>;

  constructor(scenarios: fc.Arbitrary<Scenario>) {
    super();
    this.#scenarios = scenarios;
  }

  generate(random: fc.Random): fc.Value<Scenario> {
    return new fc.Value(this.#scenarios.generate(random, undefined).value, 0);
  }

  canShrinkWithoutContext(value: unknown): value is Scenario {
    return typeof value === 'object' && value !== null && 'steps' in value;
  }

  shrink(scenario: Scenario, position: unknown): fc.Stream<fc.Value<Scenario>> {
    const all = smallerSteps(scenario.steps).map(
      (steps, index) => new fc.Value({ ...scenario, steps }, index),
    );
    // Removing a step also removes earlier candidates, so go back a little.
    const start = Math.max(Number(position ?? 0) - 1, 0);
    return fc.stream([...all.slice(start), ...all.slice(0, start)].values());
  }
}

function smallerSteps(steps: readonly Step[]): Step[][] {
  const withoutSteps = [16, 4, 1].flatMap((count) =>
    steps.flatMap((_, at) => (at % count === 0 ? [steps.toSpliced(at, count)] : [])).toReversed(),
  );
  const withoutFields = steps.flatMap((step, at) =>
    step.kind === 'request'
      ? (['query', 'headers', 'body'] as const).flatMap((part) =>
          smallerValues(step[part]).map((value) => steps.with(at, { ...step, [part]: value })),
        )
      : [],
  );
  return [...withoutSteps, ...withoutFields];
}

/** Returns copies of a value that each lack one field or item, at any depth. */
function smallerValues(value: unknown): unknown[] {
  if (typeof value !== 'object' || value === null || value instanceof Placeholder) return [];
  if (Array.isArray(value)) {
    return (value as unknown[]).flatMap((item, at, items) => [
      items.toSpliced(at, 1),
      ...smallerValues(item).map((smaller) => items.with(at, smaller)),
    ]);
  }
  return Object.entries(value)
    .filter(([, field]) => field !== undefined)
    .flatMap(([name, field]) =>
      [undefined, ...smallerValues(field)].map((smaller) => ({ ...value, [name]: smaller })),
    );
}
