import { constants, openSync } from 'node:fs';
import { isatty } from 'node:tty';

const isWindows = (): boolean => process.platform === 'win32';

const hasTerminal = (): boolean => [0, 1, 2].some((fd) => isatty(fd));

const hadTerminal = hasTerminal();

/**
 * Whether the process was started by `nohup`. Node.js restores the default SIGHUP handling at startup, so the only clue
 * is `$_`, which the shell sets to the command being launched.
 */
export const isNohup = /(^|\/)nohup$/.test(process.env['_'] ?? '');

/**
 * Whether SIGHUP should stop this process. Having a terminal is not enough to decide, because on some systems `nohup`
 * leaves standard input attached to it.
 */
export const exitsOnHangUp = hadTerminal && !isNohup;

/**
 * Returns whether the terminal has closed. The process must then end with a signal, because on a normal exit Node.js
 * would fail to restore the terminal's settings and dump core.
 */
export const hasLostTerminal = (): boolean => hadTerminal && !hasTerminal() && !isWindows();

/**
 * Reopens a pipe or a terminal for non-blocking writes, if possible. Changing the mode of the original descriptor would
 * affect every process that shares it.
 */
export function reopenNonBlocking(fd: number): number | undefined {
  if (isWindows()) return undefined;
  for (const path of [`/proc/self/fd/${fd}`, ...(isatty(fd) ? ['/dev/tty'] : [])]) {
    try {
      return openSync(path, constants.O_WRONLY | constants.O_NONBLOCK | constants.O_NOCTTY);
    } catch {
      // Reopening fails if the stream is a socket or belongs to another user, or if the platform is not Linux.
    }
  }
  return undefined;
}
