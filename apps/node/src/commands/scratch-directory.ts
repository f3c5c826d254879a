import { readdirSync, rmSync } from 'node:fs';

/** A service manager sends these signals to every process of a service. */
const STOP_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

/**
 * Removes the CLI's temporary directory when this process ends, because the CLI may have ended
 * first. Throws unless the directory is empty, so that no other data is ever removed.
 */
export function claimScratchDirectory(directory: string): void {
  if (readdirSync(directory).length > 0) throw new Error(`${directory} is not empty.`);
  const remove = (): void => {
    try {
      // Another thread can create a file during the removal.
      rmSync(directory, { recursive: true, force: true, maxRetries: 3 });
    } catch {
      // Windows cannot remove open files. The CLI tries again after this process has ended.
    }
  };
  process.on('exit', remove);
  for (const signal of STOP_SIGNALS) {
    process.on(signal, () => {
      remove();
      process.removeAllListeners(signal).kill(process.pid, signal);
    });
  }
}
