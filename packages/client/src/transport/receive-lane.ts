import { randomUUID } from '../platform/runtime.ts';

/**
 * A series of receive requests, sent one at a time. Each request names the last one whose response arrived, so the leader
 * can release the messages that it sent into a dead connection.
 */
export class ReceiveLane {
  readonly #id = randomUUID();
  #sent = 0;
  #received = 0;
  /** The topic of a lost response that no successful request has reported yet. */
  lossTopic: string | undefined;

  /** Returns the `Prefer` header of the next attempt. From now on, responses to earlier attempts must be ignored. */
  next(preferences: string | undefined): string {
    const lane = `lane=${this.#id}.${++this.#sent}.${this.#received}`;
    return preferences === undefined ? lane : `${preferences}, ${lane}`;
  }

  /** Records that the response to the latest attempt has arrived. */
  confirm(): void {
    this.#received = this.#sent;
    this.lossTopic = undefined;
  }
}

/** The lanes of a client that have no request in flight. */
export class ReceiveLanes {
  readonly #idle: ReceiveLane[] = [];

  hasLoss(topic: string): boolean {
    return this.#idle.some(({ lossTopic }) => lossTopic === topic);
  }

  /** Lends a lane to `work`. The leader searches only a request's own topic for lost messages, so a loss selects the lane. */
  async lend<Value>(topic: string, work: (lane: ReceiveLane) => Promise<Value>): Promise<Value> {
    const wanted = this.hasLoss(topic) ? topic : undefined;
    const index = this.#idle.findLastIndex(({ lossTopic }) => lossTopic === wanted);
    const [lane = new ReceiveLane()] = index < 0 ? [] : this.#idle.splice(index, 1);
    try {
      return await work(lane);
    } finally {
      this.#idle.push(lane);
    }
  }
}
