import type { PeekedMessage } from '@rrmq/queue';

/** Returns the reason of a job that died of repeated lease expiries. Its workers could not report a reason. */
export function explainExpiries({ death, history }: PeekedMessage): string | undefined {
  const isRepeated =
    history.at(-1)?.kind === 'lease-expired' && history.at(-2)?.kind === 'lease-expired';
  return death?.reason === 'failures' && isRepeated
    ? 'The lease expired repeatedly, so the job probably crashes or freezes its worker. Check the worker for exits and out-of-memory errors.'
    : undefined;
}
