import { describe, expect, it } from '@jest/globals';
import { ChildPages } from '../src/steps/child-pages.ts';

const STEP = { name: 'rows', phase: 'completed' } as const;
const TEXT = 'x'.repeat(10_000);

/** Adds pages to a cache that has room for three, and returns those that it keeps. A page is a job ID and a cursor. */
function keepAll(...pages: string[]): string[] {
  const cache = new ChildPages(35_000);
  for (const [id = '', cursor] of pages) cache.keep(id, STEP, cursor, TEXT);
  return [...new Set(pages)].filter(([id = '', cursor]) => cache.find(id, STEP, cursor) === TEXT);
}

describe('the cache of the pages of children', () => {
  it.each([
    ['keeps the first pages of a job that exceeds it', 'a0 a1 a2 a3 a4', 'a0 a1 a2'],
    ['evicts the job that has least recently added a page', 'a0 b0 a1 c0', 'a0 a1 c0'],
    ['counts a replaced page once', 'a0 b0 b0 b0 b1', 'a0 b0 b1'],
  ])('%s', (_, added, kept) => {
    expect(keepAll(...added.split(' '))).toEqual(kept.split(' '));
  });

  it('has no page for a changed step, a failed step or a forgotten job', () => {
    const cache = new ChildPages();
    const failed = { name: 'failed', phase: 'failed' } as const;
    for (const step of [STEP, failed]) cache.keep('a', step, undefined, TEXT);
    const find = (step: Parameters<ChildPages['find']>[1]) => cache.find('a', step, undefined);
    expect([STEP, { ...STEP }, failed].map(find)).toEqual([TEXT, undefined, undefined]);
    cache.forget('a');
    expect(find(STEP)).toBeUndefined();
  });
});
