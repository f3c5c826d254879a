import { placesOf } from '@rrmq/contract/internal';
import { type OpenApiDocument, openApiDocument } from '@rrmq/contract/openapi';
import formats from 'ajv-formats';
import { Ajv2020, type ValidateFunction } from 'ajv/dist/2020.js';
import type { Answer } from './node-under-test.ts';

/** Checks responses against the OpenAPI document. */
export class DocumentCheck {
  readonly document: OpenApiDocument = openApiDocument('test');
  readonly #places = new Map(
    placesOf(this.document).map((place) => [place.operation.operationId, place]),
  );
  readonly #ajv = new Ajv2020({ strict: false });
  /** Validators cached by schema JSON, because compiling one takes longer than most requests. */
  readonly #validators = new Map<string, ValidateFunction>();

  constructor() {
    formats.default(this.#ajv);
    this.#ajv.addSchema({ $id: 'document', components: this.document.components });
  }

  /** Returns a description of the mismatch, or `undefined` if the response conforms. */
  trouble(operationId: string, { status, headers, text }: Answer): string | undefined {
    const response = this.#places.get(operationId)?.operation.responses[status];
    if (response === undefined) return `${operationId} must not answer ${status}: ${text}`;
    // A cacheable response, such as a popped message, could be served to another client.
    if (!/^no-(?:store|cache)$/.test(headers['cache-control'] ?? '')) return 'a cache may store it';
    const { content } = response;
    if (content === undefined) return text === '' ? undefined : 'an answer without a body has one';
    const type = headers['content-type']?.split(';')[0] ?? '';
    const schema = content[type]?.schema;
    if (content[type] === undefined) return `${operationId} answers ${status} as ${type}`;
    if (schema === undefined || !/[/+]json/.test(type)) return undefined;
    const validate = this.#validator(JSON.stringify(schema).replaceAll('"#/', '"document#/'));
    if (validate(JSON.parse(text))) return undefined;
    return `${operationId} ${status}: ${this.#ajv.errorsText(validate.errors)} in ${text}`;
  }

  #validator(schema: string): ValidateFunction {
    const known = this.#validators.get(schema);
    if (known !== undefined) return known;
    const validate = this.#ajv.compile(JSON.parse(schema) as object);
    this.#validators.set(schema, validate);
    return validate;
  }
}
