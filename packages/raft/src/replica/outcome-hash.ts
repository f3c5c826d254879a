// A running hash of the outcomes of `apply`, which is equal on all nodes whose machines behave alike.
//
// Nodes of different releases compare this hash. A release that computes it differently must not report it to older ones.
import { types } from 'node:util';
import { crc32 } from 'node:zlib';

/** Number of values in a result that are inspected. A result can be the whole state, which is too large to hash each time. */
const VALUES_MAX = 1_024;

/** Longer strings and buffers count only by their length. */
const TEXT_LENGTH_MAX = 4_096;

/**
 * Average number of object keys that may be listed per command. An object's size is unknown until all its keys have been
 * listed, so after a result with more keys, the objects in the next results are skipped.
 */
const KEYS_PER_COMMAND = 2_048;

/** The replicated state of the hash. Snapshots store it. */
export interface OutcomeHash {
  /** The index of the log entry after which the hash starts. */
  readonly since: number;
  readonly crc: number;
  /** Number of later results in which objects are skipped. See `KEYS_PER_COMMAND`. */
  readonly skips: number;
}

export const startHash = (since: number): OutcomeHash => ({ since, crc: 0, skips: 0 });

/**
 * Adds the outcome of a command. An exception counts without its message, which can differ between versions of the
 * machine and of Node.js.
 */
export function addOutcome(
  { since, crc, skips }: OutcomeHash,
  outcome: PromiseSettledResult<unknown>,
): OutcomeHash {
  const describer = new Describer(skips > 0);
  let text = 'thrown';
  try {
    if (outcome.status === 'fulfilled') text = describer.describe(outcome.value, VALUES_MAX);
  } catch {
    // A getter or a proxy in the result has thrown. `apply` itself has succeeded, and the caller still gets the result.
    text = 'unreadable';
  }
  return {
    since,
    // On Node.js 26, optimized code can abort the process if `crc32` has to flatten a string.
    crc: crc32(Buffer.from(`${text}\n`), crc),
    skips: Math.max(0, skips - 1) + Math.floor(describer.keysListed / KEYS_PER_COMMAND),
  };
}

/**
 * Describes any value as text. It ignores whatever can change when a state passes through a snapshot: prototypes, shared
 * references, `undefined` properties, the sign of zero, and the order of keys and of entries in a `Map` or `Set`.
 */
class Describer {
  keysListed = 0;
  readonly #skipsObjects: boolean;

  constructor(skipsObjects: boolean) {
    this.#skipsObjects = skipsObjects;
  }

  /** A container shares its `budget` among its parts, which also ends cycles. */
  describe(value: unknown, budget: number): string {
    if (typeof value === 'string')
      return `"${value.length}:${value.length > TEXT_LENGTH_MAX ? '' : value}`;
    if (typeof value === 'number' || typeof value === 'bigint' || typeof value === 'boolean')
      return String(value);
    if (typeof value !== 'object') return typeof value;
    if (value === null) return 'null';
    if (budget === 0) return 'object';
    if (Array.isArray(value))
      return `[${value.length}:${this.#describeAll(value.slice(0, budget), budget).join()}]`;
    if (types.isMap(value) || types.isSet(value)) {
      const parts = value.size > budget ? [] : this.#describeAll([...value], budget);
      return `(${value.size}:${parts.toSorted().join()})`;
    }
    if (types.isDate(value)) return `@${value.getTime()}`;
    if (!ArrayBuffer.isView(value)) return this.#describeObject(value, budget);
    const { buffer, byteOffset, byteLength } = value;
    const bytes = new Uint8Array(buffer, byteOffset, byteLength > TEXT_LENGTH_MAX ? 0 : byteLength);
    return `<${byteLength}:${crc32(Buffer.from(bytes))}>`;
  }

  #describeObject(value: object, budget: number): string {
    if (this.#skipsObjects) return 'object';
    const fields = value as Record<string, unknown>;
    const keys = Object.keys(fields).filter((key) => fields[key] !== undefined);
    this.keysListed += keys.length;
    if (keys.length > budget) return `{${keys.length}}`;
    const sorted = keys.toSorted();
    const values = sorted.map((key) => fields[key]);
    return `{${sorted.join()}:${this.#describeAll(values, budget).join()}}`;
  }

  #describeAll(parts: readonly unknown[], budget: number): string[] {
    const share = Math.floor((budget - 1) / parts.length);
    return Array.from(parts, (part) => this.describe(part, share));
  }
}
