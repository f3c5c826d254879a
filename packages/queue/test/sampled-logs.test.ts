import { existsSync } from 'node:fs';
import { expect, it } from '@jest/globals';
import { FEATURES, VERSION_MAX } from '@rrmq/contract/features';
import { differencesFrom } from '@rrmq/queue/testing';
import { FROZEN_VERSION_MAX, VERSIONS, fileOf, readRecording } from './support/recordings.ts';

/** `recorded-logs.test.ts` replays many more logs in the slow suite. */
const SAMPLE_EVERY = 20;

it('at most one cluster version is open, and it has no recording', () => {
  expect([FROZEN_VERSION_MAX, FROZEN_VERSION_MAX + 1]).toContain(VERSION_MAX);
  expect(existsSync(fileOf(FROZEN_VERSION_MAX + 1))).toBe(false);
});

it('every feature belongs to a supported cluster version', () => {
  expect(Math.max(...Object.values(FEATURES))).toBeLessThanOrEqual(VERSION_MAX);
});

it.each(VERSIONS)(
  'a sample of the recorded logs of version %i keeps its outcome',
  async (version) => {
    const recording = readRecording(version);
    const logs = recording.logs.filter(
      ({ name }, at) => /\d$/.test(name) && at % SAMPLE_EVERY === 0,
    );
    expect(logs.length).toBeGreaterThan(10);
    expect(await differencesFrom({ ...recording, logs })).toEqual([]);
  },
);
