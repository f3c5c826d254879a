// The stored formats of the search for deadlocks. See `lifecycle/steps/key-deadlocks.ts`.
import { BOOLEAN, U64, listOf, struct, u32Within, u64From, where } from '../../bytes/layout.ts';
import {
  CHILDREN_MAX,
  DEADLOCK_DOUBLINGS_MAX,
  DEADLOCK_PATH_MAX,
  JOB_STEPS_MAX,
} from '../../limits.ts';

/** The search serves all flows. Its rows are `flowStep` rows with this number, which no flow has. */
export const SEARCH_FLOW = 0;

/** A *pass* examines the *suspects* that were queued before it began. These are the holders that may be deadlocked. */
export interface SearchPass {
  /** The numbers of the running pass, which is 0 between two passes, and of the next one. No number is used twice. */
  readonly number: number;
  readonly nextNumber: number;
  /** The suspects have the positions after `taken`, up to `added`. The running pass ends with the one at `through`. */
  readonly taken: number;
  readonly through: number;
  readonly added: number;
  /** Number of pauses that the running pass has made. */
  readonly pauses: number;
  /** How often the rest after a pass has been doubled. */
  readonly doublings: number;
}

/** A job on the current path of a search. Its steps and children are examined from the last to the first. */
export interface Visit {
  readonly flow: number;
  /** Whether the previous job waits for this job's hold, as opposed to being its parent. */
  readonly isHolder: boolean;
  /** The current step. Step 0 is the job itself, which may wait for its key. */
  position: number;
  /** At most this many of the remaining steps are live. */
  liveSteps: number;
  /** Number of the current step's children that remain. It is 0 until the step has been read. */
  children: number;
  /** At most this many of the remaining children are live. */
  liveChildren: number;
  /** The flow of the last holder that has been followed from the current message, or 0. */
  lastHolder: number;
}

export const SEARCH_PASS = where(
  struct<SearchPass>({
    number: U64,
    nextNumber: u64From(1),
    taken: U64,
    through: U64,
    added: U64,
    pauses: U64,
    doublings: u32Within(0, DEADLOCK_DOUBLINGS_MAX),
  }),
  ({ number, nextNumber, taken, through, added }) =>
    number < nextNumber && taken <= through && through <= added,
);

export const SEARCH_PATH = listOf(
  u32Within(1, DEADLOCK_PATH_MAX),
  struct<Visit>({
    flow: u64From(1),
    isHolder: BOOLEAN,
    position: u32Within(0, JOB_STEPS_MAX),
    liveSteps: u32Within(0, JOB_STEPS_MAX),
    children: u32Within(0, CHILDREN_MAX),
    liveChildren: u32Within(0, CHILDREN_MAX),
    lastHolder: U64,
  }),
);

/** The flow of a suspect. */
export const SUSPECT = u64From(1);
