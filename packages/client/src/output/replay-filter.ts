import { crc32 } from '@rrmq/contract/internal';
import { Fifo } from '../common/fifo.ts';
import { encodeUtf8 } from '../platform/bytes.ts';

/** Keeps a resumed handler from repeating the values that its earlier runs have emitted outside step functions. */
export class ReplayFilter {
  /** How many stored values with each checksum this run has not emitted yet. */
  readonly #unmatched = new Map<number, number>();
  #unmatchedCount: number;
  /** The values that probably stand for unmatched ones, from which they differ by something like a timestamp. */
  #held = new Fifo<{ readonly json: string; readonly calls: number }>();

  constructor(checksums: readonly number[]) {
    for (const each of checksums) this.#unmatched.set(each, (this.#unmatched.get(each) ?? 0) + 1);
    this.#unmatchedCount = checksums.length;
  }

  /** Returns the JSON to send for an emitted value, if any. It can be an earlier value that has turned out to be new. */
  pass(json: string, isReplaying: boolean, calls: number): string | undefined {
    if (this.#unmatchedCount === 0) return json;
    const checksum = crc32(encodeUtf8(json));
    const count = this.#unmatched.get(checksum) ?? 0;
    if (count > 0) {
      this.#unmatched.set(checksum, count - 1);
      return this.#held.size > --this.#unmatchedCount ? this.#held.shift()?.json : undefined;
    }
    if (!isReplaying || this.#held.size >= this.#unmatchedCount) return json;
    this.#held.push({ json, calls });
    return undefined;
  }

  /** Stops holding values, and returns those that were emitted after this number of durable calls. */
  release(calls: number): string[] {
    const held = [...this.#held];
    this.#held = new Fifo();
    return held.filter((each) => each.calls === calls).map(({ json }) => json);
  }
}
