// Hides a data directory from Git, and from the tools that follow `.gitignore`. Tailwind and Turbopack would otherwise
// read the lock socket and crash.
import { mkdirSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { BALLAST, BALLAST_TEMP, SEGMENT_TEMP, SPARE } from './directory.ts';
import { requireSameDirectory } from './node-directory-guard.ts';
import {
  GIT_IGNORE_HEADER,
  PRIVATE_DIRECTORY_MODE,
  PRIVATE_FILE_MODE,
} from './node-private-files.ts';

/** Patterns for the files of a log and its lock. */
export const LOG_FILES: readonly string[] = [
  `${'[0-9]'.repeat(12)}.log`,
  'lock-[0-9]',
  'lock-[0-9]*[0-9]',
  'lock-*.sock',
  'lock-temp-*',
  SEGMENT_TEMP,
  SPARE,
  BALLAST,
  BALLAST_TEMP,
];

/**
 * Creates a directory with a `.gitignore` that lists the log's files and `otherFiles`. The list names each kind of file,
 * because the user may keep files in the same directory. An existing `.gitignore` is never changed.
 */
export function hideFromGit(directory: string, otherFiles: readonly string[]): void {
  // The `.gitignore` of the working directory is usually the project's own, which the user will want to commit.
  const itself = relative(directory, '.') === '' ? [] : ['.gitignore'];
  const patterns = [...itself, ...LOG_FILES, ...otherFiles].map((pattern) => `/${pattern}\n`);
  try {
    requireSameDirectory(directory);
    mkdirSync(directory, { recursive: true, mode: PRIVATE_DIRECTORY_MODE });
    const text = GIT_IGNORE_HEADER + patterns.join('');
    writeFileSync(join(directory, '.gitignore'), text, { flag: 'wx', mode: PRIVATE_FILE_MODE });
  } catch {
    // Either the file exists or the directory is not writable. In the latter case, opening the log reports the error.
  }
}
