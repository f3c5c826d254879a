import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { startEmbedded } from '@rrmq/test-support/embedded';
import { hasPostgres, startPostgres } from '@rrmq/test-support/postgres';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { readManifest } from '../../src/manifest.ts';
import { InstalledProject, NPM_FLAGS, type RunningNode } from '../support/installed-project.ts';

const repository = fileURLToPath(new URL('../../../../', import.meta.url));
const { version } = readManifest();
const packs = new TempFolder();

/** The packed file of a package. */
const packed = (name: string): string =>
  packs.file(`${name.replace('@rrmq/', 'rrmq-')}-${version}.tgz`);

const LIBRARIES = [
  'client',
  'contract',
  'http-server',
  'nestjs',
  'outbox',
  'queue',
  'raft',
  'sqs',
].map((name) => `@rrmq/${name}`);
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

/** Runs the compiler without `skipLibCheck`, so that it also reports errors in the packages' declarations. */
async function compile(project: InstalledProject, ...args: readonly string[]): Promise<void> {
  const modules = join(repository, 'node_modules');
  const flags = '--strict --module nodenext --target es2023 --types node --typeRoots'.split(' ');
  const errors = await project
    .run(join(modules, '.bin/tsc'), ...flags, join(modules, '@types'), ...args)
    .catch((error: Error & { stdout: string }) => error.message + error.stdout);
  expect(errors).toBe('');
}

/**
 * Checks that the compiler accepts a right call and refuses a wrong one, in an ES module and in CommonJS. It also checks
 * the declarations of the other entry points.
 */
async function useTypes(
  project: InstalledProject,
  name: string,
  ...others: readonly string[]
): Promise<void> {
  const files = ['typed.mts', 'typed.cts'];
  for (const file of files) {
    writeFileSync(
      project.folder.file(file),
      `import { type Cascading, RrmqError, connect } from '${name}';
       ${others.map((other, index) => `import * as other${index} from '${other}';`).join('')}
       export const getCode = (error: unknown) => error instanceof RrmqError && error.code;
       export type Both = [Cascading, RrmqError];
       void connect('').topics.create('letters', { leaseMs: 1000 });
       // @ts-expect-error
       void connect('').topics.create('letters', { leaseMs: 'long' });`,
    );
  }
  await compile(project, '--noEmit', ...files);
}

const TEST_NESTJS = { 10: '10.4.22', 11: '11.2.14', 12: '12.6.3' };

/** Returns the packages that the NestJS and outbox guides need. */
const listPeers = (major: keyof typeof TEST_NESTJS): string[] => [
  ...['common', 'core', 'testing'].map((name) => `@nestjs/${name}@${TEST_NESTJS[major]}`),
  'pg@8.23.1',
];

/** Returns a guide's code blocks. After an install from Git, `prefix` starts the imports of all modules except the SDK. */
function readSnippets(guide: string, language: string, prefix?: string): string[] {
  const text = readFileSync(join(repository, 'docs/guides', guide), 'utf8').replaceAll(
    /@?rrmq\/(?=nestjs|outbox|embedded)/g,
    (original) => prefix ?? original,
  );
  const blocks = text.matchAll(new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\`$`, 'gms'));
  return Array.from(blocks, ([, code = '']) => code);
}

/** Compiles and runs the code of the NestJS guide as the given module type, and runs the code of the outbox guide. */
async function useGuides(
  project: InstalledProject,
  type: 'module' | 'commonjs',
  prefix?: string,
): Promise<void> {
  await project.run('npm', 'pkg', 'set', `type=${type}`);
  const files = readSnippets('nestjs.md', 'ts', prefix).map((code) => {
    const file = code.slice('// '.length, code.indexOf('\n'));
    writeFileSync(project.folder.file(file), code);
    return file;
  });
  await compile(project, '--experimentalDecorators', '--emitDecoratorMetadata', ...files);
  expect(await project.run(process.execPath, 'app.test.js')).toContain(
    'Sending a welcome email to ada@example.com',
  );
  if (!hasPostgres) return;

  await using postgres = await startPostgres();
  await using queue = await startEmbedded();
  await postgres.pool.query(
    await project.run(project.folder.file('node_modules/.bin/rrmq-outbox'), '--print-sql'),
  );
  const printed = await project.evaluate(`
    Object.assign(process.env, ${JSON.stringify({ RRMQ_URL: queue.url, DATABASE_URL: postgres.url })});
    ${readSnippets('outbox.md', 'js', prefix).join('')}
    const { NestFactory } = await import('@nestjs/core');
    const { QueueModule } = await import('./queue.module.js');
    await (await NestFactory.createApplicationContext(QueueModule, { logger: false })).close();`);
  expect(printed).toBe('{ orderId: 42 }\n');
  const stuck = await postgres.pool.query(readSnippets('outbox.md', 'sql', prefix).join(''));
  expect(stuck.rows).toEqual([]);
}

