import type { Command, Option } from 'commander';

/**
 * The lists to which a repeated option adds. `--peers` and `--listen` are not among them, because a second value that
 * was meant to replace the first would change the cluster or expose the node.
 */
const REPEATABLE: ReadonlySet<string | undefined> = new Set(['--allow-origin', '--host-names']);

/**
 * Turns the options that commander would silently ignore into usage errors. These are the earlier values of a repeated
 * option, and the options of the main command when a subcommand runs.
 */
export function refuseIgnoredOptions(program: Command): void {
  for (const command of [program, ...program.commands]) {
    for (const option of command.options.filter(({ required, optional }) => required || optional)) {
      if (REPEATABLE.has(option.long)) option.argParser(appendToList);
      else refuseRepeats(command, option);
    }
  }
  program.hook('preSubcommand', (_program, command) => {
    const passed = program.options.find(
      (option) => program.getOptionValueSource(option.attributeName()) === 'cli',
    );
    if (passed === undefined) return;
    const advice = command.options.some(({ long }) => long === passed.long)
      ? 'Move it after the command.'
      : 'Remove it.';
    program.error(
      `error: option '${passed.flags}' has no effect before the command "${command.name()}". ${advice}`,
    );
  });
}

const appendToList = (text: string, before: string | undefined): string =>
  before === undefined ? text : `${before},${text}`;

function refuseRepeats(command: Command, option: Option): void {
  const values = new Set<unknown>();
  const advice =
    option.long === '--peers' || option.long === '--listen'
      ? 'Pass it once, with the values separated by commas.'
      : 'Pass it only once.';
  command.on(`option:${option.name()}`, (value: unknown) => {
    // The error omits the values, because a URL can contain a password.
    if (values.add(value).size > 1)
      command.error(
        `error: option '${option.flags}' was repeated with a different value. ${advice}`,
      );
  });
}
