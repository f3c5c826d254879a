import { readdirSync, rmSync } from 'node:fs';

/**
 * Removes the CLI's temporary directory when this process exits, because the CLI cannot do so after
 * it has been killed. Throws unless the directory is empty, so that no other data is ever removed.
 */
export function claimScratchDirectory(directory: string): void {
  if (readdirSync(directory).length > 0) throw new Error(`${directory} is not empty.`);
  process.on('exit', () => {
    try {
      rmSync(directory, { recursive: true, force: true });
    } catch {
      // Windows cannot remove open files. The CLI tries again after this process has ended.
    }
  });
}