/** Starts and stops an application with the module, and returns the warnings that it logs. */
const startNest = (project: InstalledProject, name: string): Promise<string> =>
  project.evaluate(`
    import { NestFactory } from '@nestjs/core';
    import { RrmqModule } from '${name}';
    const root = RrmqModule.forRoot({ urls: 'http://127.0.0.1:7001' });
    await (await NestFactory.createApplicationContext(root, { logger: ['warn'] })).close();`);

/** Returns the names of the libraries that a package's notices cover, and checks that each has a license text. */
function listNotices(folder: string): string[] {
  const file = join(folder, 'third-party-licenses.txt');
  const notices = existsSync(file) ? readFileSync(file, 'utf8').split(/\n---\n\n(?=\S+ \d)/) : [];
  for (const notice of notices) expect(notice).toMatch(/copyright/i);
  return notices.map((notice) => notice.slice(0, notice.indexOf(' ')));
}

/** Returns the libraries whose source paths the bundler has left in a folder's scripts and source maps. */
function findBundled(folder: string): string[] {
  const paths = /node_modules\/\.pnpm\/[^/]+\/node_modules\/((?:@[^/]+\/)?[^/]+)/g;
  const names = readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((file) => /\.(?:c?js|map)$/.test(file) && !file.startsWith('node_modules'))
    // The server's bundle continues long strings on the next line.
    .map((file) => readFileSync(join(folder, file), 'utf8').replaceAll('\\\n', ''))
    .flatMap((text) => [...text.matchAll(paths)]);
  return [...new Set(names.map(([, name = '']) => name))];
}

/** Unpacks a tarball, and returns its `dist` folder. */
function unpack(name: string, folder: TempFolder): string {
  execFileSync('tar', ['-xzf', packed(name), '-C', folder.path]);
  return folder.file('package/dist');
}

const WITH_INTEGRATIONS = [
  packed('rrmq'),
  packed('@rrmq/client'),
  packed('@rrmq/nestjs'),
  packed('@rrmq/outbox'),
];

