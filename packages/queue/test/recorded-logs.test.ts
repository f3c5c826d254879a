import { writeFileSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import { brotliCompressSync, constants } from 'node:zlib';
import { describe, expect, it } from '@jest/globals';
import * as current from '@rrmq/queue';
import { differencesFrom } from '@rrmq/queue/testing';
import { type Release, record } from './support/log-recorder.ts';
import { VERSIONS, fileOf, readRecording } from './support/recordings.ts';

/** See "Recorded logs" in docs/internals/testing.md. */
const { RRMQ_RECORD_VERSION: toRecord, RRMQ_RECORD_WITH: releaseFile } = process.env;

/** `pnpm test:long recordings` replays all random logs. Otherwise, each version replays a different quarter of them. */
const RANDOM_LOG_STEP = process.env['RRMQ_TEST_LONG'] === '1' ? 1 : 4;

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
      const recording = readRecording(version);
      expect(recording.logs.length).toBeGreaterThan(100);
      // Only the names of random logs end with a number.
      const logs = recording.logs.filter(
        ({ name }, at) => !/\d$/.test(name) || (at + version) % RANDOM_LOG_STEP === 0,
      );
      // Nodes flush at different times, so no rule may depend on whether a row is in memory.
      const flushes = version === VERSIONS.at(-1);
      expect(await differencesFrom({ ...recording, logs }, flushes)).toEqual([]);
    },
  );

  it('detect a change of a nested limit', async () => {
    const limits = { 'INITIAL_BUDGET.steps': 1000, 'INITIAL_BUDGET.resultBytes': 1 };
    expect(await differencesFrom({ version: 7, limits, logs: [] })).toEqual([
      'a rule of version 7 has changed: INITIAL_BUDGET.resultBytes is no longer 1',
    ]);
  });
});
