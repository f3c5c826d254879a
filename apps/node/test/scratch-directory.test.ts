import { writeFileSync } from 'node:fs';
import { expect, it } from '@jest/globals';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { claimScratchDirectory } from '../src/commands/scratch-directory.ts';

it('never schedules the removal of a directory that already has files', () => {
  using folder = new TempFolder();
  writeFileSync(folder.file('state-1.mdb'), '');
  const listeners = process.listenerCount('exit');
  expect(() => claimScratchDirectory(folder.path)).toThrow('is not empty');
  expect(process.listenerCount('exit')).toBe(listeners);
});
