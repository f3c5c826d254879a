// Derives the sidebar from the manual's table of contents, so that a new page needs only one entry.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { PAGES } from './folders.mjs';

/** @import { SidebarItem } from './folders.mjs' */

/**
 * @param {string} path
 * @returns {string}
 */
const readPage = (path) => readFileSync(join(PAGES, path), 'utf8');

/**
 * Returns the links that start a list item or a table row.
 * @param {string} markdown
 * @returns {{ text: string, link: string }[]}
 */
const listEntries = (markdown) =>
  Array.from(markdown.matchAll(/^[-|] \[([^\]]+)\]\(([^)#]+)\)/gm), ([, text = '', link = '']) => ({
    text: text.replaceAll('`', ''),
    link,
  }));

/**
 * Adds the pages that an overview such as `/reference/semantics.md` lists in its own folder.
 * @param {{ text: string, link: string }} entry
 * @returns {SidebarItem}
 */
function withSubpages(entry) {
  const folder = entry.link.replace(/(?:\/index)?\.md$/, '/');
  const items = listEntries(readPage(entry.link)).filter(({ link }) => link.startsWith(folder));
  return items.length === 0 ? entry : { ...entry, collapsed: true, items };
}

/**
 * Returns the sidebar of the staged manual.
 * @returns {SidebarItem[]}
 */
export function readNavigation() {
  const [, ...sections] = readPage('contents.md').split(/^## /m);
  return sections.map((section, index) => ({
    text: section.slice(0, section.indexOf('\n')),
    // A section opens by itself when it contains the current page.
    collapsed: index > 1,
    items: listEntries(section).map(withSubpages),
  }));
}
