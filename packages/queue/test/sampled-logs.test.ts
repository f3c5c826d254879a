import { expect, it } from '@jest/globals';
import { differencesFrom } from '@rrmq/queue/testing';
import { VERSIONS, readRecording } from './support/recordings.ts';

/** `recorded-logs.test.ts` replays many more logs in the slow suite. */
const SAMPLE_EVERY = 20;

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
