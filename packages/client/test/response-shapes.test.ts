import { describe, expect, it } from '@jest/globals';
import { type V1Endpoint, type V1EndpointName, problemSchema, v1Endpoints } from '@rrmq/contract';
import { scheduleNameSchema, topicNameSchema } from '@rrmq/contract/internal';
import { scheduleNameProblem, topicNameProblem } from '../src/common/api-schemas.ts';
import { problemShape, routes } from '../src/common/api-summary.computed.ts';
import { parseShape } from '../src/common/shape.ts';

/** Yields copies of `json` in which one value is missing or has another type, or one object has another field. */
function* mutate(json: unknown): Generator {
  if (typeof json === 'number') yield json + 0.5;
  if (typeof json === 'string') yield 'other';
  yield* [null, true, 'text', 0.5, [], {}].filter(
    (other) => typeof other !== typeof json || !other,
  );
  if (Array.isArray(json)) {
    for (const item of json.length > 0 ? mutate(json[0]) : []) yield json.with(0, item);
  } else if (typeof json === 'object' && json !== null) {
    const entries: [string, unknown][] = Object.entries(json);
    yield { addedLater: 'text', ...Object.fromEntries(entries.toReversed()) };
    for (const [name, value] of entries) {
      yield Object.fromEntries(entries.filter(([other]) => other !== name));
      for (const changed of mutate(value)) yield { ...json, [name]: changed };
    }
  }
}

const examples = Object.entries<V1Endpoint>(v1Endpoints).flatMap(([name, endpoint]) =>
  (endpoint.examples ?? []).flatMap(({ status = 200, answer }) => {
    const schema = endpoint.replies[status];
    const shape = routes[name as V1EndpointName].replies[status];
    const isJson = typeof schema === 'object' && schema.safeParse(answer).success;
    return isJson && shape !== undefined ? [{ name, schema, shape, answer }] : [];
  }),
);

const problem = {
  name: 'an error',
  schema: problemSchema,
  shape: problemShape,
  answer: {
    type: 'urn:rrmq:problem:paused',
    title: 'Paused',
    status: 409,
    code: 'paused',
    retryable: true,
    outcome: 'none',
    detail: 'The topic is paused.',
    blocked: [0],
  },
};

describe('without Zod, the SDK', () => {
  it.each([...examples, problem])(
    'parses variations of the response of $name like Zod',
    ({ schema, shape, answer }) => {
      const different = [answer, ...mutate(answer)].filter((json) => {
        const { data, error } = schema.safeParse(json);
        // Shapes leave out custom rules and regular expressions.
        const isUnchecked = error?.issues.every(
          (issue) => issue.code === 'custom' || ('format' in issue && issue.format === 'regex'),
        );
        return !isUnchecked && JSON.stringify(parseShape(shape, json)) !== JSON.stringify(data);
      });
      expect(different).toEqual([]);
    },
  );

  it('accepts the same names as Zod', () => {
    const long = [127, 128, 129, 255, 256, 257].flatMap((n) => ['a'.repeat(n), 'é'.repeat(n)]);
    for (const name of ['', 'a', '\ud800', '😀', 1, undefined, ...long]) {
      expect(topicNameProblem(name) === undefined).toBe(topicNameSchema.safeParse(name).success);
      expect(scheduleNameProblem(name) === undefined).toBe(
        scheduleNameSchema.safeParse(name).success,
      );
    }
  });
});
