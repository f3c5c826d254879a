import type { DeliveryHistory } from '../../message/delivery-history.ts';
import type { MessageMeta } from '../../message/message.ts';
import type { MessageRun } from '../../store/message-run.ts';
import type { KeyedEntry } from '../keys/key-rows.ts';
import type { LiveMessages } from './live-messages.ts';

/** The next message to deliver or evict. */
export interface ReadyMessage {
  readonly meta: MessageMeta;
  readonly history: DeliveryHistory;
  /** See `attributeCostOf`. */
  readonly attributeCost: number;
  /** Returns the stored message. The first call must happen before the message is removed from its topic. */
  run(): MessageRun;
}

/** A ready message that has been read. */
export class ReadMessage implements ReadyMessage {
  readonly meta: MessageMeta;
  readonly history: DeliveryHistory;
  readonly #run: MessageRun;

  constructor(run: MessageRun, history: DeliveryHistory) {
    this.meta = run.readHead();
    this.history = history;
    this.#run = run;
  }

  get attributeCost(): number {
    return this.#run.attributeCost;
  }

  run(): MessageRun {
    return this.#run;
  }
}

/**
 * A ready message that the queue of its key describes well enough to lease it. Keyed deliveries jump between pages,
 * which makes reads expensive, so a node reads the page only if it uses the result. See `QueueState.isResultRead`.
 */
class DescribedMessage implements ReadyMessage {
  readonly meta: MessageMeta;
  readonly history: DeliveryHistory;
  readonly attributeCost: number;
  readonly #live: LiveMessages;
  #run: MessageRun | undefined;

  constructor(live: LiveMessages, key: string, entry: KeyedEntry, attributeCost: number) {
    const { number: sequence, priority, bytes, history, hasDedupId: hasUnreadId } = entry;
    this.meta = {
      sequence,
      key,
      priority,
      bytes,
      expiresAt: undefined,
      dedupId: undefined,
      hasUnreadId,
    };
    this.history = history;
    this.attributeCost = attributeCost;
    this.#live = live;
  }

  run(): MessageRun {
    return (this.#run ??= this.#live.get(this.meta.sequence));
  }
}

/** Returns the ready message for an entry in the queue of a key. */
export function keyedMessageOf(live: LiveMessages, key: string, entry: KeyedEntry): ReadyMessage {
  const { number, history, attributeCost } = entry;
  if (attributeCost === undefined) return new ReadMessage(live.get(number), history);
  return new DescribedMessage(live, key, entry, attributeCost);
}
