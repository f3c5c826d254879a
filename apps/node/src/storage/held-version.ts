import { FEATURES, UNRECORDED_VERSION_MAX } from '@rrmq/contract/features';
import type { Settings } from '../settings/settings.ts';
import { holdsLog, ifReadable } from './data-directory.ts';
import { readPreviousHold } from './settings-changes.ts';

/**
 * Returns the version that a node announces as its hold.
 *
 * From version 6 on, the log records the cluster version, which never decreases. A hold at any lower version therefore
 * keeps the recorded one, even on a node that has not received the log yet. Below version 6, the hold itself selects
 * the version, so `current` must tell the releases of versions 3 and 5 apart. Only the former recorded no settings.
 */
export function resolveHeldVersion(
  { holdVersion }: Pick<Settings, 'holdVersion'>,
  directory: string,
): number | undefined {
  if (holdVersion !== 'current') return holdVersion;
  const previous = readPreviousHold(directory);
  if (previous === undefined)
    return ifReadable(() => holdsLog(directory)) ? FEATURES.base : UNRECORDED_VERSION_MAX;
  return previous.heldVersion ?? UNRECORDED_VERSION_MAX;
}
