import { expect, it } from '@jest/globals';
import { remoteName } from '../src/storage/data-directory.ts';

it.each([
  [0x6969, 'NFS'],
  [0xff534d42, 'SMB'],
  [0xff534d42 - 2 ** 32, 'SMB'],
  [0xef53, undefined],
  [0, undefined],
])('file system type %d is identified as %s', (type, name) => {
  expect(remoteName(type)).toBe(name);
});
