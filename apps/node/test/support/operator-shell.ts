import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { PATIENCE_MS } from '@rrmq/test-support/until';

const ROOT = fileURLToPath(new URL('../../../..', import.meta.url));

/** Returns one section of a page in docs/operate, with its subsections. */
function readText(page: string, heading: string): string {
  const sections = readFileSync(join(ROOT, 'docs/operate', page), 'utf8').split(/^## /m);
  const section = sections.find((each) => each.startsWith(`${heading}\n`));
  if (section === undefined) throw new Error(`${page} has no section "${heading}"`);
  return section;
}

export const readBlocks = (page: string, heading: string): string[] =>
  Array.from(readText(page, heading).matchAll(/^```sh\n([^]*?)^```/gm), ([, code = '']) => code);

/** Returns the shell blocks of a section as one script. */
export const readSection = (page: string, heading: string): string =>
  readBlocks(page, heading).join('');

/** Returns the first command in a section's prose that starts with `start`. */
export function readInline(page: string, heading: string, start: string): string {
  const spans = readText(page, heading).match(/(?<=`)rrmq [^`\n]+(?=`)/g);
  const command = spans?.find((each) => each.startsWith(start));
  if (command === undefined) throw new Error(`"${heading}" has no command "${start}"`);
  return command;
}

/** Runs the manual's commands in Bash, in an empty directory. Disposing of it kills their background processes. */
export class OperatorShell implements Disposable {
  readonly folder = new TempFolder();
  readonly #groups: number[] = [];

  constructor() {
    mkdirSync(this.folder.file('bin'));
    symlinkSync(join(ROOT, 'apps/cli/bin/rrmq.js'), this.folder.file('bin/rrmq'));
    symlinkSync(join(ROOT, 'apps/node/bin/rrmq-node.js'), this.folder.file('bin/rrmq-node'));
  }

  /** Resolves to the output of a script, and rejects with that output as soon as a command fails. */
  async run(script: string, variables: Readonly<Record<string, string>> = {}): Promise<string> {
    const PATH = [this.folder.file('bin'), process.env['PATH']].join(delimiter);
    // A command that lacks its credentials must fail instead of asking the metadata service.
    const env = { PATH, TMPDIR: this.folder.path, AWS_EC2_METADATA_DISABLED: 'true', ...variables };
    const options = { cwd: this.folder.path, env, detached: true, timeout: 2 * PATIENCE_MS };
    const child = spawn('bash', ['--norc', '-o', 'pipefail', '-ec', script], options);
    if (child.pid !== undefined) this.#groups.push(child.pid);
    let output = '';
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', (text) => (output += String(text)));
    const closed = once(child, 'close');
    await once(child, 'exit');
    // A background server would keep the output open.
    this.#killAll();
    await closed;
    if (child.exitCode !== 0) throw new Error(`exit code ${child.exitCode}:\n${output}`);
    return output;
  }

  #killAll(): void {
    for (const group of this.#groups.splice(0)) {
      try {
        process.kill(-group, 'SIGKILL');
      } catch {
        // The process group has already exited.
      }
    }
  }

  [Symbol.dispose](): void {
    this.#killAll();
    this.folder[Symbol.dispose]();
  }
}
