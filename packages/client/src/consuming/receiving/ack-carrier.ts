/**
 * Lets a consumer's receive requests and settle requests do each other's work. A receive request
 * carries the acks that are queued, and a settle request reports the slots that its jobs have freed.
 */
import { MESSAGES_PER_CALL_MAX, headers } from '@rrmq/contract';
import { type Timer, performance, setTimeout } from '../../platform/timers.ts';
import type { Lifecycle } from '../lifecycle.ts';
import type { Demand, Stock } from './demand.ts';
import type { Receive } from './receiver.ts';

/** Settlements stop waiting for a receive request that is this old, for example because its topic is paused. */
export const CARRY_WAIT_MS_MAX = 250;

interface CarrierParts extends Stock {
  readonly lifecycle: Lifecycle;
  readonly demand: Demand;
  readonly poller: { refill(): void; scheduleRefill(): void };
}

export class AckCarrier {
  readonly #parts: CarrierParts;
  #timer: Timer | undefined;

  constructor(parts: CarrierParts) {
    this.#parts = parts;
  }

  /**
   * Returns whether queued settlements should wait to be sent with the next receive request. Returns `false` if only
   * long polls or slow requests are in flight, or if too many settlements are queued.
   */
  takesSettlements(): boolean {
    const { leases, receives, poller } = this.#parts;
    poller.refill();
    const isTooMuch = leases.settler.waitingBehind >= MESSAGES_PER_CALL_MAX;
    const sinceMs = performance.now() - CARRY_WAIT_MS_MAX;
    const endsSoon = ({ isWaiting, startedMs }: Receive): boolean =>
      !isWaiting && startedMs > sinceMs;
    if (isTooMuch || ![...receives.keys()].some(endsSoon)) {
      // Sending the settlements may free enough space for another receive request.
      poller.scheduleRefill();
      return false;
    }
    if (this.#timer !== undefined) return true;
    // The request that the settlements wait for may not end.
    this.#timer = setTimeout(() => {
      this.#timer = undefined;
      leases.settler.flush();
    }, CARRY_WAIT_MS_MAX).unref();
    return true;
  }

  /** Adds the newly freed slots to a waiting request, and returns the header that tells the leader. */
  reportSlots(): Record<string, string> | undefined {
    const { lifecycle, receives, demand } = this.#parts;
    const receive = [...receives.keys()].find(({ isWaiting }) => isWaiting);
    if (receive === undefined || lifecycle.state !== 'running') return undefined;
    const { slots } = demand.count(receive);
    if (slots <= receive.slots) return undefined;
    receive.slots = slots;
    receive.max = Math.max(receive.max, slots);
    return { [headers.prefer]: `slots=${slots}, poll=${receive.pollId}` };
  }
}
