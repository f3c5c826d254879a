// The expected values follow the description of `EnvironmentFile=` in `man systemd.exec`.
import { expect, it } from '@jest/globals';
import { parseSettings } from '../src/commands/backup/settings-file.ts';

it.each([
  ['empty lines', '\n\nA=1\n\n', '1'],
  ['a line without "="', 'words\nA=1', '1'],
  ['comments', 'A=1\n#A=2\n;A=3\n  # A=4', '1'],
  ['a quote in a comment', "# it's here\nA=1", '1'],
  ['a later assignment', 'A=1\nA=2', '2'],
  ['an empty value', 'A=1\nA=\n', ''],
  ['surrounding whitespace', ' \tA \t= \t1 \t\r\n', '1'],
  ['interior whitespace', 'A=1  \t2', '1  \t2'],
  ['"#", ";" and "=" in a value', 'A=1 #2;=3', '1 #2;=3'],
  ['a variable, which is not expanded', 'A=$HOME/${B}', '$HOME/${B}'],
  ['quotes after the first character', `A=a"b"'c'`, `a"b"'c'`],
  ['a continued line', 'A=1\\\n2', '12'],
  ['unquoted escapes', 'A=\\\\\\n\\"\\ ', '\\n" '],
  ['single quotes', "A= ' 1\\\\n\"$ ' ", ' 1\\\\n"$ '],
  ['single quotes around lines', "A='1\nB=2\\\n'", '1\nB=2\\\n'],
  ['double quotes', 'A= " 1\'# " \r\n', " 1'# "],
  ['escapes in double quotes', 'A="\\"\\\\\\`\\$"', '"\\`$'],
  ['other backslashes in double quotes', 'A="\\n\\a"', '\\n\\a'],
  ['lines in double quotes', 'A="1\\\n2\nB=3"', '12\nB=3'],
  ['adjacent parts', `A="1"'2'3`, '123'],
  ['a missing closing quote', 'A="1\nB=2', '1\nB=2'],
  ['"export"', 'A=1\n export\tA=2#3', '2#3'],
  ['a comment after "export"', 'export A=1 # two', '1'],
  ['a comment after "export" and quotes', 'export A="1 # 2" # three', '1 # 2'],
  ['Unicode', 'A=\u00a0é😀\u2028', '\u00a0é😀\u2028'],
])('reads %s', (_, text, value) => {
  expect([...parseSettings(text)]).toEqual([['A', value]]);
});
