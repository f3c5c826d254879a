import { readFileSync } from 'node:fs';
import { describe, expect, it } from '@jest/globals';
import { splitListedReason, splitReason } from '../src/failure-text/failure-details.ts';
import { summarizeReason } from '../src/failure-text/reason-summary.ts';

const V8 = '    at upload (/app/worker.js:3:9)\n    at async file:///app/main.mjs:8:1';
const PYTHON =
  'Traceback (most recent call last):\n  File "/app/tasks.py", line 3, in upload\n    send(secret)\nOSError: Failed';

/** Real failures of common libraries, by their kind. */
const captured = JSON.parse(
  readFileSync(new URL('support/captured-failures.json', import.meta.url), 'utf8'),
) as Record<string, string[]>;

describe('splitting a reason', () => {
  it.each([
    ['V8 frames', 'Error: Failed', V8],
    ['Firefox frames', 'Error: Failed', 'upload@https://example.com/app.js:3:9'],
    ['Safari frames', 'Error: Failed', 'global code@https://example.com/app.js:3:9'],
    ['JVM frames', 'java.io.IOException: Failed', '\tat com.example.Job.run(Job.java:3)'],
    ['a traceback', 'OSError: Failed', PYTHON],
    ['a cause', 'Not paid', `Caused by: Error: Declined\n${V8}`],
    ['a suppressed error', 'SuppressedError', `Suppressed: Error: First\n${V8}`],
    ['a group', 'ExceptionGroup: All', '  + Exception Group Traceback (most recent call last):'],
    ['several lines', 'Error: Invalid:\n  at least one item\n    at most ten items\n\nFix it.', V8],
    ['frames with little indentation', 'Failed', '  at Job.Run () [0x00000] in /app/Job.cs:3'],
    ['a list of times', 'Booked:\n  at 10:30 by Ann\n    at 11:00 by Bob', V8],
    ['a list of fields', 'Invalid:\n  at email\n  at items[0].price (number expected)', V8],
    ['a list of files', 'Not imported:\n  File "orders.csv" has no header', PYTHON],
    ['the importers of a module', "Error: Cannot find module 'x'", 'Require stack:\n- /app/a.js'],
    ['a traceback without its start', 'OSError: Failed', 'nd(secret)\n  File "/app/a.py", line 3'],
    ['the output of a process', 'exit code 1: OSError: Failed', PYTHON],
    ['the output of a child', 'Child "a" in topic "b" failed: exit code 1: Failed', 'a.js:3\n^'],
  ])('ends the message before %s', (_, message, stack) => {
    expect(splitReason(`${message}\n${stack}`)).toEqual({ message, stack });
  });

  it.each(['', 'Not paid', 'Write to ann@example.com\nor see https://example.com/app.js'])(
    'leaves %j whole',
    (message) => expect(splitReason(message)).toEqual({ message }),
  );

  it.each([
    ['a bare traceback', PYTHON, 'OSError: Failed'],
    ['bare frames', V8, 'The worker reported only a stack trace.'],
    ['output that ends in a frame', 'exit code 1: at a.B.run(B.java:3)\nnoise', 'exit code 1'],
    [
      'a long Django message',
      `OSError: Fai\n    at worker w, which started at 2027 and raised builtins.OSError\nled\n${PYTHON}`,
      'OSError: Failed',
    ],
    [
      'an error about an import',
      "Error: Cannot find module '/app/a.mjs' imported from /app/b.mjs",
      "Error: Cannot find module '[path]' imported from [path]",
    ],
    [
      'an ImportError',
      "ImportError: cannot import name 'a' from 'b' (C:\\app\\b.py)",
      "ImportError: cannot import name 'a' from 'b' ([path])",
    ],
  ])('finds the message of %s', (_, reason, message) => {
    expect(splitReason(reason).message).toBe(message);
  });

  it.each([
    [{ stack: `Error: Failed\n${V8}` }, '{"stack":"Error: Failed…'],
    [{ trace: ['Error: Failed', ...V8.split('\n')] }, '{"trace":["Error: Failed",…'],
    [{ error: 'Failed', trace: PYTHON.split('\n').slice(1) }, '{"error":"Failed","trace":[…'],
  ])('moves the frames that a message quotes as JSON to the stack, in case %#', (body, message) => {
    const text = JSON.stringify(body);
    const stack = `${text.slice(message.length - 1)}\n${V8}`;
    expect(splitReason(`${text}\n${V8}`)).toEqual({ message, stack });
  });

  it.each([V8, PYTHON, `Caused by: Error: Declined\n${V8}`])(
    'shows no part of a stack that the cluster has cut at 512 bytes, in case %#',
    (stack) => {
      for (let kept = 0; kept <= stack.length; kept += 1) {
        const message = 'x'.repeat(511 - kept);
        expect(splitReason(`${message}\n${stack.slice(0, kept)}`).message).toBe(message);
      }
    },
  );

  it.each(Object.entries(captured))('shows no frame of %s, wherever it is cut', (_, reasons) => {
    for (const reason of reasons.flatMap((each) => [each, each.slice(0, 512)])) {
      const { message } = splitReason(reason);
      expect(message).not.toBe('');
      expect(message).not.toMatch(/\/app\/|node:|File "|Traceback|^\s+at /m);
    }
  });

  it('gives a list only the start of the message', () => {
    const failure = splitListedReason(`${'é'.repeat(500)}\n${V8}`);
    expect(failure).toEqual({ message: `${'é'.repeat(126)}…` });
  });
});

it('groups a failure without regard to its suppressed errors', () => {
  const reason = `TypeError: fetch failed\n${V8}\nCaused by: SuppressedError: Disposal failed\n${V8}`;
  const suppressed = `\nSuppressed: Error: First\n${V8}\nSuppressed: Error: Cleanup\n${V8}`;
  expect(summarizeReason(reason + suppressed)).toBe(summarizeReason(reason));
});
