// Installs the site's tools, and passes all arguments to site/build.mjs. Run it with `pnpm docs:site`.
import { join } from 'node:path';
import { exitOnError, installDependencies, run } from './packing/commands.mjs';
import { root } from './packing/workspace.mjs';

exitOnError(() => {
  const cwd = join(root, 'site');
  installDependencies({ cwd });
  run(process.execPath, ['build.mjs', ...process.argv.slice(2)], { cwd, stdio: 'inherit' });
});
