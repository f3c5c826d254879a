import { expect, it } from '@jest/globals';
import { TRUNCATED, Transcript } from '../src/output/transcript.ts';

const inSection = (section: number) => ({ section, attempt: 1, at: '2026-01-01T00:00:00.000Z' });

const readTexts = (transcript: Transcript, start = 0, end = Infinity) =>
  transcript.slice(start, end).map(({ blocks }) => blocks.join(''));

it.each([
  [['"Hel"', '""', '"lo"'], 'Hello'],
  [['"a"', '{"n":12345678901234567890}', '"b"'], 'a\n{"n":12345678901234567890}\nb'],
  [['null', '"a\\n"', '""', '1'], 'null\na\n1\n'],
])('a transcript shows the values %j as %j', (values, text) => {
  const transcript = new Transcript();
  for (const json of values) transcript.add(inSection(1), json);
  expect(readTexts(transcript)).toEqual([text]);
});

it('a transcript keeps parallel sections apart, and marks where output was dropped', () => {
  const transcript = new Transcript();
  for (const section of [1, 2, 1, 2]) transcript.add(inSection(section), `"${section}"`);
  transcript.markTruncated();
  transcript.add(inSection(1), '"later"');
  expect(readTexts(transcript)).toEqual(['11', '22', TRUNCATED, 'later']);
  expect(readTexts(transcript, 1, 3)).toEqual(['22', TRUNCATED]);
});

it.each(['\n', 'x', 'a😀', 'line\r\n'])(
  'a transcript splits a flood of %j into small blocks without changing it',
  (unit) => {
    const transcript = new Transcript();
    for (let n = 0; n < 5000; n++) transcript.add(inSection(1), JSON.stringify(unit));
    transcript.add(inSection(1), JSON.stringify(unit.repeat(5000)));
    const blocks = Array.from({ length: transcript.blockCount }, (_, at) =>
      readTexts(transcript, at, at + 1).join(''),
    );
    expect(blocks.join('')).toBe(unit.repeat(10_000));
    expect(
      blocks.filter(
        (block) => block.length > 4000 || block.split('\n').length > 21 || /\p{Cs}/u.test(block),
      ),
    ).toEqual([]);
  },
);
