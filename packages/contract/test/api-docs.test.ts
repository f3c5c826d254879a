import { readFileSync, readdirSync } from 'node:fs';
import { describe, expect, it } from '@jest/globals';
import {
  markdownReference,
  openApiDocument,
  placesOf,
  renderReferencePages,
} from '@rrmq/contract/openapi';

const folder = new URL('../../../docs/reference/http-api/', import.meta.url);
const document = openApiDocument('');
const pages = renderReferencePages(document);

/** Strips the whitespace and table dashes that the formatter adds. */
const bare = (text: string): string => text.replaceAll(/[\s-]+/g, '');

describe('the HTTP API reference', () => {
  it('has a file for each page, and no others', () => {
    expect(readdirSync(folder).toSorted()).toEqual([...pages.keys()].toSorted());
  });

  it.each([...pages.keys()])('%s matches the endpoint tables (run pnpm docs:api)', (file) => {
    expect(bare(readFileSync(new URL(file, folder), 'utf8'))).toBe(bare(pages.get(file) ?? ''));
  });

  it.each([
    ['the pages', [...pages.values()].join('\n')],
    ['the single page of markdownReference', markdownReference(document)],
  ])('describes every endpoint once in %s', (_, text) => {
    const described = Array.from(text.matchAll(/^`([A-Z]+ \/\S*)`$/gm), ([, route = '']) => route);
    const routes = placesOf(document).map(({ method, path }) => `${method} ${path}`);
    expect(described.toSorted()).toEqual(routes.toSorted());
  });
});
