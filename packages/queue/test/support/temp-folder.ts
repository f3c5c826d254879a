import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll } from '@jest/globals';

const made: string[] = [];

/** Creates a folder that is removed after the file's tests have finished. */
export function tempFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'rrmq-queue-'));
  made.push(folder);
  return folder;
}

afterAll(() => {
  for (const folder of made) rmSync(folder, { recursive: true, force: true });
});
