/**
 * Identifies the children of `job.callMany` by their bodies, so that a resumed handler can pass
 * them in another order. The Python SDK must compute the same digests.
 */
import { CHILD_DIGEST_CHARS } from '@rrmq/contract';
import { parseExact } from '../common/exact-json.ts';
import { sha256 } from '../platform/sha256.ts';

const digest = (text: string): string => sha256(text).slice(0, CHILD_DIGEST_CHARS);

/** Serializes parsed JSON as RFC 8785 does, except that an integer keeps all its digits. */
function toCanonical(value: unknown): string {
  if (typeof value === 'bigint') return `${value}`;
  if (typeof value !== 'object' || value === null) return JSON.stringify(value);
  if (Array.isArray(value)) return `[${value.map(toCanonical).join(',')}]`;
  const members = Object.keys(value)
    .toSorted()
    .map((name) => `${JSON.stringify(name)}:${toCanonical(Reflect.get(value, name))}`);
  return `{${members.join(',')}}`;
}

/** Returns the digest of the body in a serialized message. */
export function digestMessage(json: string): string {
  const { body, bodyBase64 } = parseExact(json) as { body?: unknown; bodyBase64?: string };
  return digest(bodyBase64 === undefined ? toCanonical(body) : `base64:${bodyBase64}`);
}

/** The digests of the bodies of one call, in the handler's order. */
export class ChildDigests {
  readonly ordered: string;
  readonly #each: readonly string[];

  constructor(each: readonly string[]) {
    this.#each = each;
    this.ordered = digest(each.join(''));
  }

  /** Returns a digest of all bodies that does not depend on their order. */
  digestUnordered(): string {
    return digest(this.#each.toSorted().join(''));
  }

  /** Returns the form that the step records. */
  describe(): Record<'each' | 'ordered' | 'unordered', string> {
    return { each: this.#each.join(''), ordered: this.ordered, unordered: this.digestUnordered() };
  }

  /**
   * Returns the index of each body's child, given the recorded digests. Equal bodies keep their
   * order. An index is -1 if the body has no child.
   */
  findChildren(recorded: string): number[] {
    const children = new Map<string, number[]>();
    for (let index = this.#each.length - 1; index >= 0; index--) {
      const each = recorded.slice(index * CHILD_DIGEST_CHARS, (index + 1) * CHILD_DIGEST_CHARS);
      if (children.get(each)?.push(index) === undefined) children.set(each, [index]);
    }
    return this.#each.map((each) => children.get(each)?.pop() ?? -1);
  }
}
