// Builds the documentation site under a base path, as GitHub Pages serves it, and uses it in a browser.
import { execFileSync, spawnSync } from 'node:child_process';
import { readFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { findBrowser, startBrowser } from '@rrmq/test-support/browser';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import type { Browser, Page } from 'playwright-core';
import { root } from './repository-files.ts';

const SITE = 'http://site.test/rrmq/';
const DIST = join(root, 'site/dist');
const executable = findBrowser();

/** Runs a command in the repository, and returns its output if it fails. */
function findFailure(command: string, ...args: string[]): string {
  const { status, stdout, stderr } = spawnSync(command, args, { cwd: root, encoding: 'utf8' });
  return status === 0 ? '' : `${status}\n${stdout}${stderr}`;
}

const listPages = (): string[] =>
  readdirSync(DIST, { recursive: true, encoding: 'utf8' }).filter((file) => file.endsWith('.html'));

beforeAll(() => {
  const args = ['--base', 'rrmq', '--repository', 'https://example.com/rrmq'];
  const failure = findFailure(process.execPath, 'scripts/docs-site.mjs', ...args);
  if (failure !== '') throw new Error(failure);
});

describe('the build', () => {
  // `pnpm check` leaves the site out, because the site's dependencies are not part of the workspace.
  it('passes the type check and the lint rules', () => {
    expect(findFailure('node_modules/.bin/tsc', '-p', 'site')).toBe('');
    expect(findFailure('node_modules/.bin/oxlint', 'site')).toBe('');
  });

  it('reports missing pages, anchors and images, and links outside the base path', () => {
    using folder = new TempFolder();
    const links = ['#top', '#gone', 'gone.html', '/index.html', '/base/', 'https://example.com/'];
    const html = `<h1 id="top"></h1><img src="gone.png">${links.map((link) => `<a href="${link}">`).join('')}`;
    const program = `
      import { writeFileSync } from 'node:fs';
      import { findBrokenLinks } from './site/src/broken-links.mjs';
      const [, folder, html] = process.argv;
      writeFileSync(folder + '/index.html', html);
      console.log(findBrokenLinks(folder, '/base/').join(' ').replaceAll('index.html: ', ''));`;
    const args = ['--input-type=module', '--eval', program, folder.path, html];
    expect(execFileSync(process.execPath, args, { cwd: root, encoding: 'utf8' })).toBe(
      '/base/gone.png /base/index.html#gone /base/gone.html /index.html\n',
    );
  });

  it('leaves out the pages for contributors, and links to them in the repository', () => {
    expect(listPages().filter((page) => /internals|decisions|contributing/.test(page))).toEqual([]);
    expect(readFileSync(join(DIST, 'index.html'), 'utf8')).toContain(
      'href="https://example.com/rrmq/blob/HEAD/docs/internals/README.md"',
    );
  });

  it('has the manual for coding assistants', () => {
    const page = 'manual/docs/guides/workers.md';
    expect(readFileSync(join(DIST, 'llms.txt'), 'utf8')).toContain(`- [Workers](${page})`);
    for (const file of [page, 'llms-full.txt'])
      expect(readFileSync(join(DIST, file), 'utf8')).toContain('## Set a job timeout');
  });

  it('documents the supported exports of the SDK, and no others', () => {
    const folder = join(DIST, 'api/@rrmq/client');
    const pages = readdirSync(folder, { recursive: true, encoding: 'utf8' });
    expect(pages).toEqual(
      expect.arrayContaining(['functions/connect.html', 'classes/Reject.html']),
    );
    const index = readFileSync(join(folder, 'index.html'), 'utf8');
    expect(index).not.toMatch(/serializeMessage|TryOptions/);
    expect(readFileSync(join(folder, 'interfaces/Topic.html'), 'utf8')).not.toContain('SCHEMA');
  });
});

(executable === undefined ? describe.skip : describe)('in a browser', () => {
  let browser: Browser;
  const problems: string[] = [];

  beforeAll(async () => {
    browser = await startBrowser(executable ?? '');
  });
  afterAll(() => browser.close());

  /** Opens a page that can load nothing except the site's files. */
  async function open(path: string, width = 1280): Promise<Page> {
    const page = await browser.newPage({ viewport: { width, height: 800 } });
    page.setDefaultTimeout(600_000); // This file runs at a low priority.
    page.on('pageerror', (error) => problems.push(error.message));
    await page.route('**', async (route) => {
      const url = route.request().url();
      if (url.startsWith(SITE)) {
        return route.fulfill({ path: join(DIST, decodeURIComponent(url.slice(SITE.length))) });
      }
      problems.push(`The page requested ${url}.`);
      return route.abort();
    });
    await page.goto(SITE + path);
    await page.waitForFunction(`document.querySelector('#app').__vue_app__ !== undefined`);
    return page;
  }

  it.each([
    ['job timeout', 'guides/workers.html#set-a-job-timeout'],
    ['job status', 'guides/jobs.html#get-the-job-status'],
    ['bulk add jobs', 'guides/jobs.html#bulk-add-jobs'],
    ['concurrency', 'guides/workers.html#set-the-concurrency'],
    ['repeatable job', 'guides/schedules.html#schedule-a-repeatable-job'],
    ['Next.js', 'guides/express-and-nextjs.html#nextjs'],
    ['debounce', 'guides/deduplication.html#debounce-a-job'],
    ['retry a step', 'guides/durable-steps.html#retry-a-step'],
    ['Django', 'guides/django.html#django'],
    ['replace a node', 'operate/damaged-data.html#replace-a-dead-node'],
  ])('the first result of a search for "%s" is %s', async (query, target) => {
    await using page = await open('index.html');
    await page.getByRole('button', { name: 'Search' }).click();
    await page.locator('#localsearch-input').fill(query);
    const first = page.locator('#localsearch-list a').first();
    expect(await first.getAttribute('href')).toBe(`/rrmq/${target}`);
    expect(problems).toEqual([]);
  });

  it('draws the diagrams', async () => {
    await using page = await open('reference/semantics.html');
    await page.locator('.diagram svg').waitFor();
    expect(problems).toEqual([]);
  });

  it('keeps the chosen language for all examples and on the next page', async () => {
    await using page = await open('guides/workers.html');
    await page.locator('.vp-code-group label', { hasText: 'Python' }).first().click();
    const shown = page.locator('.vp-code-group .blocks > .active');
    expect(await shown.last().textContent()).toContain('shutdown_timeout');
    await page.locator('.VPSidebar').getByText('Deduplication').first().click();
    await shown.getByText('dedup_id').first().waitFor();
    expect(problems).toEqual([]);
  });

  it('shows every example without scrolling at a width of 1280 pixels', async () => {
    await using page = await open('index.html');
    await page.addStyleTag({ content: '.vp-code-group .blocks > * { display: block !important }' });
    const manual = listPages().filter((path) => !path.startsWith('api/'));
    const examples: { path: string; start: string; scrolls: boolean }[] = [];
    for (const path of [...manual, 'api/@rrmq/client/interfaces/Topic.html']) {
      const html = readFileSync(join(DIST, path), 'utf8').replaceAll(/<img[^>]*>/g, '');
      if (!html.includes('<pre')) continue;
      // All pages share their styles, and replacing the body is much faster than loading each page.
      const found = await page.evaluate<{ start: string; scrolls: boolean }[]>(
        `document.body = new DOMParser().parseFromString(${JSON.stringify(html)}, 'text/html').body;
        Array.from(document.querySelectorAll('pre:not(.diagram)'), (block) => ({
          start: block.textContent.slice(0, 60),
          scrolls: block.scrollWidth > block.clientWidth,
        }))`,
      );
      examples.push(...found.map((example) => ({ path, ...example })));
    }
    expect(examples.length).toBeGreaterThan(100);
    expect(examples.filter(({ scrolls }) => scrolls)).toEqual([]);
  });

  it.each(['index.html', 'reference/http-api/messages.html', 'reference/semantics.html'])(
    '%s does not scroll sideways on a phone',
    async (path) => {
      await using page = await open(path, 375);
      expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(375);
    },
  );
});
