/** Extracts the commands from a page in docs/operate. */
import { readFileSync } from 'node:fs';

const SHELL_BLOCK = /^ *```sh\n([^]*?)\n *```/gm;

/**
 * @typedef {object} Block
 * @property {string} section the heading above the block
 * @property {string} where the block's first line: `on your computer`, `on each machine` or `on one machine`
 * @property {string[]} commands
 */

/** @param {string} name */
const readPage = (name) =>
  readFileSync(new URL(`../../docs/operate/${name}`, import.meta.url), 'utf8');

/** Returns the shell blocks of a page. @param {string} name @returns {string[]} */
const readScripts = (name) =>
  Array.from(readPage(name).matchAll(SHELL_BLOCK), ([, code = '']) => code);

/**
 * Returns the shell blocks of each section of a page by heading, including those inside a list.
 * @param {string} name
 * @returns {Map<string, string[]>}
 */
export function readSections(name) {
  const [, ...sections] = readPage(name).split(/^## /m);
  return new Map(
    sections.map((section) => [
      section.slice(0, section.indexOf('\n')),
      Array.from(section.matchAll(SHELL_BLOCK), ([, code = '']) => code),
    ]),
  );
}

/**
 * Returns the shell block of the security page that contains `text`.
 * @param {string} text
 * @returns {string}
 */
export function readSecurityBlock(text) {
  const block = readScripts('security.md').find((code) => code.includes(text));
  if (block === undefined) throw new Error(`security.md has no code block with "${text}"`);
  return block;
}

/** Returns the blocks of the systemd page. @returns {Block[]} */
export function readBlocks() {
  return readPage('systemd.md')
    .split(/^## /m)
    .flatMap((part) =>
      [...part.matchAll(SHELL_BLOCK)].map(([, text = '']) => {
        const [comment = '', ...commands] = text.split(/(?<!\\)\n/);
        return { section: part.slice(0, part.indexOf('\n')), where: comment.slice(2), commands };
      }),
    );
}