describe('the packed files', () => {
  it('are ten', () => {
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

  it.each(ALL.filter((name) => name !== 'rrmq'))(
    '%s has the license of each library in its bundles',
    (name) => {
      using folder = new TempFolder();
      const dist = unpack(name, folder);
      expect(listNotices(dist)).toEqual(expect.arrayContaining(findBundled(dist)));
    },
  );

  it('rrmq has the manual for coding assistants', () => {
    const names = execFileSync('tar', ['-tzf', packed('rrmq')], { encoding: 'utf8' }).split('\n');
    const manual = ['llms.txt', 'llms-full.txt', 'manual/docs/guides/workers.md'];
    expect(names).toEqual(expect.arrayContaining(manual.map((name) => `package/${name}`)));
  });

  it('rrmq has the licenses of what its parts bundle, and not of what they leave out', () => {
    using folder = new TempFolder();
    const parts = join(unpack('rrmq', folder), 'node_modules');
    const expected = {
      'rrmq-node': ['@aws-sdk/client-s3', 'croner', 'express', 'helmet', 'lmdb', 'pino'],
      '@rrmq/cli': ['commander', 'got', 'picocolors', 'yaml'],
      '@rrmq/client': ['eventsource-parser', 'got', 'zod'],
    };
    for (const [name, libraries] of Object.entries(expected)) {
      const dist = join(parts, name, 'dist');
      const [notices, bundled] = [listNotices(dist), findBundled(dist)];
      expect(bundled).not.toEqual([]);
      expect(notices).toEqual(expect.arrayContaining([...libraries, ...bundled]));
      expect(notices).not.toContain('@aws-sdk/client-sqs');
    }
    const dashboard = listNotices(join(parts, 'rrmq-node/dist/ui'));
    expect(dashboard).toEqual(['eventsource-parser', 'preact', 'uplot']);
  });

  it('rrmq alone gives both commands, the dashboard and the SDK', async () => {
    using project = new InstalledProject();
    await project.install(packed('rrmq'));
    await useAll(project, 'rrmq');
    await useTypes(project, 'rrmq', 'rrmq/embedded', 'rrmq/outbox');
    // Jest loads the CommonJS files, because it cannot require an ES module.
    const flags = ['--no-experimental-require-module', '--print'];
    const printed = await project.run(process.execPath, ...flags, "typeof require('rrmq').connect");
    expect(printed).toBe('function\n');
    expect(
      readdirSync(project.folder.file('node_modules')).filter((name) =>
        ['@nestjs', 'pg'].includes(name),
      ),
    ).toEqual([]);
  });

  it('@rrmq/nestjs and @rrmq/outbox run their guides with NestJS 12', async () => {
    using project = new InstalledProject();
    await project.install(...WITH_INTEGRATIONS, ...listPeers(12));
    await useGuides(project, 'module');
    await useTypes(project, '@rrmq/client', '@rrmq/nestjs', '@rrmq/outbox');
    expect(await startNest(project, '@rrmq/nestjs')).toBe('');
  });

  it('rrmq/nestjs warns at startup with NestJS 10', async () => {
    using project = new InstalledProject();
    await project.install(packed('rrmq'), ...listPeers(10));
    expect(await startNest(project, 'rrmq/nestjs')).toContain('does not support NestJS 10');
  });
});

describe("a Yarn project with Plug'n'Play", () => {
  const project = new InstalledProject();
  let yarn: string;

  beforeAll(async () => {
    const own = ['rrmq', '@rrmq/client'].map((name) => `${name}@file:${packed(name)}`);
    yarn = await project.installWithYarn(...own, 'pg@8.23.1');
  });

  afterAll(() => project[Symbol.dispose]());

  it('runs a local cluster, and saves, verifies and restores a backup', async () => {
    await using source = await project.startNode(yarn, 'rrmq');
    await using target = await project.startNode(yarn, 'rrmq-node');
    const rrmq = async ({ url }: RunningNode, command: string): Promise<string> =>
      project.run(yarn, 'rrmq', '--url', url, ...command.split(' '));
    await rrmq(source, 'topic create orders');
    await rrmq(source, 'publish orders first');
    await rrmq(source, 'backup save orders.backup');
    // If the trial restore cannot run, the command only warns.
    const verify = '"$0" rrmq backup verify orders.backup 2>&1';
    expect(await project.run('sh', '-c', verify, yarn)).not.toContain('warning:');
    await rrmq(target, 'backup restore orders.backup');
    await rrmq(target, 'peek orders --export orders.jsonl');
    expect(readFileSync(project.folder.file('orders.jsonl'), 'utf8')).toContain('first');
    expect(await (await fetch(`${source.url}/ui/`)).text()).toContain('main.js');
  });

  it('runs the embedded queue, however the program is started', async () => {
    const useQueue = `
      startEmbedded({ dataDir: process.argv[2] }).then(async (queue) => {
        const client = connect(queue.url);
        await client.topics.put('letters', {});
        await client.topic('letters').publish('hello');
        console.log((await client.topics.get('letters')).stats.ready);
        await client.close();
        await queue.close();
      });`;
    writeFileSync(
      project.folder.file('main.mjs'),
      `import { connect } from '@rrmq/client';
       import { startEmbedded } from 'rrmq/embedded';${useQueue}`,
    );
    writeFileSync(
      project.folder.file('main.cjs'),
      `const { connect } = require('@rrmq/client');
       const { startEmbedded } = require('rrmq/embedded');${useQueue}`,
    );
    expect(await project.run(yarn, 'node', 'main.mjs')).toBe('1\n');
    expect(await project.run(yarn, 'node', 'main.mjs', 'data')).toBe('1\n');
    const flags = ['--require', './.pnp.cjs'];
    expect(await project.run(process.execPath, ...flags, 'main.cjs', 'data')).toBe('2\n');
  });

  it('has the outbox and its command', async () => {
    expect(await project.run(yarn, 'rrmq-outbox', '--print-sql')).toContain('rrmq_outbox');
    const printed = await project.run(
      yarn,
      'node',
      '--print',
      "typeof require('rrmq/outbox').enqueue",
    );
    expect(printed).toBe('function\n');
  });
});

/** Minutes in all: `pnpm test:long install` runs them. */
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
    if (name === 'rrmq') return;
    await project.install(...listPeers(11));
    await useGuides(project, 'commonjs', '@rrmq/client/');
  });

  it('@rrmq/nestjs and @rrmq/outbox run their guides with NestJS 11 as CommonJS', async () => {
    using project = new InstalledProject();
    await project.install(...WITH_INTEGRATIONS, ...listPeers(11));
    await useGuides(project, 'commonjs');
    // Jest cannot require an ES module.
    await project.run(process.execPath, '--no-experimental-require-module', 'queue.module.js');
  });

  // Prisma takes about 300 MB, so it is not a dependency of the workspace.
  (hasPostgres ? describe : describe.skip)('with Prisma', () => {
    it('@rrmq/outbox commits and rolls back with the transaction', async () => {
      using project = new InstalledProject();
      await using postgres = await startPostgres();
      const prisma = ['prisma', '@prisma/client', '@prisma/adapter-pg'].map(
        (name) => `${name}@7.10.1`,
      );
      await project.install(
        '--ignore-scripts',
        packed('@rrmq/client'),
        packed('@rrmq/outbox'),
        ...prisma,
      );
      const schema =
        'generator client {\nprovider = "prisma-client-js"\n}\ndatasource db {\nprovider = "postgresql"\n}\n';
      writeFileSync(project.folder.file('schema.prisma'), schema);
      // These variables turn off telemetry and the download of the migration engine, which the client does not need.
      const offline = ['CHECKPOINT_DISABLE=1', 'PRISMA_SCHEMA_ENGINE_BINARY=/usr/bin/true'];
      await project.run('env', ...offline, 'node_modules/.bin/prisma', 'generate', '--no-hints');
      await postgres.pool.query(await project.run('node_modules/.bin/rrmq-outbox', '--print-sql'));
      await project.evaluate(`
        import { PrismaPg } from '@prisma/adapter-pg';
        import { PrismaClient } from '@prisma/client';
        import { enqueue } from '@rrmq/outbox';
        const prisma = new PrismaClient({ adapter: new PrismaPg({ connectionString: '${postgres.url}' }) });
        const patient = { maxWait: 60_000, timeout: 60_000 };
        await prisma.$transaction((tx) => enqueue(tx, 'committed', "it's $1", { dedupId: 'a' }), patient);
        const fail = (tx) => enqueue(tx, 'rolled-back', 2).then(() => Promise.reject(new Error()));
        await prisma.$transaction(fail, patient).catch(() => {});
        await prisma.$disconnect();`);
      const { rows } = await postgres.pool.query('SELECT key, message::json FROM rrmq_outbox');
      expect(rows).toEqual([
        { key: null, message: { topic: 'committed', body: "it's $1", dedupId: 'a' } },
      ]);
    });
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

  it('all ten install together, and each library loads and has valid types', async () => {
    using project = new InstalledProject();
    await project.install(...ALL.map(packed));
    expect(project.ownPackages).toHaveLength(ALL.length);
    await project.evaluate(LIBRARIES.map((name) => `import '${name}';`).join(''));
    await useTypes(project, '@rrmq/client', 'rrmq-node/embedded', ...LIBRARIES);
    await useCommands(project, project.folder.file('node_modules/.bin'));
  });
}

if (process.env['RRMQ_TEST_INSTALLS'] === 'all') {
  describe('other ways to install', () => {
    describeOtherWays();
  });
}
