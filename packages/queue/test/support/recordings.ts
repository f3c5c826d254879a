import { readFileSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { brotliDecompressSync } from 'node:zlib';
import type { Recording } from '@rrmq/queue/testing';
import { replay } from '../checks/recorded-logs.ts';
import type { QueueBuild } from './replays/queue-build.ts';
import { type ScriptedLog, computeOutcome, readScriptedLogs } from './scripted-logs.ts';

/**
 * The newest cluster version whose logs are recorded. Its rules and bytes can no longer change. The
 * next version is open while its release is built, and `pnpm release` refuses to run until it is
 * recorded. See "Recorded logs" in docs/internals/testing.md.
 */
export const FROZEN_VERSION_MAX = 28;

/** The frozen versions. Version 4 was never released, and the logs of version 5 contain its command. */
export const VERSIONS = Array.from({ length: FROZEN_VERSION_MAX - 2 }, (_, at) => at + 3).filter(
  (version) => version !== 4,
);

export const fileOf = (version: number) =>
  new URL(`../recorded-logs/version-${version}.json.br`, import.meta.url);

export const readRecording = (version: number): Recording =>
  JSON.parse(brotliDecompressSync(readFileSync(fileOf(version))).toString()) as Recording;

/** A log with a title that is unique across all versions. */
export type TitledLog = (Recording['logs'][number] | ScriptedLog) & { readonly title: string };

/** Returns the logs of a version, with only every `sample`th random log. Only their names end with a number. */
export const readLogs = (version: number, sample = 1): TitledLog[] => [
  ...readRecording(version)
    .logs.filter(({ name }, at) => !/\d$/.test(name) || at % sample === 0)
    .map((log) => ({ ...log, title: `version ${version}: ${log.name}` })),
  ...readScriptedLogs(version),
];

/** Returns whether a build computes the recorded outcome of a log. */
export async function keepsOutcome(build: QueueBuild, log: TitledLog): Promise<boolean> {
  const outcome =
    'snapshotHash' in log
      ? await computeOutcome(build, log.entries)
      : await replay(new build.QueueMachine({ host: new build.MemoryStoreHost() }), log.entries);
  return isDeepStrictEqual({ ...log, ...outcome }, log);
}
