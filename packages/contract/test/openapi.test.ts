import { describe, expect, it } from '@jest/globals';
import { endpoints, v1Endpoints } from '@rrmq/contract';
import { type JsonSchema, openApiDocument } from '@rrmq/contract/openapi';
import { Validator } from '@seriousme/openapi-schema-validator';

const document = openApiDocument('1.2.3');
const { paths, components } = document;
const operations = Object.values(paths).flatMap((path) => Object.values(path));

/** Returns a schema and all schemas nested in it. */
function* within(schema: JsonSchema): Generator<JsonSchema> {
  yield schema;
  const { properties = {}, items, anyOf = [], additionalProperties } = schema;
  const inner = [...Object.values(properties), ...anyOf, items, additionalProperties];
  for (const each of inner) if (typeof each === 'object') yield* within(each);
}

describe('The OpenAPI document', () => {
  it('is valid', async () => {
    const validator = new Validator();
    const plain = JSON.parse(JSON.stringify(document)) as Record<string, unknown>;
    expect(await validator.validate(plain)).toEqual({ valid: true });
    expect(validator.version).toBe('3.1');
  });

  it('lists every endpoint exactly once', () => {
    const ids = operations.map(({ operationId }) => operationId);
    expect(new Set(ids).size).toBe(ids.length);
    expect(ids).toHaveLength(Object.keys(v1Endpoints).length + Object.keys(endpoints).length);
  });

  it('has no dangling references or unused schemas', () => {
    const refs = [...JSON.stringify(document).matchAll(/#\/components\/schemas\/(\w+)/g)];
    const names = new Set(refs.map(([, name]) => name));
    expect(names).toEqual(new Set(Object.keys(components.schemas)));
  });

  it('has no untyped values except bodies, results, their types, descriptions and progress', () => {
    const open = Object.entries(components.schemas).flatMap(([name, schema]) =>
      [...within(schema)].flatMap(({ properties = {} }) =>
        Object.entries(properties)
          .filter(([, field]) => Object.keys(field).every((rule) => rule === 'description'))
          .map(([field]) => `${name}.${field}`),
      ),
    );
    expect(open.toSorted()).toEqual([
      'AckRequest.result',
      'AckRequest.resultTypes',
      'AddChildrenRequest.body',
      'AppendOutputRequest.value',
      'Delivery.body',
      'Flow.progress',
      'FlowStep.progress',
      'FlowStep.result',
      'FlowStep.resultTypes',
      'FollowUp.body',
      'GetDependenciesReply.result',
      'GetDependenciesReply.resultTypes',
      'GetResultsReply.result',
      'GetResultsReply.resultTypes',
      'ListChildrenReply.result',
      'ListChildrenReply.resultTypes',
      'ListStepsReply.data',
      'ListStepsReply.description',
      'ListStepsReply.result',
      'ListStepsReply.resultTypes',
      'Message.body',
      'Message.description',
      'Message.progress',
      'Message.result',
      'Message.resultTypes',
      'NewMessage.body',
      'PatchMessageRequest.body',
      'ProgressRequest.progress',
      'PublishFlowRequest.body',
      'PutScheduleRequest.body',
      'RecordStepsReply.data',
      'RecordStepsReply.description',
      'RecordStepsReply.result',
      'RecordStepsReply.resultTypes',
      'RecordStepsRequest.body',
      'RecordStepsRequest.body',
      'RecordStepsRequest.data',
      'RecordStepsRequest.description',
      'RecordStepsRequest.result',
      'RecordStepsRequest.resultTypes',
      'Schedule.body',
      'SchedulePage.body',
      'SeedPopReply.message',
      'SendSignalRequest.payload',
      'Settlements.progress',
      'Settlements.result',
      'Settlements.resultTypes',
      'StepChanges.data',
      'StepChanges.description',
      'StepChanges.result',
      'StepChanges.resultTypes',
      'UpdateJobRequest.body',
    ]);
  });

  it('describes every request field', () => {
    const requests = operations.flatMap(({ requestBody }) =>
      [...JSON.stringify(requestBody ?? {}).matchAll(/schemas\/(\w+)/g)].map(
        ([, name = '']) => name,
      ),
    );
    const silent = requests.flatMap((name) =>
      [...within(components.schemas[name] ?? {})]
        .flatMap(({ properties = {} }) => Object.entries(properties))
        .filter(([, { description }]) => description === undefined)
        .map(([field]) => `${name}.${field}`),
    );
    expect(silent).toEqual([]);
  });

  it('declares tokens for the root API and requires a body where an empty one is invalid', () => {
    const open = operations.filter(({ security }) => security === undefined);
    expect(open.map(({ operationId }) => operationId)).toEqual(['seedStatus']);
    const required = operations.filter(({ requestBody }) => requestBody?.required === true);
    const ids = required.map(({ operationId }) => operationId);
    expect(ids).toEqual(
      expect.arrayContaining(['publishMessages', 'ack', 'restoreBackup', 'seedPublish']),
    );
    for (const id of ['putTopic', 'receive', 'purgeTopic']) expect(ids).not.toContain(id);
  });

  it('has a described tag for each operation', () => {
    const used = new Set(operations.flatMap(({ tags }) => tags));
    expect(used).toEqual(new Set(document.tags.map(({ name }) => name)));
  });
});
