// Renders the help of `rrmq` and `rrmq-node` as Markdown.
import { pathOf } from '../../apps/cli/src/command.ts';
import type { Io } from '../../apps/cli/src/io.ts';
import { buildProgram as buildCli } from '../../apps/cli/src/program.ts';
import { buildProgram as buildNode } from '../../apps/node/src/commands/program.ts';
import { topicSettings } from '../../packages/contract/src/topics/topic-settings.ts';
import { type Row, anchorOf, fenced, rowTables, table } from './markdown.ts';
import { hasPlainOption } from './settings.ts';
import { SharedRows, type SharedSection } from './shared-rows.ts';

type Command = ReturnType<typeof buildCli>;

const cli = buildCli({} as Io, '');
const node = buildNode({ version: '', saveCodeCache: async () => undefined });

/** The file in docs/captures that shows a command's output. */
const CAPTURES: Readonly<Record<string, string>> = {
  'rrmq publish': 'progress.svg',
  'rrmq status': 'status.svg',
  'rrmq top': 'top.svg',
  'rrmq bench put': 'bench.svg',
  'rrmq bench failover': 'failover.svg',
};

const FILTERS = [
  '--all-topics',
  '--search <text>',
  '--in <part>',
  '--since <time>',
  '--until <time>',
  '--reason <text>',
  '--cause <text>',
  '-k, --key <key>',
  '-a, --attribute <filter>',
  '--waits-for <name>',
];

/** Any other option is described at the first command that accepts it. */
const SHARED_SECTIONS: readonly SharedSection[] = [
  { title: 'Filters', names: FILTERS },
  { title: 'Waiting', names: ['--wait-timeout <duration>'] },
];

const SHARED_FILE = 'shared-options.md';
const SHARED_SUMMARY = 'Look up the options that many commands accept';
const OPTION_HEAD = ['Option', 'Description'];

/** Matches code in backticks, and the flags and variables that help text leaves unmarked. */
const CODE = /(`[^`]+`|(?<![\w-])--?[a-z][\w*-]*|\bRRMQ_\w+(?:<\w+>)?)/;

/** Converts plain help text to inline Markdown. */
const toMarkdown = (text: string): string =>
  text
    .split(CODE)
    .map((part, index) => {
      if (index % 2 === 0) return part.replaceAll(/[\\*<[]/g, '\\$&');
      return part.startsWith('`') ? part : `\`${part}\``;
    })
    .join('');

const listCommands = (command: Command): Command[] =>
  command.commands.filter((each) => command.createHelp().visibleCommands(command).includes(each));

/** Returns the paragraphs that follow the list of options in a command's help. */
function readNotes(command: Command): string[] {
  let help = '';
  command.configureOutput({ getOutHelpWidth: () => 80, writeOut: (text) => (help += text) });
  command.outputHelp();
  const notes = help.slice(command.helpInformation().length);
  return notes.split(/\n\n/).flatMap((each) => each.replaceAll(/^\n|\n$/g, '') || []);
}

