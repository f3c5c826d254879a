/** The extremes that a search has found among a topic's deliverable groups of messages. See `ReadyGroup`. */
export interface GroupExtremes {
  /** The size of the largest group. */
  readonly count: number;
  /** The lowest sequence of a group's first message, and when that message was published. */
  readonly first: number;
  readonly publishedAt: number;
}

/**
 * Tracks bounds for the size and the age of a topic's groups, so that a publish does not cause a
 * search through all keys for a due batch. The bounds are not replicated, so no rule may read them.
 */
export class GroupBounds {
  #count = Infinity;
  #first = Infinity;
  #publishedAt = -Infinity;
  #priority: number | undefined;

  /** Whether all ready messages are known to have the same priority, including those of blocked keys. */
  get hasOnePriority(): boolean {
    return this.#priority !== undefined;
  }

  /** Notes the priority of a message that becomes ready. `isFirst` means that no other is ready. */
  notePriority(priority: number, isFirst: boolean): void {
    if (isFirst) this.#priority = priority;
    else if (priority !== this.#priority) this.#priority = undefined;
  }

  /** Notes a group that has grown or has become deliverable. */
  note(count: number, first: number): void {
    if (count > this.#count) this.#count = count;
    if (first < this.#first) this.#publishedAt = -Infinity;
  }

  reset({ count, first, publishedAt }: GroupExtremes): void {
    this.#count = count;
    this.#first = first;
    this.#publishedAt = publishedAt;
  }

  /** Returns a log time before which no batch is due, unless the groups change. */
  findNotBefore(max: number, fillMs: number): number {
    return this.#count >= max ? -Infinity : this.#publishedAt + fillMs;
  }
}
