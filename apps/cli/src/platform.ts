// The ways in which Windows and Yarn's Plug'n'Play differ for the CLI.
import type { ChildProcess, SpawnOptions } from 'node:child_process';
import fs from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import Module from 'node:module';
import { basename } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { codeOf } from './io.ts';

export const isWindows = (): boolean => process.platform === 'win32';

/**
 * Returns spawn options that give a child its own process group, so that Ctrl-C does not reach it. On Windows, a
 * detached child would have no console. A child that inherits a stream therefore shares this console and its Ctrl-C,
 * and any other child gets a hidden console.
 */
export const isolateFromCtrlC = (): Pick<SpawnOptions, 'detached' | 'windowsHide'> =>
  isWindows() ? { windowsHide: true } : { detached: true };

/** Asks `rrmq-node` to shut down. On Windows, a signal would kill the process at once, so it gets a message instead. */
export function requestShutdown(child: ChildProcess, signal: NodeJS.Signals): void {
  // Sending fails only if the child is already exiting.
  if (isWindows()) child.send('shutdown', () => undefined);
  else child.kill(signal);
}

/** Quotes a placeholder in a suggested command. `cmd.exe` does not understand single quotes. */
export const quoteForShell = (word: string): string => (isWindows() ? `"${word}"` : `'${word}'`);

/** Syncs through the descriptor, because Plug'n'Play has a `FileHandle` that cannot sync. */
export const syncHandle = ({ fd }: FileHandle): Promise<void> => promisify(fs.fsync)(fd);

/** Makes a directory's entries durable. Windows refuses to sync a directory, and journals its entries instead. */
export async function syncDirectory(path: string): Promise<void> {
  try {
    const directory = await open(path, 'r');
    await syncHandle(directory).finally(() => directory.close());
  } catch (error) {
    if (codeOf(error) !== 'EPERM' && codeOf(error) !== 'EISDIR') throw error;
  }
}

/** Yarn adds this function to `node:module` under Plug'n'Play. */
interface PnpModule {
  findPnpApi?(file: string): { resolveRequest(request: 'pnpapi', issuer: null): string } | null;
}

/**
 * Returns the flags with which a child process can load this package from Yarn's archives. They are
 * needed only if Plug'n'Play was not loaded by `NODE_OPTIONS`, which is inherited.
 */
export function listPnpFlags(): string[] {
  const api = (Module as PnpModule).findPnpApi?.(fileURLToPath(import.meta.url));
  const file = api?.resolveRequest('pnpapi', null);
  if (file === undefined || process.env['NODE_OPTIONS']?.includes(basename(file))) return [];
  return ['--require', file];
}
