import { fstatSync, writeSync } from 'node:fs';
import { Writable } from 'node:stream';
import { type WriteStream, isatty } from 'node:tty';
import { hasLostTerminal, reopenNonBlocking } from '@rrmq/contract/system';

export { exitsOnHangUp } from '@rrmq/contract/system';

/** Delay before retrying a write to a terminal that is not accepting output. */
const RETRY_MS = 20;

/** After a stop signal, a write that has been blocked for this long is abandoned. */
const STALL_MS_MAX = 1000;

/**
 * Wraps standard output or standard error in a stream that never blocks. The built-in stream freezes the whole process
 * while the terminal is paused with Ctrl-S. After `stop` is aborted, a write that stays blocked fails as if the pipe
 * were closed.
 */
export function openOutput(
  standard: WriteStream & { readonly fd: number },
  stop: AbortSignal,
): Writable {
  const fd = findDirectDescriptor(standard.fd);
  let pending: PendingWrite | undefined;
  const settle = (write: PendingWrite | undefined, error?: Error | null): void => {
    if (write === undefined || write !== pending) return;
    pending = undefined;
    write.done(error);
  };
  const giveUp = (): void => {
    if (pending === undefined || performance.now() - pending.sinceMs < STALL_MS_MAX) return;
    settle(pending, Object.assign(new Error('the output is not being read'), { code: 'EPIPE' }));
  };
  stop.addEventListener('abort', () => setInterval(giveUp, STALL_MS_MAX / 4).unref());
  const output = new Writable({
    write: (chunk: Buffer, _encoding, done) => {
      const write: PendingWrite = { sinceMs: performance.now(), done };
      pending = write;
      const onWritten = (error?: Error | null): void => settle(write, error);
      if (fd === undefined) standard.write(chunk, onWritten);
      else writeTo(fd, chunk, onWritten);
    },
  });
  // Errors are reported through the write callbacks. Without a listener, the `error` event would crash the process.
  for (const stream of [standard, output]) stream.on('error', () => undefined);
  return output;
}

/** Returns a descriptor to write to instead of the built-in stream, if that stream is not suitable. */
function findDirectDescriptor(fd: number): number | undefined {
  if (isatty(fd)) return reopenNonBlocking(fd);
  // The built-in stream reports success if a full disk has taken only a part of a write.
  return fstatSync(fd).isFile() ? fd : undefined;
}

interface PendingWrite {
  readonly sinceMs: number;
  readonly done: (error?: Error | null) => void;
}

/** Exits the process once all pending writes have completed or timed out. */
export async function flushAndExit(outputs: readonly Writable[]): Promise<never> {
  await Promise.all(outputs.map((output) => new Promise<void>((end) => output.end(() => end()))));
  if (hasLostTerminal()) {
    process.removeAllListeners('SIGHUP');
    process.kill(process.pid, 'SIGHUP');
  }
  process.exit();
}

function writeTo(fd: number, bytes: Buffer, done: PendingWrite['done']): void {
  let rest = bytes;
  try {
    while (rest.length > 0) rest = rest.subarray(writeSync(fd, rest));
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    if (!('code' in error) || error.code !== 'EAGAIN') return done(error);
    setTimeout(() => writeTo(fd, rest, done), RETRY_MS);
    return undefined;
  }
  return done();
}
