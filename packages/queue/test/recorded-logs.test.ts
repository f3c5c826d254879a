import { readFileSync, writeFileSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import { brotliCompressSync, brotliDecompressSync, constants } from 'node:zlib';
import { describe, expect, it } from '@jest/globals';
import * as current from '@rrmq/queue';
import { type Recording, differencesFrom } from '@rrmq/queue/testing';
import { type Release, record } from './support/log-recorder.ts';

/** Version 4 was never released. The logs of version 5 contain its command. */
const VERSIONS = Array.from({ length: current.VERSION_MAX - 2 }, (_, at) => at + 3).filter(
  (version) => version !== 4,
);

/** See "Recorded logs" in docs/internals/testing.md. */
const { RRMQ_RECORD_VERSION: toRecord, RRMQ_RECORD_WITH: releaseFile } = process.env;

const fileOf = (version: number) =>
  new URL(`recorded-logs/version-${version}.json.br`, import.meta.url);

async function recordAs(version: number): Promise<void> {
  const release = releaseFile
    ? ((await import(pathToFileURL(releaseFile).href)) as Release)
    : current;
  const text = JSON.stringify(await record(release, version));
  // A recording is never replaced, because it defines what its version means.
  writeFileSync(
    fileOf(version),
    brotliCompressSync(text, {
      params: { [constants.BROTLI_PARAM_QUALITY]: 9, [constants.BROTLI_PARAM_LGWIN]: 24 },
    }),
    { flag: 'wx' },
  );
}

describe('recorded logs', () => {
  it.each(VERSIONS)(
    'of version %i have the same outcome as in its first release',
    async (version) => {
      if (toRecord === String(version)) await recordAs(version);
      const text = brotliDecompressSync(readFileSync(fileOf(version))).toString();
      const recording = JSON.parse(text) as Recording;
      expect(recording.logs.length).toBeGreaterThan(100);
      expect(await differencesFrom(recording)).toEqual([]);
    },
    300_000,
  );

  it('detect a change of a nested limit', async () => {
    const limits = { 'INITIAL_BUDGET.steps': 1000, 'INITIAL_BUDGET.resultBytes': 1 };
    expect(await differencesFrom({ version: 7, limits, logs: [] })).toEqual([
      'a rule of version 7 has changed: INITIAL_BUDGET.resultBytes is no longer 1',
    ]);
  });
});
