import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import type { TempFolder } from '@rrmq/test-support/temp-folder';

/**
 * Compiles an `LD_PRELOAD` library that overrides libc functions, to simulate conditions that a test cannot otherwise
 * cause. Returns `undefined` if there is no compiler or the platform is not Linux.
 */
export function preload(folder: TempFolder, source: string): string | undefined {
  const [file, library] = [folder.file('preload.c'), folder.file('preload.so')];
  writeFileSync(file, `#define _GNU_SOURCE\n#include <dlfcn.h>\n${source}`);
  try {
    if (process.platform !== 'linux') return undefined;
    execFileSync('gcc', ['-shared', '-fPIC', '-o', library, file, '-ldl'], { stdio: 'ignore' });
    return library;
  } catch {
    return undefined;
  }
}
