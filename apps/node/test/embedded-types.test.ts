import { expect, it } from '@jest/globals';
import type * as Declared from '@rrmq/test-support/embedded';
import type * as Real from '../src/embedded/index.ts';

/** Makes all options required, because a type with a missing optional field would still be assignable. */
interface Surface<
  Start extends typeof Declared.startEmbedded,
  Queue extends Declared.EmbeddedQueue,
> {
  readonly start: Start;
  readonly options: Required<NonNullable<Parameters<Start>[0]>>;
  readonly advance: Required<NonNullable<Parameters<Queue['advance']>[1]>>;
  readonly idle: Required<NonNullable<Parameters<Queue['idle']>[0]>>;
}

/** Compares the fields one by one. */
type Same<A, B extends Record<keyof A, unknown>> = {
  [Key in keyof A]: [A[Key], B[Key]] extends [B[Key], A[Key]] ? true : false;
};

it('has the same types as the embedded queue that the test helpers declare', () => {
  // The type check fails here if they differ.
  const same: Same<
    Surface<typeof Real.startEmbedded, Real.EmbeddedQueue>,
    Surface<typeof Declared.startEmbedded, Declared.EmbeddedQueue>
  > = { start: true, options: true, advance: true, idle: true };
  expect(Object.values(same)).not.toContain(false);
});
