// Copies the repository's Markdown into the layout of the site. The originals use only syntax that GitHub renders.
import { cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { readUserPages, replaceLinks } from '../../scripts/packing/user-pages.mjs';
import { PAGES, ROOT } from './folders.mjs';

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
  for (const [file, page] of readUserPages()) {
    const linked = replaceLinks(page, file, ({ kind, label, target, anchor }) => {
      if (kind === 'other') {
        return repository === undefined
          ? label
          : `[${label}](${repository}/blob/HEAD/${target}${anchor})`;
      }
      if (kind === 'image') cpSync(join(ROOT, target), join(PAGES, toSitePath(target)));
      return `${kind === 'image' ? '!' : ''}[${label}](/${toSitePath(target)}${anchor})`;
    });
    const staged = join(PAGES, toSitePath(file));
    mkdirSync(dirname(staged), { recursive: true });
    writeFileSync(staged, groupLanguages(linked));
  }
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
