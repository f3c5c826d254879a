// Uses the packed `@rrmq/raft` outside the repository, with the code from its README.
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { SimRandom } from '@rrmq/raft/testing';
import { freePortRow } from '@rrmq/test-support/free-ports';
import { until } from '@rrmq/test-support/until';
import { readManifest } from '../../src/manifest.ts';
import { InstalledProject } from '../support/installed-project.ts';

const repository = fileURLToPath(new URL('../../../../', import.meta.url));
const SEED = Number(process.env['RRMQ_CHAOS_SEED'] ?? 44);
const KILLS = 4;

/** Values are large, so that the nodes take snapshots and compact their logs with the default options. */
const VALUE_BYTES = 250_000;

const project = new InstalledProject();
const installed = (name: string): string => project.folder.file(`node_modules/@rrmq/raft/${name}`);

function blocksOf(file: string, language: string): string[] {
  const blocks = readFileSync(file, 'utf8').matchAll(
    new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\``, 'gms'),
  );
  return Array.from(blocks, ([, code = '']) => code);
}

const isCompacted = (id: number): boolean =>
  !readdirSync(project.folder.file(`data/${id}`)).includes('000000000001.log');

beforeAll(async () => {
  const script = `import { packAll } from './scripts/packing/tarballs.mjs';
    packAll(process.argv[1], undefined, ['@rrmq/raft']);`;
  const args = ['--input-type=module', '--eval', script, project.folder.path];
  execFileSync(process.execPath, args, { cwd: repository });
  await project.install(project.folder.file(`rrmq-raft-${readManifest().version}.tgz`));
});

afterAll(() => project[Symbol.dispose]());

/** Three processes that run the key-value store, on free ports. */
class Store {
  readonly #basePort: number;
  readonly #children = new Map<number, ChildProcess>();
  stderr = '';

  constructor(basePort: number) {
    const [source = ''] = blocksOf(installed('README.md'), 'js');
    const moved = source
      .replaceAll(/:900(\d)/g, (_, id) => `:${basePort + 100 + Number(id)}`)
      .replace('8000', String(basePort));
    writeFileSync(project.folder.file('kv.mjs'), moved);
    this.#basePort = basePort;
  }

  async start(id: number): Promise<void> {
    const child = spawn(process.execPath, ['kv.mjs', String(id)], { cwd: project.folder.path });
    child.stderr.on('data', (bytes: Buffer) => (this.stderr += bytes.toString()));
    this.#children.set(id, child);
    await until(`node ${id} serves reads`, async () => {
      if (child.exitCode !== null) throw new Error(`Node ${id} exited: ${this.stderr}`);
      return this.request(id, 'missing');
    });
  }

  /** Resolves to the exit code. */
  async kill(id: number, signal: NodeJS.Signals): Promise<number | null | undefined> {
    const child = this.#children.get(id);
    if (child?.kill(signal) === true) await once(child, 'exit');
    return child?.exitCode;
  }

