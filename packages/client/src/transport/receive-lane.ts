import { randomUUID } from '../platform/runtime.ts';

/**
 * A series of receive requests, sent one at a time. Each request names the last one whose response arrived, so the leader
 * can release the messages that it sent into a dead connection.
 */
export class ReceiveLane {
  readonly #id = randomUUID();
  #sent = 0;
  #received = 0;

  /** Returns the `Prefer` header of the next attempt. From now on, responses to earlier attempts must be ignored. */
  next(preferences: string | undefined): string {
    const lane = `lane=${this.#id}.${++this.#sent}.${this.#received}`;
    return preferences === undefined ? lane : `${preferences}, ${lane}`;
  }

  /** Records that the response to the latest attempt has arrived. */
  confirm(): void {
    this.#received = this.#sent;
  }
}
