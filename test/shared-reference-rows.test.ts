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

/** Removes the defaults that the overviews state once: an option is not set, and a filter does not apply. */
const omitUnsetDefault = (row: string): string =>
  row.replace(/ \(default: (?:none|any \w+|no search|no export)\)$/, '');

const listOptions = (command: Command): string[] =>
  command.options
    .filter(({ hidden }) => !hidden)
    .map((option) => plain(`${option.flags} | ${command.createHelp().optionDescription(option)}`))
    .map(omitUnsetDefault);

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

function findSection(title: string): Section {
  const section = sections.find((each) => each.title === title);
  if (section === undefined) throw new Error(`No section has the title "${title}".`);
  return section;
}

const readText = (title: string): string => plain(findSection(title).text.slice(title.length));

describe('the HTTP API reference', () => {
  const endpoints = placesOf(document).map(
    ({ method, path, operation }) => [`${method} ${path}`, operation] as const,
  );
  const findOwn = (route: string): Section[] =>
    sections.filter(({ text }) => text.includes(`\n\`${route}\`\n`));
  const readOwn = (route: string): string => findOwn(route)[0]?.text ?? '';

  /** Removes the sentences that the SDK protocol has instead. */
  const omitSdkNotes = (row: string): string =>
    row
      .replace(
        readText('Further values of the Prefer header'),
        'The SDKs send [further preferences].',
      )
      .replace(` ${readText('Ranges of lease tokens')}`, '');

  /** Checks whether the text names a header that only sets the body field of the same name. */
  function isOptionHeader(row: string, text: string): boolean {
    const [, header = '', field] = /^(RRMQ-\S+) \|.*\| Sets (\S+)\.$/.exec(row) ?? [];
    const [sentence = ''] =
      /^These headers set the body field of the same name.*/m.exec(text) ?? [];
    const letters = (name: string): string => name.replaceAll(/\W/g, '').toLowerCase();
    return letters(header) === letters(`RRMQ${field}`) && sentence.includes(`\`${header}\``);
  }

  it.each(endpoints)(
    'leads from %s to each of its parameters and body fields',
    (route, operation) => {
      const text = readOwn(route);
      const complete = listCompleteRows(operation);
      expect(findOwn(route).flatMap(readAllRows)).toEqual(
        complete.filter((row) => !isOptionHeader(row, text)).map(omitSdkNotes),
      );

      const [timeouts = ''] =
        /^Every `\/v1` endpoint accepts a timeout, except .*/m.exec(
          read('docs/reference/http-api.md'),
        ) ?? [];
      const hasTimeout = route.includes(' /v1/') && !timeouts.includes(`\`${route}\``);
      const hasKey = text.includes('[`Idempotency-Key`](');
      const parameters = (operation.parameters ?? []).filter((each) => each.in !== 'path');
      // The overview explains each of these headers beside the parameter that it accompanies.
      const companions: Readonly<Record<string, string>> = {
        'RRMQ-Timeout-Ms': 'timeoutMs',
        'Idempotency-Age-Ms': 'Idempotency-Key',
      };
      const withoutRow = parameters
        .filter(({ name }) => !complete.some((row) => row.startsWith(`${name} |`)))
        .map(({ name }) => companions[name] ?? name);
      expect(new Set(withoutRow)).toEqual(
        new Set([...(hasTimeout ? ['timeoutMs'] : []), ...(hasKey ? ['Idempotency-Key'] : [])]),
      );
    },
  );

  it.each(endpoints)('leads from %s to each of its errors', (route, { responses }) => {
    const named = Array.from(
      route.matchAll(/\/(topic|message|flow|schedule)s\/\{/g),
      ([, noun]) => `\`unknown-${noun}\``,
    );
    const [, own] = readOwn(route).split('\n[Errors](');
    const known = [own, findSection('Common errors').text, ...named].join(' ');
    const codes = Object.values(responses).flatMap(
      ({ description }) => description.match(/`[a-z-]+`/g) ?? [],
    );
    expect(codes.filter((code) => !known.includes(code))).toEqual([]);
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

  it.each(commands.map((each) => [pathOf(each), each] as const))(
    'leads from %s to the description of each argument',
    (path, command) => {
      const { text } = findSection(path);
      const linked = sections.filter(({ title }) =>
        text.includes(`(shared-options.md#${anchorOf(title)})`),
      );
      const known = plain([text, ...linked.map((each) => each.text)].join(' '));
      const rows = command.registeredArguments
        .filter(({ description }) => description !== '')
        .map((each) => plain(`| ${each.name()} | ${each.description}`));
      expect(rows.filter((row) => !known.includes(row))).toEqual([]);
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
