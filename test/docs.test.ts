import { posix } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { files, read } from './repository-files.ts';

const pages = files.filter((file) => file.endsWith('.md'));

const withoutCodeBlocks = (page: string): string =>
  read(page).replaceAll(/^ *```[\s\S]*?^ *```/gm, '');

/** Returns the anchors that GitHub generates for a page's headings. */
function anchorsOf(page: string): string[] {
  const seen = new Map<string, number>();
  return Array.from(withoutCodeBlocks(page).matchAll(/^#+ (.*)$/gm), ([, title = '']) => {
    const slug = title
      .toLowerCase()
      .replaceAll(/[^\p{L}\p{N} _-]/gu, '')
      .replaceAll(' ', '-');
    const count = seen.get(slug) ?? 0;
    seen.set(slug, count + 1);
    return count === 0 ? slug : `${slug}-${count}`;
  });
}

/** Returns a page's relative links, resolved from the repository root. */
function linksOf(page: string): string[] {
  return Array.from(withoutCodeBlocks(page).matchAll(/\]\(([^)\s]+)\)/g), ([, link = '']) => link)
    .filter((link) => !/^[a-z]+:/.test(link))
    .map((link) => (link.startsWith('#') ? page + link : posix.join(posix.dirname(page), link)));
}

function resolves(link: string): boolean {
  const [path = '', anchor] = link.split('#');
  if (anchor !== undefined) return pages.includes(path) && anchorsOf(path).includes(anchor);
  return files.some((file) => file === path || file.startsWith(posix.join(path, '/')));
}

describe('links', () => {
  it.each(pages)('every link and anchor in %s resolves', (page) => {
    expect(linksOf(page).filter((link) => !resolves(link))).toEqual([]);
  });

  it('every doc page that code or configuration mentions exists', () => {
    const broken = files
      .filter((file) => !pages.includes(file))
      .flatMap((file) =>
        Array.from(read(file).matchAll(/\bdocs\/[\w/-]+\.md(?:#[\w-]+)?/g), ([link]) => link)
          .filter((link) => !resolves(link))
          .map((link) => `${file}: ${link}`),
      );
    expect(broken).toEqual([]);
  });

  it.each([
    'docs/operate/damaged-data.md#recover-from-a-lost-majority',
    'docs/operate/troubleshooting.md#a-second-cluster',
    'docs/operate/troubleshooting.md#a-node-cannot-apply-a-log-entry',
  ])('%s, which an error message names by its title, exists', (link) => {
    expect(resolves(link)).toBe(true);
  });

  it('the tables of contents list every page of the manual', () => {
    const listed = [
      'README.md',
      'docs/README.md',
      'docs/decisions/README.md',
      'docs/internals/README.md',
      'docs/reference/cli.md',
      'docs/reference/http-api.md',
      'docs/reference/semantics.md',
    ].flatMap(linksOf);
    const manual = pages.filter((page) => page.startsWith('docs/'));
    expect(manual.filter((page) => !listed.includes(page))).toEqual([]);
  });
});

describe('file names in backticks', () => {
  /** Files that a user, a node or a benchmark creates. */
  const createdAtRunTime = new Set([
    'config.json',
    'producer.mjs',
    'queue.mjs',
    'server.mjs',
    'worker.mjs',
    'founded.json',
    'joined.json',
    'refused.json',
    'superseded.json',
    'rejoin.json',
    'repairs.json',
    'last-backup.json',
    'backup-disk.json',
    'empty-start.json',
    'pending-restore.json',
    'told.json',
    'secret-files.json',
    'apps/bench/rrmq-data',
    'site/dist',
    'out/release',
  ]);

  const folders = new Set(files.flatMap((file) => file.split('/').slice(0, -1)));
  // The Python package's folder has the npm package's name, which also starts import paths such as `rrmq/embedded`.
  folders.delete('rrmq');

  function looksLikeRepositoryPath(name: string): boolean {
    if (!/^\.?\w[\w./-]*$/.test(name) || createdAtRunTime.has(name)) return false;
    // This media type starts with the name of a source folder.
    if (name === 'text/event-stream') return false;
    const [first = '', ...rest] = name.split('/');
    return /\w\.(?:tsx?|mjs|json|yaml|md)$/.test(name) || (rest.length > 0 && folders.has(first));
  }

  /** Names are often relative to a package, so any path suffix matches. */
  const exists = (name: string): boolean =>
    files.some((file) => `/${file}`.endsWith(`/${name}`) || `/${file}`.includes(`/${name}/`));

  it.each(pages)('every file that %s names exists', (page) => {
    const names = [...withoutCodeBlocks(page).matchAll(/`([^`]+)`/g)]
      .flatMap(([, inline = '']) => inline.split(/\s+/))
      .map((word) => word.replace(/\/$/, ''));
    expect(names.filter((name) => looksLikeRepositoryPath(name) && !exists(name))).toEqual([]);
  });
});

describe('code blocks', () => {
  /** The site's column shows this many characters without scrolling. It wraps the lines of generated pages. */
  const COLUMNS_MAX = 80;
  const handwritten = pages.filter(
    (page) =>
      /^(?:README|examples\/README|docs\/(?:getting-started|guides|operate|reference)\/)/.test(
        page,
      ) && !/^docs\/reference\/(?:cli|http-api)\//.test(page),
  );

  it.each(handwritten)(`the examples in %s have at most ${COLUMNS_MAX} columns`, (page) => {
    const lines = Array.from(read(page).matchAll(/^ *```(.*)\n([\s\S]*?)^ *```/gm))
      .filter(([, language]) => language !== 'mermaid')
      .flatMap(([, , code = '']) => code.split('\n'));
    expect(lines.filter((line) => line.length > COLUMNS_MAX)).toEqual([]);
  });
});

describe('commands', () => {
  it('pages run rrmq and rrmq-node by name instead of by path', () => {
    expect(pages.filter((page) => /\bnode \S*apps\/(?:cli|node)\//.test(read(page)))).toEqual([]);
  });
});