/** Checks whether an example shows more than the usage and the table: quoting, a pipe, or options that work together. */
const isInstructive = (example: string): boolean =>
  /['"|<>#:]/.test(example) || example.split(' -').length > 2;

/** Keeps the instructive examples of a note, after the first one, which shows the usual call. */
function selectExamples(note: string): string[] {
  const [heading, ...examples] = note.split(/\n(?= {2}\$ )/);
  if (heading !== 'Examples:') return [note];
  if (!examples.some(isInstructive)) return [];
  const kept = examples.filter((example, index) => index === 0 || isInstructive(example));
  return [[heading, ...kept].join('\n')];
}

/** Renders one paragraph of notes. Its indented lines are examples or aligned columns. */
function renderNote(note: string): string[] {
  return note
    .split(/((?:^ {2}.*(?:\n|$))+)/m)
    .filter((part) => part !== '')
    .map((part) => {
      if (!part.startsWith('  ')) return toMarkdown(part.trim());
      const code = part.trimEnd().replaceAll(/^ {2}(?:\$ )?/gm, '');
      return fenced(note.startsWith('Examples:') ? 'sh' : 'text', code);
    });
}

function listOptions(command: Command, group?: string): Row[] {
  const help = command.createHelp();
  return command.options
    .filter(({ hidden, helpGroupHeading }) => !hidden && helpGroupHeading === group)
    .map((option) => ({
      head: OPTION_HEAD,
      name: option.flags,
      cells: [toMarkdown(help.optionDescription(option))],
      isRequired: option.mandatory,
    }));
}

const renderOptions = (command: Command, group?: string): string[] =>
  rowTables(listOptions(command, group));

/** Renders a command and its subcommands under a heading of the given level. */
function renderCommand(
  command: Command,
  level: number,
  renderOwnOptions: (command: Command) => string[] = renderOptions,
): string[] {
  const help = command.createHelp();
  const subcommands = listCommands(command);
  const path = pathOf(command);
  const capture = CAPTURES[path];
  const rows = help
    .visibleArguments(command)
    .filter(({ description }) => description !== '')
    .map((each) => [`\`${each.name()}\``, toMarkdown(help.argumentDescription(each))]);
  return [
    `${'#'.repeat(level)} ${path}`,
    `${toMarkdown(command.description())}.`,
    ...(subcommands.length === 0 ? [fenced('text', help.commandUsage(command))] : []),
    ...(rows.length === 0 ? [] : [table(['Argument', 'Description'], rows)]),
    ...renderOwnOptions(command),
    ...readNotes(command).flatMap(selectExamples).flatMap(renderNote),
    ...(capture === undefined ? [] : [`![Example output of ${path}](../../captures/${capture})`]),
    ...subcommands.flatMap((each) => renderCommand(each, level + 1, renderOwnOptions)),
  ];
}

/** Returns the lines below a heading in a program's notes. */
function readList(program: Command, heading: string): string[] {
  const note = readNotes(program).find((each) => each.startsWith(heading));
  if (note === undefined) throw new Error(`The help of ${program.name()} lacks "${heading}".`);
  return note.split('\n').slice(1);
}

function renderExitCodes(program: Command): string[] {
  const rows = readList(program, 'Exit codes:').map((line) => line.trim().split(/ {2,}/));
  return [table(['Code', 'Meaning'], rows)];
}

const listAllOptions = (command: Command): Row[] =>
  listCommands(command).flatMap((each) => listOptions(each).concat(listAllOptions(each)));

const urlOf = (title: string, file: string): string => `${file}#${anchorOf(title)}`;

/** Reduces linked options to their long flags, because the linked sections have the details. */
const shortenLinks = (block: string): string =>
  block.startsWith('|') ? block : block.replaceAll(/(?<=`)-\w, | [<[]\S+[>\]](?=`)/g, '');

/** Returns the options of `rrmq topic create` that the table of topic settings names. */
const listSettingOptions = (): Row[] =>
  listCommands(cli)
    .flatMap(listCommands)
    .filter((each) => pathOf(each) === 'rrmq topic create')
    .flatMap((each) => listOptions(each))
    .filter(({ name }) =>
      topicSettings.some((each) => hasPlainOption(each) && each.flag === name.split(' ')[0]),
    );

function renderCliPages(): Map<string, string[]> {
  const shared = new SharedRows();
  const allRows = listAllOptions(cli);
  const pages = new Map<string, string[]>();
  pages.set(SHARED_FILE, [
    '# Shared options',
    `${SHARED_SUMMARY}. The section for each command names the ones that apply to it. Every command also accepts the [global options](../cli.md#global-options).`,
    ...SHARED_SECTIONS.flatMap((section) =>
      shared.renderShared(section, urlOf(section.title, SHARED_FILE), allRows),
    ),
  ]);
  shared.addShared(
    'Topic settings',
    '../settings-and-limits.md#topic-settings',
    listSettingOptions(),
  );
  // Readers expect the options of a job at `rrmq publish`, although `rrmq schedule` is listed earlier.
  const isPublish = (command: Command): number => Number(command.name() === 'publish');
  for (const command of listCommands(cli).toSorted((a, b) => isPublish(b) - isPublish(a))) {
    const file = `${command.name()}.md`;
    const renderOwnOptions = (each: Command): string[] =>
      shared
        .render(urlOf(pathOf(each), file), listOptions(each), { subject: 'The command' })
        .map(shortenLinks);
    pages.set(file, renderCommand(command, 1, renderOwnOptions));
  }
  return pages;
}

/** The page of each top-level command of `rrmq` and the page of shared options, by file name. */
export const cliPages = renderCliPages();

export const cliSections = {
  commands: [
    table(
      ['Command', 'Description'],
      [
        ...listCommands(cli).map((each) => [
          `[\`${pathOf(each)}\`](cli/${each.name()}.md)`,
          toMarkdown(each.description()),
        ]),
        [`[Shared options](cli/${SHARED_FILE})`, SHARED_SUMMARY],
      ],
    ),
  ],
  options: renderOptions(cli),
  'exit-codes': renderExitCodes(cli),
};

const NODE_DEV = ['### rrmq-node dev', 'This command has the options of [`rrmq dev`](cli/dev.md).'];

const nodeGroups = new Set(node.options.flatMap((option) => option.helpGroupHeading ?? []));

export const nodeSections = {
  commands: [
    ...renderNote(readList(node, 'Examples:').join('\n')),
    ...listCommands(node).flatMap((each) =>
      each.name() === 'dev' ? NODE_DEV : renderCommand(each, 3),
    ),
  ],
  options: [...nodeGroups].flatMap((group) => [
    `### ${group.replace(/:$/, '')}`,
    ...renderOptions(node, group),
  ]),
  'exit-codes': renderExitCodes(node),
};
