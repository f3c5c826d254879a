// Keeps other users away from a data directory. Every mode is explicit, because the umask belongs
// to the application.
import { type Stats, chmodSync, lstatSync, readFileSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { requireSameDirectory } from './node-directory-guard.ts';

export const PRIVATE_FILE_MODE = 0o600;
export const PRIVATE_DIRECTORY_MODE = 0o700;

/** The first line of the `.gitignore` that `hideFromGit` writes. */
export const GIT_IGNORE_HEADER = '# RRMQ created this file to hide its data.\n';

const GROUP_AND_OTHERS = 0o077;
const OTHERS_READ = 0o004;
const OTHERS_ENTER = 0o001;
const STICKY = 0o1000;

/** Entries that do not make a directory a shared one. The root of a volume has `lost+found`. */
const NEUTRAL_NAMES: ReadonlySet<string> = new Set(['lost+found', '.gitignore']);

/**
 * Restricts the entries that match `patterns`, which have the syntax of `.gitignore`, to their
 * owner. Also restricts the directory, unless it holds other files, which other users may need.
 * Never throws, because some volumes refuse or ignore modes. Returns whether the entries are out
 * of reach of users outside their group, which Kubernetes' `fsGroup` admits on purpose.
 */
export function makePrivate(directory: string, patterns: readonly string[]): boolean {
  if (process.platform === 'win32') return true;
  const own = new RegExp(`^(?:${patterns.map(toRegExpSource).join('|')})$`);
  const names = tryTo(() => readdirSync(directory));
  // Opening the log reports why a directory is unreadable.
  if (names === undefined) return true;
  const results = names
    .filter((name) => own.test(name))
    .map((name) => restrictTree(join(directory, name)));
  const gitIgnore = join(directory, '.gitignore');
  if (tryTo(() => readFileSync(gitIgnore, 'utf8').startsWith(GIT_IGNORE_HEADER)))
    restrictTree(gitIgnore);
  const stats = tryTo(() => statSync(directory));
  if (stats === undefined) return true;
  const hasOtherFiles = names.some((name) => !own.test(name) && !NEUTRAL_NAMES.has(name));
  const isShared = hasOtherFiles || (stats.mode & STICKY) !== 0;
  const mode = isShared ? stats.mode : restrict(directory, stats);
  return (mode & OTHERS_ENTER) === 0 || results.every(Boolean);
}

const toRegExpSource = (pattern: string): string =>
  pattern.replace(/\/$/, '').replaceAll('.', '\\.').replaceAll('*', '.*');

/** Restricts a file or a whole directory, without following symbolic links. */
function restrictTree(path: string): boolean {
  const stats = tryTo(() => lstatSync(path));
  if (stats?.isFile()) return (restrict(path, stats) & OTHERS_READ) === 0;
  if (!stats?.isDirectory()) return true;
  const isClosed = (restrict(path, stats) & OTHERS_ENTER) === 0;
  const names = tryTo(() => readdirSync(path)) ?? [];
  const results = names.map((name) => restrictTree(join(path, name)));
  return isClosed || results.every(Boolean);
}

/** Removes the permissions of the group and of other users, and returns the resulting mode. */
function restrict(path: string, { mode }: Stats): number {
  if ((mode & GROUP_AND_OTHERS) === 0) return mode;
  const changed = tryTo(() => {
    requireSameDirectory(path);
    chmodSync(path, mode & 0o7700);
    return statSync(path).mode;
  });
  return changed ?? mode;
}

function tryTo<Value>(act: () => Value): Value | undefined {
  try {
    return act();
  } catch {
    return undefined;
  }
}
