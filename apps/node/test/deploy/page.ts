import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { type Outcome, attempt, repository, run } from './commands.ts';

/** Carries out a command that no program here can. `undefined` leaves it to the shell. */
export type StandIn = (words: readonly string[]) => Promise<Outcome | undefined>;

/** The blocks of shell commands in a page of the docs, run in their order. */
export class Page {
  readonly #blocks: string[][];
  readonly #standIn: StandIn;
  readonly #env: Readonly<Record<string, string>>;
  #cwd = repository;

  constructor(file: string, standIn: StandIn, env: Readonly<Record<string, string>> = {}) {
    const text = readFileSync(join(repository, file), 'utf8');
    this.#blocks = [...text.matchAll(/^```sh\n([^`]*)^```$/gm)].map(([, block = '']) =>
      block.replaceAll('\\\n', '').trim().split('\n'),
    );
    this.#standIn = standIn;
    this.#env = env;
  }

  /** Commands that were not run yet. */
  get left(): string[] {
    return this.#blocks.flat();
  }

  /** Runs the next block, which must have these words, and returns what each command printed. */
  async runBlock(words: string): Promise<string[]> {
    const block = this.#blocks.shift() ?? [];
    if (!block.join('\n').includes(words)) throw new Error(`no "${words}" in: ${block.join('\n')}`);
    const printed: string[] = [];
    for (const line of block) printed.push(await this.#runLine(line));
    return printed;
  }

  async #runLine(line: string): Promise<string> {
    // What would go to a file is returned like the rest.
    const [command = ''] = line.split(' > ');
    const words = (await run(['sh', '-c', `printf '%s\\0' ${command}`])).split('\0').slice(0, -1);
    if (words[0] === 'cd') {
      this.#cwd = resolve(this.#cwd, words[1] ?? '');
      return '';
    }
    const { code, stdout, stderr } =
      (await this.#standIn(words)) ?? (await attempt(words, { cwd: this.#cwd, env: this.#env }));
    if (code !== 0) throw new Error(`exit code ${code}: ${line}\n${stdout}${stderr}`);
    return stdout;
  }
}
