import { describe, expect, it } from '@jest/globals';
import { logIndex, nodeId } from '@rrmq/raft';
import { pino } from 'pino';
import { logEvent } from '../src/background/event-log.ts';

describe('the disk space log message', () => {
  it('is accurate on any node, since one full disk does not stop publishing', () => {
    const lines: string[] = [];
    const logger = pino({ base: null }, { write: (line) => void lines.push(line) });
    logEvent(logger, {
      kind: 'room-changed',
      room: false,
      freeBytes: 60_000_000,
      roomBytes: 61_000_000,
    });
    logEvent(logger, {
      kind: 'room-changed',
      room: true,
      freeBytes: 60_000_000,
      roomBytes: 90_000_000,
    });
    const said = lines.map((line) => (JSON.parse(line) as { readonly msg: string }).msg);
    expect(said).toEqual([
      'The disk is almost full (57 MiB free). Publishes are rejected unless a majority of nodes have enough space. Consuming still works.',
      'Storage available: 85 MiB (57 MiB free on disk)',
    ]);
  });
});

describe('the snapshot log message', () => {
  it.each([
    [1, []],
    [3, [expect.stringMatching(/to node 4 again \(attempt 3\)\..*--keep-log-bytes/)]],
  ])('is a warning only for a repeated attempt (attempt %i)', (attempt, expected) => {
    const lines: string[] = [];
    const logger = pino({ level: 'warn' }, { write: (line) => void lines.push(line) });
    logEvent(logger, { kind: 'snapshot-sending', peer: nodeId(4), index: logIndex(9), attempt });
    expect(lines).toEqual(expected);
  });
});

describe('the stall warning', () => {
  it.each([
    [1_000, []],
    [60_000, ['The process stalled for 394 ms']],
  ])('is logged only after startup (uptime: %i ms)', (ageMs, expected) => {
    const lines: string[] = [];
    const logger = pino({ base: null }, { write: (line) => void lines.push(line) });
    logEvent(logger, { kind: 'stalled', gapMs: 394 }, ageMs);
    const said = lines.map((line) => (JSON.parse(line) as { readonly msg: string }).msg);
    expect(said).toEqual(expected);
  });
});
