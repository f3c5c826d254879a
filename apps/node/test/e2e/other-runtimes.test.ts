import { spawnSync } from 'node:child_process';
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { findProgram } from '@rrmq/test-support/browser';
import { EMBEDDED_FILE } from '@rrmq/test-support/embedded';
import { freePortRow } from '@rrmq/test-support/free-ports';
import { THIS_RELEASE } from '@rrmq/test-support/program';
import { TempFolder } from '@rrmq/test-support/temp-folder';

const PERMISSIONS = ['--allow-env', '--allow-read', '--allow-write', '--allow-sys', '--allow-run'];

for (const [name, flags] of [
  ['Bun', ['run', '--no-install']],
  ['Deno', ['run', '--no-remote', '--allow-net=127.0.0.1', ...PERMISSIONS]],
] as const) {
  const runtime = findProgram([name.toLowerCase()]);

  function run(folder: TempFolder, ...args: string[]): { status: number | null; stderr: string } {
    using cache = new TempFolder();
    const quiet = { DO_NOT_TRACK: '1', DENO_NO_UPDATE_CHECK: '1', DENO_DIR: cache.path };
    const env = { ...process.env, ...quiet, BUN_RUNTIME_TRANSPILER_CACHE_PATH: '0' };
    const options = { cwd: folder.path, env, encoding: 'utf8', timeout: 60_000 } as const;
    return spawnSync(runtime ?? '', [...flags, ...args], options);
  }

  (runtime === undefined ? describe.skip : describe)(`on ${name}`, () => {
    it.each([
      ['apps/node/bin/rrmq-node.js', 2],
      ['apps/cli/bin/rrmq.js', 1],
    ])('%s dev refuses to start, and writes nothing', async (program, code) => {
      using folder = new TempFolder();
      const port = String(await freePortRow(3, 100));
      const ran = run(folder, join(THIS_RELEASE, program), 'dev', '--base-port', port);
      expect(ran.stderr).toContain(`The server does not run on ${name}.\nInstall Node.js`);
      expect([ran.status, readdirSync(folder.path)]).toEqual([code, []]);
    });

    if (name === 'Bun') {
      it('the HTTP library, which has no such guard, serves a request only once', async () => {
        using folder = new TempFolder();
        const port = String(await freePortRow(1, 100));
        const bundle = JSON.stringify(join(THIS_RELEASE, 'apps/node/dist/program.cjs'));
        const source = `
          import { setTimeout } from 'node:timers/promises';
          await require(${bundle}).runProgram(async () => {});
          const topic = 'http://127.0.0.1:${port}/v1/topics/emails';
          const headers = { 'content-type': 'application/json' };
          while (!(await fetch(topic, { method: 'PUT' })).ok) await setTimeout(20);
          for (let count = 0; count < 3; count++)
            await fetch(topic + '/messages', { method: 'POST', headers, body: '{"body":1}' });
          console.error('ready: ' + (await (await fetch(topic)).json()).stats.ready);
          process.exit();`;
        writeFileSync(folder.file('main.mjs'), source);
        const { stderr } = run(folder, 'main.mjs', '--peers', `127.0.0.1:${port}`);
        expect(stderr).toContain('ready: 3\n');
      });
    }

    it('the embedded queue refuses to start', () => {
      using folder = new TempFolder();
      const source = `require(${JSON.stringify(EMBEDDED_FILE)}).startEmbedded().catch((error) => console.error(error.code + ': ' + error.message));`;
      writeFileSync(folder.file('main.cjs'), source);
      const { status, stderr } = run(folder, folder.file('main.cjs'));
      expect(stderr).toContain(`failed: The embedded queue does not run on ${name}. Run this`);
      expect(status).toBe(0);
    });
  });
}

it.each([
  ['the server', [join(THIS_RELEASE, 'apps/node/bin/rrmq-node.js'), 'verify', 'data'], 2],
  [
    'an embedded queue',
    [
      '-e',
      `import(${JSON.stringify(EMBEDDED_FILE)}).then((m) => m.startEmbedded({ dataDir: 'data' }))`,
    ],
    1,
  ],
])('%s refuses to use a data directory on a 32-bit platform', (_, args, code) => {
  using folder = new TempFolder();
  writeFileSync(
    folder.file('arm.cjs'),
    "Object.defineProperty(process, 'arch', { value: 'arm' });",
  );
  const options = { cwd: folder.path, encoding: 'utf8', timeout: 60_000 } as const;
  const ran = spawnSync(process.execPath, ['--require', './arm.cjs', ...args], options);
  expect(ran.stderr).toContain('32-bit platforms are not supported');
  expect([ran.status, readdirSync(folder.path)]).toEqual([code, ['arm.cjs']]);
});
