import { expect, it, jest } from '@jest/globals';
import * as first from '@rrmq/client';

jest.resetModules();
const second = await import('@rrmq/client');

const JOB: Pick<first.StoredMessage, 'id' | 'history'> = { id: '1-1', history: [] };

const ERRORS = {
  JobFailed: new first.JobFailed('orders', JOB as first.StoredMessage),
  Reject: new first.Reject(),
  RetryLater: new first.RetryLater(1),
  RrmqError: new first.RrmqError('', { code: 'aborted', outcome: 'none', retryable: false }),
  Snooze: new first.Snooze(1),
};

const classes = Object.entries<unknown>(second).filter(
  (entry): entry is [string, ErrorConstructor] =>
    typeof entry[1] === 'function' && entry[1].prototype instanceof Error,
);

const listClasses = (value: unknown): string[] =>
  classes.filter(([, Class]) => value instanceof Class).map(([name]) => name);

it('another copy of the SDK recognizes each exported error class', () => {
  expect(second.RrmqError).not.toBe(first.RrmqError);
  expect(Object.values(ERRORS).map(listClasses)).toEqual(classes.map(([name]) => [name]));
});

it('other values belong to no error class', () => {
  const lookalike = Object.assign(new Error('other'), { name: 'RrmqError' });
  expect([null, undefined, 'Reject', Object.create(null), lookalike].flatMap(listClasses)).toEqual(
    [],
  );
});

it('a subclass matches only its own instances', () => {
  class CardDeclined extends first.Reject {}
  expect(listClasses(new CardDeclined())).toEqual(['Reject']);
  expect(new CardDeclined()).toBeInstanceOf(CardDeclined);
  expect(ERRORS.Reject).not.toBeInstanceOf(CardDeclined);
});
