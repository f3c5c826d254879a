export {
  /** @deprecated Use {@link DryRunOptions}. */
  type DryRunOptions as TryOptions,
} from '../admin/topics.ts';
export {
  /** @deprecated Use {@link AddMemberResult}. */
  type AddMemberResult as Addition,
} from '../admin/cluster.ts';
