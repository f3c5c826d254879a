import { execFileSync, spawnSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';

const root = fileURLToPath(new URL('..', import.meta.url));
const FOLDERS = ['packages', 'apps']
  .flatMap((parent) => readdirSync(join(root, parent)).map((name) => `${parent}/${name}`))
  .filter((folder) => existsSync(join(root, folder, 'package.json')));
const PYPROJECT = 'packages/python/pyproject.toml';
const MANIFESTS = ['.', ...FOLDERS].map((folder) => `${folder}/package.json`);
const PAGES = [
  'docs/getting-started/install.md',
  ...['.', ...FOLDERS].map((folder) => `${folder}/README.md`),
];
const CHANGELOG =
  '# Changelog\n\n## Unreleased\n\n- Topics.\n\n## 0.0.1 - 2020-01-01\n\n- Nothing.\n';
const RELEASED = /^# Changelog\n\n## Unreleased\n\n## 90\.0\.0 - \d{4}-\d\d-\d\d\n\n- Topics\.\n/;

const FIRST_RELEASE_PAGE =
  '<!-- before-release -->\n\nBuild it.\n\n<!-- after-release\nPull `{image}:{version}`.\n-->\n';

/** Creates a repository with the real scripts and manifests, and one-line placeholders for the build output. */
let copy: string;

const read = (file: string): string => readFileSync(join(copy, file), 'utf8');
const git = (...args: string[]): string =>
  execFileSync('git', args, { cwd: copy, encoding: 'utf8' }).trim();
const release = (...args: string[]) =>
  spawnSync(process.execPath, ['scripts/release/main.mjs', ...args], {
    cwd: copy,
    encoding: 'utf8',
  });

function readPacked(name: string, path: string): string {
  const file = join(copy, `out/release/${name}-90.0.0.tgz`);
  return execFileSync('tar', ['-xzOf', file, join('package', path)], { encoding: 'utf8' });
}

const packedManifest = (name: string, folder = '.'): unknown =>
  JSON.parse(readPacked(name, join(folder, 'package.json')));

beforeEach(() => {
  copy = mkdtempSync(join(tmpdir(), 'rrmq-test-'));
  const others = [
    'scripts',
    'pnpm-workspace.yaml',
    'LICENSE',
    '.gitignore',
    'apps/node/bin',
    'apps/cli/bin',
    'packages/outbox/bin',
    'deploy',
    '.oxfmtrc.json',
    PYPROJECT,
  ];
  for (const path of [...MANIFESTS, ...PAGES, ...others]) {
    cpSync(join(root, path), join(copy, path), { recursive: true });
  }
  for (const folder of FOLDERS) {
    mkdirSync(join(copy, folder, 'dist'));
    writeFileSync(join(copy, folder, 'dist/index.js'), 'export {};\n');
  }
  mkdirSync(join(copy, 'node_modules'));
  symlinkSync(join(root, 'node_modules/oxfmt'), join(copy, 'node_modules/oxfmt'));
  writeFileSync(join(copy, 'CHANGELOG.md'), CHANGELOG);
  writeFileSync(join(copy, 'start.md'), FIRST_RELEASE_PAGE);
  git('init', '--quiet');
  git('config', 'user.name', 'Ada');
  git('config', 'user.email', 'ada@example.com');
  for (const kind of ['commit', 'tag']) git('config', `${kind}.gpgSign`, 'false');
  git('remote', 'add', 'origin', 'git@example.com:ada/rrmq.git');
  git('add', '.');
  git('commit', '--quiet', '--message', 'Begin');
});

afterEach(() => rmSync(copy, { recursive: true }));

describe('a release', () => {
  it('in a dry run, writes the tarballs and the changelog without changing the repository', () => {
    const remote = 'https://ada:secret@example.com/shop/rrmq';
    const { status, stdout } = release('90.0.0', '--dry-run', '--repository', remote);
    expect(status).toBe(0);
    expect(stdout).toContain('Wrote 10 tarballs');
    expect(readPacked('rrmq-client', 'README.md')).toContain(
      '](https://example.com/shop/rrmq/blob/v90.0.0/docs/guides/workers.md)',
    );
    const readme = readPacked('rrmq', 'README.md');
    expect(readme).toContain('](https://example.com/shop/rrmq/raw/v90.0.0/docs/captures/');
    expect(readme).not.toContain('-release');
    expect(packedManifest('rrmq-queue')).toMatchObject({
      version: '90.0.0',
      bugs: 'https://example.com/shop/rrmq/issues',
      repository: { url: 'git+https://example.com/shop/rrmq.git', directory: 'packages/queue' },
      publishConfig: { access: 'public', provenance: true },
      peerDependencies: { '@rrmq/raft': '90.0.0' },
    });
    expect(packedManifest('rrmq')).not.toHaveProperty('private');
    expect(
      execFileSync('tar', ['-tzf', join(copy, 'out/release/rrmq-90.0.0.tgz')], {
        encoding: 'utf8',
      }),
    ).toContain('package/deploy/config.schema.json');
    expect(packedManifest('rrmq', 'dist/node_modules/rrmq-node')).toHaveProperty(
      'version',
      '90.0.0',
    );
    expect(read('out/release/CHANGELOG.md')).toMatch(RELEASED);
    expect([git('status', '--porcelain'), git('tag'), git('log', '--format=%s')]).toEqual([
      '',
      '',
      'Begin',
    ]);
  });

  it('is committed and tagged once, and its tag is packed again to the same bytes', () => {
    expect(release('90.0.0').status).toBe(0);
    for (const file of MANIFESTS)
      expect(JSON.parse(read(file))).toHaveProperty('version', '90.0.0');
    expect(read(PYPROJECT)).toContain('\nversion = "90.0.0"\n');
    expect(read('CHANGELOG.md')).toMatch(RELEASED);
    expect(packedManifest('rrmq')).toHaveProperty(
      'repository.url',
      'git+https://example.com/ada/rrmq.git',
    );
    expect(read('start.md')).toBe('Pull `ghcr.io/ada/rrmq:90.0.0`.\n');
    const install = read('docs/getting-started/install.md');
    expect(install).toContain('npm install rrmq @rrmq/client');
    expect(new Set(install.match(/[\d.]+tgz/g))).toEqual(new Set(['90.0.0.tgz']));
    const hash = (): string => git('hash-object', 'out/release/rrmq-90.0.0.tgz');
    const first = hash();

    expect(release('90.0.0').status).toBe(0);
    expect(hash()).toBe(first);
    expect([git('status', '--porcelain'), git('describe')]).toEqual(['', 'v90.0.0']);
    expect(release('90.0.0-rc.1').stderr).toContain('is older than the current version 90.0.0');
    expect(release('90.0.1').stderr).toContain('nothing under "## Unreleased"');
    git('commit', '--quiet', '--allow-empty', '--message', 'Go on');
    expect(release('90.0.0').stderr).toContain('check out v90.0.0');

    writeFileSync(join(copy, 'CHANGELOG.md'), CHANGELOG);
    git('commit', '--quiet', '--all', '--message', 'Add a feature');
    expect(release('90.1.0').status).toBe(0);
    expect(read('start.md')).toBe('Pull `ghcr.io/ada/rrmq:90.1.0`.\n');
  });

  it('is refused for a tag that was created by hand, whose files still have the old version', () => {
    git('tag', 'v90.0.0');
    expect(release('90.0.0')).toMatchObject({
      status: 1,
      stderr: expect.stringContaining('v90.0.0 is not on a release commit'),
    });
  });

  it.each([
    [['v90'], 'Specify one version'],
    [['90.0.0', '--repository', '../rrmq'], 'Provenance needs a public repository'],
    [['90.0.0'], 'has uncommitted changes'],
  ])('%j is rejected: %s', (args, reason) => {
    writeFileSync(join(copy, 'notes.txt'), '');
    expect(release(...args)).toMatchObject({ status: 1, stderr: expect.stringContaining(reason) });
    expect(read('CHANGELOG.md')).toBe(CHANGELOG);
  });
});
