/** The settlements that a client can queue. `Owner` is always `JobRecord`, whose file imports this one. */
import { roundDelay } from '../common/options.ts';
import type { RunPosition } from '../messages/detached-bodies.ts';
import type { AckPayload } from '../publishing/follow-ups.ts';

interface Timed {
  readonly token: string;
  readonly delayMs?: number;
}

interface Explained {
  readonly token: string;
  readonly reason?: string;
}

interface Ack<Owner> {
  readonly kind: 'ack';
  readonly item: string;
  /** Position of the delivery in its batch, which lets consecutive acks be merged into one token for the whole range. */
  readonly at: RunPosition | undefined;
  /** How long the delivery was handled. Set only if the topic has retention. */
  readonly runMs: number | undefined;
  readonly payload: AckPayload | undefined;
  /** Recreates the record if the ack fails. An ack can store this function instead of `record` to save memory. */
  readonly recall: ((token: string) => Owner | undefined) | undefined;
}

/** The lists of a settle request whose items store a value without ending the delivery. */
export type ReportKind = 'progress' | 'costs';

/** One settlement. `kind` names a list in the settle request, and `item` is the value to add to that list. */
export type SettlementOf<Owner> = (
  | Ack<Owner>
  | { readonly kind: ReportKind; readonly item: string; readonly read: () => string }
  | { readonly kind: 'nack'; readonly item: Timed & Explained }
  | {
      readonly kind: 'release';
      readonly item: string | (Required<Timed> & { readonly scope?: 'key' | 'topic' });
    }
  | { readonly kind: 'reject'; readonly item: Explained }
  | {
      readonly kind: 'extend';
      readonly item: { readonly token: string; readonly leaseMs?: number };
    }
) & {
  /** The record of the delivery, for reporting a failed settlement. */
  readonly record?: Owner | undefined;
};

/** The lease shared by deliveries that were received or extended together. Times are from `performance.now()`. */
export interface LeaseOf<Owner> {
  readonly sinceMs: number;
  /** Time at which the lease ends. This is an estimate until the first extension. */
  readonly endsMs: number;
  /** Time until which the lease is certain to last, because it cannot have started before it was requested. */
  readonly certainMs: number;
  /** Time at which the cluster last confirmed the lease. */
  confirmedMs: number;
  /**
   * The deliveries that share this lease. A delivery's index never changes. When a delivery is settled, its slot is
   * cleared so that the message body can be garbage collected.
   */
  readonly records: (Owner | undefined)[];
  /** Number of deliveries still on this lease. */
  held: number;
  /**
   * Recreates deliveries from the receive response. This function is cleared when few deliveries remain, so that the
   * response can be garbage collected.
   */
  recall: Ack<Owner>['recall'];
}

const pausesOthers = (scope: unknown): scope is 'key' | 'topic' =>
  scope === 'key' || scope === 'topic';

/** Returns the settlement that releases a delivery. Without a delay, it has the short form. */
export const releaseOf = (token: string, delayMs = 0, scope?: unknown): SettlementOf<never> => ({
  kind: 'release',
  item:
    roundDelay(delayMs) === 0
      ? token
      : { token, delayMs: roundDelay(delayMs), ...(pausesOthers(scope) && { scope }) },
});

/** Refuses a misspelled scope, which would leave the other jobs running. */
export function checkScope(method: string, scope: unknown): void {
  if (scope === undefined || scope === 'job' || pausesOthers(scope)) return;
  throw new RangeError(`The scope of ${method} must be 'job', 'key' or 'topic'.`);
}

/**
 * Returns whether a settlement can make a node or a proxy refuse its whole request. Follow-up
 * messages can need a scope that the token lacks, and a large result can exceed a proxy's limit.
 * A cluster without shared rates refuses a cost report and the scope `topic`.
 */
export function isRisky(settlement: SettlementOf<unknown>): boolean {
  const { kind, item } = settlement;
  if (kind === 'release') return typeof item !== 'string' && item.scope === 'topic';
  if (kind !== 'ack') return kind === 'costs';
  const { payload } = settlement;
  return payload !== undefined && (payload.topics.length > 0 || payload.hasLargeResult);
}
