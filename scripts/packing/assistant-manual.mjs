/**
 * Writes the manual for coding assistants. `llms.txt` is an index in the format of https://llmstxt.org, the folder
 * `manual` has the pages that it lists, and `llms-full.txt` has all pages in one Markdown file. Every link is relative,
 * so the same files work on the documentation site and in an installed package.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, posix } from 'node:path';
import { changeProse, readUserPages, replaceLinks } from './user-pages.mjs';
import { root } from './workspace.mjs';

const FOLDER = 'manual';
const CONTENTS = 'docs/README.md';

/** @typedef {ReadonlyMap<string, string>} Pages The text of each page, by its path in the repository. */
/** @typedef {{ title: string, files: string[] }} Section */

/**
 * Returns a page for each source file of an example that a guide links to, because the reader has no repository to copy it from.
 * @param {Pages} pages
 * @returns {Pages}
 */
function readExampleSources(pages) {
  /** @type {Map<string, string>} */
  const sources = new Map();
  for (const [file, page] of pages) {
    if (!file.startsWith('docs/guides/')) continue;
    replaceLinks(page, file, ({ target }) => {
      if (!/^examples\/.+\.ts$/.test(target)) return '';
      const code = readFileSync(join(root, target), 'utf8');
      sources.set(`${target}.md`, `# ${target}\n\n\`\`\`ts\n${code}\`\`\`\n`);
      return '';
    });
  }
  return sources;
}

/**
 * Returns the sections of the table of contents. An overview such as `semantics.md` is followed by the pages in the
 * folder of the same name.
 * @param {Pages} pages
 * @returns {Section[]}
 */
function listSections(pages) {
  const all = [...pages.keys()];
  const [, ...texts] = (pages.get(CONTENTS) ?? '').split(/^## /m);
  const sections = texts.map((text) => ({
    title: text.slice(0, text.indexOf('\n')),
    files: Array.from(text.matchAll(/^- \[.+\]\((.+)\.md\)$/gm), ([, path = '']) => {
      const name = posix.join(posix.dirname(CONTENTS), path);
      return [`${name}.md`, ...all.filter((file) => file.startsWith(`${name}/`))];
    }).flat(),
  }));
  const listed = new Set([CONTENTS, ...sections.flatMap(({ files }) => files)]);
  return [{ title: 'Overview', files: all.filter((file) => !listed.has(file)) }, ...sections];
}

/**
 * Returns a page for a file in the given folder. Images and links to files outside the manual become their labels, and
 * tables lose the padding that aligns their columns, which would only use up an assistant's context.
 * @param {Pages} pages
 * @param {string} file
 * @param {string} folder
 * @returns {string}
 */
function convertPage(pages, file, folder) {
  const linked = replaceLinks(pages.get(file) ?? '', file, ({ label, target, anchor }) => {
    const page = [target, `${target}.md`].find((each) => pages.has(each));
    if (page === undefined) return label;
    return `[${label}](${posix.relative(`/${folder}`, `/${FOLDER}/${page}`)}${anchor})`;
  });
  return changeProse(linked, (prose) =>
    prose.replaceAll(/^ *\|.*/gm, (row) => row.replaceAll(/(?<=\S) +\||-{4,}/g, shortenPadding)),
  );
}

/** @type {(padding: string) => string} */
const shortenPadding = (padding) => (padding.endsWith('|') ? ' |' : '---');

/**
 * Returns a page's entry in the index. Its note lists the page's headings, which name the tasks that the page covers.
 * @param {Pages} pages
 * @param {string} file
 * @returns {string}
 */
function describePage(pages, file) {
  /** @type {string[]} */
  const headings = [];
  changeProse(pages.get(file) ?? '', (prose) => {
    headings.push(...(prose.match(/(?<=^##? ).+/gm) ?? []));
    return prose;
  });
  const [title, ...tasks] = headings;
  return `- [${title}](${FOLDER}/${file})${tasks.length > 0 ? `: ${tasks.join('; ')}` : ''}`;
}

/**
 * @param {Pages} pages
 * @param {readonly Section[]} sections
 * @returns {string}
 */
function buildIndex(pages, sections) {
  const [title, summary = ''] = (pages.get('README.md') ?? '').split('\n\n');
  const blocks = [
    title,
    `> ${summary.replaceAll('\n', ' ')}`,
    'The links below are relative to this file. [llms-full.txt](llms-full.txt) has all pages in one Markdown file.',
    ...sections.flatMap((section) => [
      `## ${section.title}`,
      section.files.map((file) => describePage(pages, file)).join('\n'),
    ]),
  ];
  return `${blocks.join('\n\n')}\n`;
}

/**
 * Writes `llms.txt`, `llms-full.txt` and the folder `manual` into a folder.
 * @param {string} target
 * @param {ReadonlyMap<string, string>} [changes] The contents of the files that a release changes.
 * @returns {void}
 */
export function writeAssistantManual(target, changes) {
  const userPages = readUserPages(changes);
  const sources = readExampleSources(userPages);
  const pages = new Map([...userPages, ...sources]);
  for (const file of pages.keys()) {
    const path = posix.join(FOLDER, file);
    mkdirSync(dirname(join(target, path)), { recursive: true });
    writeFileSync(join(target, path), convertPage(pages, file, posix.dirname(path)));
  }
  const sections = [
    ...listSections(userPages),
    { title: 'Example code', files: [...sources.keys()] },
  ];
  writeFileSync(join(target, 'llms.txt'), buildIndex(pages, sections));
  const parts = sections
    .flatMap(({ files }) => files)
    .map((file) => `<!-- ${FOLDER}/${file} -->\n\n${convertPage(pages, file, '.')}`);
  writeFileSync(join(target, 'llms-full.txt'), parts.join('\n'));
}
