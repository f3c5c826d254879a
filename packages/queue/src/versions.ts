/*
 * The cluster version selects the rules of the state machine. An entry must have the same effect in every later
 * release, so `apply` calls `has` wherever a rule has changed. See `docs/decisions/0030-cluster-version.md`.
 *
 * Versions 3 to 5 have the same rules and differ only in the commands that exist. Their releases cannot apply a
 * `raise-version` command, so the state reaches version 5 when a command of that version first takes effect.
 */
import {
  FEATURES,
  type Feature,
  UNRECORDED_VERSION_MAX,
  VERSION_MAX,
  type Versioned,
  has,
} from '@rrmq/contract/features';

export const hasAllFeatures = ({ version }: Versioned): boolean => version >= VERSION_MAX;

/** Returns whether every node can decode a command or a record that needs a feature. */
export const canDecode = ({ version }: Versioned, feature: Feature): boolean =>
  has(Math.max(version, UNRECORDED_VERSION_MAX), feature);

/** Raises the version of a state that now contains data of a feature that is older than `recordedVersion`. */
export function recordUse(state: { version: number }, feature: Feature): void {
  state.version = Math.max(state.version, FEATURES[feature]);
}
