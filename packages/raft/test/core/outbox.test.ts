import { describe, expect, it } from '@jest/globals';
import { EntryBatch, EntryType } from '../../src/core/entries.ts';
import { incarnation, logIndex, logTime, nodeId, term } from '../../src/core/numbers.ts';
import { Outbox } from '../../src/core/outbox.ts';
import type { AppendReply } from '../../src/core/rpc.ts';

/** Deferred RPCs: an acknowledgment is never sent unless it is true. */

const entries = (first: number, count: number, ofTerm: number): EntryBatch =>
  EntryBatch.encode(
    {
      groupId: 1,
      first: logIndex(first),
      term: term(ofTerm),
      at: logTime(0),
      type: EntryType.command,
    },
    Array.from({ length: count }, () => Buffer.from('x')),
  );

const ack = (match: number, ofTerm: number): AppendReply => ({
  kind: 'append-reply',
  from: nodeId(1),
  to: nodeId(2),
  term: term(ofTerm),
  incarnation: incarnation(1),
  ok: true,
  match: logIndex(match),
  hintIndex: logIndex(match),
  hintTerm: term(ofTerm),
  room: true,
});

/** Returns the RPCs that are sent after all issued writes are durable. */
function leaving(outbox: Outbox): number[][] {
  for (;;) {
    const write = outbox.takeWrite();
    if (write === undefined) break;
    outbox.persisted(write.token);
  }
  return outbox
    .takeMessages()
    .map((rpc) => (rpc.kind === 'append-reply' ? [rpc.match, rpc.term] : []));
}

describe('an acknowledgment is dropped', () => {
  it('if its entries are replaced before they are written', () => {
    const outbox = new Outbox(logIndex(0));
    outbox.writeEntries(entries(1, 3, 1));
    outbox.sendWhenDurable(ack(1, 1));
    outbox.sendWhenDurable(ack(3, 1));
    outbox.writeTruncation(logIndex(1));
    outbox.writeEntries(entries(2, 1, 2));
    outbox.sendWhenDurable(ack(2, 2));
    expect(leaving(outbox)).toEqual([
      [1, 1],
      [2, 2],
    ]);
  });

  it('if its entries are replaced while they are being written', () => {
    const outbox = new Outbox(logIndex(0));
    outbox.writeEntries(entries(1, 3, 1));
    outbox.sendWhenDurable(ack(1, 1));
    outbox.sendWhenDurable(ack(3, 1));
    const write = outbox.takeWrite();
    outbox.writeTruncation(logIndex(1));
    outbox.persisted(write?.token ?? 0);
    expect(outbox.takeMessages()).toEqual([ack(1, 1)]);
    expect(outbox.durable).toBe(1);
  });

  it('if a snapshot replaces its entries', () => {
    const outbox = new Outbox(logIndex(0));
    outbox.writeEntries(entries(1, 5, 1));
    outbox.sendWhenDurable(ack(5, 1));
    const mark = {
      index: logIndex(3),
      term: term(2),
      at: logTime(0),
      configuration: { index: logIndex(0), payload: Buffer.alloc(0) },
      generation: 2,
    };
    outbox.writeInstall({ mark, keepsSuffix: false }, logIndex(0));
    expect(leaving(outbox)).toEqual([]);
  });
});

describe('the next write', () => {
  /** Returns an outbox with the unwritten batches 1-3, 4-6 and 7-9. */
  function withThreeBatches(): Outbox {
    const outbox = new Outbox(logIndex(0));
    for (const first of [1, 4, 7]) outbox.writeEntries(entries(first, 3, 1));
    return outbox;
  }

  const takeRanges = (outbox: Outbox) =>
    outbox.takeWrite()?.batches.map(({ first, last }) => `${first}-${last}`);

  it.each([
    [5, ['1-3', '4-5']],
    [6, ['1-3', '4-6']],
  ])('keeps the unwritten entries up to a truncation after entry %i', (after, ranges) => {
    const outbox = withThreeBatches();
    outbox.writeTruncation(logIndex(after));
    expect(takeRanges(outbox)).toEqual(ranges);
  });

  it.each([
    [4, ['5-6', '7-9']],
    [6, ['7-9']],
  ])('keeps the unwritten entries that follow a snapshot of entry %i', (index, ranges) => {
    const outbox = withThreeBatches();
    const configuration = { index: logIndex(0), payload: Buffer.alloc(0) };
    const mark = {
      index: logIndex(index),
      term: term(1),
      at: logTime(0),
      configuration,
      generation: 2,
    };
    outbox.writeInstall({ mark, keepsSuffix: true }, logIndex(0));
    expect(takeRanges(outbox)).toEqual(ranges);
  });
});
