import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { BodyWriter, combinePieces } from '../src/json/body-writer.ts';
import { BodyPieces } from '../src/replies/reply.ts';

const part = fc.record({
  kind: fc.constantFrom('byte', 'text', 'base64', 'bytes'),
  unit: fc.constantFrom('a', 'é', '質', '👍'),
  times: fc.oneof(fc.nat(50), fc.nat(3000), fc.nat(70_000)),
});

describe('BodyWriter', () => {
  it('produces its parts in order, whatever their sizes', () => {
    fc.assert(
      fc.property(fc.array(part, { maxLength: 12 }), (parts) => {
        const writer = new BodyWriter();
        const expected = parts.map(({ kind, unit, times }) => {
          const text = unit.repeat(times);
          if (kind === 'byte') writer.byte(0x2c);
          else if (kind === 'text') writer.text(text);
          else if (kind === 'base64') writer.base64(Buffer.from(text));
          else writer.bytes(Buffer.from(`<${text}>`), 1, 1 + Buffer.byteLength(text));
          if (kind === 'base64') return Buffer.from(text).toString('base64');
          return kind === 'byte' ? ',' : text;
        });
        return Buffer.concat(writer.finish()).toString() === expected.join('');
      }),
      { numRuns: 100, seed: 1 },
    );
  });

  it.each([
    { what: 'sends most of a buffer without copying it', end: 900_000, isCopied: false },
    { what: 'copies a small part of a large buffer', end: 10_000, isCopied: true },
  ])('$what', ({ end, isCopied }) => {
    const source = Buffer.alloc(1_000_000);
    const body = combinePieces(new BodyWriter().bytes(source, 0, end).finish());
    const pieces = body instanceof BodyPieces ? body.pieces : [body];
    expect(pieces.map(({ buffer }) => buffer !== source.buffer)).toEqual([isCopied]);
  });
});
