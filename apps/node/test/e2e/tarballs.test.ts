import { execFileSync } from 'node:child_process';
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { readManifest } from '../../src/manifest.ts';
import { TempFolder } from '../support/temp-folder.ts';
import { InstalledProject, NPM_FLAGS } from '../support/installed-project.ts';

const repository = fileURLToPath(new URL('../../../../', import.meta.url));
const { version } = readManifest();
const packs = new TempFolder();

/** The packed file of a package. */
const packed = (name: string): string =>
  packs.file(`${name.replace('@rrmq/', 'rrmq-')}-${version}.tgz`);

const LIBRARIES = ['client', 'contract', 'http-server', 'queue', 'raft', 'sqs'].map(
  (name) => `@rrmq/${name}`,
);
const ALL = ['rrmq', 'rrmq-node', ...LIBRARIES];

beforeAll(() => {
  execFileSync(process.execPath, ['scripts/pack.mjs', packs.path], { cwd: repository });
});

afterAll(() => packs[Symbol.dispose]());

/** Publishes, receives and acks by `rrmq`, and asks for the dashboard and an SQS queue URL. */
async function useCommands(project: InstalledProject, programs: string): Promise<void> {
  expect(await project.run(join(programs, 'rrmq-node'), '--version')).toContain(version);
  await using node = await project.startNode(join(programs, 'rrmq'));
  const rrmq = async (...args: string[]): Promise<string> =>
    project.run(join(programs, 'rrmq'), '--url', node.url, ...args);
  await rrmq('topic', 'create', 'orders');
  await rrmq('publish', 'orders', 'first');
  const [token = '', , body] = (await rrmq('receive', 'orders')).trim().split('\t');
  expect(body).toBe('first');
  await rrmq('ack', 'orders', '--', token);
  const queueUrl = await fetch(`${node.url}/?Action=GetQueueUrl&QueueName=orders`);
  expect(await queueUrl.text()).toContain('/000000000000/orders</QueueUrl>');
  const page = await fetch(`${node.url}/ui/`);
  expect([page.status, await page.text()]).toEqual([200, expect.stringContaining('main.js')]);
}

/** Publishes, receives and acks by the SDK, which is imported by this name. */
async function useSdk(project: InstalledProject, name: string, url: string): Promise<void> {
  const printed = await project.evaluate(`
    import { connect } from '${name}';
    const client = connect('${url}');
    await client.topics.create('letters');
    await client.topic('letters').publish({ to: 'ada' });
    const [letter] = await client.topic('letters').receive({ waitMs: 10_000 });
    await letter.ack();
    console.log(letter.body.to);
    await client.close();`);
  expect(printed).toBe('ada\n');
}

async function useAll(project: InstalledProject, name: string): Promise<void> {
  expect(project.ownPackages).toEqual([`node_modules/${name}`]);
  const programs = project.folder.file('node_modules/.bin');
  await useCommands(project, programs);
  await using node = await project.startNode(join(programs, 'rrmq-node'));
  await useSdk(project, name, node.url);
}

/** The compiler takes a right call and refuses a wrong one, so the types are there and not `any`. */
async function useTypes(project: InstalledProject, name: string): Promise<void> {
  writeFileSync(
    project.folder.file('typed.ts'),
    `import { connect } from '${name}';
     await connect('').topics.create('letters', { leaseMs: 1000 });
     // @ts-expect-error
     await connect('').topics.create('letters', { leaseMs: 'long' });`,
  );
  const modules = join(repository, 'node_modules');
  const flags = ['--noEmit', '--strict', '--module', 'nodenext', '--target', 'esnext'];
  const ofNode = ['--typeRoots', join(modules, '@types'), '--types', 'node'];
  expect(await project.run(join(modules, '.bin/tsc'), ...flags, ...ofNode, 'typed.ts')).toBe('');
}

