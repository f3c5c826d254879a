import { expect, it } from '@jest/globals';
import { FEATURES } from '@rrmq/contract/features';
import * as fc from 'fast-check';
import { PatternMatcher } from '../src/message/pattern-matcher.ts';
import type { JsonObject } from '../src/message/patterns.ts';
import { matchesPatterns } from './model/patterns.ts';
import { Script } from './support/script.ts';
import { targets } from './support/target.ts';

const VERSIONS = [FEATURES.subscriptionOptions, FEATURES.patternPaths] as const;

it.each([...targets])(
  '$name reads a stored dotted name as a path after an upgrade',
  async (target) => {
    const t = new Script(await target.open());
    t.run({ kind: 'raise-version', version: VERSIONS[0] });
    for (const topic of ['t', 'u']) t.create(topic);
    const match = { body: { 'a.b': [1] } };
    t.run({ kind: 'subscribe', topic: 'u', source: 't', filter: [], whenFull: 'refuse', match });
    t.publish('{"a":{"b":1}}', '{"a.b":1}');
    expect(t.stats('u').published).toBe(1);
    t.run({ kind: 'raise-version', version: VERSIONS[1] });
    t.publish('{"a":{"b":1}}', '{"a.b":1}');
    expect(t.stats('u').published).toBe(3);
  },
);

const someName = fc.constantFrom('a', 'a', 'b', 'a.a', 'a.b', 'a.a.b', 'a.');

function somePattern(depth: number): fc.Arbitrary<JsonObject> {
  const tests = fc.constantFrom<unknown[]>([1], [{ exists: true }], [{ exists: false }]);
  const value = depth === 0 ? tests : fc.oneof(tests, somePattern(depth - 1));
  const plain = fc.dictionary(someName, value, { minKeys: 1, maxKeys: 2 });
  return fc.oneof(plain, fc.record({ $or: fc.tuple(plain, plain) }));
}

function someBody(depth: number): fc.Arbitrary<unknown> {
  const leaf = fc.constantFrom(1, 2);
  const value = depth === 0 ? leaf : fc.oneof(leaf, someBody(depth - 1));
  return fc.dictionary(someName, fc.oneof(value, fc.tuple(value, value)), { maxKeys: 4 });
}

it.each(VERSIONS)('matches dotted names as the model does at version %i', (version) => {
  const agrees = fc.property(somePattern(2), someBody(2), (body, json) => {
    const message = { contentType: '', body: JSON.stringify(json) };
    const selected = new PatternMatcher({ version }).select([message], { body });
    expect(selected.length > 0).toBe(matchesPatterns({ version }, { body }, message));
  });
  fc.assert(agrees, { seed: version, numRuns: 1000 });
});
