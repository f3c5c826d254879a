// Builds the Python wheel and source archive into `out/release/python`, with links to the repository that `--repository` names.
import { appendFileSync, cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { exitOnError, run } from '../packing/commands.mjs';
import { RELEASE_FOLDER, readPackage, root } from '../packing/workspace.mjs';
import { findRepository, resolveLinks } from './repository.mjs';

const FOLDER = 'packages/python';
const TOOLS = ['build==1.6.1', 'twine==7.0.0'];

exitOnError(() => {
  const { values } = parseArgs({ options: { repository: { type: 'string' } } });
  const repository = findRepository(values.repository);
  const { version } = readPackage('.').manifest;
  const stage = mkdtempSync(join(tmpdir(), 'rrmq-wheel-'));
  try {
    const source = join(stage, 'source');
    for (const name of ['LICENSE', 'pyproject.toml', 'src']) {
      cpSync(join(root, FOLDER, name), join(source, name), { recursive: true });
    }
    const readme = readFileSync(join(root, FOLDER, 'README.md'), 'utf8');
    writeFileSync(join(source, 'README.md'), resolveLinks(readme, FOLDER, { version, repository }));
    appendFileSync(
      join(source, 'pyproject.toml'),
      `
[project.urls]
Source = "${repository}"
Documentation = "${repository}/blob/v${version}/docs/guides/python.md"
Changelog = "${repository}/blob/v${version}/CHANGELOG.md"
Issues = "${repository}/issues"
`,
    );

    const out = join(RELEASE_FOLDER, 'python');
    rmSync(out, { recursive: true, force: true });
    run('python3', ['-m', 'venv', join(stage, 'tools')]);
    const python = join(stage, 'tools/bin/python');
    run(python, ['-m', 'pip', 'install', '--quiet', '--disable-pip-version-check', ...TOOLS]);
    run(python, ['-m', 'build', '--outdir', out, source], { stdio: 'inherit' });
    run(python, ['-m', 'twine', 'check', '--strict', join(out, '*')], { stdio: 'inherit' });
  } finally {
    rmSync(stage, { recursive: true });
  }
});
