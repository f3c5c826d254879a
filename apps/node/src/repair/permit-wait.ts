// Decides how long a damaged node that is not running waits for the leader's permission.
import type { Permit, Refusal } from './repair-permits.ts';
import { NO_LEADER } from './repair-requests.ts';

/** How long a node outwaits an obstacle that needs an operator, because its peers' reports can lag. */
export const STARTUP_PATIENCE_MS = 20_000;

/** A refused request may have cost the other voters a full check, so the delay grows. */
const POLL_MS = { min: 250, max: 10_000 } as const;

interface PermitWait {
  /** The longest total time to outwait refusals of any kind. */
  readonly patienceMs: number;
  readonly ask: () => Promise<Permit>;
  /** Called whenever the reason to wait changes. */
  readonly onWaiting: (why: string) => void;
  readonly nowMs: () => number;
  readonly sleep: (ms: number) => Promise<void>;
}

/** Asks until the leader agrees, or resolves to the refusal that has ended the wait. */
export async function waitForPermit(wait: PermitWait): Promise<Refusal | undefined> {
  let previous: Exclude<Permit, { kind: 'allowed' }> | undefined;
  let refusedMs = 0;
  let blockedMs = 0;
  for (;;) {
    const askedAtMs = wait.nowMs();
    let permit = await wait.ask();
    // Other damaged nodes fall silent when they give up, which does not remove the obstacle.
    if (permit === NO_LEADER && blockedMs > 0) permit = previous ?? permit;
    if (permit.kind === 'allowed') return undefined;
    if (permit.why !== previous?.why) wait.onWaiting(permit.why);
    previous = permit;
    if (permit.kind === 'pending') {
      blockedMs = 0;
      await wait.sleep(POLL_MS.min);
      continue;
    }
    const isBlocked = permit.needsOperator && blockedMs >= STARTUP_PATIENCE_MS;
    if (isBlocked || refusedMs >= wait.patienceMs) return permit;
    await wait.sleep(Math.min(Math.max(refusedMs / 20, POLL_MS.min), POLL_MS.max));
    const elapsedMs = wait.nowMs() - askedAtMs;
    refusedMs += elapsedMs;
    blockedMs = permit.needsOperator ? blockedMs + elapsedMs : 0;
  }
}
