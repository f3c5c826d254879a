import { execFile, execFileSync, spawnSync } from 'node:child_process';
import { once } from 'node:events';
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
import { type IncomingMessage, createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { VERSION_MAX } from '../packages/contract/src/features/features.ts';

const root = fileURLToPath(new URL('..', import.meta.url));
const FOLDERS = ['packages', 'apps']
  .flatMap((parent) => readdirSync(join(root, parent)).map((name) => `${parent}/${name}`))
  .filter((folder) => existsSync(join(root, folder, 'package.json')));
const PYPROJECT = 'packages/python/pyproject.toml';
const SERVER_PYPROJECT = 'packages/python/server/pyproject.toml';
const FEATURE_TABLE = 'packages/contract/src/features/features.ts';
const RECORDINGS = 'packages/queue/test/recorded-logs';
const RECORDING = `${RECORDINGS}/version-${VERSION_MAX}.json.br`;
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
    'docs',
    'examples/README.md',
    'examples/agent',
    'examples/ai-sdk',
    'SECURITY.md',
    '.oxfmtrc.json',
    PYPROJECT,
    SERVER_PYPROJECT,
    FEATURE_TABLE,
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
  mkdirSync(join(copy, RECORDINGS), { recursive: true });
  writeFileSync(join(copy, RECORDING), '');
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
    const install = readPacked('rrmq', 'manual/docs/getting-started/install.md');
    expect(install).toContain('npm install rrmq @rrmq/client');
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
      publishConfig: { access: 'public' },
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
    expect(release('90.0.0')).toMatchObject({
      status: 0,
      stdout: expect.stringContaining('The first publication'),
    });
    for (const file of MANIFESTS)
      expect(JSON.parse(read(file))).toHaveProperty('version', '90.0.0');
    for (const file of [PYPROJECT, SERVER_PYPROJECT])
      expect(read(file)).toContain('\nversion = "90.0.0"\n');
    expect(read(PYPROJECT)).toContain('["rrmq-server==90.0.0"]');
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
    expect(release('90.1.0')).toMatchObject({
      status: 0,
      stdout: expect.not.stringContaining('The first publication'),
    });
    expect(read('start.md')).toBe('Pull `ghcr.io/ada/rrmq:90.1.0`.\n');
  });

  it.each(['', '-rc.1'])(
    'of the version that the manifests and the changelog already name dates its section: "%s"',
    (suffix) => {
      const { version } = JSON.parse(read('package.json')) as { version: string };
      const planned = version.replace(/-.*/, '');
      writeFileSync(join(copy, 'package.json'), read('package.json').replace(version, planned));
      const changelog = CHANGELOG.replace('## Unreleased', `## ${planned} - Unreleased`);
      writeFileSync(join(copy, 'CHANGELOG.md'), changelog);
      git('commit', '--quiet', '--all', '--message', 'Name the next release');
      expect(release('0.0.1').stderr).toContain('is older than the current version');
      expect(release(planned + suffix).status).toBe(0);
      expect(read('CHANGELOG.md').replace(planned + suffix, '90.0.0')).toMatch(RELEASED);
      expect(git('describe')).toBe(`v${planned}${suffix}`);
    },
  );

  it('is refused while the newest cluster version has no recording, except in a dry run', () => {
    git('rm', '--quiet', RECORDING);
    git('commit', '--quiet', '--message', 'Open a cluster version');
    expect(release('90.0.0')).toMatchObject({
      status: 1,
      stderr: expect.stringContaining(`Cluster version ${VERSION_MAX} is still open`),
    });
    expect([git('status', '--porcelain'), git('tag')]).toEqual(['', '']);
    expect(release('90.0.0', '--dry-run').status).toBe(0);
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

interface Packument {
  readonly name: string;
  readonly versions: Readonly<Record<string, object>>;
  readonly 'dist-tags': Readonly<Record<string, string>>;
}

/** A registry on loopback that has npm's rules for logins, one-time passwords, similar names and scanning. */
class Registry {
  readonly packages = new Map<string, Packument>();
  /** The names whose uploads are refused. */
  readonly similar = new Set<string>();
  /** The packages that are accepted but not yet visible. */
  readonly scanning = new Set<string>();
  /** The valid one-time passwords. Each allows one upload. */
  readonly passwords = new Set<string>();
  isDown = false;
  readonly server = createServer((request, response) => {
    void this.#respond(request).then(([status, body]) =>
      response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body)),
    );
  });

  async #respond(request: IncomingMessage): Promise<[status: number, body: unknown]> {
    const name = decodeURIComponent(request.url?.slice(1) ?? '');
    if (this.isDown) return [503, { error: 'Service Unavailable' }];
    if (request.method === 'GET') {
      const isVisible = this.packages.has(name) && !this.scanning.has(name);
      return isVisible ? [200, this.packages.get(name)] : [404, { error: 'Not found' }];
    }
    const upload = (await json(request)) as Packument;
    if (request.headers.authorization !== 'Bearer session') return [404, { error: 'Not found' }];
    if (!this.passwords.delete(String(request.headers['npm-otp']))) {
      return [401, { error: 'You must provide a one-time pass.' }];
    }
    if (this.similar.has(name))
      return [403, { error: 'Package name too similar to existing packages' }];
    const earlier = this.packages.get(name);
    if (Object.keys(upload.versions).some((version) => earlier?.versions[version] !== undefined))
      return [409, { error: 'Cannot publish over previously staged version' }];
    this.packages.set(name, {
      ...upload,
      versions: { ...earlier?.versions, ...upload.versions },
      'dist-tags': { ...earlier?.['dist-tags'], ...upload['dist-tags'] },
    });
    return [200, {}];
  }
}

