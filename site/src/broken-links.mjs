// VitePress checks only that the pages in Markdown links exist. This check also covers anchors, images and navigation.
import { existsSync, readFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';

const ORIGIN = 'http://site.invalid';

/**
 * Lists the links in a built site that lead to a missing file or anchor.
 * @param {string} folder
 * @param {string} base The path under which the folder is served.
 * @returns {string[]}
 */
export function findBrokenLinks(folder, base) {
  const pages = new Map(
    readdirSync(folder, { recursive: true, encoding: 'utf8' })
      .filter((file) => file.endsWith('.html'))
      .map((file) => [file.replaceAll('\\', '/'), readFileSync(join(folder, file), 'utf8')]),
  );
  /** @type {(url: URL) => boolean} */
  const exists = ({ pathname, hash }) => {
    if (!pathname.startsWith(base)) return false;
    const file = decodeURIComponent(pathname.replace(/\/$/, '/index.html').slice(base.length));
    if (hash === '') return existsSync(join(folder, file));
    return pages.get(file)?.includes(` id="${decodeURIComponent(hash.slice(1))}"`) === true;
  };
  return [...pages].flatMap(([file, html]) =>
    Array.from(html.matchAll(/<(?:a|img|link|script)\b[^>]*? (?:href|src)="([^"]*)"/g))
      .map(([, link = '']) => new URL(link, ORIGIN + base + file))
      .filter((url) => url.origin === ORIGIN && !exists(url))
      .map(({ pathname, hash }) => `${file}: ${pathname}${hash}`),
  );
}
