// Supported API.

export { openApiDocument } from './document.ts';
export type {
  JsonSchema,
  OpenApiDocument,
  Operation,
  Parameter,
  Response,
} from './specification.ts';

// Internal: only other RRMQ packages use these names, and they may change.

export { /** @internal */ type Example, /** @internal */ examples } from './examples.ts';
export { /** @internal */ type Place, /** @internal */ placesOf } from './specification.ts';
