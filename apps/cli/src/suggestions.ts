// Suggests a command, an option or a state for an unknown word. The meaning decides first, and the spelling second.
import type { Command } from 'commander';
import { pathOf } from './command.ts';
import {
  COMMAND_WORDS,
  DESTRUCTIVE,
  NAMESAKES,
  OPTION_WORDS,
  STATE_WORDS,
  VERB_WORDS,
} from './synonyms.ts';

/** A longer list is no quicker to read than the help. */
const SUGGESTIONS_MAX = 3;

/** Returns advice about the unknown subcommand of `parent`, which is the first of `words`. */
export function suggestCommand(parent: Command, words: readonly string[]): string | undefined {
  const [word = '', next] = words;
  const found = findCommands(parent, word).flatMap((command) => {
    const inner = next === undefined ? [] : findCommands(command, next);
    return command.commands.length > 0 && inner.length > 0 ? inner : [command];
  });
  return didYouMean(found.map(pathOf));
}

function findCommands(parent: Command, word: string): Command[] {
  const own = subcommandsOf(parent);
  const verbs = keysFor(VERB_WORDS, word);
  const isMeant = (command: Command): boolean =>
    includes(COMMAND_WORDS[nameOf(command)] ?? '', word) ||
    (includes(command.name(), word) && (own.includes(command) || !NAMESAKES.has(nameOf(command))));
  // `rrmq jobs delete` must not lead to `rrmq topic delete`, which deletes something else.
  const isOnTopic = (command: Command): boolean =>
    parent.parent === null ||
    !DESTRUCTIVE.has(nameOf(command)) ||
    (nameOf(parent) === 'jobs' && command.parent === parent.parent);
  const everywhere = subcommandsOf(parent.parent ?? parent).flatMap((command) => [
    command,
    ...subcommandsOf(command),
  ]);
  const rounds = [
    parent.parent === null
      ? []
      : own.filter((each) => isMeant(each) || verbs.includes(each.name())),
    everywhere.filter((each) => each !== parent && isMeant(each) && isOnTopic(each)),
    own.filter((each) => isTypo(word, each.name(), DESTRUCTIVE.has(nameOf(each)))),
  ];
  return (rounds.find(({ length }) => length > 0) ?? []).slice(0, SUGGESTIONS_MAX);
}

/** Returns advice about an option that `command` does not have. */
export function suggestOption(command: Command, typed: string): string | undefined {
  const [flag = ''] = typed.split('=');
  const flags = [command, command.parent, command.parent?.parent].flatMap(
    (each) =>
      each
        ?.createHelp()
        .visibleOptions(each)
        .flatMap(({ long }) => long ?? []) ?? [],
  );
  const meant = keysFor(OPTION_WORDS, flag);
  const options = meant.filter((usage) => flags.includes(usage.split(' ')[0] ?? ''));
  if (options.length > 0) return didYouMean(options);
  const argument = command.registeredArguments.find((each) => meant.includes(each.name()));
  if (argument !== undefined) return `Pass the ${argument.name()} as an argument.`;
  return didYouMean(flags.filter((each) => isTypo(flag, each, DESTRUCTIVE.has(each))));
}

/** Returns advice about an invalid value of the `--state` option of `command`. */
export function suggestState(command: Command, word: string): string | undefined {
  const states = command.options.find(({ long }) => long === '--state')?.argChoices ?? [];
  return didYouMean(keysFor(STATE_WORDS, word).filter((state) => states.includes(state)));
}

function didYouMean(candidates: readonly string[]): string | undefined {
  const quoted = [...new Set(candidates)].map((each) => `\`${each}\``);
  const list = new Intl.ListFormat('en', { type: 'disjunction' }).format(quoted);
  return quoted.length === 0 ? undefined : `Did you mean ${list}?`;
}

const subcommandsOf = (command: Command): Command[] =>
  command.commands.filter((each) => !each.name().startsWith('_'));

/** Returns a command's name without the program's, such as `topic create`. */
const nameOf = (command: Command): string => pathOf(command).replace(/^\S+ ?/, '');

/** Removes case and separators, so that `send-message`, `send_message` and `sendMessage` are equal. */
const stemOf = (word: string): string =>
  // `-Q` and `-q` are different options.
  /^-\w$/.test(word) ? word : word.toLowerCase().replaceAll(/[_-]/g, '');

const includes = (words: string, word: string): boolean =>
  (words.match(/\S+/g) ?? []).some((each) => stemOf(each) === stemOf(word));

const keysFor = (table: Readonly<Record<string, string>>, word: string): string[] =>
  Object.keys(table).filter((key) => includes(table[key] ?? '', word));

/** A shorter destructive name is one letter away from many ordinary words, as `ack` is from `back`. */
const DESTRUCTIVE_LETTERS_MIN = 5;

/**
 * Returns whether `word` is `name` with one added, missing, swapped or wrong letter. A wrong letter often makes another
 * word, such as `remote` from `remove`, so it never leads to a destructive name.
 */
function isTypo(word: string, name: string, isDestructive: boolean): boolean {
  const [a, b] = [stemOf(word), stemOf(name)];
  if (a === b) return true;
  if (a.length < 2 || (isDestructive && (b.length < DESTRUCTIVE_LETTERS_MIN || a[0] !== b[0])))
    return false;
  let at = 0;
  while (a[at] === b[at]) at++;
  const isRestEqual = (skipA: number, skipB: number): boolean =>
    a.slice(at + skipA) === b.slice(at + skipB);
  const isSwap = a[at] === b[at + 1] && a[at + 1] === b[at] && isRestEqual(2, 2);
  return isSwap || isRestEqual(1, 0) || isRestEqual(0, 1) || (!isDestructive && isRestEqual(1, 1));
}
