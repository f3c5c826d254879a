import { expect, it } from '@jest/globals';
import { VERSION_MAX } from '@rrmq/queue';
import { findMatchProblem } from '../src/message/patterns.ts';
import { Script } from './support/script.ts';
import { targets } from './support/target.ts';

it('refuses a publish that needs too much matching, and accepts its parts', async () => {
  const machine = targets.find(({ name }) => !name.includes('model'));
  if (machine === undefined) throw new Error('The targets must include the machine.');
  const t = new Script(await machine.open());
  t.run({ kind: 'raise-version', version: VERSION_MAX });
  for (const topic of ['t', 'u']) t.create(topic);
  const match = { body: { a: [...Array.from({ length: 149 }, (_, n) => n + 1), 'x'] } };
  t.run({ kind: 'subscribe', topic: 'u', source: 't', filter: [], whenFull: 'refuse', match });
  const large = JSON.stringify({ a: 1, padding: Array.from({ length: 70_000 }, () => []) });
  const refusal = { ok: false, code: 'too-many-copies' };
  expect(t.publish(large, large)).toEqual(refusal);
  expect(t.publish(`{"a":[${'0,'.repeat(5000)}0]}`)).toEqual(refusal);
  expect(t.publish(large, 'x'.repeat(1_000_000)).ok).toBe(true);
  expect(t.publish(`{"a":${'['.repeat(50_000)}1${']'.repeat(50_000)}}`).ok).toBe(true);
  expect([t.stats().published, t.stats('u').published]).toEqual([3, 2]);

  // Each ack has its own limit, and the entry leaves the remaining acks to the next entry.
  const publish = [{ topic: 't', message: { contentType: '', body: large } }];
  const settle = t
    .receive(3)
    .map((text) => ({ action: 'ack' as const, token: t.delivery(text).token, publish }));
  expect(settle).toHaveLength(3);
  expect(t.run({ kind: 'settle', topic: 't', settle })).toMatchObject({
    settled: [{ ok: true }, { ok: true }],
  });
});

it.each<[unknown, RegExp]>([
  [[], /Empty arrays/],
  [{}, /at least one field/],
  [[['x']], /unsupported condition/],
  [[{ cidr: '10.0.0.0/8' }], /unsupported condition/],
  [[{ prefix: 1 }], /to a string/],
  [[{ prefix: 'a', suffix: 'b' }], /one operator/],
  [[{ exists: 'yes' }], /true or false/],
  [[{ numeric: ['>', 5, '<', 1] }], /a range/],
  [[{ 'anything-but': { exists: true } }], /anything-but/],
  [Array.from({ length: 151 }, () => 1), /150 values/],
  ['x'.repeat(8192), /8192 bytes/],
  ['é'.repeat(4096), /8192 bytes/],
  // The size is checked first, so the compiler never sees the unsupported operator.
  [[{ cidr: 'x'.repeat(8192) }], /8192 bytes/],
  [JSON.parse(`${'['.repeat(30_000)}${']'.repeat(30_000)}`), /8192 bytes/],
  [JSON.parse(`${'{"a":'.repeat(8)}1${'}'.repeat(8)}`), /8 levels/],
])('explains invalid pattern %#', (a, problem) => {
  expect(findMatchProblem({ body: { a } })).toMatch(problem);
});
