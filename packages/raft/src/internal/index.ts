// Only other RRMQ packages use these names. They can change or disappear in any release.

export { readLogEnd } from '../driver/force-new-cluster.ts';
export { DirectoryReplaced } from '../log/errors.ts';
export { guardDataDirectory, requireSameDirectory } from '../log/node-directory-guard.ts';
export { hideFromGit } from '../log/node-git-ignore.ts';
export { verifyLog } from '../log/verify.ts';
export { DamagedLog } from '../salvage/damaged-log.ts';
export { correctFlippedBit } from '../salvage/flipped-bit.ts';
export { type DirectoryOwner, replaceLog } from '../salvage/replace-log.ts';
export { readAroundErrors } from '../salvage/segment-scan.ts';
export { isDirectoryLocked } from '../log/node-lock.ts';
export { checkServerIdentity } from '../transport/node-server-identity.ts';
