import type { Group } from '@rrmq/raft';

/** Calls `then` once this leader has applied every entry that its log holds now, or has lost its leadership. */
export function afterLogIsApplied(
  group: Pick<Group<unknown>, 'status' | 'watchProgress'>,
  then: () => void,
): void {
  const { last } = group.status();
  const isDone = (): boolean => {
    const { role, applied } = group.status();
    return role !== 'leader' || applied >= last;
  };
  if (isDone()) return then();
  const endWatch = group.watchProgress(() => {
    if (!isDone()) return;
    endWatch();
    then();
  });
}
