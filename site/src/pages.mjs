// Copies the repository's Markdown into the layout of the site. The originals use only syntax that GitHub renders.
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, posix } from 'node:path';
import { PAGES, ROOT } from './folders.mjs';

const FENCE = /(^ *```[^]*?^ *```$)/m;
const LINK = /(!?)\[([^\]]*)\]\(([^)\s]+)\)/g;
/** The pages for users. All other pages, such as the internals, stay in the repository. */
const USER_PAGE =
  /^(?:(?:docs\/|examples\/)?README|CHANGELOG|SECURITY|docs\/(?:getting-started|guides|operate|reference)\/.+)\.md$/;
/** A JavaScript or TypeScript block that is directly followed by the same example in Python. */
const LANGUAGE_PAIR =
  /^```([jt]s)\n((?:(?!```).*\n)*```\n\n)```(py|python)\n((?:(?!```).*\n)*```)$/gm;

/**
 * Returns the path that a file of the repository has in the site.
 * @param {string} file
 * @returns {string}
 */
export function toSitePath(file) {
  if (file === 'README.md') return 'index.md';
  if (file === 'docs/README.md') return 'contents.md';
  const path = file.startsWith('docs/') ? file.slice('docs/'.length) : `project/${file}`;
  return path.replace(/README\.md$/, 'index.md').toLowerCase();
}

/**
 * Copies the README, and every user page and image that its links lead to.
 * @param {string | undefined} repository Without this URL, a link to any other file becomes plain text.
 * @returns {void}
 */
export function stagePages(repository) {
  const files = new Set(['README.md']);
  for (const file of files) {
    const target = join(PAGES, toSitePath(file));
    mkdirSync(dirname(target), { recursive: true });
    if (!file.endsWith('.md')) {
      cpSync(join(ROOT, file), target);
      continue;
    }
    // Comments go first, because they can contain code blocks.
    const text = readFileSync(join(ROOT, file), 'utf8').replaceAll(/^<!--[^]*?-->\n/gm, '');
    const parts = text
      .split(FENCE)
      .map((part, index) => (index % 2 === 1 ? part : relink(part, file, files, repository)));
    writeFileSync(target, groupLanguages(parts.join('')));
  }
}

/**
 * Points the links in a page's prose to their places in the site.
 * @param {string} prose
 * @param {string} file
 * @param {Set<string>} files Receives the pages and images that the prose links to.
 * @param {string | undefined} repository
 * @returns {string}
 */
function relink(prose, file, files, repository) {
  /** @type {(link: string, image: string, label: string, url: string) => string} */
  const replace = (link, image, label, url) => {
    if (/^(?:[a-z]+:|#)/.test(url)) return link;
    const [path = '', anchor = ''] = url.split(/(?=#)/);
    const target = posix.join(posix.dirname(file), path);
    if (image === '' && !USER_PAGE.test(target)) {
      return repository === undefined
        ? label
        : `[${label}](${repository}/blob/HEAD/${target}${anchor})`;
    }
    files.add(target);
    return `${image}[${label}](/${toSitePath(target)}${anchor})`;
  };
  return prose.replaceAll(LINK, replace);
}

/**
 * Turns each pair of examples into tabs.
 * @param {string} page
 * @returns {string}
 */
const groupLanguages = (page) =>
  page.replaceAll(
    LANGUAGE_PAIR,
    '::: code-group\n\n```$1 [TypeScript / JavaScript]\n$2```$3 [Python]\n$4\n\n:::',
  );
