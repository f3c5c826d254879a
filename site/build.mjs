/**
 * Builds the manual as a static site in `site/dist`, and fails if a link is broken. Run it with `pnpm docs:site`.
 *
 * `--base` is the path under which the site is served. `--repository` is the repository's public URL, which links to
 * source files and contributor pages need. `--serve` previews the result.
 */
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { build, serve } from 'vitepress';
import { writeAssistantManual } from '../scripts/packing/assistant-manual.mjs';
import { writeApiReference } from './src/api-reference.mjs';
import { findBrokenLinks } from './src/broken-links.mjs';
import { DIST, PAGES, SITE } from './src/folders.mjs';
import { readNavigation } from './src/navigation.mjs';
import { stagePages } from './src/pages.mjs';

const { values } = parseArgs({
  options: {
    base: { type: 'string', default: '/' },
    repository: { type: 'string' },
    serve: { type: 'boolean', default: false },
  },
});
const base = `/${values.base}/`.replaceAll(/\/+/g, '/');

rmSync(PAGES, { recursive: true, force: true });
stagePages(values.repository);
/** @type {import('./src/folders.mjs').Settings} */
const settings = {
  base,
  repository: values.repository,
  manual: readNavigation(),
  api: await writeApiReference(),
};
// VitePress loads its configuration from a file.
writeFileSync(join(PAGES, 'settings.json'), JSON.stringify(settings));
await build(SITE);
writeAssistantManual(DIST);

const broken = findBrokenLinks(DIST, base);
if (broken.length > 0) {
  console.error(`These links of the site are broken:\n${broken.join('\n')}`);
  process.exit(1);
}
console.log('The site is in site/dist, and has no broken links.');
if (values.serve) await serve({ root: SITE });
