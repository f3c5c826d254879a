import { SortedList } from '../../collections/sorted-list.ts';
import type { Topic } from '../topics/topic.ts';
import { NO_JOB_DATA } from './job-data.ts';

/** Returns from what time the oldest completed message must be removed, or `Infinity` if it may stay. */
export function removalTimeOf({ jobs, jobData, settings: { retention } }: Topic): number {
  if (jobs === undefined || jobs.completed === 0) return Infinity;
  if (retention === undefined) return jobs.oldestAt;
  const { completedMs = Infinity, maxMessages = Infinity, maxBytes = Infinity } = retention;
  const { completed, earlier, limitsEarlier } = jobData ?? NO_JOB_DATA;
  const bytes = jobs.completedBytes + completed + (limitsEarlier ? earlier : 0);
  const fits = jobs.completed <= maxMessages && bytes <= maxBytes;
  return jobs.oldestAt + (fits ? completedMs : 0);
}

/** Expiry times are rounded up to this step, so that a busy topic needs only one `advance` command per step. */
const EXPIRY_STEP_MS = 1000;

interface Timer {
  readonly at: number;
  readonly slot: number;
}

const roundUp = (at: number): number => Math.ceil(at / EXPIRY_STEP_MS) * EXPIRY_STEP_MS;

/** Returns when an `advance` command must next remove completed messages from a topic. */
export function completedDueAt(topic: Topic): number {
  const exact = removalTimeOf(topic);
  return exact === topic.jobs?.oldestAt ? exact : roundUp(exact);
}

/** Returns from what time the oldest dead letter must be removed, or `Infinity` if it may stay. The order must be complete. */
export function deadRemovalTimeOf({ dead, settings: { deadRetention } }: Topic): number {
  if (deadRetention === undefined || dead.count === 0) return Infinity;
  const { maxMessages = Infinity, maxAgeMs = Infinity } = deadRetention;
  return (dead.order.first?.at ?? Infinity) + (dead.count > maxMessages ? 0 : maxAgeMs);
}

/** Returns when an `advance` command must next sort or remove dead letters of a topic. */
export function deadDueAt(topic: Topic): number {
  const { scan } = topic.deadOrdering ?? {};
  if (scan !== undefined) return scan.startedAt;
  const exact = deadRemovalTimeOf(topic);
  return exact === Infinity || exact === topic.dead.order.first?.at ? exact : roundUp(exact);
}

/** When each topic must next remove one kind of retained messages. The timers are derived from the topics. */
export class RetentionTimers {
  readonly #bySlot = new Map<number, Timer>();
  readonly #order = new SortedList<Timer>((a, b) => a.at - b.at || a.slot - b.slot);
  readonly #dueAt: (topic: Topic) => number;

  constructor(dueAt: (topic: Topic) => number) {
    this.#dueAt = dueAt;
  }

  get first(): Timer | undefined {
    return this.#order.first;
  }

  /** Updates a topic's timer after its retained messages or its settings have changed. */
  update(topic: Topic): void {
    const [{ slot }, at] = [topic, this.#dueAt(topic)];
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
