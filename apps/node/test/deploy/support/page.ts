import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { type Outcome, attempt, repository, run } from './commands.ts';

/** Simulates a command that cannot run here. Returns `undefined` to have the real program run instead. */
export type Simulator = (words: readonly string[]) => Promise<Outcome | undefined>;

/** Runs the shell code blocks of a documentation page in order. */
export class Page {
  readonly #blocks: string[][];
  readonly #simulate: Simulator;
  readonly #env: Readonly<Record<string, string>>;
  /** Variables that the page has exported. */
  readonly #variables: Record<string, string> = {};
  #cwd = repository;

  constructor(file: string, simulate: Simulator, env: Readonly<Record<string, string>> = {}) {
    const text = readFileSync(join(repository, file), 'utf8');
    this.#blocks = [...text.matchAll(/^```sh\n([^`]*)^```$/gm)].map(([, block = '']) =>
      block.replaceAll('\\\n', '').trim().split('\n'),
    );
    this.#simulate = simulate;
    this.#env = env;
  }

  /** Commands that have not run yet. */
  get remaining(): string[] {
    return this.#blocks.flat();
  }

  /** Runs the next block, which must contain `words`, and returns the output of each command. */
  async runBlock(words: string): Promise<string[]> {
    const block = this.#blocks.shift() ?? [];
    if (!block.join('\n').includes(words))
      throw new Error(`expected "${words}" in the next code block: ${block.join('\n')}`);
    const printed: string[] = [];
    for (const line of block) printed.push(await this.#runLine(line));
    return printed;
  }

  async #runLine(line: string): Promise<string> {
    const [, name, inner] = /^export (\w+)="\$\((.*)\)"$/.exec(line) ?? [];
    if (name !== undefined && inner !== undefined) {
      this.#variables[name] = (await this.#runLine(inner)).trimEnd();
      return '';
    }
    // Drop any redirection, so that the output is returned instead of written to a file.
    const [command = ''] = line.split(' > ');
    const expand = ['sh', '-c', `printf '%s\\0' ${command}`];
    const words = (await run(expand, { env: this.#variables })).split('\0').slice(0, -1);
    if (words[0] === 'cd') {
      this.#cwd = resolve(this.#cwd, words[1] ?? '');
      return '';
    }
    const { code, stdout, stderr } =
      (await this.#simulate(words)) ?? (await attempt(words, { cwd: this.#cwd, env: this.#env }));
    if (code !== 0) throw new Error(`exit code ${code}: ${line}\n${stdout}${stderr}`);
    return stdout;
  }
}
