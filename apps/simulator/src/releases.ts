import { FEATURES, UNRECORDED_VERSION_MAX } from '@rrmq/contract/features';
import { VERSION_MAX } from '@rrmq/queue';

/** The release that a node runs, and its `--hold-version` setting. */
export interface Release {
  readonly supportedVersion: number;
  readonly heldVersion?: number;
}

/** The releases from which an upgrade can start. */
export const OLD_RELEASES: readonly [Release, ...Release[]] = [
  { supportedVersion: UNRECORDED_VERSION_MAX },
  { supportedVersion: FEATURES.recordedVersion },
  { supportedVersion: FEATURES.packedKeys },
];

/** The release from which an upgrade starts in the seeds that have move clients. */
export const BEFORE_MOVES: Release = { supportedVersion: FEATURES.jobs };

export const NEW: Release = { supportedVersion: VERSION_MAX };
