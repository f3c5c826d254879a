import type { FlowSummary, ScheduleSummary, TopicSummary } from '@rrmq/client';
import { Argument, type Command, type Option } from 'commander';
import type { RrmqCommand } from '../../command.ts';
import { write } from '../../io.ts';
import type { Context } from '../../session.ts';
import { onOneLine } from '../../terminal/text.ts';

/** Marker that tells a completion script to offer file names. Each shell does that in its own way. */
const FILES = ':files';

/** Name of the hidden command that the completion scripts call. */
const COMPLETE = '__complete';

/** A literal dollar sign, so that the templates below can contain the shell's `${…}` syntax. */
const $ = '$';

/** Completion script for each shell. The scripts get their candidates by running `rrmq __complete`. */
const SCRIPTS = {
  bash: String.raw`# bash completion of rrmq
_rrmq() {
  local value rest file current="${$}{COMP_WORDS[COMP_CWORD]}"
  COMPREPLY=()
  while IFS=$'\t' read -r value rest; do
    if [ "$value" = ${FILES} ]; then
      compopt -o filenames 2>/dev/null
      while IFS= read -r file; do COMPREPLY+=("$file"); done < <(compgen -f -- "$current")
    else
      COMPREPLY+=("$(printf '%q' "$value")")
    fi
  done < <(rrmq ${COMPLETE} -- "${$}{COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null)
}
complete -F _rrmq rrmq
`,
  zsh: String.raw`#compdef rrmq
_rrmq() {
  local line files
  local -a found
  while IFS= read -r line; do
    if [[ $line == ${FILES} ]]; then
      files=1
    else
      found+=("${$}{${$}{line%%$'\t'*}//:/\\:}:${$}{line#*$'\t'}")
    fi
  done < <(rrmq ${COMPLETE} -- "${$}{(@Q)words[2,CURRENT]}" 2>/dev/null)
  (( $#found )) && _describe rrmq found
  [[ -n $files ]] && _files
}
if [[ ${$}{funcstack[1]} == _rrmq ]]; then _rrmq "$@"; else compdef _rrmq rrmq; fi
`,
  fish: String.raw`# fish completion of rrmq
function __rrmq_complete
    set -l before (commandline -opc)
    set -l current (commandline -ct)
    for line in (rrmq ${COMPLETE} -- $before[2..-1] "$current" 2>/dev/null)
        if test "$line" = ${FILES}
            __fish_complete_path "$current"
        else
            echo $line
        end
    end
end
complete -c rrmq -f -a '(__rrmq_complete)'
`,
} as const;

/** Timeout for fetching topic and schedule names. The timeout is short because the user is waiting after pressing Tab. */
const NAMES_TIMEOUT_MS = 1000;

/** Maximum number of names to offer. A longer list would not be useful. */
const NAMES_MAX = 1000;

/** Adds `rrmq completion` and the hidden command that its scripts call. */
export function addCompletionCommands(program: RrmqCommand): void {
  program
    .command('completion')
    .description('Print a tab completion script for bash, zsh or fish')
    .addArgument(new Argument('<shell>').choices(['bash', 'zsh', 'fish']))
    .details(`
Examples:
  $ rrmq completion bash >> ~/.bashrc
  $ rrmq completion zsh >> ~/.zshrc        # must come after compinit
  $ rrmq completion fish > ~/.config/fish/completions/rrmq.fish`)
    .run(({ output }, shell: keyof typeof SCRIPTS) => output.text(SCRIPTS[shell]));
  program
    .command(COMPLETE, { hidden: true })
    .argument('[word...]')
    .run(async (context, words: string[]) => {
      const urls = words.indexOf('--url') + 1;
      if (urls > 0) program.setOptionValue('url', words[urls]);
      const { candidates, also } = complete(program, words);
      const isNamed = also !== undefined && also !== 'files';
      const names = isNamed ? await namesStartingWith(context, also, words.at(-1) ?? '') : [];
      const lines = [...candidates, ...names].map(
        ({ value, description }) => `${onOneLine(value)}\t${onOneLine(description)}\n`,
      );
      await write(
        context.io.stdout,
        [...lines, ...(also === 'files' ? [`${FILES}\n`] : [])].join(''),
      );
    });
}

async function namesStartingWith(
  { connect }: Context,
  kind: Resource,
  typed: string,
): Promise<Candidate[]> {
  const found: Candidate[] = [];
  try {
    const { client } = connect({ timeoutMs: NAMES_TIMEOUT_MS });
    let flows = 0;
    // The list of flows omits those of durable jobs, so it can have any number of empty pages.
    const options = kind === 'flows' ? { signal: AbortSignal.timeout(NAMES_TIMEOUT_MS) } : {};
    for await (const each of client[kind].list(options)) {
      const candidate = candidateOf(each);
      if (candidate.value.startsWith(typed)) found.push(candidate);
      // A cluster can hold millions of flows, so only the newest are offered.
      if (found.length === NAMES_MAX || (kind === 'flows' && ++flows === NAMES_MAX)) break;
    }
  } catch {
    // Pressing Tab must not print an error, so no names are offered if the cluster is unreachable.
  }
  return found;
}

