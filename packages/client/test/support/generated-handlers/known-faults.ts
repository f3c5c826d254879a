import type { ViolationKind } from './oracle.ts';
import type { Situation } from './scenario.ts';
import type { Violation } from './trial.ts';

interface KnownFault {
  readonly violation: ViolationKind;
  readonly situation: Situation;
  /** A seed that has shown a rare fault. It only shortens the search, which continues if the seed no longer does. */
  readonly seed?: number;
}

/**
 * The situations in which the engine breaks a rule. A campaign runs these situations too, and tolerates only the listed
 * violation in each. A test requires the generator to find every row, so a fix must remove its row.
 */
export const KNOWN_FAULTS: readonly KnownFault[] = [
  { violation: 'takes another branch', situation: 'a deploy', seed: 104 },
  { violation: 'takes another branch', situation: 'slow ordinary work', seed: 112 },
  { violation: 'repeats work', situation: 'a redrive to another topic' },
  { violation: 'repeats work', situation: 'a full disk' },
  { violation: 'counts a failure', situation: 'a full disk' },
  { violation: 'leaks a resource', situation: 'a run that was replaced' },
  { violation: 'stalls', situation: 'a limiter around steps' },
  { violation: 'keeps its worker from stopping', situation: 'an outage', seed: 7 },
  { violation: 'keeps its worker in a busy loop', situation: 'a graceful stop', seed: 149 },
  { violation: 'causes an unhandled rejection', situation: 'an unawaited wait' },
];

export const describeFault = ({ violation, situation }: KnownFault): string =>
  `a job ${violation} because of ${situation}`;

export const findKnownFault = ({ kind, situations }: Violation): KnownFault | undefined =>
  KNOWN_FAULTS.find(
    ({ violation, situation }) => violation === kind && situations.includes(situation),
  );
