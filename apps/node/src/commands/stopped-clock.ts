// Keeps the jobs of an opened backup as they were saved. At today's time, retention and TTLs would
// remove the jobs that the operator is looking for.
import { decodeCommand } from '@rrmq/queue';
import type { NodeOverrides } from '../compose.ts';
import { QueueClock } from '../embedded/queue-clock.ts';

/**
 * Stops a node's clock at `atMs`. The clock moves to the present just before any receiving is
 * resumed, so that no worker gets a job that has expired since.
 */
export function stopClockUntilResume(atMs: number): NodeOverrides {
  const clock = new QueueClock(atMs);
  let isStopped = true;
  return {
    ports: { clock },
    dueTimers: clock,
    wrapGroup: (group) => ({
      ...group,
      propose(command, done, effect) {
        if (isStopped && command instanceof Uint8Array && resumesReceiving(command)) {
          isStopped = false;
          clock.catchUp();
        }
        group.propose(command, done, effect);
      },
    }),
  };
}

function resumesReceiving(bytes: Uint8Array): boolean {
  const decoded = decodeCommand(Buffer.from(bytes));
  const command = decoded?.kind === 'once' ? decoded.command : decoded;
  if (command?.kind === 'pause-topic') return command.receiving === false;
  return command?.kind === 'resume-restored';
}
