// Decides below how much free space a node reports `disk-low`.
import { NodeDisk } from '@rrmq/raft';
import type { Settings } from '../settings/settings.ts';

const DEFAULT_BYTES_MAX = 1e9;

/** On a volume of 1 GB, this share warns before the leader deletes completed jobs to free space. */
const DEFAULT_SHARE = 0.25;

/** The least space between the default warning and the first refused publish. */
const HEADROOM_BYTES_MIN = 2 ** 26;

type DiskSettings = Pick<Settings, 'diskLowBytes' | 'reserveBytes'>;

/**
 * Returns the limit for the free space. Space inside the store lowers the limit, but not down to
 * the reserve, because the log cannot use that space.
 */
export function computeLowDiskLimit(
  { diskLowBytes, reserveBytes }: DiskSettings,
  volumeBytes: number,
  reusableBytes: number,
): number {
  const floorBytes = reserveBytes + Math.max(reserveBytes / 2, HEADROOM_BYTES_MIN);
  const wantedBytes = diskLowBytes ?? Math.min(DEFAULT_BYTES_MAX, DEFAULT_SHARE * volumeBytes);
  return Math.max(wantedBytes - reusableBytes, Math.min(floorBytes, diskLowBytes ?? Infinity));
}

/**
 * Returns a function that gives the current limit. A volume can be enlarged at any time, so each
 * call starts a measurement for the later ones.
 */
export function watchLowDiskLimit(
  directory: string,
  settings: DiskSettings,
  store: { readonly reusableBytes: number },
): () => number {
  const disk = new NodeDisk();
  let volumeBytes = 0;
  let isMeasuring = false;
  const measure = async (): Promise<void> => {
    isMeasuring = true;
    const measured = await disk.totalBytes(directory).catch(() => 0);
    if (measured > 0) volumeBytes = measured;
    isMeasuring = false;
  };
  void measure();
  return () => {
    if (!isMeasuring) void measure();
    return computeLowDiskLimit(settings, volumeBytes, store.reusableBytes);
  };
}