  /** Reads a key, or writes it if `body` is given. Resolves to `undefined` if the request fails. */
  async request(id: number, key: string, body?: string): Promise<string | undefined> {
    try {
      const url = `http://127.0.0.1:${this.#basePort + id}/${key}`;
      const response = await fetch(url, body === undefined ? {} : { method: 'PUT', body });
      const text = await response.text();
      return response.status === 503 ? undefined : text;
    } catch {
      return undefined;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const id of this.#children.keys()) await this.kill(id, 'SIGKILL');
  }
}

describe('the packed @rrmq/raft', () => {
  it(`runs the README's store without lost writes or stale reads while nodes are killed (seed ${SEED})`, async () => {
    const [source = ''] = blocksOf(installed('README.md'), 'js');
    expect(source.trimEnd().split('\n').length).toBeLessThanOrEqual(40);
    await using store = new Store(await freePortRow(4, 100));
    await Promise.all([1, 2, 3].map((id) => store.start(id)));
    const faults = new SimRandom(SEED);
    /** Each write has a key of its own, because a write that failed may still overwrite a later one. */
    const acknowledged: string[] = [];
    const wrong: string[] = [];
    const check = async (id: number, key: string): Promise<boolean> => {
      const value = await store.request(id, key);
      if (value !== undefined && value !== key) wrong.push(`Node ${id} has "${value}" for ${key}.`);
      return value !== undefined;
    };
    const load = new AbortController();
    const clients = [faults.fork(), faults.fork(), faults.fork()].map(async (random, client) => {
      for (let count = 0; !load.signal.aborted; count += 1) {
        const key = `key-${client}-${count}`;
        await store.request(random.between(1, 3), 'filler', 'x'.repeat(VALUE_BYTES));
        if ((await store.request(random.between(1, 3), key, key)) === undefined) continue;
        acknowledged.push(key);
        await Promise.all([1, 2, 3].map((id) => check(id, key)));
      }
    });
    const progress = async (): Promise<void> => {
      const target = acknowledged.length + faults.between(3, 10);
      await until('writes are acknowledged', () => acknowledged.length >= target);
    };
    try {
      for (let round = 0; round < KILLS; round += 1) {
        await progress();
        // The last round kills all nodes, which must then recover from their snapshots.
        const victims = round === KILLS - 1 ? [1, 2, 3] : [faults.between(1, 3)];
        if (victims.length > 1)
          await until('all logs are compacted', () => victims.every(isCompacted));
        await Promise.all(victims.map((id) => store.kill(id, 'SIGKILL')));
        if (victims.length === 1) await progress();
        await Promise.all(victims.map((id) => store.start(id)));
      }
    } finally {
      load.abort();
    }
    await Promise.all(clients);
    for (const id of [1, 2, 3]) {
      expect(await Promise.all(acknowledged.map((key) => check(id, key)))).not.toContain(false);
    }
    expect(wrong).toEqual([]);
    for (const id of [1, 2, 3]) expect(await store.kill(id, 'SIGTERM')).toBe(0);
    expect(store.stderr).toBe('');
  });

  it("runs the README's simulation", async () => {
    const [, source = ''] = blocksOf(installed('README.md'), 'js');
    expect(await project.evaluate(source)).toMatch(/commands: [1-9]/);
  });

  it('exits by itself after stop, and crashes by default after a fatal error', async () => {
    const program = (port: number, apply: string): string => `
      import { startRaft } from '@rrmq/raft';
      const machine = { apply: ${apply}, snapshot: () => null, restore() {} };
      const raft = await startRaft({ id: 1, peers: { 1: '127.0.0.1:${port}' }, directory: 'alone', machine });
      console.log(await raft.propose(20).catch((error) => error.code));
      await raft.stop();`;
    const port = await freePortRow(1, 100);
    expect(await project.evaluate(program(port, '(n) => n + 1'))).toBe('21\n');
    await expect(project.evaluate(program(port, '() => Promise.resolve()'))).rejects.toThrow(
      'RaftError: machine.apply() returned a promise.',
    );
  });

  it("has types that accept the manual's example and reject mistakes, and keeps its marks", async () => {
    const [example = ''] = blocksOf(join(repository, 'docs/internals/raft-library.md'), 'ts');
    writeFileSync(
      project.folder.file('typed.ts'),
      `${example}
       import { simulate } from '@rrmq/raft/testing';
       // @ts-expect-error
       await raft.propose({ name: 'visits' });
       // @ts-expect-error
       const text: string = await raft.propose({ name: 'visits', by: 1 });
       // @ts-expect-error
       await startRaft({ id: 1, peers: {}, directory: '', machine: { apply: async () => 1, snapshot: () => 1, restore() {} } });
       await simulate({ seed: 1, machine: () => new Counters(), command: () => ({ name: 'a', by: 1 }), observe: (each) => each.values });
       // @ts-expect-error
       await simulate({ seed: 1, machine: () => new Counters(), command: () => 'wrong' });`,
    );
    const modules = join(repository, 'node_modules');
    const flags = ['--noEmit', '--strict', '--module', 'nodenext', '--target', 'esnext'];
    const ofNode = ['--typeRoots', join(modules, '@types'), '--types', 'node'];
    const printed = project.run(join(modules, '.bin/tsc'), ...flags, ...ofNode, 'typed.ts');
    expect(await printed.catch((error: { stdout: string }) => error.stdout)).toBe('');
    const declarations = readFileSync(installed('dist/index.d.ts'), 'utf8');
    expect(declarations).not.toMatch(/\bassert,|\bassert \}/);
  });
});
