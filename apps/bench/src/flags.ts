import { resolve } from 'node:path';
import { type Command, InvalidArgumentError, Option } from 'commander';

/** A command-line option. Its name comes from its key in the flag table: `warmUpSeconds` becomes `--warm-up-seconds`. */
type Flag<Value, Default> = {
  readonly help: string;
  /** Placeholder shown in the help, such as `<n>`. Empty for a Boolean flag. */
  readonly argument: string;
  readonly parse: (text: string) => Value;
  readonly defaultValue: Default;
};

export type Flags = Readonly<Record<string, Flag<unknown, unknown>>>;

/** The parsed values of a flag table. */
export type OptionsOf<F extends Flags> = {
  readonly [Name in keyof F]: ReturnType<F[Name]['parse']> | F[Name]['defaultValue'];
};

/** Defines a flag with no default value. Call `.or(value)` on the result to set a default. */
function define<Value>(help: string, argument: string, parse: (text: string) => Value) {
  const or = (defaultValue: Value): Flag<Value, Value> => ({ help, argument, parse, defaultValue });
  return { help, argument, parse, defaultValue: undefined, or };
}

export const flag = {
  switch: (help: string) => define(help, '', () => true),
  path: (help: string) => define(help, '<path>', (text) => resolve(text)),
  count: (help: string, max: number, min = 1) =>
    define(help, '<n>', (text) => parseCount(text, max, min)),
  counts: (help: string, max: number) =>
    define(help, '<list>', (text) => text.split(',').map((each) => parseCount(each, max))),
  duration: (help: string, max: number) => define(help, '<n>', (text) => parseDuration(text, max)),
  /** Defines a flag that accepts a list of names separated by commas or spaces. */
  names: <Name extends string>(help: string, names: readonly Name[]) =>
    define(`${help}: ${names.join(', ')}`, '<names...>', (text): readonly Name[] =>
      text.split(',').map((each) => parseName(each, names)),
    ),
};

const NODES_MAX = 19;
export const NODES_FLAG = flag.count('Number of nodes in the cluster', NODES_MAX).or(3);

export function addFlags(command: Command, flags: Flags): void {
  for (const [key, { help, argument, parse, defaultValue }] of Object.entries(flags)) {
    const name = key.replaceAll(/[A-Z]/g, '-$&').toLowerCase();
    const option = new Option(`--${name} ${argument}`.trim(), help).default(defaultValue);
    option.argParser((text, before: unknown) =>
      option.variadic && before !== defaultValue ? [before, parse(text)].flat() : parse(text),
    );
    command.addOption(option);
  }
}

/** Returns the keys of an object, typed for use as a flag's choices. */
export const namesOf = <Name extends string>(table: Record<Name, unknown>) =>
  Object.keys(table) as Name[];

function parseCount(text: string, max: number, min = 1): number {
  const value = Number(text);
  if (Number.isInteger(value) && value >= min && value <= max) return value;
  throw new InvalidArgumentError(`It must be a whole number from ${min} to ${max}.`);
}

function parseDuration(text: string, max: number): number {
  const value = Number(text);
  if (value >= 0.1 && value <= max) return value;
  throw new InvalidArgumentError(`It must be a number from 0.1 to ${max}.`);
}

function parseName<Name extends string>(text: string, names: readonly Name[]): Name {
  const name = names.find((each) => each === text);
  if (name !== undefined) return name;
  throw new InvalidArgumentError(`Allowed choices are ${names.join(', ')}.`);
}
