// Makes sure that no option on the command line is silently ignored.
import { type Command, Option } from 'commander';

/** An option that can be passed several times. Its parser receives the values collected so far. */
export class RepeatableOption<Collected> extends Option {
  constructor(
    flags: string,
    description: string,
    collect: (text: string, before?: Collected) => Collected,
  ) {
    super(flags, description);
    // The first value replaces the default instead of adding to it.
    this.argParser<Collected | undefined>((text, before) =>
      collect(text, before === this.defaultValue ? undefined : before),
    );
  }
}

/** Appends a value to the values collected so far. */
export const collectTexts = (text: string, before: readonly string[] = []): string[] => [
  ...before,
  text,
];

/** An option that has an effect only with, or only without, another option of the same command. */
export class DependentOption extends Option {
  #rule: { readonly word: 'with' | 'without'; readonly other: string } | undefined;

  /** Declares that the option has no effect without the option `other`, such as `--watch`. */
  needs(other: string): this {
    this.#rule = { word: 'without', other };
    return this;
  }

  /** Declares that the option has no effect with the option `other`. */
  yieldsTo(other: string): this {
    this.#rule = { word: 'with', other };
    return this;
  }

  /** Returns a warning if the option is among the `passed` flags but has no effect. */
  warningFor(passed: readonly string[]): string | undefined {
    if (this.#rule === undefined || !passed.includes(this.long ?? '')) return undefined;
    const { word, other } = this.#rule;
    if (passed.includes(other) !== (word === 'with')) return undefined;
    return `${this.long} has no effect ${word} ${other}.`;
  }
}

/** Makes a second, different value of `option` a usage error. Commander would keep only the last value. */
export function refuseRepeats(command: Command, option: Option): void {
  if (option instanceof RepeatableOption || !(option.required || option.optional)) return;
  const values = new Set<unknown>();
  const advice =
    option.long === '--url'
      ? 'Pass it once, with the values separated by commas.'
      : 'Pass it only once.';
  command.on(`option:${option.name()}`, (value: unknown) => {
    // The error omits the values, because a URL can contain a password.
    if (values.add(value).size > 1)
      command.error(`Option '${option.flags}' was repeated with a different value. ${advice}`);
  });
}

/**
 * Fails if `--dry-run` was read as the value of the option before it. An empty shell variable causes this, as in
 * `--key $KEY --dry-run`, and the command would then make its changes. Call this after `command` has parsed `args`.
 */
export function refuseSwallowedDryRun(command: Command, args: readonly string[]): void {
  const end = args.indexOf('--');
  const at = (end === -1 ? args : args.slice(0, end)).indexOf('--dry-run');
  const hasDryRun = command.options.some(({ long }) => long === '--dry-run');
  if (at !== -1 && hasDryRun && !passedFlags(command).includes('--dry-run'))
    command.error(`Option '${args[at - 1]}' needs a value before --dry-run.`);
}

/** The arguments and options that select what a command reads or changes. */
const SELECTORS: ReadonlySet<string> = new Set([
  'topic',
  'source',
  'to',
  'id',
  'flow',
  'schedule',
  'key',
]);

/** Fails if a selector is empty, as an unset shell variable makes it. An empty value must not select everything. */
export function refuseEmptyValues(command: Command): void {
  const isEmpty = (name: string, value: unknown): boolean =>
    SELECTORS.has(name) && [value].flat().includes('');
  for (const [index, argument] of command.registeredArguments.entries())
    if (isEmpty(argument.name(), command.processedArgs[index]))
      command.error(`Argument '${argument.name()}' must not be empty.`);
  for (const option of command.options)
    if (isEmpty(option.attributeName(), command.getOptionValue(option.attributeName())))
      command.error(`Option '${option.flags}' must not be empty.`);
}

/** Returns the long flags of the command's own options that appear on the command line. */
export function passedFlags(command: Command): string[] {
  return command.options
    .filter((option) => command.getOptionValueSource(option.attributeName()) === 'cli')
    .flatMap(({ long }) => long ?? []);
}

/** Returns a warning for each option that was passed but has no effect in combination with the others. */
export function ineffectiveOptions(command: Command): string[] {
  const passed = passedFlags(command);
  return command.options.flatMap((option) =>
    option instanceof DependentOption ? (option.warningFor(passed) ?? []) : [],
  );
}
