export { openApiDocument } from './document.ts';
export { type Example, examples } from './examples.ts';
export { markdownReference } from './markdown.ts';
export {
  type JsonSchema,
  type OpenApiDocument,
  type Operation,
  type Parameter,
  type Place,
  placesOf,
  type Response,
} from './specification.ts';
