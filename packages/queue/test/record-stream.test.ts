import { describe, expect, it } from '@jest/globals';
import {
  CHUNK_PAYLOAD_BYTES_MAX,
  type RecordStreamState,
  STREAM_START,
  encodeRecord,
  readRecords,
} from '../src/store/snapshot-format.ts';
import type { StoreEntry } from '../src/store/store-map.ts';

const recordOf = (bytes: number) =>
  encodeRecord({ key: Buffer.from('key'), value: Buffer.alloc(bytes, `${bytes} bytes`) });

function readInPieces(stream: Buffer, size: number, resume = (state: RecordStreamState) => state) {
  const entries: StoreEntry[] = [];
  const buffers = new Set<ArrayBufferLike>();
  let state = STREAM_START;
  for (let at = 0; at < stream.length; at += size) {
    const step = readRecords(resume(state), stream.subarray(at, at + size));
    if (step === undefined) throw new Error(`The piece at ${at} was rejected.`);
    ({ state } = step);
    entries.push(...step.entries);
    if (state.rest.length > 0) buffers.add(state.rest.buffer);
  }
  return { isIntact: Buffer.concat(entries.map(encodeRecord)).equals(stream), buffers };
}

describe('records that span many chunks', () => {
  const stream = Buffer.concat([600_000, 10, 2_000_000, 300_000, 5].map(recordOf));

  it.each([1001, CHUNK_PAYLOAD_BYTES_MAX, 600_009, 600_031, 1_000_000])(
    'are read intact from pieces of %d bytes',
    (size) => {
      expect(readInPieces(stream, size).isIntact).toBe(true);
    },
  );

  it('are read intact if the node restarts after every chunk', () => {
    const { isIntact } = readInPieces(stream, 100_000, ({ records, checksum, complete, rest }) => ({
      records,
      checksum,
      complete,
      rest,
    }));
    expect(isIntact).toBe(true);
  });

  it('are collected in one buffer', () => {
    expect(readInPieces(recordOf(2_000_000), CHUNK_PAYLOAD_BYTES_MAX).buffers.size).toBe(1);
  });
});