describe('the packed files', () => {
  it('are eight', () => {
    const files = readdirSync(packs.path).map((name) => packs.file(name));
    expect(files.toSorted()).toEqual(ALL.map(packed).toSorted());
  });

  it.each(ALL)('%s sends npm to no registry for a package of ours', (name) => {
    const text = execFileSync('tar', ['-xzOf', packed(name), 'package/package.json']).toString();
    const manifest = JSON.parse(text) as Readonly<Record<string, object | undefined>>;
    const optional = Object.keys(manifest['peerDependenciesMeta'] ?? {});
    const fetched = Object.keys({ ...manifest['dependencies'], ...manifest['peerDependencies'] });
    const isOurs = (each: string): boolean => each.includes('rrmq');
    expect(fetched.filter(isOurs)).toEqual(optional.filter(isOurs));
    expect(text).not.toMatch(/catalog:|workspace:/);
  });

  it('rrmq alone gives both commands, the dashboard and the SDK', async () => {
    using project = new InstalledProject();
    await project.install(packed('rrmq'));
    await useAll(project, 'rrmq');
    // Jest loads the CommonJS files, because it cannot require an ES module.
    const flags = ['--no-experimental-require-module', '--print'];
    const printed = await project.run(process.execPath, ...flags, "typeof require('rrmq').connect");
    expect(printed).toBe('function\n');
  });
});

/** Minutes in all: `pnpm verify:install` runs them. */
function describeOtherWays(): void {
  it('rrmq under the name @rrmq/client gives the same, with types, also after npm ci', async () => {
    using project = new InstalledProject();
    await project.install(`@rrmq/client@file:${packed('rrmq')}`);
    await project.run('npm', 'ci', ...NPM_FLAGS);
    await project.run('npm', 'ls', '--all');
    await useAll(project, '@rrmq/client');
    await useTypes(project, '@rrmq/client');
  });

  it.each(['rrmq', '@rrmq/client'])('the git URL gives the last commit as %s', async (name) => {
    using project = new InstalledProject();
    const url = `git+${pathToFileURL(repository).href}`;
    writeFileSync(project.folder.file('.npmrc'), 'allow-git=root\n');
    await project.install(name === 'rrmq' ? url : `${name}@${url}`);
    await useAll(project, name);
    await useTypes(project, name);
  });

  it('a global install without scripts gives both commands', async () => {
    using project = new InstalledProject();
    await project.install(
      '--global',
      '--ignore-scripts',
      '--prefix',
      project.folder.path,
      packed('rrmq'),
    );
    await useCommands(project, project.folder.file('bin'));
  });

  it('npx runs both commands', async () => {
    using project = new InstalledProject();
    const npx = async (...args: string[]): Promise<string> =>
      project.run('npx', '--yes', '--prefer-offline', ...args, '--version');
    expect(await npx(`file:${packed('rrmq')}`)).toContain(version);
    expect(await npx('--package', packed('rrmq'), 'rrmq-node')).toContain(version);
  });

  it('rrmq-node alone serves @rrmq/client alone', async () => {
    using server = new InstalledProject();
    using project = new InstalledProject();
    await server.install(packed('rrmq-node'));
    await project.install(packed('@rrmq/client'));
    await using node = await server.startNode(server.folder.file('node_modules/.bin/rrmq-node'));
    await useSdk(project, '@rrmq/client', node.url);
    await useTypes(project, '@rrmq/client');
  });

  it.each(LIBRARIES)('%s installs alone', async (name) => {
    using project = new InstalledProject();
    await project.install(packed(name));
    expect(project.ownPackages).toEqual([`node_modules/${name}`]);
  });

  it('all eight install together, and each library loads', async () => {
    using project = new InstalledProject();
    await project.install(...ALL.map(packed));
    expect(project.ownPackages).toHaveLength(ALL.length);
    await project.evaluate(LIBRARIES.map((name) => `import '${name}';`).join(''));
    await useCommands(project, project.folder.file('node_modules/.bin'));
  });
}

if (process.env['RRMQ_TEST_INSTALLS'] === 'all') {
  describe('other ways to install', () => {
    describeOtherWays();
  });
}
