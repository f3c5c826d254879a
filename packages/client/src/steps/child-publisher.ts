import { RrmqError } from '../common/error.ts';
import { isBlockedCode } from '../handlers/settle-errors.ts';
import { performance } from '../platform/timers.ts';
import type { ChildList } from './child-list.ts';
import type { ExecutionHost } from './execution-host.ts';
import { addChildren } from './step-requests.ts';

/** The pause after a topic has refused a page. It doubles with each refusal in a row. */
const PAUSE_MS_MIN = 25;
const PAUSE_MS_MAX = 2000;

/** A recorded `job.callMany` whose children are not all published. */
export interface FanOut {
  readonly name: string;
  readonly children: ChildList;
  /** Called after each page that has added a child. */
  readonly onPublished: (published: number) => void;
  /** Called if the run ends before the last page. */
  readonly onDropped: () => void;
}

interface Progress {
  published: number;
  pauseMs: number;
  notBeforeMs: number;
}

/**
 * Publishes the children of a run's fan-outs, one page at a time. The cluster counts the published children and skips
 * those that a page repeats, so a run can continue where another has stopped.
 */
export class ChildPublisher {
  readonly #host: ExecutionHost;
  readonly #fanOuts = new Map<FanOut, Progress>();

  constructor(host: ExecutionHost) {
    this.#host = host;
  }

  get isEmpty(): boolean {
    return this.#fanOuts.size === 0;
  }

  get hasWork(): boolean {
    return !this.isEmpty && this.retryTimes.some((ms) => ms <= performance.now());
  }

  /** The topic and the largest body of each fan-out. */
  get sizes(): [topic: string, bytes: number][] {
    return Array.from(this.#fanOuts.keys(), ({ children }) => [
      children.topic,
      children.largestBytes,
    ]);
  }

  /** The time from which the next page of each fan-out may be sent. */
  get retryTimes(): number[] {
    return Array.from(this.#fanOuts.values(), ({ notBeforeMs }) => notBeforeMs);
  }

  /** Adds a fan-out. It replaces that of a failed attempt of the enclosing step function. */
  add(fanOut: FanOut, published: number): void {
    this.remove(fanOut.name);
    this.#fanOuts.set(fanOut, { published, pauseMs: 0, notBeforeMs: 0 });
  }

  remove(name: string): void {
    for (const each of this.#fanOuts.keys()) if (each.name === name) this.#fanOuts.delete(each);
  }

  discard(): void {
    for (const { onDropped } of this.#fanOuts.keys()) onDropped();
    this.#fanOuts.clear();
  }

  /** Sends the next page of the oldest fan-out that is not paused. */
  async sendPage(): Promise<void> {
    const next = [...this.#fanOuts].find(([, { notBeforeMs }]) => notBeforeMs <= performance.now());
    if (next === undefined) return;
    const [fanOut, progress] = next;
    const published = await this.#send(fanOut, progress.published);
    if (published === progress.published) {
      progress.pauseMs = Math.min(Math.max(2 * progress.pauseMs, PAUSE_MS_MIN), PAUSE_MS_MAX);
      progress.notBeforeMs = performance.now() + progress.pauseMs;
      return;
    }
    Object.assign(progress, { published, pauseMs: 0 });
    if (published === fanOut.children.total) this.#fanOuts.delete(fanOut);
    fanOut.onPublished(published);
  }

  /** Returns the number of published children, which stays the same if the topic is full or paused. */
  async #send({ name, children }: FanOut, from: number): Promise<number> {
    const { parts, job } = this.#host;
    await children.restoreOrder(parts, job.id, name);
    const fields = JSON.stringify({ token: job.token, name, topic: children.topic, from });
    const text = `${fields.slice(0, -1)},"messages":[${children.encodePage(from)}]}`;
    try {
      return await addChildren(parts, text);
    } catch (error) {
      if (error instanceof RrmqError && isBlockedCode(error.code)) return from;
      throw error;
    }
  }
}
