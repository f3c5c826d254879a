export { openApiDocument } from './document.ts';
export type {
  JsonSchema,
  OpenApiDocument,
  Operation,
  Parameter,
  Response,
} from './specification.ts';
