import { describe, expect, it } from '@jest/globals';
import { bufferOf, pieceOf } from '../src/bytes/byte-writer.ts';
import { OUTCOME_MS, RecentOutcomes } from '../src/observations/recent-outcomes.ts';
import { Term } from '../src/state/jobs/job-index.ts';

const MIB = 2 ** 20;

/** Adds an outcome of each size, and returns the sizes of those that are remembered at `now`. */
function remember(sizes: readonly number[], now = 0): (number | undefined)[] {
  const outcomes = new RecentOutcomes();
  for (const [sequence, bytes] of sizes.entries()) {
    const record = pieceOf(Buffer.alloc(bytes));
    const message = { sequence, key: undefined, dedupId: undefined, job: undefined };
    outcomes.addJob(0, message, { topic: 't', topicNumber: 1, end: 'completed', record });
  }
  return sizes.map(
    (_, sequence) => outcomes.job(Term.id({ topicNumber: 1, sequence }), now)?.record.length,
  );
}

describe('remembered outcomes with large results', () => {
  it('displace only each other', () => {
    const large = Array.from({ length: 6 }, () => 8 * MIB);
    expect(remember([10, ...large])).toEqual([10, undefined, undefined, ...large.slice(2)]);
  });

  it.each([
    [MIB + 100, true],
    [2 * MIB, false],
  ])('keep their page of %i bytes in memory: %s', (pageBytes, keepsPage) => {
    const [outcomes, page] = [new RecentOutcomes(), Buffer.alloc(pageBytes).fill(1, 10, MIB)];
    const view = page.subarray(10, MIB);
    const message = { sequence: 1, key: undefined, dedupId: undefined, job: undefined };
    const job = { topic: 't', topicNumber: 1, end: 'completed', record: pieceOf(view) } as const;
    outcomes.addJob(0, message, job);
    const found = outcomes.job(Term.id({ topicNumber: 1, sequence: 1 }), 0);
    const record = found && bufferOf(found.record);
    expect([record?.equals(view), record?.buffer === page.buffer]).toEqual([true, keepsPage]);
  });

  it('expire like the others', () => {
    expect(remember([10, MIB], OUTCOME_MS + 1)).toEqual([undefined, undefined]);
  });
});
