import { readFileSync } from 'node:fs';
import { runInNewContext } from 'node:vm';
import { describe, expect, it } from '@jest/globals';
import { FAILURE_REASON_BYTES_MAX } from '@rrmq/contract';
import { describeFailure } from '../src/handlers/failure-text.ts';
import { recordError, restoreError } from '../src/steps/step-errors.ts';

/** Creates an error with one stack frame. */
const errorAt = (place: string, message: string, cause?: unknown): Error =>
  Object.assign(new Error(message, { cause }), { stack: `Error: ${message}\n    at ${place}` });

function revokedProxy(): object {
  const { proxy, revoke } = Proxy.revocable({}, {});
  revoke();
  return proxy;
}

function circular(): Error {
  const error = errorAt('a', 'again');
  return Object.assign(error, { cause: error });
}

const UNKNOWN = 'A value was thrown that cannot be converted to text.';

/** The Python SDK is tested with the same table. Each error is caused by the next one. */
const SHARED = JSON.parse(readFileSync('test/failure-reasons.json', 'utf8')) as {
  title: string;
  errors: { message: string; isReject?: true }[];
  reason: string;
}[];

function createCycle(): object {
  const value = { id: 1 };
  return Object.assign(value, { value });
}

describe('describeFailure', () => {
  it.each(SHARED)('describes an error with $title', ({ errors, reason }) => {
    const thrown = errors.reduceRight<unknown>(
      (cause, fields) => Object.assign(new Error(fields.message, { cause }), fields, { stack: '' }),
      undefined,
    );
    expect(describeFailure(thrown, errors[0]?.isReject)).toBe(reason);
  });

  it.each([{ message: `${'x'.repeat(10_000)} late` }, createCycle()])(
    'keeps the code of value %#',
    (fields) => {
      expect(describeFailure({ ...fields, code: 'late' })).toContain('[code: late]');
    },
  );

  it.each<[string, () => unknown, string]>([
    ['a string', () => 'two\nlines', 'two\nlines'],
    ['an empty string', () => '', 'unknown error'],
    ['undefined', () => undefined, 'undefined'],
    ['null', () => null, 'null'],
    ['a symbol', () => Symbol('why'), 'Symbol(why)'],
    ['a plain object', () => ({ status: 503 }), '{"status":503}'],
    ['an object without a prototype', (): unknown => Object.create(null), '{}'],
    ['an object that JSON rejects', createCycle, '[object Object]'],
    ['an object with a bigint', () => ({ id: 1n }), '{"id":1}'],
    ['a revoked proxy', revokedProxy, UNKNOWN],
    ['an error whose message is not a string', () => ({ message: 5 }), '{"message":5}'],
    ['an error that is its own cause', circular, 'Error: again\n    at a'],
    [
      'an error whose message was changed',
      () => Object.assign(errorAt('a', 'old'), { message: 'new' }),
      'Error: new\n    at a',
    ],
    [
      'an error from Firefox or Safari',
      () => ({ name: 'TypeError', message: 'no', stack: 'run@app.js:1:2' }),
      'TypeError: no\nrun@app.js:1:2',
    ],
    [
      'a chain of causes',
      () => errorAt('a', 'one', errorAt('b', 'two', 3)),
      'Error: one\n    at a\nCaused by: Error: two\n    at b\nCaused by: 3',
    ],
    [
      'an AggregateError',
      () => Object.assign(new AggregateError([errorAt('a', 'one'), 'two']), { stack: '' }),
      'AggregateError\nCaused by: Error: one\n    at a\nCaused by: two',
    ],
  ])('describes %s', (_, thrown, text) => {
    expect(describeFailure(thrown())).toBe(text);
  });

  it('keeps the codes and the cause of an error that a durable step has recorded', () => {
    const cause = Object.assign(errorAt('b', 'two'), { code: 'B' });
    const thrown = Object.assign(errorAt('a', 'one', cause), { code: 'A' });
    expect(describeFailure(restoreError(recordError(thrown)))).toBe(
      'Error: one [code: A]\n    at a\nCaused by: Error: two [code: B]',
    );
  });

  it('keeps the stack trace of an error from another realm', () => {
    const error: unknown = runInNewContext(
      '(function plugin() { return new RangeError("no"); })()',
    );
    expect(describeFailure(error)).toMatch(/^RangeError: no\n +at plugin /);
  });

  it.each(['x', 'é', '😀'])('shortens a huge message of %s, but not the stack or cause', (char) => {
    const text = describeFailure(errorAt('a', char.repeat(1_000_000), errorAt('b', 'why')));
    expect(text.slice(-60)).toContain(`${char}…\n    at a\nCaused by: Error: why\n    at b`);
    expect(FAILURE_REASON_BYTES_MAX - Buffer.byteLength(text)).toBeLessThan(4);
    expect(Buffer.byteLength(text)).toBeLessThanOrEqual(FAILURE_REASON_BYTES_MAX);
  });
});
