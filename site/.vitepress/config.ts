import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type DefaultTheme, type MarkdownRenderer, defineConfig } from 'vitepress';
import { DIST, PAGES, type Settings } from '../src/folders.mjs';

const settings = JSON.parse(readFileSync(join(PAGES, 'settings.json'), 'utf8')) as Settings;

const LOGO =
  "data:image/svg+xml,%3Csvg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 16 16' fill='%230d9488'%3E%3Ccircle cx='8' cy='4.5' r='3.5'/%3E%3Ccircle cx='3.5' cy='12' r='2.5'/%3E%3Ccircle cx='12.5' cy='12' r='2.5'/%3E%3C/svg%3E";

const GENERATED_PAGE = /^(?:api|reference\/(?:cli|http-api))\//;

/** Generates the same anchors as GitHub, so that one link works in the repository and on the site. */
const slugify = (title: string): string =>
  title
    .toLowerCase()
    .replaceAll(/[^\p{L}\p{N} _-]/gu, '')
    .replaceAll(' ', '-');

function configureRenderer(markdown: MarkdownRenderer): void {
  const { rules } = markdown.renderer;
  const { fence } = rules;
  rules.fence = (tokens, index, ...rest) => {
    const token = tokens[index];
    if (token?.info !== 'mermaid') return fence?.(tokens, index, ...rest) ?? '';
    return `<MermaidDiagram source="${markdown.utils.escapeHtml(token.content)}" />`;
  };
  // Without `v-pre`, Vue would evaluate double braces in inline code.
  rules.code_inline = (tokens, index) =>
    `<code v-pre>${markdown.utils.escapeHtml(tokens[index]?.content ?? '')}</code>`;
}

/** VitePress sends these functions to the browser as text, so they cannot use anything outside themselves. */
const search: DefaultTheme.LocalSearchOptions = {
  detailedView: true,
  miniSearch: {
    options: {
      processTerm: (term) => (/^(?:an?|the|to|how|do|i)$/i.test(term) ? null : term.toLowerCase()),
    },
    searchOptions: {
      combineWith: 'AND',
      // Most searches are for a task, so guides rank above the reference, and both rank above the API's types.
      boostDocument: (id) => {
        if (/\/(?:api|project)\//.test(String(id))) return 0.3;
        // This page repeats many headings of the main guides, which show Python too.
        return /\/reference\/|\/guides\/python\.html#./.test(String(id)) ? 0.6 : 1;
      },
    },
  },
};

export default defineConfig({
  title: 'RRMQ',
  description: 'A durable message and job queue that needs only Node.js',
  base: settings.base,
  srcDir: PAGES,
  outDir: DIST,
  cacheDir: join(PAGES, '.cache'),
  metaChunk: true,
  // These links lead to the reader's local cluster. `findBrokenLinks` checks the others.
  ignoreDeadLinks: 'localhostLinks',
  head: [['link', { rel: 'icon', href: LOGO }]],
  markdown: {
    anchor: { slugify },
    // Otherwise, a path such as /v1/topics/{topic} at the end of a line would lose its last part.
    attrs: { disable: true },
    config: configureRenderer,
  },
  transformPageData: (page) => {
    if (GENERATED_PAGE.test(page.relativePath)) page.frontmatter['pageClass'] = 'generated';
  },
  // The search index is large, but a page loads it only when the reader searches.
  vite: { build: { chunkSizeWarningLimit: 4096 } },
  themeConfig: {
    logo: { src: LOGO, alt: '' },
    nav: [
      { text: 'Quick start', link: '/getting-started/quick-start.md' },
      { text: 'Guides', link: '/guides/workers.md', activeMatch: '^/guides/' },
      { text: 'Operate', link: '/operate/single-server.md', activeMatch: '^/operate/' },
      { text: 'HTTP API', link: '/reference/http-api.md', activeMatch: '^/reference/http-api' },
      { text: 'TypeScript API', link: '/api/index.md', activeMatch: '^/api/' },
    ],
    sidebar: { '/': settings.manual, '/api/': settings.api },
    outline: [2, 3],
    socialLinks:
      settings.repository === undefined ? [] : [{ icon: 'github', link: settings.repository }],
    search: { provider: 'local', options: search },
  },
});
