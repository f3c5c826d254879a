// Renders the help of `rrmq` and `rrmq-node` as Markdown.
import { pathOf } from '../../apps/cli/src/command.ts';
import { CHOICE_HELP } from '../../apps/cli/src/commands/backup/choice.ts';
import { TOKENS_HELP } from '../../apps/cli/src/commands/consume/settle.ts';
import { ID_HELP } from '../../apps/cli/src/hints.ts';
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
  {
    title: 'Other options',
    names: ['--yes', '--rate <rate>', '--wait-timeout <duration>', '--settings-file <file>'],
  },
];

/** A paragraph that the help of several commands has, because each of them is read on its own. */
interface SharedNote {
  readonly title: string;
  readonly text: string;
  /** The name of the argument that the note is about. Its description moves with the note. */
  readonly argument?: string;
  /** The sentence that replaces the note. Its words in brackets become the link. */
  readonly pointer?: string;
}

const SHARED_NOTES: readonly SharedNote[] = [
  // This note applies to every job ID, so the overview links to it instead of each command.
  { title: 'Job IDs', text: ID_HELP },
  {
    title: 'Lease tokens',
    text: TOKENS_HELP,
    argument: 'token',
    pointer: 'Put `--` before the [lease tokens].',
  },
  {
    title: 'Choosing a backup',
    text: CHOICE_HELP,
    argument: 'backup',
    pointer: 'The backup is [a file, an S3 URL or a location].',
  },
];

/** Matches a default that says only that the option is not set, which the overview says once. */
const NO_DEFAULT = /default: (?:none|false|any \w+|no search|no export)(?:, (?=env:)|(?=\)))/;

const SHARED_FILE = 'shared-options.md';
const SHARED_SUMMARY = 'Look up the options and arguments that many commands accept';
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

/** Matches the options whose use is the same in every command, and a filter that reads JSON output. */
const USUAL_OPTIONS = / --(?:yes|dry-run)\b| -o jsonl?\b(?: \| jq [^\n]*$)?| -- "\$token"/g;

/** Checks whether an example shows more than the usage and the table: quoting, a pipe, or options that work together. */
function isInstructive(example: string): boolean {
  const rest = example.replaceAll(USUAL_OPTIONS, '');
  return /['"|<>#:]/.test(rest) || rest.split(' -').length > 2;
}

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
      cells: [
        toMarkdown(help.optionDescription(option).replace(NO_DEFAULT, '').replace(' ()', '')),
      ],
      isRequired: option.mandatory,
    }));
}

const renderOptions = (command: Command, group?: string): string[] =>
  rowTables(listOptions(command, group));

/** Renders the table of the described arguments whose names pass the test. */
function renderArguments(command: Command, isShown: (name: string) => boolean): string[] {
  const help = command.createHelp();
  const rows = help
    .visibleArguments(command)
    .filter((each) => each.description !== '' && isShown(each.name()))
    .map((each) => [`\`${each.name()}\``, toMarkdown(help.argumentDescription(each))]);
  return rows.length === 0 ? [] : [table(['Argument', 'Description'], rows)];
}

/** Renders the usage, unless it has neither arguments nor an alias, and would only repeat the heading. */
function renderUsage(command: Command): string[] {
  const usage = command.createHelp().commandUsage(command);
  return usage === `${pathOf(command)} [options]` ? [] : [fenced('text', usage)];
}

function renderOwnNote(note: string): string[] {
  const shared = SHARED_NOTES.find(({ text }) => text === note);
  if (shared === undefined) return selectExamples(note).flatMap(renderNote);
  const { title, pointer } = shared;
  return pointer === undefined ? [] : [pointer.replace(']', `](${urlOf(title, SHARED_FILE)})`)];
}

function renderSharedNote({ title, text, argument }: SharedNote): string[] {
  const command = listDescendants(cli).find((each) => readNotes(each).includes(text));
  if (command === undefined) throw new Error(`No command has the note "${title}".`);
  const rows = renderArguments(command, (name) => name === argument);
  return [`## ${title}`, ...rows, ...renderNote(text)];
}

/** Renders a command and its subcommands under a heading of the given level. */
function renderCommand(
  command: Command,
  level: number,
  renderOwnOptions: (command: Command) => string[] = renderOptions,
): string[] {
  const subcommands = listCommands(command);
  const path = pathOf(command);
  const capture = CAPTURES[path];
  const notes = readNotes(command);
  const isOwn = (name: string): boolean =>
    !SHARED_NOTES.some(({ text, argument }) => argument === name && notes.includes(text));
  return [
    `${'#'.repeat(level)} ${path}`,
    `${toMarkdown(command.description())}.`,
    ...(subcommands.length === 0 ? renderUsage(command) : []),
    ...renderArguments(command, isOwn),
    ...renderOwnOptions(command),
    ...notes.flatMap(renderOwnNote),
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

const listDescendants = (command: Command): Command[] =>
  listCommands(command).flatMap((each) => [each].concat(listDescendants(each)));

const urlOf = (title: string, file: string): string => `${file}#${anchorOf(title)}`;

/** Reduces linked options to their long flags, because the linked sections have the details. */
const shortenLinks = (block: string): string =>
  block.startsWith('|') ? block : block.replaceAll(/(?<=`)-\w, | [<[]\S+[>\]](?=`)/g, '');

/** Returns the options of `rrmq topic create` that the table of topic settings names. */
const listSettingOptions = (): Row[] =>
  listDescendants(cli)
    .filter((each) => pathOf(each) === 'rrmq topic create')
    .flatMap((each) => listOptions(each))
    .filter(({ name }) =>
      topicSettings.some((each) => hasPlainOption(each) && each.flag === name.split(' ')[0]),
    );

function renderCliPages(): Map<string, string[]> {
  const shared = new SharedRows();
  const allRows = listDescendants(cli).flatMap((each) => listOptions(each));
  const pages = new Map<string, string[]>();
  pages.set(SHARED_FILE, [
    '# Shared options',
    `${SHARED_SUMMARY}. The section for each command names the ones that apply to it. Every command also accepts the [global options](../cli.md#global-options).`,
    ...SHARED_SECTIONS.flatMap((section) =>
      shared.renderShared(section, urlOf(section.title, SHARED_FILE), allRows),
    ),
    ...SHARED_NOTES.flatMap(renderSharedNote),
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
