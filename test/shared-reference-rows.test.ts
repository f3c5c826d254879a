/** Reads the committed reference as a reader does, and compares it with the OpenAPI document and the help. */
import { posix } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { pathOf } from '../apps/cli/src/command.ts';
import type { Io } from '../apps/cli/src/io.ts';
import { buildProgram } from '../apps/cli/src/program.ts';
import { openApiDocument } from '../packages/contract/src/openapi/document.ts';
import { placesOf } from '../packages/contract/src/openapi/specification.ts';
import { markdownReference } from './generated-docs/markdown.ts';
import { files, read } from './repository-files.ts';

interface Section {
  readonly page: string;
  readonly title: string;
  readonly text: string;
}

const splitSections = (page: string, markdown: string): Section[] =>
  markdown.split(/^#+ /m).map((text) => ({ page, title: text.slice(0, text.indexOf('\n')), text }));

const sections = files
  .filter((file) => /^docs\/reference\/(?:cli|http-api)\//.test(file))
  .flatMap((page) => splitSections(page, read(page)));

/** Removes the markup and the padding that the generator and the formatter add. */
const plain = (text: string): string =>
  text.replaceAll(/[`\\]/g, '').replaceAll(/\s+/g, ' ').trim();

/** Returns the rows of a section's tables of parameters, fields and options, as `name | text`. */
function readRows({ text }: Section): string[] {
  return text
    .split('\n\n')
    .filter((block) => /^\| (?:Parameter|Body field|Option) /.test(block))
    .flatMap((block) => block.split('\n').slice(2))
    .map((line) => plain(line.slice(1, -1).replaceAll(/\]\([^)]*\)/g, ']')));
}

/** Returns the name by which a list refers to a row. For an option, that is its long flag. */
const readName = (row: string): string | undefined => /^(?:-\w, )?(\S+) /.exec(row)?.[1];

/** Returns the rows that a section names in its lists, read from the sections that the lists link to. */
function readLinkedRows({ page, text }: Section): string[] {
  const items = text.matchAll(/^- (?:All |(?:In `(\S+)`: )?(`.*`) \(see )\[(.*)\]\((.*)#.*\)$/gm);
  return [...items].flatMap(([, parent, names, title = '', file = '']) => {
    const path = file === '' ? page : posix.join(posix.dirname(page), file);
    const rows = sections
      .filter((each) => each.page === path && each.title === plain(title))
      .flatMap(readRows);
    if (names === undefined) return rows;
    return names
      .split('`, `')
      .flatMap((name) => rows.filter((row) => readName(row) === plain(name)))
      .map((row) => (parent === undefined ? row : `${parent}.${row}`));
  });
}

const readAllRows = (section: Section): string[] =>
  [...readRows(section), ...readLinkedRows(section)].toSorted();

describe('the HTTP API reference', () => {
  const document = openApiDocument('');
  // The single page shares no rows, so each of its sections has the complete tables.
  const complete = splitSections('', markdownReference(document));

  it.each(
    placesOf(document).map(
      ({ method, path, operation }) => [`${method} ${path}`, operation] as const,
    ),
  )('leads from %s to each of its parameters and body fields', (route, { parameters = [] }) => {
    const isOwn = ({ text }: Section): boolean => text.includes(`\n\`${route}\`\n`);
    const rows = sections.filter(isOwn).flatMap(readAllRows);
    expect(rows).toEqual(complete.filter(isOwn).flatMap(readRows).toSorted());

    const text = sections.find(isOwn)?.text ?? '';
    const missing = parameters
      .filter((parameter) => parameter.in !== 'path')
      // The link for `timeoutMs` also explains its header.
      .map(({ name }) => (name === 'RRMQ-Timeout-Ms' ? 'timeoutMs' : name))
      .filter((name) => !text.includes(`[\`${name}\`](`))
      .filter((name) => !rows.some((row) => row.startsWith(`${name} |`)));
    expect(missing).toEqual([]);
  });
});

describe('the CLI reference', () => {
  type Command = ReturnType<typeof buildProgram>;
  const listCommands = (parent: Command): Command[] =>
    parent.commands
      .filter((each) => parent.createHelp().visibleCommands(parent).includes(each))
      .flatMap((each) => [each].concat(listCommands(each)));

  it.each(listCommands(buildProgram({} as Io, '')).map((each) => [pathOf(each), each] as const))(
    'leads from %s to each of its options',
    (path, command) => {
      const help = command.createHelp();
      const options = command.options
        .filter(({ hidden }) => !hidden)
        .map((option) => plain(`${option.flags} | ${help.optionDescription(option)}`));
      const own = sections.filter(({ title }) => title === path);
      expect(own.map(readAllRows)).toEqual([options.toSorted()]);
    },
  );
});

it('describes a long optional parameter, field or option only once', () => {
  const long = sections
    .flatMap(readRows)
    .filter((row) => row.split(' ').length >= 30 && !row.includes('**Required.**'));
  expect(long.length).toBeGreaterThan(0);
  expect(long.filter((row, index) => long.indexOf(row) !== index)).toEqual([]);
});
