import type { ProducerStep } from '@rrmq/queue/internal';
import type { NodeTimers } from '@rrmq/raft';

/**
 * How long a request waits for the one before it. This covers the jitter between the connections of one client. After a
 * failover, the wait can be in vain, because the new leader has not seen the earlier requests.
 */
export const HOLD_MS = 250;

/** Each waiting request counts as at least this size, which bounds their number. */
const REQUEST_BYTES_MIN = 64 * 1024;

/** Maximum number of tracked producers. A producer matters only while it has requests in flight. */
export const TRACKED_MAX = 10_000;

/** A publish request with `Producer-*` headers. */
export interface OrderedPublish {
  readonly topic: string;
  readonly step: ProducerStep;
  /** Size of the request if it may wait for earlier steps. If this is `undefined`, the request is proposed at once. */
  readonly waitingBytes: number | undefined;
  propose(): void;
}

interface Held {
  readonly publish: OrderedPublish;
  readonly bytes: number;
  readonly cancelTimer: () => void;
}

/** A producer's latest proposed step, and the requests that arrived before their turn. */
interface Producer {
  epoch: number;
  sequence: number;
  readonly held: Held[];
}

/**
 * Proposes each producer's pipelined requests in sequence order, although they arrive over different connections. This
 * only avoids rejections. The queue checks every step when it is applied, so correctness does not depend on this class.
 */
export class ProducerOrder {
  readonly #timers: Pick<NodeTimers, 'after'>;
  /** Producers by ID and topic, least recently active first. */
  readonly #producers = new Map<string, Producer>();
  readonly #heldBytesMax: number;
  #heldBytes = 0;

  constructor(timers: Pick<NodeTimers, 'after'>, heldBytesMax: number) {
    this.#timers = timers;
    this.#heldBytesMax = heldBytesMax;
  }

  /** Calls `publish.propose` exactly once: now, when the step before it has been proposed, or after `HOLD_MS`. */
  add(publish: OrderedPublish): void {
    const { topic, step, waitingBytes } = publish;
    // `join` copies the characters. A concatenation would keep the text of the whole request alive.
    const producer = this.#producerOf([step.id, topic].join(' '));
    const bytes = Math.max(waitingBytes ?? Infinity, REQUEST_BYTES_MIN);
    if (isDue(producer, step) || this.#heldBytes + bytes > this.#heldBytesMax)
      return this.#propose(producer, publish);
    const cancelTimer = this.#timers.after(HOLD_MS, () => {
      // The missing step may have reached an earlier leader, so the steps that are waiting must still keep their order.
      const earliest = (): Held =>
        producer.held.reduce((a, b) => (isBefore(b.publish.step, a.publish.step) ? b : a));
      while (producer.held.includes(held))
        this.#propose(producer, this.#release(producer, earliest()));
    });
    const held: Held = { publish, bytes, cancelTimer };
    producer.held.push(held);
    this.#heldBytes += bytes;
    return undefined;
  }

  #producerOf(key: string): Producer {
    const producer = this.#producers.get(key) ?? { epoch: 0, sequence: 0, held: [] };
    this.#producers.delete(key);
    this.#producers.set(key, producer);
    if (this.#producers.size > TRACKED_MAX) {
      const [oldest = ''] = this.#producers.keys();
      this.#producers.delete(oldest);
    }
    return producer;
  }

  /** Proposes a request, and then the waiting requests that follow it. */
  #propose(producer: Producer, first: OrderedPublish): void {
    for (let publish: OrderedPublish | undefined = first; publish !== undefined;) {
      const { step } = publish;
      if (isBefore(producer, step))
        [producer.epoch, producer.sequence] = [step.epoch, step.sequence];
      publish.propose();
      const next = producer.held.find((held) => isDue(producer, held.publish.step));
      publish = next === undefined ? undefined : this.#release(producer, next);
    }
  }

  #release(producer: Producer, held: Held): OrderedPublish {
    producer.held.splice(producer.held.indexOf(held), 1);
    this.#heldBytes -= held.bytes;
    held.cancelTimer();
    return held.publish;
  }
}

type Position = Pick<ProducerStep, 'epoch' | 'sequence'>;

const isBefore = (a: Position, b: Position): boolean =>
  a.epoch < b.epoch || (a.epoch === b.epoch && a.sequence < b.sequence);

/** Returns whether waiting cannot help a step, because it starts an epoch, is next, is a retry or has been fenced. */
const isDue = (latest: Position, { epoch, sequence }: Position): boolean =>
  sequence === 1 || !isBefore(latest, { epoch, sequence: sequence - 1 });
