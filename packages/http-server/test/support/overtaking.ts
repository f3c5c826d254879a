import type { Command } from '@rrmq/queue';
import type { TestGroup } from './test-group.ts';

export type Change = (group: TestGroup) => void;

export const commits =
  (...commands: Command[]): Change =>
  (group) => {
    for (const command of commands) void group.run(command);
  };

/** Deletes what the sample requests create, because a restore needs an empty cluster. */
export const beginRestore: Change = (group) => {
  group.appliesRestores = true;
  commits(
    ...group.machine.topics().map((topic): Command => ({ kind: 'delete-topic', topic })),
    { kind: 'delete-schedule', name: 'orders' },
    { kind: 'restore-begin', backupId: 'b', text: '' },
  )(group);
};

/** Makes a change just before a later operation of the group, after `skipped` others have started. */
export function overtake(
  group: TestGroup,
  change: Change,
  skipped: number,
  operations: readonly ('propose' | 'read')[] = ['propose', 'read'],
): void {
  let left = skipped;
  for (const operation of operations) {
    const original = group[operation].bind(group) as (...args: unknown[]) => void;
    group[operation] = (...args: unknown[]) => {
      if (left-- === 0) change(group);
      original(...args);
    };
  }
}
