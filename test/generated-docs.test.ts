/** Checks the generated parts of docs/reference. With `RRMQ_UPDATE=1`, as in `pnpm docs:api`, the test rewrites them. */
import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, it } from '@jest/globals';
import { openApiDocument } from '../packages/contract/src/openapi/document.ts';
import { cliPages, cliSections, nodeSections } from './generated-docs/commands.ts';
import { limitSections } from './generated-docs/limits.ts';
import { table } from './generated-docs/markdown.ts';
import { HTTP_FOLDER, NOTICE, renderHttpReference } from './generated-docs/pages.ts';
import { settingSections } from './generated-docs/settings.ts';
import { read, root } from './repository-files.ts';

const IS_UPDATE = process.env['RRMQ_UPDATE'] === '1';
const FIX = 'run pnpm docs:api';

/** Strips the whitespace, escapes and table rules that the formatter changes. */
const bare = (text: string): string => text.replaceAll(/[\s\\]+|-{3,}/g, '');

const httpReference = renderHttpReference(openApiDocument(''));
const httpPages = httpReference.pages;

/** Lists each page of the HTTP reference with the first sentence of its introduction. */
const httpIndex = Array.from(httpPages, ([file, text]) => {
  const [, title, summary = ''] = /^# (.*)\n\n([^.]*\.)/m.exec(text) ?? [];
  return [`[${title}](http-api/${file})`, summary];
});

const folders = Object.entries({
  [HTTP_FOLDER]: httpPages,
  'docs/reference/cli': new Map(
    Array.from(cliPages, ([file, blocks]) => [file, `${[NOTICE, ...blocks].join('\n\n')}\n`]),
  ),
});

describe.each(folders)('%s', (folder, pages) => {
  beforeAll(() => {
    if (!IS_UPDATE) return;
    rmSync(join(root, folder), { recursive: true, force: true });
    mkdirSync(join(root, folder));
    for (const [file, text] of pages) writeFileSync(join(root, folder, file), text);
  });

  it(`has a file for each page, and no others (${FIX})`, () => {
    expect(readdirSync(join(root, folder)).toSorted()).toEqual([...pages.keys()].toSorted());
  });

  it.each([...pages])(`%s is up to date (${FIX})`, (file, text) => {
    expect(bare(read(`${folder}/${file}`))).toBe(bare(text));
  });
});

it(`the SDK protocol is up to date (${FIX})`, () => {
  const page = 'docs/internals/sdk-protocol.md';
  if (IS_UPDATE) writeFileSync(join(root, page), httpReference.sdkProtocol);
  expect(bare(read(page))).toBe(bare(httpReference.sdkProtocol));
});

const SECTION = /(<!-- `pnpm docs:api` generates the section "([\w-]+)".*-->)[^]*?(<!-- End.*-->)/g;

/** The handwritten pages that have generated sections, with the blocks of each section. */
const mixedPages = Object.entries<Record<string, string[]>>({
  'docs/reference/cli.md': cliSections,
  'docs/reference/rrmq-node.md': nodeSections,
  'docs/reference/settings-and-limits.md': { ...settingSections, ...limitSections },
  'docs/reference/http-api.md': {
    pages: [table(['Page', 'Description'], httpIndex)],
    timeouts: httpReference.timeouts,
  },
});

it.each(mixedPages)(`the generated sections of %s are up to date (${FIX})`, (page, sections) => {
  const names = Array.from(read(page).matchAll(SECTION), (match) => match[2] ?? '');
  expect(names.toSorted()).toEqual(Object.keys(sections).toSorted());
  const text = read(page).replaceAll(SECTION, (_, start: string, name: string, end: string) =>
    [start, ...(sections[name] ?? []), end].join('\n\n'),
  );
  if (IS_UPDATE) writeFileSync(join(root, page), text);
  expect(bare(read(page))).toBe(bare(text));
});
