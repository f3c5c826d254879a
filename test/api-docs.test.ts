import { describe, expect, it } from '@jest/globals';
import { openApiDocument } from '../packages/contract/src/openapi/document.ts';
import { placesOf } from '../packages/contract/src/openapi/specification.ts';
import { renderHttpReference } from './generated-docs/pages.ts';

const document = openApiDocument('');
const { pages, sdkProtocol } = renderHttpReference(document);

describe('the HTTP API reference', () => {
  it('keeps each row of a table on its own line', () => {
    expect(pages.get('steps.md')).toContain('\n| Phase | Meaning | `state` |\n| --- |');
  });

  it('describes every endpoint once', () => {
    const text = [...pages.values(), sdkProtocol].join('\n');
    const described = Array.from(text.matchAll(/^`([A-Z]+ \/\S*)`$/gm), ([, route = '']) => route);
    const routes = placesOf(document).map(({ method, path }) => `${method} ${path}`);
    expect(described.toSorted()).toEqual(routes.toSorted());
  });
});
