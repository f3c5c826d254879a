import type { JsonSchema } from '@rrmq/contract/openapi';
import { openApiDocument } from '../../schemas.late.ts';
import type { Kind } from './resources.ts';

const { schemas } = openApiDocument('').components;

/** Returns a schema of the HTTP API with its references inlined. */
function component(name: string): JsonSchema {
  const inline = (_key: string, value: JsonSchema | null): unknown => {
    if (value?.$ref === undefined) return value;
    const { $ref, ...rest } = value;
    return { ...rest, ...component($ref.slice($ref.lastIndexOf('/') + 1)) };
  };
  return JSON.parse(JSON.stringify(schemas[name]), inline) as JsonSchema;
}

const topicName = (description: string): JsonSchema => ({
  description,
  type: 'string',
  minLength: 1,
});

const MANAGED: JsonSchema = {
  description:
    'With `false`, `rrmq apply` stores this entry without adopting it, so `--prune` never deletes it. Default: `true`.',
  type: 'boolean',
};

function subscriptionSchema(): JsonSchema {
  const request = component('SubscribeRequest');
  const source = topicName('Topic whose messages are copied.');
  const topic = topicName('Topic that receives the copies.');
  const properties = { source, topic, ...request.properties, managed: MANAGED };
  return { ...request, properties, required: ['source', 'topic'] };
}

function scheduleSchema(): JsonSchema {
  const request = component('PutScheduleRequest');
  const { message: given, ...timing } = request.properties ?? {};
  const { body, bodyBase64, contentType, ...fields } = given?.properties ?? {};
  const properties = {
    name: {
      description:
        'Name of the job, which selects its handler. It is stored as the attribute `name`.',
      type: 'string',
    },
    body: {
      ...body,
      description: 'Message body, which is published as compact JSON. Default: `null`.',
    },
    bodyText: {
      description:
        'Exact text of the body. Use instead of `body`. The text must be JSON unless `contentType` is set.',
      type: 'string',
    },
    bodyBase64: { ...bodyBase64 },
    contentType: {
      ...contentType,
      description:
        'Media type of the body. Default: `application/octet-stream` for `bodyBase64`, otherwise `application/json`.',
    },
    ...fields,
  };
  return {
    ...request,
    properties: { ...timing, managed: MANAGED, message: { ...given, properties } },
  };
}

/** The schema of each kind of resource. They are the request bodies of the HTTP API, so they have every setting. */
export const resourceSchemas: Readonly<Record<Kind, JsonSchema>> = {
  topic: component('PutTopicRequest'),
  subscription: subscriptionSchema(),
  schedule: scheduleSchema(),
};

/** The JSON Schema of a configuration file. It uses draft 7, which most editors support. */
export const fileSchema: JsonSchema & { readonly $schema: string; readonly title: string } = {
  $schema: 'http://json-schema.org/draft-07/schema#',
  title: 'RRMQ configuration',
  type: 'object',
  properties: {
    $schema: { description: 'Path of this schema, for editors.', type: 'string' },
    topics: {
      description: 'Topic settings by topic name. Omitted settings have their defaults.',
      type: ['object', 'null'],
      additionalProperties: { ...resourceSchemas.topic, type: ['object', 'null'] },
    },
    subscriptions: {
      description: 'Subscriptions, which copy messages from one topic to another.',
      type: ['array', 'null'],
      items: resourceSchemas.subscription,
    },
    schedules: {
      description: 'Schedules by name. Each needs exactly one of `cron`, `everyMs` and `at`.',
      type: ['object', 'null'],
      additionalProperties: resourceSchemas.schedule,
    },
  },
  required: ['topics'],
  additionalProperties: false,
};

/** Returns the alternative of a schema that accepts values of a JSON type, if there is one. */
export function variantOf(schema: JsonSchema, type: string): JsonSchema | undefined {
  if ([schema.type].flat().includes(type)) return schema;
  return schema.anyOf?.map((each) => variantOf(each, type)).find((each) => each !== undefined);
}

/** Returns the schema of an object's property, or `undefined` if the object must not have the property. */
export function propertyOf(schema: JsonSchema, name: string): JsonSchema | undefined {
  const { properties = {}, additionalProperties: others } = schema;
  if (Object.hasOwn(properties, name)) return properties[name];
  return typeof others === 'object' ? others : undefined;
}
