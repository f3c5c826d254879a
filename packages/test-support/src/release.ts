import { execFile, spawnSync } from 'node:child_process';
import { promisify } from 'node:util';
import { THIS_RELEASE } from './program.ts';

/** Returns whether the commit is available. A shallow clone or an archive lacks earlier commits. */
export const hasCommit = (commit: string): boolean =>
  spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: THIS_RELEASE }).status === 0;

/** Returns the environment without the variables that would point a nested pnpm at this workspace. */
export const environmentForPnpm = (): NodeJS.ProcessEnv =>
  Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !/^(?:npm_(?!config_reg)|pnpm_)/.test(name)),
  );

/** Builds a commit of this repository in an empty directory, as that commit's `npm start` would. */
export async function buildRelease(commit: string, folder: string): Promise<void> {
  // The build runs ten compilers at once, which would otherwise starve the nodes of other tests.
  const script = 'git -C "$1" archive "$2" | tar -x && nice npm run prestart';
  const options = { cwd: folder, env: environmentForPnpm(), maxBuffer: 2 ** 26 };
  await promisify(execFile)('sh', ['-ec', script, 'sh', THIS_RELEASE, commit], options);
}
