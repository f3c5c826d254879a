import { describe, expect, it } from '@jest/globals';
import { formatLine, journalLine } from '../src/process/logger.ts';

describe('a formatted log line', () => {
  it('has the time of day, level, message and remaining fields', () => {
    const line = { level: 'info', time: '2026-11-23T09:14:58.318Z', node: 1, event: 'x', term: 2 };
    expect(formatLine(JSON.stringify({ ...line, msg: 'leads', why: 'w' }))).toBe(
      '09:14:58.318 info  leads term=2 why=w\n',
    );
  });

  it('has a priority prefix on every line and no timestamp in journal format', () => {
    const line = { level: 'warn', time: '2026-11-23T09:14:58.318Z', msg: 'm\n<0>n', term: 2 };
    expect(journalLine(JSON.stringify({ ...line, err: { stack: 'Error: x' } }))).toBe(
      '<4>m\n<4><0>n term=2\n<4>Error: x\n',
    );
  });

  it("ends with the error's stack trace", () => {
    const line = { level: 'fatal', time: '2026-11-23T09:14:58.318Z', msg: 'm' };
    expect(formatLine(JSON.stringify({ ...line, err: { stack: 'Error: x\n  at y' } }))).toBe(
      '09:14:58.318 fatal m\nError: x\n  at y\n',
    );
  });
});
