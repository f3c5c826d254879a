import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { describe, expect, it } from '@jest/globals';
import { sha256 } from '../src/platform/sha256.web.ts';
import { ChildDigests, digestMessage } from '../src/steps/child-digests.ts';

/** The Python SDK is tested with the same messages. */
const SAMPLES = JSON.parse(
  readFileSync(new URL('support/child-digests.json', import.meta.url), 'utf8'),
) as Record<'message' | 'hashed', string>[];

const hash = (text: string): string => createHash('sha256').update(text).digest('base64');
const digest = (text: string): string => hash(text).slice(0, 12);

describe('the digest of a child', () => {
  it.each(SAMPLES)('is that of the canonical body of $message', ({ message, hashed }) => {
    expect(digestMessage(message)).toBe(digest(hashed));
  });

  it('is the same in the web build, at every length around a block', () => {
    const texts = [...Array.from({ length: 200 }, (_, at) => 'x'.repeat(at)), 'é😀'.repeat(9999)];
    expect(texts.map(sha256)).toEqual(texts.map(hash));
  });
});

describe('the digests of a call', () => {
  const [a, b, c] = ['a'.repeat(12), 'B'.repeat(12), '+'.repeat(12)];

  it('cover the children in their order and in sorted order', () => {
    expect(new ChildDigests([a, b, c]).describe()).toEqual({
      each: a + b + c,
      ordered: digest(a + b + c),
      unordered: digest(c + b + a),
    });
  });

  it('match equal bodies in order', () => {
    expect(new ChildDigests([b, a, b, a, c]).findChildren(a + a + b + b + b)).toEqual([
      2, 0, 3, 1, -1,
    ]);
  });
});
