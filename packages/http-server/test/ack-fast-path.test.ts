import { describe, expect, test } from '@jest/globals';
import { parseBody, receiveBodySchema, settleBodySchema } from '@rrmq/contract/internal';
import * as fc from 'fast-check';
import { parseReceiveBody, parseSettleBody } from '../src/calls/consuming/ack-fast-path.ts';

const BASE = `${'x-_7'.repeat(9)}xA`;

const mostly = (valid: readonly unknown[], invalid: readonly unknown[]) =>
  fc.oneof({ weight: 12, arbitrary: fc.constantFrom(...valid) }, fc.constantFrom(...invalid));

const token = mostly(
  [BASE, `${BASE}.7`, `${BASE}.3-3`, `${BASE}.0-499`, `${BASE}.1-499`],
  [`${BASE}.5-4`, `${BASE}.9-1`, `${BASE}.1000`, `${BASE}\n`, `${BASE.slice(0, -1)}B`, 7, null, []],
);

const ack = fc.record(
  { token, result: fc.constantFrom(null, 1), runMs: mostly([0, 5], [-1, 0.5, '1', null, 1e12]) },
  { requiredKeys: ['token'] },
);

const unusual = fc.constantFrom(
  {},
  { token: BASE, other: 1 },
  { token: BASE, publish: [{ topic: 't', body: 1 }] },
);

const settle = fc.record(
  {
    ack: fc.array(
      fc.oneof({ weight: 6, arbitrary: token }, { weight: 6, arbitrary: ack }, unusual),
      {
        maxLength: 4,
      },
    ),
    release: fc.array(token, { maxLength: 2 }),
  },
  { requiredKeys: ['ack'] },
);

describe('acks on the fast path', () => {
  test('are accepted and rejected exactly as the schemas do it', () => {
    let taken = 0;
    fc.assert(
      fc.property(settle, mostly([1], [0]), (body, max) => {
        const parsed = parseSettleBody(body);
        if (parsed.ok && parsed.value.ack === body.ack) taken += 1;
        expect(parsed).toEqual(parseBody(settleBodySchema, body));
        const receive = { max, settle: body };
        expect(parseReceiveBody(receive)).toEqual(parseBody(receiveBodySchema, receive));
      }),
      { numRuns: 1000, seed: 42 },
    );
    expect(taken).toBeGreaterThan(100);
  });
});
