// Only other RRMQ packages use these names. They can change or disappear in any release.

export { assert } from '../core/assert.ts';
export { term } from '../core/numbers.ts';
export { isQuorum } from '../core/quorum.ts';
export {
  type GroupVersions,
  type MemberVersions,
  type VersionOffer,
  acceptedVersion,
} from '../core/versions.ts';
export { readLogEnd } from '../driver/force-new-cluster.ts';
export { SUPERSEDED_FILE } from '../founding/guard.ts';
export {
  type Newcomer,
  type PeerProbe,
  type StartupStep,
  hasHadLeader,
  isSameAddress,
  membersOf,
  nextStep,
} from '../founding/next-step.ts';
export { DirectoryReplaced, codeOf } from '../log/errors.ts';
export { guardDataDirectory, requireSameDirectory } from '../log/node-directory-guard.ts';
export { LOG_FILES, hideFromGit } from '../log/node-git-ignore.ts';
export {
  PRIVATE_DIRECTORY_MODE,
  PRIVATE_FILE_MODE,
  makePrivate,
} from '../log/node-private-files.ts';
export { isDirectoryLocked } from '../log/node-lock.ts';
export { verifyLog } from '../log/verify.ts';
export { DamagedLog } from '../salvage/damaged-log.ts';
export { correctFlippedBit } from '../salvage/flipped-bit.ts';
export { type DirectoryOwner, replaceLog } from '../salvage/replace-log.ts';
export { readAroundErrors } from '../salvage/segment-scan.ts';
export { PEER_PROTOCOL } from '../transport/node-network.ts';
export { checkServerIdentity } from '../transport/node-server-identity.ts';
