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

/**
 * Builds the server, the CLI and the JavaScript SDK of a commit of this repository in an empty
 * directory. The commit's own helpers select its version of pnpm.
 */
export async function buildRelease(commit: string, folder: string): Promise<void> {
  const filters = ['rrmq-node', '@rrmq/cli', '@rrmq/client'].map((name) => `--filter=${name}`);
  const build = `
    import { installDependencies, turbo } from './scripts/packing/commands.mjs';
    installDependencies();
    turbo(${JSON.stringify(['build', ...filters])});`;
  // The build runs several compilers at once, which would otherwise starve the nodes of other tests.
  const script = 'git -C "$1" archive "$2" | tar -x && nice node --input-type=module --eval "$3"';
  const options = { cwd: folder, env: environmentForPnpm(), maxBuffer: 2 ** 26 };
  await promisify(execFile)('sh', ['-ec', script, 'sh', THIS_RELEASE, commit, build], options);
}
