import { type OpenApiDocument, openApiDocument, placesOf } from '@rrmq/contract/openapi';
import { Ajv2020, type ValidateFunction } from 'ajv/dist/2020.js';
import formats from 'ajv-formats';
import type { Answer } from './node-under-test.ts';

/** Says where answers are other than the OpenAPI document tells. */
export class DocumentCheck {
  readonly document: OpenApiDocument = openApiDocument('test');
  readonly #places = new Map(
    placesOf(this.document).map((place) => [place.operation.operationId, place]),
  );
  readonly #ajv = new Ajv2020({ strict: false });
  /** By the JSON of their schemas: to make one takes longer than most calls. */
  readonly #validators = new Map<string, ValidateFunction>();

  constructor() {
    formats.default(this.#ajv);
    this.#ajv.addSchema({ $id: 'document', components: this.document.components });
  }

  /** `undefined`: all is as it should be. */
  trouble(operationId: string, { status, headers, text }: Answer): string | undefined {
    const response = this.#places.get(operationId)?.operation.responses[status];
    if (response === undefined) return `${operationId} must not answer ${status}: ${text}`;
    // What may be stored may be handed to somebody else: a message that was popped, for one.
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
