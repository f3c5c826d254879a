// Histories in which `calls` steps have digests, which later updates repeat, contradict or replace.
import * as fc from 'fast-check';
import type { StepUpdate } from '../../src/commands/step-update.ts';
import { CHILD_DIGEST_BYTES } from '../../src/limits.ts';
import type { Step } from './history.ts';
import { someWideCalls } from './some-wide-calls.ts';

const someChoice = fc.record({
  name: fc.constantFrom('a', 'a', 'b', undefined),
  replaces: fc.boolean(),
});

type Choice = typeof someChoice extends fc.Arbitrary<infer Value> ? Value : never;

function withDigests(update: StepUpdate, choice: Choice | undefined): StepUpdate {
  const { children } = update;
  if (!children?.total || choice?.name === undefined) return update;
  const { name, replaces } = choice;
  const each = Buffer.alloc(children.total * CHILD_DIGEST_BYTES, name);
  const digests = { each, ordered: name, unordered: 'set', ...(replaces && { replace: replaces }) };
  return { ...update, children: { ...children, digests } };
}

/** Each announcement is sent twice, with independent digests. */
export const someChildDigests: fc.Arbitrary<Step[]> = fc
  .tuple(someWideCalls, fc.array(someChoice, { minLength: 7, maxLength: 7 }))
  .map(([steps, choices]) =>
    steps.flatMap((step, at): Step[] => {
      const { act } = step;
      if (act.kind !== 'record-steps' || !act.steps.some(({ children }) => children)) return [step];
      return [at, at + 1].map((index) => {
        const choice = choices[index % choices.length];
        const updates = act.steps.map((update) => withDigests(update, choice));
        return { ...step, act: { ...act, steps: updates } };
      });
    }),
  );
