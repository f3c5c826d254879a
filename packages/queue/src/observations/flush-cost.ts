import { CHANGE_BYTES } from '../state/persistence/rows.ts';

/** Estimates what the next flush must write for the changed topics. Each node flushes at its own times. */
export class FlushCost {
  /** The estimated cost of the unflushed messages and removals, in bytes. */
  #bytes = 0;
  #topicCount = 0;
  /** The size of the attributes added since the last flush started, including those of removed messages. */
  #attributeBytes = 0;
  #flushingAttributeBytes = 0;

  get bytes(): number {
    return this.#bytes + this.#attributeBytes + this.#topicCount * CHANGE_BYTES;
  }

  /** Adds the cost of a change, after which `topicCount` topics are dirty. */
  add(bytes: number, topicCount: number): void {
    this.#bytes += bytes;
    this.#topicCount = topicCount;
  }

  /** Adds the attributes of a new or edited message. */
  addAttributes(bytes: number): void {
    this.#attributeBytes += bytes;
  }

  beginFlush(): void {
    this.#flushingAttributeBytes = this.#attributeBytes;
  }

  /** Sets the cost after a failed flush, given that of the messages in all dirty topics. */
  rollBackFlush(bytes: number, topicCount: number): void {
    this.#bytes = bytes;
    this.#topicCount = topicCount;
    this.#attributeBytes += this.#flushingAttributeBytes;
  }

  clear(): void {
    this.#bytes = 0;
    this.#topicCount = 0;
    this.#attributeBytes = 0;
  }
}
