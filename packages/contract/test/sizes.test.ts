import { expect, it } from '@jest/globals';
import { readSize, sizeText } from '../src/text/sizes.ts';

it.each([
  ['500', 500, '500 B'],
  [' 64kib ', 65_536, '64 KiB'],
  ['1.5 GiB', 1_610_612_736, '1536 MiB'],
  ['2GB', 2_000_000_000, '2 GB'],
  ['1048577 B', 1_048_577, '1048577 B'],
])('reads the size "%s" and formats it without rounding', (text, bytes, formatted) => {
  expect([readSize(text), sizeText(bytes), readSize(formatted)]).toEqual([bytes, formatted, bytes]);
});

it.each(['', '0', '-1', 'MiB', '1 M', '1,5 GB', '1e3', '99999999 TiB'])(
  'rejects the size "%s"',
  (text) => expect(readSize(text)).toBeUndefined(),
);
