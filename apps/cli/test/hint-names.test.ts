// Checks that the commands, flags and endpoints that our messages name exist.
import { readFileSync, readdirSync } from 'node:fs';
import { describe, expect, it } from '@jest/globals';
import { v1Endpoints } from '@rrmq/contract';
import type { Command } from 'commander';
import type { Io } from '../src/io.ts';
import { buildProgram } from '../src/program.ts';

const root = new URL('../../../', import.meta.url);
const read = (path: string): string => readFileSync(new URL(path, root), 'utf8');

/** The lines of code that can reach a user, without comments. */
const lines = ['packages/http-server', 'packages/queue', 'packages/sqs', 'apps/node', 'apps/cli']
  .flatMap((folder) =>
    readdirSync(new URL(`${folder}/src`, root), { recursive: true, encoding: 'utf8' })
      .filter((file) => file.endsWith('.ts'))
      .flatMap((file) => read(`${folder}/src/${file}`).split('\n')),
  )
  .filter((line) => !/^\s*(?:\/[/*]|\*)/.test(line));

const found = (pattern: RegExp): string[] => [
  ...new Set(lines.flatMap((line) => line.match(pattern) ?? [])),
];

const program = buildProgram({} as Io, '1.2.3');
const flagsOf = ({ options }: Command) => options.map(({ long }) => long);
const allFlagsOf = (command: Command): unknown[] => [
  ...flagsOf(command),
  ...command.commands.flatMap(allFlagsOf),
];

/** Returns the first word of a command line that the CLI does not know. Placeholders end the check of subcommands. */
function unknownWord(line: string): string | undefined {
  const words = (line.split(' -- ')[0] ?? '').split(' ').slice(1);
  const flags = ['--help', ...flagsOf(program)];
  let command = program;
  for (const word of words) {
    if (command.commands.length === 0 || !/^[a-z][a-z-]*$/.test(word)) break;
    const next = command.commands.find((each) => [each.name(), ...each.aliases()].includes(word));
    if (next === undefined) return word;
    command = next;
    flags.push(...flagsOf(command));
  }
  // These commands pass their arguments to another program, or are completed at run time.
  if (command.name() === 'dev' || command === program) return undefined;
  return words.find((word) => /^--[a-z-]+$/.test(word) && !flags.includes(word));
}

describe('messages name only', () => {
  it('commands that exist, with flags that those commands accept', () => {
    const commands = found(/(?<=[`"])rrmq [a-z](?:\$\{[^}]*\}|[^`"'\\|])*/g);
    expect(commands.length).toBeGreaterThan(50);
    expect(commands.filter((line) => unknownWord(line) !== undefined)).toEqual([]);
  });

  it('flags that the CLI or the node accepts', () => {
    const known = new Set([
      ...allFlagsOf(program),
      ...(read('docs/reference/rrmq-node.md').match(/--[a-z-]+/g) ?? []),
    ]);
    const flags = found(/(?<=[a-z,.] )--[a-z][a-z-]+(?=[ ,.])/g);
    expect(flags.length).toBeGreaterThan(50);
    expect(flags.filter((flag) => flag !== '--help' && !known.has(flag))).toEqual([]);
  });

  it('endpoints that exist', () => {
    const generic = (path: string): string => path.replaceAll(/:\w+|\$?\{[^}]*\}/g, '*');
    const known = Object.values(v1Endpoints).map(
      ({ method, path }) => `${method} ${generic(path)}`,
    );
    const endpoints = found(
      /(?:GET|PUT|POST|PATCH|DELETE) (?:\/v1|\$\{(?:pathOf|topicPath)\(\w*\)\})[\w/{}]*(?:\.json)?(?![\w/{}$])/g,
    ).map((text) => generic(text.replace(/\$\{(?:pathOf|topicPath)\(\w*\)\}/, '/v1/topics/*')));
    expect(endpoints.length).toBeGreaterThan(5);
    expect(endpoints.filter((endpoint) => !known.includes(endpoint))).toEqual([]);
  });
});
