import { describe, expect, it } from '@jest/globals';
import { openApiDocument } from '../packages/contract/src/openapi/document.ts';
import { placesOf } from '../packages/contract/src/openapi/specification.ts';
import { markdownReference } from './generated-docs/markdown.ts';
import { renderReferencePages } from './generated-docs/pages.ts';

const document = openApiDocument('');
const pages = renderReferencePages(document);

describe('the HTTP API reference', () => {
  it('keeps each row of a table on its own line', () => {
    expect(pages.get('steps.md')).toContain('\n| Phase | Meaning | `state` |\n| --- |');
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
