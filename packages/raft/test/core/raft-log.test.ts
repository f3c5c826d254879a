import { describe, expect, it } from '@jest/globals';
import { logIndex, logTime, term } from '../../src/core/numbers.ts';
import { RaftLog } from '../../src/core/raft-log.ts';
import { commands } from '../log/support/log-kit.ts';

function createLog(): RaftLog {
  const start = { compacted: logIndex(0), compactedTerm: term(0), last: logIndex(0) };
  return new RaftLog({ ...start, lastAt: logTime(0), termRuns: [] });
}

/** Returns the entries from `first` on as `index:payload`, or `undefined` if they are evicted. */
const readFrom = (log: RaftLog, first: number): string[] | undefined =>
  log
    .from(logIndex(first), Infinity)
    ?.flatMap((batch) =>
      Array.from(batch, ({ index, payload }) => `${index}:${payload.toString()}`),
    );

describe('the entries in memory', () => {
  it('can be read from the middle of a batch', () => {
    const log = createLog();
    log.append(commands(1, ['a', 'b', 'c']));
    log.append(commands(4, ['d']));
    expect(readFrom(log, 2)).toEqual(['2:b', '3:c', '4:d']);
    expect(readFrom(log, 5)).toEqual([]);
  });

  it('keep the start of a batch whose end is replaced', () => {
    const log = createLog();
    log.append(commands(1, ['a', 'b', 'c']));
    log.append(commands(4, ['d']));
    log.truncateAfter(logIndex(2));
    expect(log.windowBytes).toBe(commands(1, ['a', 'b']).byteLength);
    log.append(commands(3, ['new'], 2));
    expect(readFrom(log, 1)).toEqual(['1:a', '2:b', '3:new']);
  });

  it('stay in order while thousands of older batches are evicted', () => {
    const log = createLog();
    for (let index = 1; index <= 3000; index += 1) log.append(commands(index, [`e${index}`]));
    log.release(logIndex(2998), 0);
    log.append(commands(3001, ['new']));
    expect(readFrom(log, 2998)).toBeUndefined();
    expect(readFrom(log, 2999)).toEqual(['2999:e2999', '3000:e3000', '3001:new']);
  });
});
