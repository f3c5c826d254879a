import { readFileSync, readdirSync, utimesSync, writeFileSync } from 'node:fs';
import { basename } from 'node:path';
import { cachedDataVersionTag } from 'node:v8';
import { Script } from 'node:vm';
import { describe, expect, it, jest } from '@jest/globals';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { CompiledProgram } from '../src/compiled-program.ts';

const sourceOf = (answer: number): string =>
  `const { sep } = require('node:path'); exports.answer = () => ${answer}; exports.sep = sep;`;

const answerOf = ({ exports }: CompiledProgram): unknown =>
  (exports as { readonly answer: () => number }).answer();

/** Returns the cache file path for the current V8 version and flags. */
const compiledFile = (file: string): string => `${file}.${cachedDataVersionTag()}.compiled`;

/** Creates a program, runs it once and saves its code cache. */
async function keptProgram(folder: TempFolder): Promise<string> {
  const file = folder.file('program.cjs');
  writeFileSync(file, sourceOf(42));
  const first = new CompiledProgram(file);
  expect([first.isCacheHit, answerOf(first)]).toEqual([false, 42]);
  await first.saveCache();
  return file;
}

describe('the code cache', () => {
  it('is written next to the program and used by the next run', async () => {
    using folder = new TempFolder();
    const file = await keptProgram(folder);
    const next = new CompiledProgram(file);
    expect([next.isCacheHit, answerOf(next)]).toEqual([true, 42]);
    expect(readdirSync(folder.path)).toEqual(['program.cjs', basename(compiledFile(file))]);
  });

  it('keeps only the three newest files for other Node.js versions or flags', async () => {
    using folder = new TempFolder();
    const others = [1, 2, 3, 4, 5].map((age) => {
      const file = folder.file(`program.cjs.${age}.compiled`);
      writeFileSync(file, '');
      utimesSync(file, new Date(), new Date(Date.now() - age * 60_000));
      return file;
    });
    const file = await keptProgram(folder);
    const left = [file, compiledFile(file), ...others.slice(0, 3)].map((path) => basename(path));
    expect(readdirSync(folder.path).toSorted()).toEqual(left.toSorted());
  });

  it('is ignored when the source changes but its length does not', async () => {
    using folder = new TempFolder();
    const file = await keptProgram(folder);
    writeFileSync(file, sourceOf(43));
    const next = new CompiledProgram(file);
    expect([next.isCacheHit, answerOf(next)]).toEqual([false, 43]);
    await next.saveCache();
    expect(new CompiledProgram(file).isCacheHit).toBe(true);
  });

  it('is ignored when any part of it is corrupt', async () => {
    using folder = new TempFolder();
    const file = await keptProgram(folder);
    const kept = readFileSync(compiledFile(file));
    for (const place of [0, 40, kept.length >> 1, kept.length - 1]) {
      const damaged = Buffer.from(kept);
      damaged[place] = (damaged[place] ?? 0) ^ 1;
      writeFileSync(compiledFile(file), damaged);
      const next = new CompiledProgram(file);
      expect([next.isCacheHit, answerOf(next)]).toEqual([false, 42]);
    }
    writeFileSync(compiledFile(file), kept.subarray(0, 20));
    expect(new CompiledProgram(file).isCacheHit).toBe(false);
  });

  it('is not made when the directory is not writable', async () => {
    const folder = new TempFolder();
    const file = folder.file('program.cjs');
    writeFileSync(file, sourceOf(42));
    const program = new CompiledProgram(file);
    folder[Symbol.dispose]();
    using made = jest.spyOn(Script.prototype, 'createCachedData');
    await expect(program.saveCache()).resolves.toBeUndefined();
    expect(made).not.toHaveBeenCalled();
  });
});
