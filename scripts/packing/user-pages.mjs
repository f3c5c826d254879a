// Reads the pages for users, which the documentation site and the manual for coding assistants both publish.
import { readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { root } from './workspace.mjs';

const FENCE = /(^ *```[^]*?^ *```$)/m;
const LINK = /(!?)\[([^\]]*)\]\(([^)\s]+)\)/g;
/** All other pages, such as the internals, stay in the repository. */
const USER_PAGE =
  /^(?:(?:docs\/|examples\/)?README|CHANGELOG|SECURITY|docs\/(?:getting-started|guides|operate|reference)\/.+)\.md$/;

/**
 * @typedef {object} Link A link from a page to a file of the repository.
 * @property {'page' | 'image' | 'other'} kind Only a page for users has the kind `page`.
 * @property {string} label
 * @property {string} target The file's path in the repository.
 * @property {string} anchor The fragment with its `#`, or an empty string.
 */

/**
 * Changes the text of a page, except for its code blocks.
 * @param {string} page
 * @param {(prose: string) => string} change
 * @returns {string}
 */
export const changeProse = (page, change) =>
  page
    .split(FENCE)
    .map((part, index) => (index % 2 === 1 ? part : change(part)))
    .join('');

/**
 * Replaces each link from a page to another file of the repository.
 * @param {string} page
 * @param {string} file The page's path in the repository.
 * @param {(link: Link) => string} replace
 * @returns {string}
 */
export function replaceLinks(page, file, replace) {
  /** @type {(link: string, image: string, label: string, url: string) => string} */
  const replaceMatch = (link, image, label, url) => {
    if (/^(?:[a-z]+:|#)/.test(url)) return link;
    const [path = '', anchor = ''] = url.split(/(?=#)/);
    const target = posix.join(posix.dirname(file), path);
    const kind = image === '!' ? 'image' : USER_PAGE.test(target) ? 'page' : 'other';
    return replace({ kind, label, target, anchor });
  };
  return changeProse(page, (prose) => prose.replaceAll(LINK, replaceMatch));
}

/**
 * Returns the README and every user page that its links lead to, by path and without comments.
 * @param {ReadonlyMap<string, string>} [changes] Contents to use instead of those on disk.
 * @returns {Map<string, string>}
 */
export function readUserPages(changes) {
  const files = new Set(['README.md']);
  /** @type {Map<string, string>} */
  const pages = new Map();
  for (const file of files) {
    const text = changes?.get(file) ?? readFileSync(join(root, file), 'utf8');
    // Comments go first, because they can contain code blocks.
    const page = text.replaceAll(/^<!--[^]*?-->\n/gm, '');
    pages.set(file, page);
    replaceLinks(page, file, ({ kind, target }) => {
      if (kind === 'page') files.add(target);
      return '';
    });
  }
  return pages;
}