function candidateOf(each: TopicSummary | ScheduleSummary | FlowSummary): Candidate {
  if ('stats' in each) return { value: each.name, description: `${each.stats.ready} ready` };
  if ('topic' in each) return { value: each.name, description: `to ${each.topic}` };
  return { value: each.id, description: `${each.name}, ${each.state}` };
}

type Resource = 'topics' | 'schedules' | 'flows';

interface Candidate {
  readonly value: string;
  readonly description: string;
}

/** Possible completions for the last word of a command line. */
interface Completion {
  readonly candidates: readonly Candidate[];
  /** The kind of additional candidates to look up in the cluster or the file system. */
  readonly also?: Resource | 'files' | undefined;
}

const nothing: Completion = { candidates: [] };

/**
 * Returns the completions for a partial command line.
 * @param words The arguments after the program name. The last one is the word being typed, which may be empty.
 */
function complete(program: Command, words: readonly string[]): Completion {
  const current = words.at(-1) ?? '';
  const start = { command: program, operands: 0, pending: undefined, isAfterDashes: false };
  const { command, operands, pending, isAfterDashes } = words.slice(0, -1).reduce(parseWord, start);
  if (pending !== undefined) return withPrefix(current, valuesOf(pending));
  if (!isAfterDashes && current.startsWith('-')) return withPrefix(current, optionsOf(command));
  const commands = command.createHelp().visibleCommands(command);
  if (commands.length > 0 && operands === 0) {
    return withPrefix(current, {
      candidates: commands.map((each) => ({
        value: each.name(),
        description: each.description(),
      })),
    });
  }
  return withPrefix(current, operandAt(command, operands));
}

interface ParseState {
  readonly command: Command;
  /** Number of positional arguments that `command` has received so far. */
  readonly operands: number;
  /** The option that expects the next word as its value. */
  readonly pending: Option | undefined;
  /** Whether `--` has been seen. All words after it are positional arguments. */
  readonly isAfterDashes: boolean;
}

function parseWord(state: ParseState, word: string): ParseState {
  const { command, operands, pending, isAfterDashes } = state;
  if (pending !== undefined) return { ...state, pending: undefined };
  if (word === '--' && !isAfterDashes) return { ...state, isAfterDashes: true };
  if (!isAfterDashes && word.startsWith('-')) {
    const option = lineage(command)
      .flatMap((each) => each.options)
      .find(({ short, long }) => word === short || word === long);
    return option?.required === true ? { ...state, pending: option } : state;
  }
  const next = command.commands.find((each) => [each.name(), ...each.aliases()].includes(word));
  if (operands === 0 && next !== undefined) return { ...state, command: next };
  return { ...state, operands: operands + 1 };
}

/** Returns a command and its parent commands. A command also accepts the options of its parents. */
function lineage(command: Command): Command[] {
  return command.parent === null ? [command] : [command, ...lineage(command.parent)];
}

function optionsOf(command: Command): Completion {
  const options = lineage(command).flatMap((each) => each.createHelp().visibleOptions(each));
  const long = options.flatMap(({ long: value, description }) =>
    typeof value === 'string' ? [{ value, description }] : [],
  );
  return { candidates: [...new Map(long.map((each) => [each.value, each])).values()] };
}

function valuesOf({ argChoices, flags }: Option): Completion {
  if (argChoices !== undefined) return choices(argChoices);
  return byName(/<([^>]*)>/.exec(flags)?.[1] ?? '');
}

function operandAt(command: Command, index: number): Completion {
  const all = command.registeredArguments;
  const last = all.at(-1);
  const operand = all[index] ?? (last?.variadic === true ? last : undefined);
  if (operand === undefined) return nothing;
  return operand.argChoices === undefined ? byName(operand.name()) : choices(operand.argChoices);
}

/** Infers what to complete from an argument's placeholder name, such as `topic` or `file`. */
function byName(name: string): Completion {
  if (name === 'flow') return { candidates: [], also: 'flows' };
  if (name === 'schedule') return { candidates: [], also: 'schedules' };
  if (/^(topic|target|source)$/.test(name)) return { candidates: [], also: 'topics' };
  return /^(file|dir|handler)$/.test(name) ? { candidates: [], also: 'files' } : nothing;
}

function choices(values: readonly string[]): Completion {
  return { candidates: values.map((value) => ({ value, description: '' })) };
}

function withPrefix(typed: string, { candidates, also }: Completion): Completion {
  return { candidates: candidates.filter(({ value }) => value.startsWith(typed)), also };
}
