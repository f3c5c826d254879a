import { describe, expect, it } from '@jest/globals';
import { addOutcome, startHash } from '../../src/replica/outcome-hash.ts';

const hashOf = (...values: unknown[]): number =>
  values.reduce<ReturnType<typeof startHash>>(
    (hash, value) => addOutcome(hash, { status: 'fulfilled', value }),
    startHash(0),
  ).crc;

const thrown = (reason: unknown): number =>
  addOutcome(startHash(0), { status: 'rejected', reason }).crc;

class Point {
  x = 1;
}

function cycle(id: number): object {
  const node: Record<string, unknown> = { id };
  return Object.assign(node, { left: node, right: [node] });
}

const unreadable = {
  get field(): never {
    throw new Error('Broken.');
  },
};

describe('the outcome hash', () => {
  it.each<[string, unknown, unknown]>([
    ['numbers', 1, 2],
    ['types', 1, '1'],
    ['empty values', null, undefined],
    ['big integers', 1n, 2n],
    ['nested fields', { a: [{ b: 'x' }] }, { a: [{ b: 'y' }] }],
    ['field names', { a: 1 }, { b: 1 }],
    ['the order of items', [1, 2], [2, 1]],
    ['the lengths of long lists', Array(5_000).fill(1), Array(5_001).fill(1)],
    ['maps', new Map([['a', 1]]), new Map([['a', 2]])],
    ['sets', new Set([1]), new Set([2])],
    ['dates', new Date(1), new Date(2)],
    ['buffers', Buffer.from('a'), Buffer.from('b')],
    ['cycles', cycle(1), cycle(2)],
  ])('distinguishes %s, also after later commands', (_, one, other) => {
    expect(hashOf(one, 'later')).not.toBe(hashOf(other, 'later'));
  });

  it.each<[string, unknown, unknown]>([
    ['the order of keys', { a: 1, b: 2 }, { b: 2, a: 1 }],
    ['the order in a set', new Set([1, 2]), new Set([2, 1])],
    ['undefined fields', { a: 1, b: undefined }, { a: 1 }],
    ['prototypes', new Point(), { x: 1 }],
    ['the sign of zero', -0, 0],
    ['stack traces', new Error('a'), new Error('a')],
    ['a getter that throws', unreadable, [unreadable]],
  ])('ignores %s', (_, one, other) => {
    expect(hashOf(one)).toBe(hashOf(other));
  });

  it('distinguishes an exception from a result, but not from another exception', () => {
    expect([hashOf(undefined), hashOf('thrown')]).not.toContain(thrown(undefined));
    expect(thrown(new Error('One wording.'))).toBe(thrown(new TypeError('Another wording.')));
  });

  it('rarely lists the keys of a large state that every command returns', () => {
    let listings = 0;
    const state = Object.fromEntries(Array.from({ length: 50_000 }, (_, key) => [key, key]));
    const ownKeys = (): string[] => ((listings += 1), Object.keys(state));
    hashOf(...Array.from({ length: 50 }, () => new Proxy(state, { ownKeys })));
    expect(listings).toBe(2);
  });

  it('keeps its value, because nodes of different releases compare it', () => {
    const values = [1, 'a', null, [true], { a: 1n }, new Map([[1, 2]]), new Date(5), Buffer.of(1)];
    expect(hashOf(...values)).toBe(1_443_146_948);
  });
});
