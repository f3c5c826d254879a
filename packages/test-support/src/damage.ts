// Damages the files of a data directory, as a failing disk or a careless script would.
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import * as fs from 'node:fs';
import { join } from 'node:path';

const BLOCK_BYTES = 4096;

const KINDS = ['flip', 'zero', 'truncate', 'delete'] as const;
const FILE_NAMES = { log: /^\d+\.log$/, store: /^state-\d+\.mdb$/ };

export interface Damage {
  readonly kind: (typeof KINDS)[number];
  readonly target: keyof typeof FILE_NAMES;
  readonly file: string;
  readonly offset: number;
}

/** Returns the paths of a directory's log segments or store files, in the order of their names. */
export const listDataFiles = (directory: string, target: Damage['target']): string[] =>
  fs
    .readdirSync(directory)
    .filter((name) => FILE_NAMES[target].test(name))
    .toSorted()
    .map((name) => join(directory, name));

/** Damages one file in place. The seed chooses the position, and whatever `fixed` leaves open. */
export function damageDirectory(
  directory: string,
  seed: number,
  fixed: Partial<Pick<Damage, 'kind' | 'target'>> = {},
): Damage {
  const draw = (name: string, count: number): number =>
    hash('sha256', `${seed} ${name}`, 'buffer').readUInt32LE() % count;
  const kind = fixed.kind ?? KINDS[draw('kind', KINDS.length)] ?? 'flip';
  const target = fixed.target ?? (draw('target', 2) === 0 ? 'log' : 'store');
  const files = listDataFiles(directory, target);
  const file = files[draw('file', files.length)];
  assert(file !== undefined, `${directory} has no ${target} file.`);
  // Damage to padding has no effect, so move on to the next byte that holds data.
  const bytes = fs.readFileSync(file);
  const start = draw('offset', bytes.findLastIndex((byte) => byte !== 0) + 1);
  const offset = start + bytes.subarray(start).findIndex((byte) => byte !== 0);
  if (kind === 'flip') flipBit(file, offset, draw('bit', 8));
  else if (kind === 'zero') zeroBlock(file, offset);
  else if (kind === 'truncate') fs.truncateSync(file, offset);
  else fs.rmSync(file);
  return { kind, target, file, offset };
}

export function flipBit(file: string, offset: number, bit = 0): void {
  overwrite(file, offset, Buffer.of(fs.readFileSync(file).readUInt8(offset) ^ (1 << bit)));
}

/** Zeroes the block that contains the byte at `offset`. */
export function zeroBlock(file: string, offset: number): void {
  const start = offset - (offset % BLOCK_BYTES);
  overwrite(file, start, Buffer.alloc(Math.min(BLOCK_BYTES, fs.statSync(file).size - start)));
}

/** Returns every position of `text` in the files. Free pages of a store can hold old copies. */
export function findText(
  files: readonly string[],
  text: string,
): { file: string; offset: number }[] {
  const found = [];
  for (const file of files) {
    const bytes = fs.readFileSync(file);
    for (let at = bytes.indexOf(text); at !== -1; at = bytes.indexOf(text, at + 1))
      found.push({ file, offset: at });
  }
  assert(found.length > 0, `No file contains "${text}".`);
  return found;
}

export function overwrite(file: string, offset: number, bytes: Buffer): void {
  const descriptor = fs.openSync(file, 'r+');
  try {
    fs.writeSync(descriptor, bytes, 0, bytes.length, offset);
  } finally {
    fs.closeSync(descriptor);
  }
}
