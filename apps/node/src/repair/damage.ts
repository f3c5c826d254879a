import { StoreCorrupt, VersionUnsupported } from '@rrmq/queue';
import { RecordUnsupported } from '@rrmq/queue/internal';
import { ApplyFailed, LogCorrupt, LogRolledBack, StoreMismatch } from '@rrmq/raft';
import { systemErrorCode } from '../process/node-failure.ts';

/**
 * Returns the part of the data that an error shows to be damaged. A diverged state, an unsupported
 * version and a failed write are not damage, because a new copy of the data would not help.
 */
export function findDamagedPart(error: unknown): 'log' | 'store' | undefined {
  if (error instanceof ApplyFailed) return findDamagedPart(error.cause);
  if (error instanceof VersionUnsupported || error instanceof RecordUnsupported) return undefined;
  if (error instanceof LogCorrupt && error.isUnsupported) return undefined;
  if (error instanceof LogCorrupt || error instanceof LogRolledBack) return 'log';
  if (error instanceof StoreCorrupt || error instanceof StoreMismatch) return 'store';
  const code = systemErrorCode(error);
  if (code === undefined) return undefined;
  const { path = '', syscall } = error as NodeJS.ErrnoException;
  const isLookup = syscall === 'access' || syscall === 'stat' || syscall === 'open';
  if (code === 'EIO' && isLookup && /state-\d+\.mdb$/.test(path)) return 'store';
  const isMissing = code === 'ENOENT' && /\d{12}\.log$/.test(path);
  return isMissing || (code === 'EIO' && syscall === 'read') ? 'log' : undefined;
}

/** Returns whether the disk has reported an error, which may pass, instead of returning wrong data. */
export const isIoError = (error: unknown): boolean =>
  systemErrorCode(error instanceof ApplyFailed ? error.cause : error) === 'EIO';
