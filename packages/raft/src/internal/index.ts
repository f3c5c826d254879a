// Only other RRMQ packages use these names. They can change or disappear in any release.

export { readLogEnd } from '../driver/force-new-cluster.ts';
export { hideFromGit } from '../log/node-git-ignore.ts';
