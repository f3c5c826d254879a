// Follows the released tutorial in an empty folder, and checks the output that it shows.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { run } from '../packing/commands.mjs';
import { withServer } from './processes.mjs';

/**
 * @param {string} clone The clone whose tutorial to follow.
 * @param {string} folder An empty folder.
 * @param {NodeJS.ProcessEnv} env Selects the Node.js version and the registry.
 * @param {(project: string) => void} afterward Runs while the tutorial's cluster is still up.
 * @returns {Promise<void>}
 */
export async function followTutorial(clone, folder, env, afterward) {
  const page = readFileSync(join(clone, 'docs/getting-started/tutorial.md'), 'utf8');
  /** @type {(language: string) => string[]} */
  const listBlocks = (language) =>
    Array.from(
      page.matchAll(new RegExp(`^\`\`\`${language}\n([^]*?)^\`\`\`$`, 'gm')),
      ([, code = '']) => code,
    );
  /** @type {(script: string, cwd: string) => string} */
  const bash = (script, cwd) => run('bash', ['-euo', 'pipefail', '-c', script], { cwd, env });

  const [install = '', start = '', ...steps] = listBlocks('sh');
  bash(install, folder);
  const cwd = join(folder, 'rrmq-tutorial');
  writeFileSync(join(cwd, 'worker.mjs'), listBlocks('js').join(''));
  const leaderRow = /^.* leader +\d+ +(\d+)$/m;
  const server = { script: start, cwd, env, log: join(folder, 'cluster.log'), ready: leaderRow };
  await withServer(server, (started) => {
    const output = bash(steps.join('').replace('<pid>', leaderRow.exec(started)?.[1] ?? ''), cwd);
    const missing = listBlocks('text').find((shown) => !`${output}\n`.includes(shown));
    if (missing !== undefined)
      throw new Error(`The tutorial did not print:\n${missing}It printed:\n${output}`);
    afterward(cwd);
  });
}
