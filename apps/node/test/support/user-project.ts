import { execFile, execFileSync } from 'node:child_process';
import { mkdirSync, realpathSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { TempFolder } from '@rrmq/test-support/temp-folder';

export const repository = fileURLToPath(new URL('../../../../', import.meta.url));

/** Longer than any tool needs on an overloaded machine. */
const TOOL_MS_MAX = 240_000;

/** The third-party packages of the project, and the workspace folders that have them installed. */
const LINKED = {
  '@types/node': '.',
  jest: '.',
  lmdb: '.',
  typescript: '.',
  vitest: 'apps/node',
  zod: '.',
};

/** Lays out a workspace package with the same files as its tarball. */
const ASSEMBLE = `
import { cpSync, mkdirSync } from 'node:fs';
import { assemble } from './scripts/packing/tarballs.mjs';
import { readPackage } from './scripts/packing/workspace.mjs';
const [, folder, target] = process.argv;
mkdirSync(target, { recursive: true });
assemble(readPackage(folder), target);
cpSync(folder + '/package.json', target + '/package.json');
`;

/** A CommonJS project without any configuration, in which RRMQ is installed. It needs no registry, unlike `InstalledProject`. */
export class UserProject {
  readonly folder = new TempFolder();

  /** `packages` maps each installed name to the workspace folder of the package. */
  constructor(packages: Readonly<Record<string, string>>) {
    this.write({ 'package.json': '{"private":true}' });
    for (const [name, folder] of Object.entries(packages)) {
      const args = ['--input-type=module', '--eval', ASSEMBLE, folder, this.#installed(name)];
      execFileSync(process.execPath, args, { cwd: repository });
    }
    for (const [name, folder] of Object.entries(LINKED)) {
      mkdirSync(dirname(this.#installed(name)), { recursive: true });
      const source = realpathSync(join(repository, folder, 'node_modules', name));
      symlinkSync(source, this.#installed(name));
    }
  }

  write(files: Readonly<Record<string, string>>): void {
    for (const [name, text] of Object.entries(files)) {
      mkdirSync(dirname(this.folder.file(name)), { recursive: true });
      writeFileSync(this.folder.file(name), text);
    }
  }

  /** Runs Node.js without this repository's flags and variables. The process must exit by itself. */
  node(...args: readonly string[]): Promise<{ failure: string | undefined; output: string }> {
    const env = { PATH: process.env['PATH'], NO_COLOR: '1', TMPDIR: this.folder.path };
    const options = { cwd: this.folder.path, env, timeout: TOOL_MS_MAX };
    return new Promise((resolve) => {
      execFile(process.execPath, args, options, (error, stdout, stderr) =>
        resolve({ failure: error?.message, output: stdout + stderr }),
      );
    });
  }

  #installed(name: string): string {
    return this.folder.file(`node_modules/${name}`);
  }

  [Symbol.dispose](): void {
    this.folder[Symbol.dispose]();
  }
}
