import { beforeAll, describe, expect, it } from '@jest/globals';
import { RealNodes } from './support/real-nodes.ts';
import { rrmq } from './support/shell.ts';

interface HelpOption {
  readonly command: string;
  /** The long flag with its placeholder, such as `--lease <duration>`. */
  readonly flag: string;
  readonly text: string;
}

/** The help text of every command, by its name without the leading `rrmq`. */
const pages = new Map<string, string>();
let options: HelpOption[];

/** Returns the subcommands that a help page lists, by heading. */
function commandGroups(help: string): Record<string, string[]> {
  const sections = [...help.matchAll(/\n\n([A-Z][a-z ]+):((?:\n {2}.*)+)/g)];
  return Object.fromEntries(
    sections
      .filter(([, title = '']) => !/^(Arguments|Options|Examples|Exit codes)$/.test(title))
      .map(([, title, list = '']) => [title, list.match(/(?<=^ {2})[a-z-]+/gm) ?? []]),
  ) as Record<string, string[]>;
}

async function readPages(command: readonly string[]): Promise<void> {
  const { out } = await rrmq([...command, '--help']);
  pages.set(command.join(' '), out);
  // The notes of a command without subcommands can contain a list that looks like a group.
  if (!/^Usage: .*\[command\]/.test(out)) return;
  const names = Object.values(commandGroups(out)).flat();
  for (const name of names) if (name !== 'help') await readPages([...command, name]);
}

function optionsOf([command, help]: [string, string]): HelpOption[] {
  const [, list = ''] = /\nOptions:\n((?: {2}.*\n)+)/.exec(help) ?? [];
  const lines = list.replaceAll(/\n {4,}/g, ' ');
  return [...lines.matchAll(/^ {2}(?:-\w, )?(--\S+(?: [<[]\S+[>\]])?) +(.*)$/gm)].map(
    ([, flag = '', text = '']) => ({ command, flag, text }),
  );
}

const defaultOf = ({ text }: HelpOption) => /default: ([^)]*)\)$/.exec(text)?.[1];

beforeAll(async () => {
  await readPages([]);
  options = [...pages].flatMap(optionsOf);
});

describe('help', () => {
  it('groups the top-level commands under headings', () => {
    expect(commandGroups(pages.get('') ?? '')).toEqual({
      'Topics and schedules': ['topic', 'schedule', 'export', 'apply'],
      'Publish and consume': ['publish', 'work', 'forward', 'consume', 'pop'],
      'Jobs and flows': ['jobs', 'wait', 'signal', 'replay', 'flow', 'workers'],
      'Lease and settle manually': [
        'receive',
        'ack',
        'nack',
        'release',
        'reject',
        'extend',
        'progress',
      ],
      'Inspect and edit jobs': [
        'peek',
        'show',
        'search',
        'tail',
        'change',
        'cancel',
        'dead',
        'move',
      ],
      'Operate a cluster': ['problems', 'status', 'top', 'cluster', 'token', 'backup'],
      Tools: ['dev', 'bench', 'completion', 'help'],
    });
  });

  it('fits a terminal of 80 columns', () => {
    const lines = [...pages.values()].flatMap((help) => help.split('\n'));
    expect(lines.length).toBeGreaterThan(500);
    expect(lines.filter(({ length }) => length > 80)).toEqual([]);
  });

  it('starts every option description with a capital letter', () => {
    expect(options.length).toBeGreaterThan(150);
    expect(options.filter(({ text }) => !/^[A-Z]/.test(text))).toEqual([]);
  });

  it('shows the default of every option that takes a value exactly once', () => {
    // These options select what the command does or add to a list, so they have no default.
    const withoutDefault = [
      /^--(at|attribute|cron|every|filter|for-key|id|remove-exception|remove-tag|tag) /,
      /^--file .* (apply|change|schedule put)$/,
      /^--key .* cancel$/,
    ];
    const wrong = options.filter(({ command, flag, text }) => {
      const isExempt = withoutDefault.some((each) => each.test(`${flag} ${command}`));
      const expected = flag.includes('<') && !isExempt ? 1 : 0;
      return text.split('default:').length - 1 !== expected;
    });
    expect(wrong).toEqual([]);
  });

  it.each([
    ['duration>', /\b\d+(ms|s|m|h|d)\b/],
    ['size>', /\b\d+[KMG]iB\b/],
  ])('shows a unit for every option that takes a %s', (placeholder, unit) => {
    const matching = options.filter(({ flag }) => flag.endsWith(placeholder));
    expect(matching.length).toBeGreaterThan(3);
    expect(matching.filter(({ text }) => !unit.test(text))).toEqual([]);
    expect(matching.filter((option) => /^\d+$/.test(defaultOf(option) ?? ''))).toEqual([]);
  });

  it('shows the topic defaults that the server uses', async () => {
    await using real = await RealNodes.start();
    const flags = options
      .filter(({ command }) => command === 'topic create')
      .map((option) => [option.flag.split(' ')[0] ?? '', defaultOf(option) ?? ''])
      .filter(([, value = '']) => /^\S+$/.test(value));
    expect(flags.length).toBeGreaterThan(9);
    await real.run(['topic', 'create', 'implicit']);
    await real.run(['topic', 'create', 'explicit', ...flags.flat()]);
    const { topics } = real.client;
    expect((await topics.get('explicit')).settings).toEqual(
      (await topics.get('implicit')).settings,
    );
  });
});
