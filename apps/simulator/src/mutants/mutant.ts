/** A text replacement in one source file. */
export interface Patch {
  /** Path of the file, relative to `packages`. */
  readonly file: string;
  /**
   * The function or method to change, such as `settleOne` or `#flush`. If the file has several with that name, add the
   * enclosing class or function, as in `Log.append`. Defaults to the whole file.
   */
  readonly within?: string;
  /** Source fragment to replace. It must appear exactly once in that function, or in the file if none is named. */
  readonly find: string;
  readonly replace: string;
}

/**
 * A known bug that is patched into the source to prove that the simulator detects the bug. The build fails unless each
 * patch matches exactly once, so mutants cannot silently go stale.
 */
export interface Mutant {
  readonly name: string;
  /** Description of the bug, with a reference to where it is documented. */
  readonly what: string;
  /**
   * Patches that together introduce the bug. Several are needed if a rule is enforced in two places, or if an assertion
   * would fail before the simulator's checks do.
   */
  readonly patches: readonly [Patch, ...Patch[]];
  /** Fault families to use instead of the seed's own. This shortens the search for a bug that needs a rare combination. */
  readonly families?: readonly string[];
  /** Set if only workflow seeds can catch this mutant. */
  readonly needsWorkflows?: true;
  /** Set if only seeds with job clients can catch this mutant. */
  readonly needsJobs?: true;
  /** Set if only seeds with move clients can catch this mutant. */
  readonly needsMoves?: true;
  /** Set if only seeds with durable jobs can catch this mutant. */
  readonly needsDurableJobs?: true;
  /** Set if only seeds with conversations can catch this mutant. */
  readonly needsChats?: true;
  /** Set if only seeds with unique jobs can catch this mutant. */
  readonly needsUniqueJobs?: true;
  /** Set if only seeds with shared rates can catch this mutant. */
  readonly needsQuotas?: true;
  /** Set if only seeds with long polls can catch this mutant. */
  readonly needsLongPolls?: true;
  /** Set if the mutant changes a rule consistently, so that only a replay of the recorded logs can catch it. */
  readonly needsRecordedLogs?: true;
}
