import { SortedList } from '../../collections/sorted-list.ts';
import type { Retention } from '../../settings/topic-settings.ts';
import type { JobsOwner, TopicJobs } from './topic-jobs.ts';

/** Returns from what time the oldest completed message must be removed, or `Infinity` if it may stay. */
export function removalTimeOf(jobs: TopicJobs, retention: Retention | undefined): number {
  if (jobs.completed === 0) return Infinity;
  if (retention === undefined) return jobs.oldestAt;
  const { completedMs = Infinity, maxMessages = Infinity, maxBytes = Infinity } = retention;
  const fits = jobs.completed <= maxMessages && jobs.completedBytes <= maxBytes;
  return jobs.oldestAt + (fits ? completedMs : 0);
}

/** Expiry times are rounded up to this step, so that a busy topic needs only one `advance` command per step. */
const EXPIRY_STEP_MS = 1000;

interface Timer {
  readonly at: number;
  readonly slot: number;
}

interface RetainingTopic extends JobsOwner {
  readonly settings: { readonly retention?: Retention };
}

/** When each topic must next remove completed messages. The timers are derived from the topic records. */
export class RetentionTimers {
  readonly #bySlot = new Map<number, Timer>();
  readonly #order = new SortedList<Timer>((a, b) => a.at - b.at || a.slot - b.slot);

  get first(): Timer | undefined {
    return this.#order.first;
  }

  /** Updates a topic's timer after its completed messages or its settings have changed. */
  update({ slot, jobs, settings }: RetainingTopic): void {
    if (jobs === undefined) return;
    const exact = removalTimeOf(jobs, settings.retention);
    const at = exact === jobs.oldestAt ? exact : Math.ceil(exact / EXPIRY_STEP_MS) * EXPIRY_STEP_MS;
    if (at === (this.#bySlot.get(slot)?.at ?? Infinity)) return;
    this.delete(slot);
    if (at === Infinity) return;
    this.#bySlot.set(slot, { at, slot });
    this.#order.add({ at, slot });
  }

  delete(slot: number): void {
    const timer = this.#bySlot.get(slot);
    if (timer !== undefined) this.#order.delete(timer);
    this.#bySlot.delete(slot);
  }
}
