// Chooses where the data of a restored backup goes. A tmpfs would take the memory of a server on the
// same machine, and a disk can be the one that holds its data.
import { mkdtempSync, statSync, statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';

/** The free space that a server on the same disk keeps for its jobs. */
export const SPARED_BYTES = 384 * 2 ** 20;

const PREFIX = 'rrmq-restored-';

/** The numbers by which Linux identifies tmpfs and ramfs. See `man 2 statfs`. */
const MEMORY_FILE_SYSTEMS: ReadonlySet<number> = new Set([0x01_02_19_94, 0x85_84_58_f6]);

interface Place {
  readonly parent: string;
  /** Whether `SPARED_BYTES` must stay free. */
  readonly sparesSpace: boolean;
}

export interface ScratchDirectory extends Place {
  readonly path: string;
}

export interface ScratchOptions {
  /** Whether the system's temporary directory may be filled if no disk has space to spare. */
  readonly mayFillDisk: boolean;
}

/**
 * Creates and yields an empty directory, best place first. A caller that runs short of space can ask
 * for the next one, which is on another file system or may fill the same one. The caller removes
 * each directory.
 */
export function* createScratchDirectories(options: ScratchOptions): Generator<ScratchDirectory> {
  const usedDevices = new Set<number>();
  for (const place of listPlaces(options)) {
    let path: string;
    try {
      const { dev } = statSync(place.parent);
      if (place.sparesSpace && usedDevices.has(dev)) continue;
      path = mkdtempSync(join(place.parent, PREFIX));
      usedDevices.add(dev);
    } catch {
      continue;
    }
    yield { ...place, path };
  }
}

function listPlaces({ mayFillDisk }: ScratchOptions): Place[] {
  const temporary = resolve(tmpdir());
  // In a read-only container, only the working directory is writable.
  const working = { parent: findWorkingDirectory(), sparesSpace: true };
  if (process.env['TMPDIR']) return [{ parent: temporary, sparesSpace: false }, working];
  const disks = [temporary, '/var/tmp', working.parent]
    .filter((parent) => !isInMemory(parent) && hasSpaceToSpare(parent))
    .map((parent) => ({ parent, sparesSpace: true }));
  const sparesSpace = !mayFillDisk && !isInMemory(temporary);
  return [...disks, { parent: temporary, sparesSpace }, working];
}

function findWorkingDirectory(): string {
  try {
    return process.cwd();
  } catch {
    return '.'; // The directory has been deleted.
  }
}

function isInMemory(path: string): boolean {
  try {
    return process.platform === 'linux' && MEMORY_FILE_SYSTEMS.has(statfsSync(path).type);
  } catch {
    return false;
  }
}

function hasSpaceToSpare(path: string): boolean {
  try {
    const { bavail, bsize } = statfsSync(path);
    return bavail * bsize >= SPARED_BYTES;
  } catch {
    return false;
  }
}

export const isShortOfSpace = ({ parent, sparesSpace }: Place): boolean =>
  sparesSpace && !hasSpaceToSpare(parent);

export const describeShortage = ({ parent }: Place): string =>
  `${parent} has too little free space.`;

export const describeUnwritable = (): string => `${tmpdir()} is not writable.`;
