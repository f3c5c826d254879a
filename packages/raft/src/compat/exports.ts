export {
  /** @deprecated Use {@link AssertionFailed}. */
  AssertionFailed as FalseClaim,
  /** @deprecated Use {@link LogRolledBack}. */
  LogRolledBack as WentBack,
} from '../core/assert.ts';
export type {
  /** @deprecated Use `GroupGauges['differingClocks'][number]`. */
  DifferingClock as OddClock,
} from '../core/ready.ts';
export type {
  /** @deprecated Use {@link AppliedState}. */
  AppliedState as StateReached,
} from '../core/rpc.ts';
export type {
  /** @deprecated Use {@link FinalOutcome}. */
  FinalOutcome as Fate,
} from '../driver/group.ts';
export {
  /** @deprecated Use {@link isDiskFull}. */
  isDiskFull as isFull,
} from '../log/errors.ts';
