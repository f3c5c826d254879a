// Proves that the recorded logs use every feature, by withholding each one and expecting a log to fail.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, it } from '@jest/globals';
import { FEATURES, type Feature } from '@rrmq/contract/features';
import {
  FROZEN_VERSION_MAX,
  type TitledLog,
  VERSIONS,
  keepsOutcome,
  readLogs,
} from './support/recordings.ts';
import { type QueueBuild, ROOT, bundleQueue, loadBundle } from './support/replays/queue-build.ts';

/** The features that no log can need. */
const EXCEPTIONS: Readonly<Partial<Record<Feature, string>>> = {
  base: 'Every cluster has it.',
  recordedVersion: 'Its rule stops the node at an unknown command, so no log can continue.',
  packedDedupIds: 'It selects the layout of local rows, which a snapshot unpacks.',
  pagedDedupIds: 'It selects the layout of local rows, which a snapshot unpacks.',
  midnightCron: 'Only the leader evaluates cron expressions.',
  cronSeconds: 'Only the leader evaluates cron expressions.',
  awsApi: 'It adds HTTP APIs, and no rule of the state machine.',
  cancelPreviews: 'It adds a dry run, which is not logged.',
  keysPerClient: 'It changes how the HTTP server derives an idempotency key.',
  readScope: 'Only the HTTP server interprets the scopes of a token.',
  controlScope: 'Only the HTTP server interprets the scopes of a token.',
};

const UNREACHED_VERSION = 10_000;

let build: QueueBuild & { readonly FEATURES: Record<Feature, number> };

beforeAll(async () => {
  // A cluster of the newest version skips the check of a command's feature, so the build gets a newer one.
  const file = join(ROOT, 'packages/contract/src/features/features.ts');
  const source = `${readFileSync(file, 'utf8')}\nFEATURES.unreached = ${UNREACHED_VERSION};`;
  build = (await loadBundle(await bundleQueue(ROOT, new Map([[file, source]])))) as typeof build;
});

let cached: { readonly version: number; readonly logs: readonly TitledLog[] } | undefined;

/** Returns the logs of a version, starting with those that replay fastest. */
function listLogs(version: number): readonly TitledLog[] {
  const sizeOf = ({ entries }: TitledLog): number =>
    entries.reduce(
      (sum, [, content]) => sum + (typeof content === 'string' ? content.length : 0),
      0,
    );
  if (cached?.version !== version)
    cached = { version, logs: readLogs(version).toSorted((a, b) => sizeOf(a) - sizeOf(b)) };
  return cached.logs;
}

/** Returns a log of the feature's own version whose outcome changes if no cluster has the feature. */
async function findLogThatNeeds(feature: Feature): Promise<TitledLog | undefined> {
  const logs = listLogs(VERSIONS.find((each) => each >= FEATURES[feature]) ?? 0);
  // A script that names the feature saves the search, which is long if only large logs need the feature.
  const named = logs.filter(({ name }) => name.endsWith(`, with ${feature}`));
  build.FEATURES[feature] = UNREACHED_VERSION;
  try {
    for (const log of [...named, ...logs])
      if (!(await keepsOutcome(build, log).catch(() => false))) return log;
    return undefined;
  } finally {
    build.FEATURES[feature] = FEATURES[feature];
  }
}

describe('a recorded log', () => {
  const features = (Object.keys(FEATURES) as Feature[]).filter(
    (name) => FEATURES[name] <= FROZEN_VERSION_MAX && !(name in EXCEPTIONS),
  );

  it.each(features)('needs the feature %s', async (feature) => {
    const log = await findLogThatNeeds(feature);
    if (log === undefined)
      throw new Error(
        `No log of version ${FEATURES[feature]} uses the feature "${feature}". Add a generator to log-recorder.ts before you record the version, or add a script to feature-scripts.ts.`,
      );
    expect(await keepsOutcome(build, log)).toBe(true);
  });
});
