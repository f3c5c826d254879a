/// <reference types="node" />
/**
 * Regenerates the pages in docs/reference/http-api from the tables in @rrmq/contract. Run it with `pnpm docs:api`, which
 * builds that package first.
 */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { openApiDocument, renderReferencePages } from '../packages/contract/dist/openapi/index.js';

const folder = new URL('../docs/reference/http-api/', import.meta.url);
rmSync(folder, { recursive: true, force: true });
mkdirSync(folder);
for (const [file, text] of renderReferencePages(openApiDocument(''))) {
  writeFileSync(new URL(file, folder), text);
}
