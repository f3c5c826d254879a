import { describe, expect, it } from '@jest/globals';
import { ByteReader } from '../src/bytes/byte-reader.ts';
import { type Layout, U8, toBytes, trailingParts } from '../src/bytes/layout.ts';
import { decodeTopic, encodeTopic, newTopicRecord } from '../src/state/topics/topic-record.ts';

const SLOT = 3;
const record = newTopicRecord({ number: 7, slot: SLOT, name: 't', createdAt: 1 });
const redrive = {
  to: { name: 'ü', number: 8 },
  moved: 0,
  left: 5,
  unvisited: 5,
  after: 0,
  ratePerSecond: 2,
  nextAt: 9,
  waitsFor: undefined,
};

describe('a topic record', () => {
  it.each([
    ['begins', redrive],
    [
      'has skipped some messages and is waiting',
      { ...redrive, moved: 1, left: 4, unvisited: 2, after: 6 },
    ],
    [
      'searches for answers',
      { ...redrive, answers: { sequence: 2, path: [{ flow: 3, position: 4 }] } },
    ],
    ['waits for a body', { ...redrive, waitsFor: 100 }],
    ['waits for an empty body', { ...redrive, ratePerSecond: undefined, waitsFor: 0 }],
  ])('keeps a redrive that %s', (_, task) => {
    const entry = encodeTopic({ ...record, redrive: task });
    const { value } = entry;
    expect(value).toBeDefined();
    expect(decodeTopic(SLOT, { key: entry.key, value }).redrive).toEqual(task);
  });
});

describe('the optional parts of a record', () => {
  type Value = { readonly old?: number; readonly added?: number };
  const oldPart = { bit: 7, fields: { old: U8 } };
  const earlier = trailingParts<Value>({}, [oldPart]);
  const later = trailingParts<Value>({}, [oldPart, { bit: 8, fields: { added: U8 } }]);
  const decode = (layout: Layout<Value>, hex: string) => {
    const reader = new ByteReader(Buffer.from(hex, 'hex'));
    const value = layout.read(reader);
    return reader.complete ? value : 'malformed';
  };

  it.each([
    [{}, '00'],
    [{ old: 5 }, '8005'],
  ])('keep the bytes of %j when a ninth part is declared', (value, hex) => {
    for (const layout of [earlier, later]) {
      expect(toBytes(layout, value).toString('hex')).toBe(hex);
      expect(decode(layout, hex)).toEqual(value);
    }
  });

  it.each([
    [{ added: 9 }, '000109'],
    [{ old: 5, added: 9 }, '80050109'],
  ])('store %j in a second group, which an earlier release rejects', (value, hex) => {
    expect(toBytes(later, value).toString('hex')).toBe(hex);
    expect(decode(later, hex)).toEqual(value);
    expect(decode(earlier, hex)).toBe('malformed');
  });

  it.each(['', '01', '0000', '0002', '0001', '00010900'])('reject the bytes "%s"', (hex) => {
    expect(decode(later, hex)).toBe('malformed');
  });
});
