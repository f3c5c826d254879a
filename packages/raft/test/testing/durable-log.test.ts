import { describe, expect, it } from '@jest/globals';
import { logIndex, term } from '../../src/core/numbers.ts';
import { RecordType } from '../../src/log/frame.ts';
import { DurableLogModel } from '../../src/testing/durability-checks.ts';
import { ENTRY, frameOf, recovered } from '../support/log-bytes.ts';

function opened(last: number): DurableLogModel {
  const log = new DurableLogModel();
  expect(log.opened(recovered(last))).toBeUndefined();
  return log;
}

describe('the model of the durable log', () => {
  it('includes an entry only after its write has completed', () => {
    const log = opened(2);
    const durable = log.append(frameOf([ENTRY, 3, 1]));
    expect(log.has(logIndex(3), term(1))).toBe(false);
    durable();
    expect(log.has(logIndex(3), term(1))).toBe(true);
    expect(log.has(logIndex(3), term(2))).toBe(false);
  });

  it('includes the term and vote', () => {
    const log = opened(0);
    log.append(frameOf([RecordType.hardState, 2, 7]))();
    expect([log.term, log.vote]).toEqual([7, 2]);
  });

  it('excludes truncated entries', () => {
    const log = opened(3);
    log.append(frameOf([RecordType.truncation, 1, 0], [ENTRY, 2, 2]))();
    expect(log.has(logIndex(2), term(1))).toBe(false);
    expect(log.has(logIndex(2), term(2))).toBe(true);
    expect(log.has(logIndex(3), term(1))).toBe(false);
  });
});

describe('a restart', () => {
  it('may or may not recover the write that was in flight', () => {
    for (const last of [2, 3]) {
      const log = opened(2);
      log.append(frameOf([ENTRY, 3, 1]));
      log.close();
      expect(log.opened(recovered(last))).toBeUndefined();
    }
  });

  it.each([
    ['an entry', recovered(1), 'last index 1 instead of 2'],
    ['a vote', recovered(2, 1, 2), 'term 1 with vote 2 instead of term 1 with vote 0'],
    ['entries', { ...recovered(2), termRuns: [] }, 'entry 1 of term undefined instead of term 1'],
  ])('that lost %s is detected', (_, found, words) => {
    const log = opened(2);
    log.close();
    expect(log.opened(found)).toBe(words);
  });

  it('with an empty disk does not invalidate earlier acknowledgments', () => {
    const log = opened(2);
    log.forget();
    expect(log.opened(recovered(0))).toBeUndefined();
    expect(log.has(logIndex(2), term(1))).toBe(true);
    expect(log.has(logIndex(3), term(1))).toBe(false);
  });

  it('may recover anything after the disk was replaced, and nothing counts as durable until then', () => {
    const log = opened(2);
    log.forget();
    expect(log.has(logIndex(3), term(1))).toBe(false);
    expect(log.opened(recovered(0))).toBeUndefined();
  });
});
