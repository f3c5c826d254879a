/*
 * An observation differs between nodes, so a rule that read one would make their states diverge. The replicated state
 * therefore holds each observation as `WriteOnly`. `test/repository.test.ts` limits which files may call `readable`.
 */

type Recorders<T> = {
  [Name in keyof T]-?: NonNullable<T[Name]> extends (...args: never[]) => infer Result
    ? [Result] extends [void]
      ? Name
      : never
    : never;
}[keyof T];

/** The methods of an observation that return nothing. */
export type WriteOnly<T> = Pick<T, Recorders<T>>;

/** Returns an observation with all of its members. */
export const readable = <T>(observation: WriteOnly<T>): T => observation as T;
