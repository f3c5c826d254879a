/** Reads the committed reference as a reader does, and compares it with the OpenAPI document and the help. */
import { posix } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { pathOf } from '../apps/cli/src/command.ts';
import type { Io } from '../apps/cli/src/io.ts';
import { buildProgram } from '../apps/cli/src/program.ts';
import { openApiDocument } from '../packages/contract/src/openapi/document.ts';
import { type Operation, placesOf } from '../packages/contract/src/openapi/specification.ts';
import { anchorOf, bodyRows, parameterRows, rowTables } from './generated-docs/markdown.ts';
import { files, read } from './repository-files.ts';

interface Section {
  readonly page: string;
  readonly title: string;
  readonly text: string;
}

const splitSections = (page: string, markdown: string): Section[] =>
  markdown.split(/^#+ /m).map((text) => ({ page, title: text.slice(0, text.indexOf('\n')), text }));

const sections = files
  .filter((file) =>
    /^docs\/(?:reference\/(?:cli\/|http-api\/|settings-)|internals\/sdk-protocol)/.test(file),
  )
  .flatMap((page) => splitSections(page, read(page)));

/** Removes the markup and the padding that the generator and the formatter add. */
const plain = (text: string): string =>
  text.replaceAll(/[`\\]/g, '').replaceAll(/\s+/g, ' ').trim();

/** Returns the rows of a section's tables of parameters, fields and options, as `name | text`. */
function readRows({ text }: Pick<Section, 'text'>): string[] {
  return text
    .split('\n\n')
    .filter((block) => /^\| (?:Query parameter|Header|Body field|Option|Setting) /.test(block))
    .flatMap((block) => block.trim().split('\n').slice(2))
    .map((line) => plain(line.slice(1, -1).replaceAll(/\]\([^)]*\)/g, ']')));
}

/** Returns the name by which a sentence refers to a row. For an option, that is its long flag. */
const readName = (row: string): string => /^(?:-\w, )?(\S+) /.exec(row)?.[1] ?? '';

const document = openApiDocument('');

/** Returns the rows that the section of an operation would have if it shared none. */
function listCompleteRows(operation: Operation): string[] {
  const { schemas } = document.components;
  const rows = [...parameterRows(operation, schemas), ...bodyRows(operation, schemas)];
  return readRows({ text: rowTables(rows).join('\n\n') }).toSorted();
}

type Command = ReturnType<typeof buildProgram>;

const listCommands = (parent: Command): Command[] =>
  parent.commands
    .filter((each) => parent.createHelp().visibleCommands(parent).includes(each))
    .flatMap((each) => [each].concat(listCommands(each)));

const commands = listCommands(buildProgram({} as Io, ''));

const listOptions = (command: Command): string[] =>
  command.options
    .filter(({ hidden }) => !hidden)
    .map((option) => plain(`${option.flags} | ${command.createHelp().optionDescription(option)}`));

/** Returns the options of a new topic that the table of settings names in its second column. */
function readSettingOptions(section: Section): string[] {
  const flags = new Set(readRows(section).map((row) => row.split(' | ')[1]));
  return commands
    .filter((each) => pathOf(each) === 'rrmq topic create')
    .flatMap(listOptions)
    .filter((row) => flags.has(readName(row)));
}

/** Returns the body fields of a topic that the table of settings describes. That table has other columns. */
function readSettingFields(section: Section): string[] {
  const omitColumns = (row: string): string => row.replace(/ \|.*\| /, ': ');
  const settings = new Set(readRows(section).map(omitColumns));
  return placesOf(document)
    .filter(({ operation }) => operation.operationId === 'putTopic')
    .flatMap(({ operation }) => listCompleteRows(operation))
    .filter((row) => settings.has(omitColumns(row)));
}

/** Returns the rows that a reader finds by following a link. The overview has none. */
function followLink(from: Section, url: string): string[] {
  const [file = '', anchor] = url.split('#');
  const page = file === '' ? from.page : posix.join(posix.dirname(from.page), file);
  const readSettings = from.page.includes('/cli/') ? readSettingOptions : readSettingFields;
  return sections
    .filter((each) => each.page === page && anchorOf(each.title) === anchor)
    .flatMap(anchor === 'topic-settings' ? readSettings : readAllRows);
}

/** Checks whether a row is the one with this name, or a field inside it. */
const belongsTo = (row: string, name: string): boolean =>
  readName(row) === name || row.startsWith(`${name}.`) || row.startsWith(`${name}[].`);

const SENTENCE = /^(?:`(\S+)`|The (?:body|endpoint|command)) (?:also )?accepts .*$/gm;

/** Returns the rows that a section names in its sentences, read from the sections that they link to. */
function readLinkedRows(section: Section): string[] {
  return [...section.text.matchAll(SENTENCE)].flatMap(([sentence, parent]) =>
    [...sentence.matchAll(/(?:all \[[\w ]+|\[(`.*?`))\]\((.*?)\)/g)]
      .flatMap(([, names, url = '']) => {
        const rows = followLink(section, url);
        if (names === undefined) return rows;
        return names
          .split(', ')
          .flatMap((name) => rows.filter((row) => belongsTo(row, plain(name))));
      })
      .map((row) => (parent === undefined ? row : `${parent}.${row}`)),
  );
}

/** Returns the rows of a section that only the SDKs use. */
const readSdkRows = (section: Section): string[] =>
  [...section.text.matchAll(/^The SDKs .*\]\((.*-in-the-sdks)\)/gm)].flatMap(([, url = '']) =>
    followLink(section, url),
  );

const readAllRows = (section: Section): string[] =>
  [...readRows(section), ...readLinkedRows(section), ...readSdkRows(section)].toSorted();

describe('the HTTP API reference', () => {
  /** Headers that the overview explains beside another parameter, to which each endpoint links. */
  const companions: Readonly<Record<string, string>> = {
    'RRMQ-Timeout-Ms': 'timeoutMs',
    'Idempotency-Age-Ms': 'Idempotency-Key',
  };

  it.each(
    placesOf(document).map(
      ({ method, path, operation }) => [`${method} ${path}`, operation] as const,
    ),
  )('leads from %s to each of its parameters and body fields', (route, operation) => {
    const isOwn = ({ text }: Section): boolean => text.includes(`\n\`${route}\`\n`);
    const rows = sections.filter(isOwn).flatMap(readAllRows);
    expect(rows).toEqual(listCompleteRows(operation));

    const text = sections.find(isOwn)?.text ?? '';
    const missing = (operation.parameters ?? [])
      .filter((parameter) => parameter.in !== 'path')
      .map(({ name }) => companions[name] ?? name)
      .filter((name) => !text.includes(`[\`${name}\`](`))
      .filter((name) => !rows.some((row) => row.startsWith(`${name} |`)));
    expect(missing).toEqual([]);
  });
});

describe('the CLI reference', () => {
  it.each(commands.map((each) => [pathOf(each), each] as const))(
    'leads from %s to each of its options',
    (path, command) => {
      const own = sections.filter(({ title }) => title === path);
      expect(own.map(readAllRows)).toEqual([listOptions(command).toSorted()]);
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
