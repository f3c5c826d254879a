import { describe, expect, it } from '@jest/globals';
import {
  ERROR_TEXT_LENGTH_MAX,
  endpoints,
  errorCodes,
  isErrorCode,
  parseErrorHeader,
} from '@rrmq/contract';
import { formatErrorHeader, outcomeOfStatus } from '@rrmq/contract/internal';

describe('error codes', () => {
  it.each(Object.entries(errorCodes))(
    '%s has the outcome that its status implies',
    (_code, info) => {
      expect(outcomeOfStatus(info.status)).toBe(info.outcome);
    },
  );

  it.each([
    ['malformed-json', 400],
    ['topic-exists', 400],
    ['not-leader', 400],
    ['no-leader', 400],
    ['unconfirmed', 400],
    ['producer-sequence-gap', 400],
    ['unknown-topic', 404],
    ['no-message', 404],
    ['not-committed-in-time', 408],
    ['body-too-large', 413],
  ] as const)('%s has status %i', (code, status) => {
    expect(errorCodes[code].status).toBe(status);
  });

  it('every status of a root API publish has a schema in the endpoint table', () => {
    const { 'method-not-allowed': _routing, ...ofCalls } = errorCodes;
    const statuses = new Set(Object.values(ofCalls).map(({ status }) => String(status)));
    expect(Object.keys(endpoints.publish.replies)).toEqual(expect.arrayContaining([...statuses]));
  });

  it('recognizes only its own codes', () => {
    expect(isErrorCode('not-leader')).toBe(true);
    expect(isErrorCode('toString')).toBe(false);
  });
});

describe('the RRMQ-Error header', () => {
  it('round-trips the code and text', () => {
    const value = formatErrorHeader('not-leader', 'node 2 leads: ask there');
    expect(value).toBe('not-leader: node 2 leads: ask there');
    expect(parseErrorHeader(value)).toEqual({
      code: 'not-leader',
      text: 'node 2 leads: ask there',
    });
  });

  it('replaces characters that would break a header', () => {
    expect(formatErrorHeader('unknown-topic', 'no "é\r\nX: 1"')).toBe(
      'unknown-topic: no "???X: 1"',
    );
    const long = formatErrorHeader('unknown-topic', 'x'.repeat(5000));
    expect(long).toHaveLength('unknown-topic: '.length + ERROR_TEXT_LENGTH_MAX);
  });

  it.each([undefined, '', 'nonsense', 'made-up: text', 'constructor: x'])(
    'is not parsed from %p',
    (value) => expect(parseErrorHeader(value)).toBeUndefined(),
  );
});