describe('publishing from a login', () => {
  let npm: Registry;

  /** Runs the script with a fresh one-time password, and with none of this machine's npm settings. */
  function publish(
    token = 'session',
    ...flags: string[]
  ): Promise<{ isOk: boolean; output: string }> {
    const address = `//127.0.0.1:${(npm.server.address() as AddressInfo).port}/`;
    const settings = [`${address}:_authToken=${token}`, 'fetch-retries=0', 'update-notifier=false'];
    const home = join(copy, 'out');
    mkdirSync(home, { recursive: true });
    writeFileSync(join(home, '.npmrc'), settings.join('\n'));
    npm.passwords.add('123456');
    const args = ['scripts/release/publish.mjs', `--registry=http:${address}`, '--otp=123456'];
    const options = { cwd: copy, env: { PATH: process.env['PATH'], HOME: home } };
    return new Promise((resolve) => {
      execFile(process.execPath, [...args, ...flags], options, (error, stdout, stderr) =>
        resolve({ isOk: error === null, output: stdout + stderr }),
      );
    });
  }

  const failure = (text: string) => ({ isOk: false, output: expect.stringContaining(text) });

  beforeEach(async () => {
    npm = new Registry();
    await once(npm.server.listen(0, '127.0.0.1'), 'listening');
    // Each package costs two runs of npm, so only `rrmq` and the SDK stay public.
    for (const file of FOLDERS.map((folder) => `${folder}/package.json`)) {
      if (file.startsWith('packages/client/')) continue;
      writeFileSync(join(copy, file), read(file).replace('"public"', '"restricted"'));
    }
    git('commit', '--quiet', '--all', '--message', 'Publish fewer packages');
  });

  afterEach(() => void npm.server.close());

  it('publishes nothing unless the registry accepts the name rrmq', async () => {
    expect(await publish()).toEqual(failure('This commit is not a release'));
    release('90.0.0');
    npm.isDown = true;
    expect(await publish()).toEqual(failure('Could not look up rrmq'));
    npm.isDown = false;
    expect(await publish('expired')).toEqual(failure('Check that "npm login" has succeeded'));
    npm.similar.add('rrmq');
    expect(await publish()).toEqual(failure('npm refused the name rrmq. Do not push a release'));
    expect(npm.packages.size).toBe(0);

    const versions = { '90.0.0': { name: 'rrmq', version: '90.0.0' } };
    npm.packages.set('rrmq', { name: 'rrmq', versions, 'dist-tags': { latest: '90.0.0' } });
    expect(await publish()).toEqual(failure('does not come from this repository'));
    expect(npm.packages.size).toBe(1);
  });

  it('creates the packages with placeholders, which leaves each real version to the workflow', async () => {
    const create = () => publish('session', '--placeholders');
    const readTags = () => Array.from(npm.packages.values(), (each) => each['dist-tags']);
    npm.similar.add('rrmq');
    expect(await create()).toEqual(failure('npm refused the name rrmq'));
    npm.similar.clear();
    // Each run has a password for one upload.
    await create();
    expect(await create()).toEqual({
      isOk: true,
      output: 'rrmq@0.0.0 is already published.\n+ @rrmq/client@0.0.0\n',
    });
    expect(npm.packages.get('@rrmq/client')).toHaveProperty('access', 'public');

    release('90.0.0-rc.1');
    await publish();
    expect(await publish()).toHaveProperty('isOk', true);
    expect(readTags()).toEqual([{ latest: '90.0.0-rc.1' }, { latest: '90.0.0-rc.1' }]);
    expect((await create()).output).toContain('rrmq@90.0.0-rc.1 is already published.');

    writeFileSync(join(copy, 'CHANGELOG.md'), CHANGELOG);
    git('commit', '--quiet', '--all', '--message', 'Add a feature');
    release('90.0.0-rc.2');
    await publish();
    expect(readTags()[0]).toEqual({ latest: '90.0.0-rc.1', next: '90.0.0-rc.2' });
  });

  it('continues after an interruption', async () => {
    release('90.0.0');
    expect(await publish()).toEqual(failure('npm needs a new one-time password'));
    expect([...npm.packages.keys()]).toEqual(['rrmq']);
    npm.scanning.add('rrmq');
    expect(await publish()).toEqual(failure('Wait 15 minutes'));
    npm.scanning.clear();
    expect(await publish()).toEqual({
      isOk: true,
      output: 'rrmq@90.0.0 is already published.\n+ @rrmq/client@90.0.0\n',
    });
    expect(npm.packages.get('@rrmq/client')).toMatchObject({
      access: 'public',
      'dist-tags': { latest: '90.0.0' },
    });
  });
});
