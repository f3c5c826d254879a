import { describe, expect, it } from '@jest/globals';
import type { Command } from 'commander';
import { buildProgram } from '../src/commands/program.ts';
import { parseConfig } from '../src/settings/config-file.ts';

/** Builds the real command line with actions that do nothing, so that no node starts. */
function parser(): Command {
  const program = buildProgram({ version: '1.2.3', saveCodeCache: () => Promise.resolve() });
  for (const command of [program, ...program.commands]) {
    command
      .exitOverride()
      .configureOutput({ writeErr: () => undefined })
      .action(() => undefined);
  }
  return program;
}

const parse = (line: string): Command => parser().parse(line.trim().split(' '), { from: 'user' });

const LISTS = ['--allow-origin', '--host-names'];

describe('rrmq-node', () => {
  it('rejects a second value for every option that takes one value', () => {
    const program = parser();
    const lines = [program, ...program.commands].flatMap((command) =>
      command.options
        .filter(({ required, long = '' }) => required && !LISTS.includes(long))
        .map(({ long, argChoices: [first, second] = ['1', '2'] }) => {
          const name = command === program ? '' : command.name();
          return [`${name} ${long} ${first} ${long}=${second}`, long] as const;
        }),
    );
    expect(lines.length).toBeGreaterThan(25);
    for (const [line, long] of lines)
      expect(() => parse(line)).toThrow(new RegExp(`'${long} <.*>' was repeated`));
  });

  it('accepts an identical value twice, and combines repeated lists', () => {
    const line =
      'c.json 0 --data-dir d --data-dir d --host-names a,b --host-names c --allow-origin x --allow-origin y';
    expect(parse(line).opts()).toEqual({ dataDir: 'd', hostNames: 'a,b,c', allowOrigin: 'x,y' });
  });

  it.each([
    ['--data-dir d dev', 'has no effect before the command "dev". Move it after the command.'],
    [
      '--data-dir a force-new-cluster b',
      'has no effect before the command "force-new-cluster". Remove it.',
    ],
    ['--join-only verify d', "option '--join-only' has no effect"],
    ['verify a --data-dir b', "unknown option '--data-dir'"],
    ['--peers a --peers b', 'with the values separated by commas'],
    ['--listen a --listen b', 'with the values separated by commas'],
    ['--data-dir a --data-dir b', 'Pass it only once.'],
    ['verify a b', 'too many arguments'],
    ['force-new-cluster a b', 'too many arguments'],
    ['dev 5', 'too many arguments'],
    ['c.json 0 1', 'too many arguments'],
  ])('rejects %s', (line, problem) => {
    expect(() => parse(line)).toThrow(problem);
  });
});

describe('a config file', () => {
  const addresses = '"addresses":[{"ip":"a","port":1}]';

  it.each([
    [`{${addresses},"dataDir":"a","dataDir":"b"}`, 'dataDir'],
    [`{"addresses":[],${addresses}}`, 'addresses'],
    ['{"addresses":[{"ip":"a","port":1,"port":2}]}', 'addresses[0].port'],
  ])('must not have two values for a key: %s', (text, key) => {
    expect(() => parseConfig(text, 'c.json')).toThrow(`${key} appears twice with different values`);
  });

  it('may repeat a value, or a key that is used for comments', () => {
    const text = `{"//":"a",${addresses},"//":"b","dataDir":"d","dataDir": "d"}`;
    expect(parseConfig(text, 'c.json').settings).toMatchObject({ dataDir: 'd' });
  });
});
