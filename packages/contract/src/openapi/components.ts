import * as z from 'zod';
import { clusterViewSchema, configurationSchema, memberViewSchema } from '../calls/cluster.ts';
import { flowPageSchema, flowSchema, flowStepSchema } from '../calls/flows.ts';
import { messagePageSchema, peekedSchema, redrivenSchema } from '../calls/messages.ts';
import { moveSchema } from '../calls/moves.ts';
import {
  newMessageSchema,
  publishManySchema,
  publishedLinesSchema,
  publishedRangesSchema,
  publishedSchema,
} from '../calls/publishing.ts';
import {
  deliveryRunSchema,
  deliverySchema,
  receivedRunsSchema,
  receivedSchema,
} from '../calls/receiving.ts';
import { refusalSchema, successSchema } from '../calls/root-api.ts';
import { schedulePageSchema, scheduleSchema } from '../calls/schedules.ts';
import { followUpSchema, settleBodySchema, settledSchema } from '../calls/settling.ts';
import { stepChangesSchema } from '../calls/step-bodies.ts';
import { subscriptionSchema } from '../calls/subscriptions.ts';
import { topicSchema, topicSettingsSchema, topicStatsSchema } from '../calls/topic-body.ts';
import { pauseBodySchema, pauseReplySchema, topicPageSchema } from '../calls/topics.ts';
import { problemSchema } from '../errors/problems.ts';
import { attributesSchema, fieldDescriptions, valuesByName } from '../schemas/fields.ts';
import { ATTRIBUTES_MAX } from '../schemas/limits.ts';
import { rateSchema, topicRateSchema } from '../topics/rate-schemas.ts';
import { capitalized, endpointsById } from './examples.ts';
import type { JsonSchema } from './specification.ts';

/** Schemas with an explicit component name. All other schemas are named after their operation. */
const named: Readonly<Record<string, z.ZodType>> = {
  Problem: problemSchema,
  Topic: topicSchema,
  TopicPage: topicPageSchema,
  TopicSettings: topicSettingsSchema,
  TopicStats: topicStatsSchema,
  WhatToPause: pauseBodySchema,
  Paused: pauseReplySchema,
  NewMessage: newMessageSchema,
  NewMessages: publishManySchema,
  Published: publishedSchema,
  PublishedLines: publishedLinesSchema,
  PublishedRanges: publishedRangesSchema,
  Settlements: settleBodySchema,
  Settled: settledSchema,
  Delivery: deliverySchema,
  DeliveryRun: deliveryRunSchema,
  Received: receivedSchema,
  ReceivedRuns: receivedRunsSchema,
  Message: peekedSchema,
  MessagePage: messagePageSchema,
  Redriven: redrivenSchema,
  Move: moveSchema,
  FollowUp: followUpSchema,
  Flow: flowSchema,
  FlowPage: flowPageSchema,
  FlowStep: flowStepSchema,
  StepChanges: stepChangesSchema,
  Rate: rateSchema,
  TopicRate: topicRateSchema,
  Subscription: subscriptionSchema,
  Schedule: scheduleSchema,
  SchedulePage: schedulePageSchema,
  Cluster: clusterViewSchema,
  Member: memberViewSchema,
  Configuration: configurationSchema,
  SeedSuccess: successSchema,
  SeedRefusal: refusalSchema,
};

const PREFIX = '#/components/schemas/';

const names = z.registry<{ id: string }>();

function addName(id: string, schema: z.ZodType | string | undefined): void {
  if (typeof schema === 'object' && !names.has(schema)) names.add(schema, { id });
}

for (const [id, schema] of Object.entries(named)) addName(id, schema);
for (const [id, { body, replies }] of endpointsById) {
  addName(`${capitalized(id)}Request`, body);
  for (const reply of Object.values(replies)) addName(`${capitalized(id)}Reply`, reply);
}

export const refTo = (schema: z.ZodType): JsonSchema => ({
  $ref: `${PREFIX}${names.get(schema)?.id}`,
});

/** Returns the JSON Schema of every request and response body, by component name. */
export function componentSchemas(): Readonly<Record<string, JsonSchema>> {
  const { schemas } = z.toJSONSchema(names, {
    io: 'input',
    uri: (id) => PREFIX + id,
    unrepresentable: ({ zodSchema }) => customSchemaOf(zodSchema),
    override: ({ zodSchema, jsonSchema }) => amend(zodSchema, jsonSchema),
  });
  return Object.fromEntries(
    Object.entries(schemas).map(([id, schema]) => [id, cleanSchema(schema)]),
  );
}

/** Converts a Zod schema to an inline JSON Schema, for example for a parameter. */
export function schemaOf(schema: z.ZodType): JsonSchema {
  return cleanSchema(
    z.toJSONSchema(schema, {
      io: 'input',
      override: ({ zodSchema, jsonSchema }) => amend(zodSchema, jsonSchema),
    }),
  );
}

/** Removes the `$schema` and `$id` keywords and attaches the field descriptions. */
function cleanSchema(schema: object): JsonSchema {
  const rules = Object.entries(schema).filter(([rule]) => rule !== '$schema' && rule !== '$id');
  return withDescriptions(Object.fromEntries(rules));
}

/** Returns the component name that `$ref` points to. */
export const nameOfRef = ($ref: string): string => $ref.slice(PREFIX.length);

const ATTRIBUTES = {
  type: 'object',
  additionalProperties: { type: 'string' },
  maxProperties: ATTRIBUTES_MAX,
} as const;

/** Returns the JSON Schema for a `z.custom` schema, which Zod cannot convert. */
function customSchemaOf(schema: z.core.$ZodType): z.core.JSONSchema.BaseSchema | undefined {
  if (schema === attributesSchema) return ATTRIBUTES;
  const values = valuesByName.get(schema)?.values;
  if (!(values instanceof z.ZodType)) return undefined;
  return { type: 'object', additionalProperties: schemaOf(values) as z.core.JSONSchema.BaseSchema };
}

/** Removes Zod's default integer bounds and timestamp pattern, and adds rules that Zod cannot express. */
function amend(schema: z.core.$ZodType, json: z.core.JSONSchema.BaseSchema): void {
  if (json.minimum === Number.MIN_SAFE_INTEGER) delete json.minimum;
  if (json.maximum === Number.MAX_SAFE_INTEGER) delete json.maximum;
  if (json.format === 'date-time') delete json.pattern;
  if (schema === newMessageSchema) {
    // Require exactly one of the two fields. Client generators would treat `oneOf` as a union type and drop the fields.
    json.not = { required: ['body', 'bodyBase64'] };
    json.if = { required: ['body'] };
    json.else = { required: ['bodyBase64'] };
  }
  // Field schemas are shared between objects and may still change, so store the descriptions on the object.
  // `withDescriptions` moves the descriptions to the fields later.
  if (json.properties !== undefined) json['meanings'] ??= fieldDescriptions.get(schema);
}

/** Moves the descriptions that `amend` stored on each object to the object's fields. */
function withDescriptions(schema: JsonSchema & { meanings?: Record<string, string> }): JsonSchema {
  const { meanings, properties, items, anyOf, ...rest } = schema;
  const fields = Object.entries(properties ?? {}).map(([name, field]) => {
    const description = meanings?.[name];
    return [name, { ...(description && { description }), ...withDescriptions(field) }] as const;
  });
  return {
    ...rest,
    ...(anyOf && { anyOf: anyOf.map(withDescriptions) }),
    ...(items && { items: withDescriptions(items) }),
    ...(properties && { properties: Object.fromEntries(fields) }),
  };
}
