// Follows the quick start as a reader would, and checks the output that it shows. It also runs on macOS and Windows.
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';

/** Long enough for a cluster to start on an overloaded machine. */
const OUTPUT_MS_MAX = 120_000;
/** A code block, with the last file name in the paragraph before it if that paragraph ends with one. */
const BLOCK = /(?:`([\w.]+)`:\n\n)?^```(\w+)\n([^]*?)^```$/gm;
const LEADER_ROW = /^.* leader +\d+ +(\d+)$/m;
const isWindows = process.platform === 'win32';

/**
 * @typedef {object} Project
 * @property {string} cwd
 * @property {NodeJS.ProcessEnv} env
 */

/** A command that runs in the platform's own shell. */
class Command {
  output = '';
  isRunning = true;
  #child;

  /**
   * @param {string} line
   * @param {Project} project
   */
  constructor(line, { cwd, env }) {
    this.line = line;
    this.#child = spawn(line, {
      cwd,
      // If the project lacks the command, npx must not download a package of that name.
      env: { ...env, npm_config_yes: 'false' },
      shell: true,
      detached: !isWindows,
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    for (const stream of [this.#child.stdout, this.#child.stderr])
      stream.setEncoding('utf8').on('data', (text) => (this.output += text));
    /** Resolves to whether the command succeeded. */
    this.ended = once(this.#child, 'close').then(([code]) => {
      this.isRunning = false;
      return code === 0;
    });
  }

  /**
   * Stops the command and its child processes, as Ctrl-C would.
   * @returns {Promise<void>}
   */
  async stop() {
    const { pid } = this.#child;
    if (!this.isRunning || pid === undefined) return;
    if (isWindows) spawnSync('taskkill', ['/T', '/F', '/PID', String(pid)]);
    else process.kill(-pid, 'SIGINT');
    await this.ended;
  }
}

/** The commands that a reader has typed so far. */
class Terminals {
  /** @type {Command[]} */
  #commands = [];
  #project;

  /** @param {Project} project */
  constructor(project) {
    this.#project = project;
  }

  get #transcript() {
    return this.#commands.map(({ line, output }) => `$ ${line}\n${output}`).join('');
  }

  /**
   * Runs a line of the page. The cluster and the worker keep running, and a second worker replaces the first.
   * @param {string} line
   * @returns {Promise<void>}
   */
  async type(line) {
    if (line === 'kill -9 <pid>') {
      process.kill(Number(LEADER_ROW.exec(this.#transcript)?.[1]), 'SIGKILL');
      return;
    }
    await this.#commands.findLast((each) => each.line === line)?.stop();
    const command = new Command(line, this.#project);
    this.#commands.push(command);
    if (line.startsWith('npx rrmq dev')) await this.expect('Press Ctrl-C');
    else if (line !== 'node worker.mjs' && !(await command.ended))
      throw new Error(`The command "${line}" failed:\n${this.#transcript}`);
  }

  /**
   * Waits until a command has printed the text.
   * @param {string} text
   * @returns {Promise<void>}
   */
  async expect(text) {
    const endMs = performance.now() + OUTPUT_MS_MAX;
    while (!this.#transcript.includes(text)) {
      if (performance.now() > endMs || !this.#commands.some((each) => each.isRunning))
        throw new Error(`No command printed:\n${text}\nThe output was:\n${this.#transcript}`);
      await setTimeout(100);
    }
  }

  /** @returns {Promise<void>} */
  async close() {
    for (const command of this.#commands.toReversed()) await command.stop();
  }
}

/**
 * Deletes the lines that a diff removes.
 * @param {string} file
 * @param {string} diff
 * @returns {void}
 */
function deleteLines(file, diff) {
  const lines = diff.replaceAll(/^-/gm, '');
  const text = readFileSync(file, 'utf8');
  if (!text.includes(lines)) throw new Error(`${file} does not contain:\n${lines}`);
  writeFileSync(file, text.replace(lines, ''));
}

/**
 * Saves a page's programs, runs its commands, and waits for the output in each of its `text` blocks.
 * @param {string} page The page's Markdown.
 * @param {Project} project
 * @param {(project: string) => void} [afterward] Runs while the page's cluster is still up.
 * @returns {Promise<void>}
 */
export async function followPage(page, project, afterward) {
  const terminals = new Terminals(project);
  /** @returns {void} */
  const interrupt = () => void terminals.close().then(() => process.exit(1));
  // The commands have their own process groups, so they do not get the terminal's Ctrl-C.
  process.once('SIGINT', interrupt);
  try {
    const visible = page.replaceAll(/^<!--[^]*?-->$/gm, '');
    for (const [, name = '', language, code = ''] of visible.matchAll(BLOCK)) {
      if (language === 'js') writeFileSync(join(project.cwd, name), code);
      if (language === 'diff') deleteLines(join(project.cwd, name), code);
      if (language === 'text') await terminals.expect(code);
      if (language === 'sh')
        for (const line of code.split('\n').filter(Boolean)) await terminals.type(line);
    }
    afterward?.(project.cwd);
  } finally {
    process.off('SIGINT', interrupt);
    await terminals.close();
  }
}

/**
 * @param {string} clone
 * @returns {string}
 */
export const readQuickStart = (clone) =>
  readFileSync(join(clone, 'docs/getting-started/quick-start.md'), 'utf8');

/**
 * Follows the quick start of a released clone, which installs the packages from a registry.
 * @param {string} clone
 * @param {string} folder An empty folder.
 * @param {NodeJS.ProcessEnv} env Selects the Node.js version and the registry.
 * @param {(project: string) => void} afterward Runs while the cluster is still up.
 * @returns {Promise<void>}
 */
export const followQuickStart = (clone, folder, env, afterward) =>
  followPage(readQuickStart(clone), { cwd: folder, env }, afterward);
